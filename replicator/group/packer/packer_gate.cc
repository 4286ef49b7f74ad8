// How the packer takes the last commits before a switchover or a fence.
#include <algorithm>

#include "replicator/base/text/printable.h"
#include "replicator/config/node_file.h"
#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kHangStopsDrainAfter = 1s;
constexpr size_t kClosedFilesHeld = 200;

}  // namespace

Status Packer::flush(Nanos patience) {
    const Instant give_up = boot_now() + patience;
    const auto lock = enter();
    if (!leads_.load() || gate_ == Gate::closed || draining_) return ok_status();
    listen();
    // A directory in trouble may have no watch.
    const bool needs_scan =
        !unlisted_.empty() || lookups_.has_postponed() || !ledger_.directories_in_trouble().empty();
    // All databases would wait for the scan of a disk that hangs.
    const Status may_scan = needs_scan ? lookups_.check(kHangStopsDrainAfter) : ok_status();
    if (needs_scan && may_scan) scan_due_ = {};
    // A commit that was under way at the last look becomes visible without an event.
    for (const auto& [name, work] : work_) {
        if (!work.changed) touch(name);
    }
    Instant began = boot_now();
    const auto is_late = [&](const auto& one) {
        const Work& work = one.second;
        if (behind_.contains(one.first) || (work.waits_for_disk && !may_scan)) return false;
        // A problem is shown until the file is packed, although its cause may be gone.
        const bool fails = work.failing_since.ns != 0 && !work.job && !work.waits_for_disk;
        return (work.changed || work.job) && work.pending_since <= began &&
               !(fails && ledger_.problems().contains(one.first));
    };
    for (;; pause_for(std::min<Nanos>(until_due(), 1ms)), listen()) {
        const bool finds_files = !backlog_.empty() || boot_now() >= scan_due_;
        long_steps_.hurry(boot_now());
        round();
        if (finds_files) began = boot_now();
        TANIST_TRY(check_place());
        if (!pack_) return Error{Errc::busy, layout_.db + " cannot be written"};
        const auto late = std::ranges::find_if(work_, is_late);
        if (late == work_.end() && backlog_.empty()) break;
        if (boot_now() < give_up) continue;
        return Error{Errc::busy, (late == work_.end() ? layout_.root() : late->first) +
                                     " is still being written or read"};
    }
    TANIST_TRY(may_scan);
    for (const auto& [name, work] : work_) {
        if (work.fails_with_changes() && !behind_.contains(name)) return work.failure;
    }
    return ok_status();
}

// A drain holds all these files at once. refused: the log and the sockets would get no descriptors.
Result<std::vector<std::string>> Packer::list_open_files() {
    constexpr size_t kForEachOpenFile = 6;  // the view, and the connection of a mark or a recovery
    constexpr size_t kForOthers = 100;
    std::vector<std::string> open;
    for (const std::string& directory : watch_.patterns().directories()) {
        if (!watch_.list(directory, "-shm", open)) scan_due_ = {};
    }
    const size_t closed = ledger_.size() - std::min(ledger_.size(), open.size());
    const size_t needed =
        kForEachOpenFile * open.size() + std::min(closed, kClosedFilesHeld) + kForOthers;
    if (open.empty() || needed <= allow_many_descriptors()) return open;
    return refused(std::to_string(open.size()) + " databases are open, so tanistd needs " +
                   std::to_string(needed) +
                   " descriptors to stop their writers; close some, or raise its LimitNOFILE");
}

// The operator may have removed the cause a moment ago.
Status Packer::may_drain() {
    const auto lock = enter();
    // A drain may need such a file, and writers would wait meanwhile.
    if (const Status read = check_reads(kHangStopsDrainAfter); !read)
        return refused(read.error().message);
    if (!leads_.load()) return ok_status();
    if (gate_ != Gate::closed) TANIST_TRY(list_open_files());
    if (refuse_unpacked_commits()) return ok_status();
    scan_due_ = {};
    for (auto& [name, work] : work_) touch(name);
    long_steps_.hurry(boot_now());
    round();
    return refuse_unpacked_commits();
}

// A switchover or a fence does not wait for a damaged file, because the damage may be the reason
// for the command. The pack has all commits of a file that is behind.
bool Packer::is_excused(const std::string& name, const Work& work) const {
    const Errc code = work.failure.code;
    const bool is_damaged = code == Errc::invalid || code == Errc::corrupt ||
                            (code == Errc::io && ledger_.get(name).tag == 0);
    return behind_.contains(name) || (!work.job && work.failing_since.ns != 0 && is_damaged);
}

// A writer reads `writers_wait` under its WRITE lock. So every writer that has not seen the word
// has a wal-index by now, and has finished when the packer holds that lock.
Status Packer::drain(Nanos patience) {
    const Instant give_up = boot_now() + patience;
    const auto lock = enter();
    control_->group.writers_wait.store(1);
    draining_ = true;
    if (!leads_.load()) return ok_status();
    const std::vector<std::string> open = TANIST_TRY(list_open_files());
    if (!is_writable()) scan_due_ = {};
    for (const std::string& name : open) touch(name);
    // Only a lock stops a program without the extension. It will most likely write these files.
    std::multimap<int64_t, const std::string*> newest;
    for (const auto& [name, known] : ledger_.files()) {
        newest.emplace(known.place.stamp.modified_ns, &name);
        if (newest.size() > kClosedFilesHeld) newest.erase(newest.begin());
    }
    for (const auto& [modified, name] : newest) touch(*name);
    // An earlier failure excuses no file.
    for (auto& [name, work] : work_) touch(name).failing_since = {};
    const auto holds_up = [this](const auto& one) {
        const auto& [name, work] = one;
        return !is_excused(name, work) && (work.job || work.changed);
    };
    for (listen();; pause_for(std::min<Nanos>(until_due(), 1ms))) {
        long_steps_.hurry(boot_now());
        round();
        TANIST_TRY(check_place());
        if (!pack_) return Error{Errc::busy, layout_.db + " cannot be written; see: tanist status"};
        const auto late = std::ranges::find_if(work_, holds_up);
        if (!listen() && late == work_.end() && backlog_.empty() && scan_due_.ns != 0)
            return refuse_unpacked_commits();
        if (boot_now() < give_up) continue;
        if (late != work_.end() && late->second.failing_since.ns != 0 && !late->second.job)
            return Error{Errc::busy, late->second.failure.message};
        return Error{Errc::busy, (late == work_.end() ? layout_.root() : late->first) +
                                     " is still being written or read; try again"};
    }
}

// A program may keep its lock until it has an answer. So that answer comes first, and the next look
// tries the lock again. After an error `io`, nobody may write the file.
Status Packer::look_for_drain(Work& work) {
    const Status held = work.view.hold();
    if (held || (held.error().code != Errc::io && !work.is_awaited())) return held;
    return work.view.refresh();
}

void Packer::resume() {
    const auto lock = enter();
    draining_ = false;
    for (auto& [name, work] : work_) touch(name).view.release();
    control_->group.writers_wait.store(0);
    wake_.signal();
}

// The files that a drain holds get their marks before their writers go on. mark_all() or the
// unpacker marks the others, and repeats a failure.
void Packer::mark_held_files() {
    for (auto& [name, work] : work_) {
        if (work.view.is_held()) static_cast<void>(set_mark(name, work.view, true));
    }
}

Status Packer::set_writable(bool writable) {
    const auto lock = enter();
    if (!writable && gate_ == Gate::packing) return ok_status();
    // A fence repeats this call while a file is locked. The jobs of other files must go on then.
    const bool is_repeated = !writable && gate_ == Gate::marking && !draining_;
    if (writable || gate_ == Gate::open) gate_ = writable ? Gate::open : Gate::marking;
    if (writable) {
        behind_fence_.clear();
        ledger_.set_problem(kChangedBehindFence, ok_status());
    }
    if (draining_ && !writable) mark_held_files();
    if (!is_repeated) {
        not_before_ = {};
        clear_work();
        pack_.reset();  // a connection that has seen the pack's own mark never writes again
    }
    wake_.signal();
    if (leads_.load()) TANIST_TRY(mark_all());
    if (gate_ == Gate::marking) gate_ = Gate::packing;
    return ok_status();
}

Status Packer::close_gate(Nanos patience) {
    if (Status packed = flush(patience); !packed && packed.error().code == Errc::busy)
        return packed;
    const auto lock = enter();
    if (gate_ != Gate::closed) {
        TANIST_TRY(refuse_unpacked_commits());
        for (const auto& [name, work] : work_) {
            if (work.fails_with_changes() && !is_excused(name, work))
                return Error{Errc::busy, work.failure.message};
        }
    }
    gate_ = Gate::closed;
    clear_work();
    pack_.reset();
    scan_due_ = {};
    wake_.signal();
    return ok_status();
}

// A node that is set back or superseded has a closed gate, too. Such a node must not advise an
// unfence.
bool Packer::is_fenced_by_operator() const {
    if (gate_ != Gate::closed) return false;
    const Result<NodeFile> node = read_node_file(layout_.node());
    return node && !node->behind && node->superseded_by == Epoch(0);
}

// Behind a closed gate nothing is packed, so the status names the files that come and go. Marks and
// checkpoints are writes, too, and a copied group has other identities than its ledger.
void Packer::record_behind_fence(const DirectoryWatch::Change& change) {
    if (behind_.contains(change.name) || (!change.is_of_name && !change.is_write)) return;
    const KnownFile known = ledger_.get(change.name);
    const Result<FileStamp> stamp = stamp_of(layout_.path_of(change.name));
    const bool is_there = stamp && stamp->bytes != 0;
    const bool is_same = known.tag == 0 ? !is_there : is_there && known.life != 0;
    if (!is_same ||
        (is_there && change.is_of_name && stamp->identity() != known.place.stamp.identity()))
        behind_fence_.insert(change.name);
    else if (change.is_of_name)
        behind_fence_.erase(change.name);
    const std::string sentence =
        "these files have changed behind the fence: " + say_names(behind_fence_) +
        "; only tanist unfence replicates that, and a promotion undoes it";
    ledger_.set_problem(kChangedBehindFence,
                        behind_fence_.empty() ? ok_status() : refused(sentence));
}

// Only a daemon sets the mark. If this node has not, the file is a copy of a replica's.
Result<bool> Packer::has_foreign_mark(FileView& view, const KnownFile& known) {
    if (known.tag == 0 || known.marked) return false;
    return TANIST_TRY(view.is_marked()) && !TANIST_TRY(view.successor());
}

// Each program locks a file for a moment when it opens or closes it, and that causes a round, too.
void Packer::report_unmarked(Error why) {
    if (!unmarked_since_) unmarked_since_ = boot_now();
    if (boot_now() - *unmarked_since_ < kReportAfter) return;
    if (why.code == Errc::busy) why.message += "; end the program that uses it: fuser names it";
    ledger_.set_problem(".", std::move(why).in("a database may lack its read-only mark"));
}

void Packer::report_kept_mark(const std::string& name) {
    const std::string sentence = name +
                                 " has left the group, and stays read-only; end its programs, and "
                                 "open it once with tanist.so";
    note(NoteLevel::warning, sentence);
    control_.set_notice(Topic::event, sentence);
}

// If a WAL is lost, the fence's mark in that WAL is lost, too. The next mark would hide that loss
// from the job.
void Packer::remember_lost_wal(const std::string& name, const FileView& view, Pack& pack) {
    const auto packed = pack.find(name);
    if (!packed || !*packed || !has_lost_wal(**packed, view.place())) return;
    unsaved_tags_.insert(std::to_string((*packed)->tag));
    record_losses();
}

// `pack`: if no job has just looked at the file, a lost WAL shows against this pack.
Status Packer::set_mark(const std::string& name, FileView& view, bool marked, Pack* pack) {
    if (behind_.contains(name)) return ok_status();
    KnownFile known = ledger_.get(name);
    const std::string path = layout_.path_of(name);
    if (known.marked == marked && is_at_rest(path, known.place)) return ok_status();
    if (!ledger_.refuse_if_served(name)) return ok_status();
    if (!close_former_names(name)) return Error{Errc::busy, name + " is still being renamed"};
    // A mode stops no program that has opened the file before.
    const bool is_protected = is_write_protected(path);
    if (is_protected && !(view.is_kept() ? view.has_other_users() : is_being_written(path)))
        return ok_status();
    view.reader().end_step();
    Status viewed = view.refresh();
    if (is_protected && viewed && !view.is_open()) {  // only a WAL could take the mark
        if (!marked) return ok_status();
        return Error{Errc::io, "a program may still write " + path +
                                   "; end it, or run: chmod u+w " + shell_word(path)};
    }
    if (!viewed && (marked || known.marked)) viewed = view.hold();
    if (!viewed) {
        const Errc code = viewed.error().code;
        const bool is_database =
            code != Errc::not_found && code != Errc::invalid && code != Errc::corrupt;
        return is_database && check_name(name) ? viewed : ok_status();
    }
    if (!marked && TANIST_TRY(has_foreign_mark(view, known))) overwritten_.insert(name);
    const bool is_marked = TANIST_TRY(view.is_marked());
    if (!is_marked && pack != nullptr) remember_lost_wal(name, view, *pack);
    if (is_marked != marked && !TANIST_TRY(view.successor()))
        TANIST_TRY(view.set_mark(marked, known.place));
    if (!draining_) view.release();
    known.marked = marked;
    ledger_.set(name, known);
    return ok_status();
}

}  // namespace tanist
