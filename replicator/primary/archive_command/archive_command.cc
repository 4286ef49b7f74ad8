#include "replicator/primary/archive_command/archive_command.h"

#include <algorithm>
#include <utility>

namespace tanist {
namespace {

constexpr uint32_t kArchiveMagic = 0x5241'4E54;  // "TNAR"
constexpr uint32_t kArchiveVersion = 1;

std::string say_records(Lsn first, Lsn last) {
    return "records " + std::to_string(first.value) + " to " + std::to_string(last.value);
}

// Characters that no shell interprets, neither outside quotes nor within double quotes.
bool is_plain(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           static_cast<unsigned char>(c) >= 0x80 ||
           std::string_view("/._-+:@,=%").find(c) != std::string_view::npos;
}

}  // namespace

Instant ArchiveCommand::deadline() const {
    return phase_ == Phase::resting ? wake_ : Instant{INT64_MAX};
}

Lsn ArchiveCommand::needs() const { return kept_ ? kept_->position.lsn.next() : Lsn(1); }

std::vector<ArchiveAction> ArchiveCommand::step(const ArchiveEvent& event, Instant now) {
    Actions out;
    std::visit([&](const auto& e) { on(e, now, out); }, event);
    return out;
}

void ArchiveCommand::find_segment(Actions& out) {
    phase_ = Phase::finding;
    out.emplace_back(archive_action::Find{kept_ ? kept_->position.lsn : Lsn(0)});
}

void ArchiveCommand::on(const archive_event::Tick&, Instant now, Actions& out) {
    if (phase_ == Phase::idle) return find_segment(out);
    if (phase_ != Phase::resting || now < wake_) return;
    if (!taken_) return find_segment(out);
    keep(LogPoint(*taken_), out);
}

void ArchiveCommand::on(const archive_event::Found& event, Instant, Actions& out) {
    if (phase_ != Phase::finding) return;
    const std::optional<LogPoint> oldest = event.next ? event.next->previous : event.base;
    phase_ = Phase::idle;
    if (!oldest) return;
    // Records that the log drops from here on are a gap, also after a restart.
    if (!kept_) return keep(*oldest, out);
    const Lsn before = oldest->position.lsn;
    if (before > kept_->position.lsn) {
        const Lsn first_lost = kept_->position.lsn.next();
        view_.lost += before.value - kept_->position.lsn.value;
        out.emplace_back(archive_action::Say{
            NoteLevel::error, "the archive has a gap",
            say_records(first_lost, before) + " left the log before they were archived"});
        // Each gap is reported and counted once.
        kept_ = oldest;
        if (!event.next) return keep(*oldest, out);
    }
    if (!event.next) return;
    if (event.is_damaged) {
        const Lsn last = event.next->last.position.lsn;
        view_.lost += last.value - before.value;
        out.emplace_back(
            archive_action::Say{NoteLevel::error, "the archive has a gap",
                                "the file of " + say_records(before.next(), last) + " is damaged"});
        return keep(event.next->last, out);
    }
    phase_ = Phase::running;
    handed_ = event.next->last;
    out.emplace_back(archive_action::Run{*event.next});
}

void ArchiveCommand::on(const archive_event::Ended& event, Instant now, Actions& out) {
    if (phase_ != Phase::running) return;
    if (!event.failure.empty()) {
        view_.failures += 1;
        return fail(event.failure, now, out);
    }
    view_.segments += 1;
    keep(handed_, out);
}

void ArchiveCommand::keep(const LogPoint& position, Actions& out) {
    phase_ = Phase::keeping;
    taken_ = position;
    out.emplace_back(archive_action::Keep{position});
}

void ArchiveCommand::on(const archive_event::Kept& event, Instant now, Actions& out) {
    if (phase_ != Phase::keeping) return;
    if (!event.failure.empty()) return fail(event.failure, now, out);
    kept_ = std::exchange(taken_, std::nullopt);
    rest_ = kArchiveRetryFirst;
    if (!std::exchange(view_.failing, "").empty()) {
        out.push_back(
            archive_action::Say{NoteLevel::info, "the log is archived again",
                                "through record " + std::to_string(kept_->position.lsn.value)});
    }
    find_segment(out);
}

// Reports one line for as long as the archive fails, however often and for whatever reasons.
void ArchiveCommand::fail(const std::string& why, Instant now, Actions& out) {
    if (view_.failing.empty()) {
        out.emplace_back(archive_action::Say{
            NoteLevel::warning, "the log is not archived; it is tried again and again", why});
    }
    view_.failing = why;
    phase_ = Phase::resting;
    wake_ = now + rest_;
    rest_ = std::min(rest_ * 2, kArchiveRetryLast);
}

std::optional<LogPoint> begin_archive_at(const std::optional<LogPoint>& kept,
                                         const ArchivePlace& place) {
    if (!kept || kept->position.lsn > place.end.position.lsn) return std::nullopt;
    if (kept->position.lsn < place.base.position.lsn) return kept;
    if (!place.same_lsn || *place.same_lsn != *kept) return std::nullopt;
    return kept;
}

Bytes encode_archived(const LogPoint& position) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kArchiveMagic, kArchiveVersion, position);
    out.checksum();
    return bytes;
}

std::optional<LogPoint> decode_archived(ByteView bytes) {
    ByteReader in(bytes);
    if (in.u32() != kArchiveMagic || in.u32() != kArchiveVersion) return std::nullopt;
    LogPoint position;
    in.fields(position);
    in.checksum();
    return in.ok() && in.left() == 0 ? std::optional(position) : std::nullopt;
}

Result<std::string> archive_command_text(const std::string& command, const ArchiveFacts& facts) {
    std::string text;
    for (size_t i = 0; i < command.size(); ++i) {
        const char next = command[i] == '%' && i + 1 < command.size() ? command[i + 1] : '\0';
        if (next == 'p' && !std::ranges::all_of(facts.path, is_plain)) {
            return refused("a shell would not take " + facts.path +
                           " as it stands; write \"$TANIST_PATH\" for %p in archive_command");
        }
        switch (next) {
            case 'p':
                text += facts.path;
                break;
            case 'f':  // PostgreSQL's letter; as plain text it would give all files one name
            case 'n':
                text += facts.name;
                break;
            case 'e':
                text += std::to_string(facts.epoch.value);
                break;
            case '%':
                text.push_back('%');
                break;
            default:
                text.push_back(command[i]);
                continue;
        }
        ++i;
    }
    return text;
}

std::vector<std::string> environment_of(const ArchiveFacts& facts) {
    return {"TANIST_DATABASE=" + facts.database,
            "TANIST_PATH=" + facts.path,
            "TANIST_NAME=" + facts.name,
            "TANIST_EPOCH=" + std::to_string(facts.epoch.value),
            "TANIST_FIRST_LSN=" + std::to_string(facts.first.value),
            "TANIST_LAST_LSN=" + std::to_string(facts.last.value)};
}

}  // namespace tanist
