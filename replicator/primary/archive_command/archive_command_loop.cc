#include "replicator/primary/archive_command/archive_command_loop.h"

#include <algorithm>

#include "replicator/base/text/printable.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/process/run_command.h"

namespace tanist {
namespace {

constexpr size_t kArchivedBytesMax = 4096;
constexpr size_t kFailureBytesMax = 160;  // of a command's output, in the status

}  // namespace

ArchiveCommandLoop::ArchiveCommandLoop(ArchiveCommandLoopOptions options, Log& log,
                                       Control& control)
    : options_(std::move(options)), log_(log), control_(control), archive_(find_kept()) {
    needs_.store(archive_.needs().value);
    publish(options_.runs_commands
                ? ""
                : "only a service runs archive_command; start it, or if it has none any more, "
                  "remove the node's file `archived` and end this engine");
}

// If the position is damaged or absent, the whole log is archived, perhaps a second time.
std::optional<LogPoint> ArchiveCommandLoop::find_kept() {
    auto bytes = read_file(options_.layout.archived(), kArchivedBytesMax);
    const std::optional<LogPoint> kept =
        bytes ? decode_archived(*bytes) : std::optional<LogPoint>();
    if (!kept && (bytes || bytes.error().code != Errc::not_found)) {
        note(NoteLevel::warning, "the archive may have a gap, because its position cannot be read",
             {{"file", options_.layout.archived()},
              {"continues_after", to_string(log_.base().position)}});
        may_have_gap_ = true;
    }
    ArchivePlace place{log_.base(), log_.end(), std::nullopt};
    if (kept) {
        if (auto header = log_.reader()->header_of(kept->position.lsn)) {
            place.same_lsn = LogPoint{header->position(), header->chain};
        } else if (kept->position.lsn == place.base.position.lsn) {
            place.same_lsn = place.base;
        }
    }
    const std::optional<LogPoint> begins = begin_archive_at(kept, place);
    if (kept && !begins) {
        note(NoteLevel::warning, "the archive begins anew, because the log has another history",
             {{"archived", to_string(kept->position)}});
    }
    return begins;
}

void ArchiveCommandLoop::start() {
    if (may_have_gap_) {
        control_.set_notice(Topic::event,
                            "the files of archive_command may have a gap, because its position "
                            "cannot be read; make a new backup");
    }
    if (options_.runs_commands) thread_ = std::thread([this] { run(); });
}

void ArchiveCommandLoop::stop() {
    if (stopping_.exchange(true)) return;
    stop_.signal();
    wake_.signal();
    if (thread_.joinable()) thread_.join();
    // Without an engine, only this report tells the status that files are missing.
    const std::optional<ArchiveReport> last = control_.archive(ArchiveKind::command);
    if (last && last->failing.empty()) control_.set_archive(ArchiveKind::command, {});
}

void ArchiveCommandLoop::run() {
    while (!stopping_.load()) {
        step(archive_event::Tick{});
        const Nanos longest = wake_.fd() < 0 ? Nanos(1s) : Nanos(1h);
        wait_readable(wake_.fd(), std::clamp(archive_.deadline() - boot_now(), Nanos(0), longest));
        wake_.drain();
    }
}

void ArchiveCommandLoop::step(const ArchiveEvent& event) {
    events_.push_back(event);
    while (!events_.empty() && !stopping_.load()) {
        const ArchiveEvent next = std::move(events_.front());
        events_.pop_front();
        const auto actions = archive_.step(next, boot_now());
        needs_.store(archive_.needs().value, std::memory_order_relaxed);
        at_rest_.store(archive_.at_rest());
        publish(archive_.view().failing);
        for (const ArchiveAction& action : actions) {
            std::visit([&](const auto& a) { perform(a); }, action);
        }
    }
}

void ArchiveCommandLoop::perform(const archive_action::Find& action) {
    const Lsn durable(control_->durable_lsn.load(std::memory_order_acquire));
    const std::optional<ClosedSegment> next = log_.next_closed(action.after, durable);
    const bool is_damaged =
        next && !log_.check(next->previous.position.lsn.next(), next->last.position.lsn);
    events_.push_back(archive_event::Found{next, is_damaged, log_.base()});
}

void ArchiveCommandLoop::perform(const archive_action::Run& action) {
    events_.push_back(archive_event::Ended{hand_over(action.segment)});
}

void ArchiveCommandLoop::perform(const archive_action::Keep& action) {
    Status kept = replace_file(options_.layout.archived(), encode_archived(action.position));
    events_.push_back(
        archive_event::Kept{kept ? "" : "its position is not kept: " + kept.error().message});
}

void ArchiveCommandLoop::perform(const archive_action::Say& action) {
    note(action.level, action.event, {{"database", options_.layout.db}, {"reason", action.reason}});
}

// Returns why the command did not take the segment; "": it did.
std::string ArchiveCommandLoop::hand_over(const ClosedSegment& segment) {
    const ArchiveFacts facts{.database = options_.layout.db,
                             .path = options_.layout.log() + "/" + segment.name,
                             .name = segment.name,
                             .epoch = options_.epoch,
                             .first = segment.previous.position.lsn.next(),
                             .last = segment.last.position.lsn};
    auto text = archive_command_text(options_.settings.command, facts);
    if (!text) return text.error().message;
    std::string last_line;
    const CommandEnd end =
        run_command({*std::move(text), environment_of(facts), options_.settings.timeout},
                    {.said = [&](const std::string& line) { last_line = line; },
                     .ended_by_us = [] {},
                     .stop_fd = stop_.fd()});
    if (!end.not_run.empty()) return "archive_command cannot be run: " + end.not_run;
    if (end.code == 0 && end.in_time) return "";
    std::string why = end.in_time
                          ? "archive_command ended with " + std::to_string(end.code)
                          : "archive_command took longer than archive_timeout and was ended";
    if (!last_line.empty()) why += ": " + printable(last_line.substr(0, kFailureBytesMax));
    return facts.name + ": " + why;
}

void ArchiveCommandLoop::publish(const std::string& failing) {
    const ArchiveView& view = archive_.view();
    const auto& kept = archive_.kept();
    control_.set_archive(ArchiveKind::command,
                         ArchiveReport{.through = kept ? kept->position.lsn : Lsn(0),
                                       .base = Lsn(0),
                                       .files = view.segments,
                                       .failures = view.failures,
                                       .lost = view.lost,
                                       .failing = failing});
}

}  // namespace tanist
