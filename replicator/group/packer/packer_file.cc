// The packer's steps for one file. advance() may erase its Work, but not if it fails.
#include <algorithm>

#include "replicator/group/diverged/diverged_files.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/shm/bypass.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

// A file may be absent or empty for a moment while it is replaced.
constexpr Nanos kAbsentFor = 300ms;
constexpr Nanos kCopySettles = 200ms;
constexpr Nanos kCopyWaitLongest = 5s;
constexpr Nanos kPinAfter = 20ms;
constexpr Nanos kRecoverAfter = 200ms;
constexpr Nanos kConnectAfter = 1s;
constexpr Nanos kKeepFor = 300ms;
constexpr Nanos kAfterDamageLeast = 500ms;
constexpr Nanos kAfterDamageMost = 10s;
constexpr Nanos kSavePoll = 10ms;
constexpr uint64_t kSpareBytesMax = 256u << 20;
constexpr uint64_t kGivingWayBytesMax = 64u << 20;
constexpr int kBrokenReadsMax = 3;
constexpr size_t kLongJobsMax = 32, kLongJobsForCommits = 48, kLongJobsForAwaited = 64;
constexpr const char* kOnlyPackHasIt =
    "; `tanist backup` of the group gives its last state, and a removal deletes it on every node";

// Has its own connection, so it sees only the commits of earlier rounds. Returns the tag of the
// saved state; 0: the pack's commits lack the state `tag` under this name.
Result<int64_t> save(const SqliteApi& api, const Layout& layout, const std::string& name,
                     int64_t tag) {
    const auto pack = TANIST_TRY(Pack::open_to_read(api, layout.db));
    const std::optional<PackedFile> packed = TANIST_TRY(pack->find(name));
    if (!packed || packed->tag != tag) return int64_t{0};
    // The other databases commit on this disk meanwhile, and the pack's WAL may grow.
    const uint64_t bytes = uint64_t{packed->pages} * packed->page_bytes;
    const uint64_t needed = bytes + std::clamp(bytes, kPackSpareBytes, kSpareBytesMax);
    TANIST_TRY(check_room(name + " has lost commits; saving them", needed, layout.directory));
    const std::string path = TANIST_TRY(dated_path(layout.diverged_files(), name));
    pack->keep_file(name);
    TANIST_TRY(extract(*pack, *packed, {.path = path, .synced = true}));
    return tag;
}

void report_checksums(Control& control, FileView& view, const std::string& name) {
    DatabaseHeader header;
    if (!view.read(1, header) || !may_have_checksums(header)) return;
    // A restart of the WAL may have put another page there.
    if (std::equal(kDatabaseMagic.begin(), kDatabaseMagic.end(), header.begin()))
        control.set_notice(Topic::checksums, checksums_at_risk(name));
}

// True if another file has taken the path, and the known file's WAL is still there. A copied WAL
// has the same salts, but another identity. SQLite discards the WAL of an empty file.
Result<bool> is_beside_former_wal(const std::string& path, const FilePlace& known) {
    const Result<FileStamp> file = stamp_of(path);
    const Result<FileStamp> wal = file ? stamp_of(path + "-wal") : file;
    if (!wal) return wal.error().code == Errc::not_found ? Result<bool>(false) : wal.error();
    const bool is_other = file->bytes != 0 && file->identity() != known.stamp.identity();
    if (!is_other || wal->identity() != known.wal_identity) return false;
    const File opened = TANIST_TRY(File::open_unchecked(path + "-wal", File::Mode::read));
    uint8_t bytes[kWalHeaderBytes] = {};
    TANIST_TRY(opened.read_at(0, bytes));
    const Result<WalHeader> header = decode_wal_header(bytes);
    return header && header->salt == known.wal.salt;
}

// If no program uses that WAL, the next one would join it to the new file. So `lock` keeps all
// programs out. Only the operator knows whether the new file is an exact copy, which needs the WAL.
Status refuse_former_wal(FileView& view, File& lock) {
    if (!lock.is_open() || !lock.is_in_place()) {
        lock.close();
        if (view.refresh() || !view.is_left_over()) return ok_status();
        view.close();
        Result<File> file = File::open_unchecked(view.path(), File::Mode::write);
        if (file && try_lock(*file, kDatabaseLocks, LockKind::exclusive)) lock = std::move(*file);
    }
    return corrupt(
        view.path() +
        "-wal is of the former file, so the database stays locked; if the new file is an exact "
        "copy, restart tanistd, which joins both; otherwise move that -wal away before any "
        "restart, and keep it: it may have confirmed commits");
}

void report_former_wal(Control& control, const std::string& name) {
    const std::string sentence = name +
                                 " was replaced beside its former -wal; if SQLite joins both, the "
                                 "file may be damaged on every node, and must be restored again";
    note(NoteLevel::error, "a database may be damaged", {{"reason", sentence}});
    control.set_notice(Topic::loss, sentence);
}

}  // namespace

// A failed pack takes the whole round back, and drops every job. So a file whose pages are damaged
// there is seldom tried. If the damage lasts, that file waits for the other files' jobs.
Status Packer::advance_or_retry(const std::string name) {
    Work& work = activate(name);
    const bool waits_for_jobs = work.damaged_tries > 1 && !work.job && jobs_ != 0;
    const bool is_believed = boot_now() < work.damaged_until || waits_for_jobs;
    const Status advanced = is_believed ? work.failure : advance(name, work);
    if (advanced) return advanced;
    if (!pack_->failed()) {
        if (const std::optional<Instant> since = work.view.reader().overdue_since()) {
            if (*since >= round_at_) overdue_reads_.emplace_back(work.disk, *since);
            wait_for_disk(name, work, *since);
        } else {
            retry(name, work, advanced.error());
        }
        return ok_status();
    }
    if (is_damage(advanced.error())) {
        ++work.damaged_tries;
        const Nanos failing = work.failing_since.ns == 0 ? 0ns : boot_now() - work.failing_since;
        work.damaged_until = boot_now() + std::clamp(failing, kAfterDamageLeast, kAfterDamageMost);
        const std::string remedy = behind_.contains(name)
                                       ? "run tanist switchover"
                                       : "run tanist pause, stop tanistd, move " + layout_.db +
                                             " away and run tanist init";
        // Not `corrupt`: the file is sound, so a switchover must wait for its commits.
        work.failure = {Errc::io, advanced.error().message + "; if that lasts, " + remedy};
    }
    return advanced;
}

// A copy in place has no other sign of its end, and each stage would replace the replicas' file.
// In rollback mode a program may commit without a journal, which looks the same.
Instant Packer::end_of_copy(const std::string& name, const Work& work) const {
    if (work.bypassed_at.ns == 0 || work.is_awaited() || draining_) return {};
    const KnownFile known = ledger_.get(name);
    if (known.tag == 0 || known.place.in_rollback_mode) return {};
    return std::min(work.bypassed_at + kCopySettles, work.pending_since + kCopyWaitLongest);
}

// The known file may have been renamed since this round took its events. If the pack lost that file
// now, find_renames() could not keep it. True: the look is repeated in the next round.
bool Packer::awaits_events(const std::string& name, Work& work, const Status& viewed) const {
    const auto known = ledger_.files().find(name);
    if (known == ledger_.files().end()) return false;
    const bool has_left =
        viewed ? work.view.place().stamp.identity() != known->second.place.stamp.identity()
               : viewed.error().code == Errc::not_found;
    const bool is_news = has_left && !std::exchange(work.has_left, true);
    work.changed |= is_news;
    return is_news;
}

Status Packer::advance(const std::string& name, Work& work) {
    if (!begin_step(name, work)) return ok_status();
    work.is_put_off = false;
    if (behind_.contains(name) && !TANIST_TRY(catch_up(name))) {
        if (!ledger_.problems().contains(name))
            ledger_.set_problem(
                name, Error{Errc::busy, name + " is being updated, and takes no writes yet"});
        work.due = boot_now() + kSavePoll;
        return ok_status();
    }
    if (!work.job) {
        if (const Instant settled = end_of_copy(name, work); boot_now() < settled) {
            work.due = settled;
            work.is_put_off = true;
            return ok_status();
        }
        if ((work.view.needs_close() && !try_close(work)) || !close_former_names(name))
            return wait_for_write_back(name, work);
        const Status viewed = refresh(name, work);
        if (awaits_events(name, work, viewed)) return ok_status();
        if (!viewed && viewed.error().code == Errc::not_found) return forget(name, work);
        work.absent_since = {};
        TANIST_TRY(viewed);
        work.is_only_locked = false;
        TANIST_TRY(begin_job(name, work));
        if (!work.job || work.job->is_long()) return ok_status();
    }
    if (!TANIST_TRY(save_lost(name, work))) {
        work.due = boot_now() + kSavePoll;
        return ok_status();
    }
    const bool done = TANIST_TRY(work.job->step(*pack_, work.view, work.refusal));
    if (!done) remember_loss(work, *work.job);  // a finished job has the tag of the new state
    // A node that is about to give up its role makes no needless commit.
    if (done && is_writable() && !draining_)
        TANIST_TRY(work.job->record_other_wal(*pack_, work.view));
    work.due = boot_now();
    return done ? finish_job(name, work) : ok_status();
}

Status Packer::refresh(const std::string& name, Work& work) {
    if (!watch_.patterns().match(name)) return Error{Errc::not_found, name};
    const std::string directory = directory_part(name);
    if (const Status here = check_directory(directory); !here) {
        // The database may have left the pack under another name, together with its directory.
        if (!TANIST_TRY(pack_->find(name)) && !path_exists(layout_.path_of(name)))
            return Error{Errc::not_found, name};
        if (!ledger_.problems().contains("./" + directory)) unlisted_.insert(directory);
        return here;
    }
    Status belongs = check_name(name);
    if (belongs) belongs = ledger_.refuse_if_served(name);
    work.is_second_name = !belongs;
    if (!belongs && path_exists(layout_.path_of(name))) return belongs;
    FileView& view = work.view;
    const Instant now = boot_now();
    // A recovery would write that WAL into the new file. A program may do so at any time, and
    // leave no trace. So the notice comes first, and outlasts the problem.
    if ((work.failing_since.ns != 0 || work.former_wal_lock.is_open()) && !view.recovers() &&
        TANIST_TRY(is_beside_former_wal(view.path(), ledger_.get(name).place))) {
        if (now - work.failing_since >= kRecoverAfter && !std::exchange(work.has_former_wal, true))
            report_former_wal(control_, name);
        TANIST_TRY(refuse_former_wal(view, work.former_wal_lock));
    }
    work.former_wal_lock.close();
    const bool is_busy = work.failing_since.ns != 0 && work.failure.code == Errc::busy;
    const Nanos busy_for = is_busy ? now - work.failing_since : 0ns;
    const bool starves = busy_for >= (view.is_left_over() ? kRecoverAfter : kPinAfter);
    if (view.recovers() || (starves && !draining_ && puts_recovery_off(work)))
        return Error{Errc::busy, name + " has a WAL or journal that is not recovered yet"};
    if (starves && view.is_left_over() && !draining_ && !lookups_.probe_disk(name))
        return hangs(view.path());
    work.releases |= view.is_kept() && now - work.committed_at >= kKeepFor;
    if (work.releases && view.is_kept() && !work.began_write_back && !starves && !draining_ &&
        !view.writes_back() && take_thread(work)) {
        view.begin_write_back();
        work.began_write_back = true;
    }
    work.is_written_back = work.began_write_back && !view.writes_back();
    if (draining_) return look_for_drain(work);
    if (busy_for >= kConnectAfter && work.broken_reads >= kBrokenReadsMax) TANIST_TRY(view.keep());
    if (!starves) {
        const Status viewed = view.refresh();
        // The next look may wait long in Queue::costly, so this look takes the lock.
        if (view.is_left_over() && work.failing_since.ns == 0 &&
            TANIST_TRY(is_beside_former_wal(view.path(), ledger_.get(name).place)))
            TANIST_TRY(refuse_former_wal(view, work.former_wal_lock));
        return viewed;
    }
    // A checkpoint refuses the pin. The WAL is followed meanwhile: see Work::suspects.
    const Status pinned = view.refresh_steadily();
    return !pinned && pinned.error().code == Errc::busy && view.is_open() ? view.refresh() : pinned;
}

// After a checkpoint no later job sees the damage, so it is remembered until it is saved.
void Packer::remember_loss(const Work& work, const PackJob& job) {
    if (job.is_damaged() && work.saved_tag != job.file().tag)
        unsaved_tags_.insert(std::to_string(job.file().tag));
}

// A state leaves the pack unsaved if its file is deleted or replaced. The replicas keep a copy.
void Packer::drop_former_losses(const std::vector<std::string>& packed_names) {
    NameSet former = unsaved_tags_;
    for (auto name = packed_names.begin(); name != packed_names.end() && !former.empty(); ++name) {
        const auto packed = pack_->find(*name);
        if (!packed) return;  // the job of that file reports the error
        if (*packed) former.erase(std::to_string((*packed)->tag));
    }
    for (const std::string& tag : former) unsaved_tags_.erase(tag);
}

// A save may wait for room until after a restart.
void Packer::record_losses() {
    const Status written = unsaved_tags_ == recorded_tags_
                               ? ok_status()
                               : write_names(layout_.unsaved(), unsaved_tags_);
    if (written) recorded_tags_ = unsaved_tags_;
    ledger_.set_problem(".unsaved", written);
}

// The file is the truth, so the replicas will go back, too. Some of the commits may be confirmed.
// So a damaged file's job waits until the packed state is saved. False: it must wait.
// A small file gets no thread. Otherwise thousands would wait for threads, and keep their jobs.
Result<bool> Packer::save_lost(const std::string& name, Work& work) {
    const PackedFile& packed = work.job->file();
    const bool is_small = !work.job->is_long() &&
                          uint64_t{packed.pages} * packed.page_bytes <= limits::kLargeFileBytes;
    if (!work.saving.valid()) {
        if (!unsaved_tags_.contains(std::to_string(packed.tag))) return true;
        if (!is_small && !take_thread(work)) return false;
        const auto copy = [this, name, tag = packed.tag] { return save(api_, layout_, name, tag); };
        work.saving = is_small ? std::async(std::launch::deferred, copy) : run_in_background(copy);
        if (!work.saving.valid()) return needs_thread(name);
    }
    if (is_running(work.saving)) return false;
    work.saved_tag = TANIST_TRY(work.saving.get());
    unsaved_tags_.erase(std::to_string(work.saved_tag));
    if (work.saved_tag != packed.tag) return false;
    work.job->take_for_other();
    const std::string sentence = name +
                                 " has lost commits with its WAL, or was damaged; for its state "
                                 "before, see: tanist diverged list";
    note(NoteLevel::error, "a database went back", {{"reason", sentence}});
    control_.set_notice(Topic::loss, sentence);
    return true;
}

// Only a look tells the size of a commit. True: the commit moves to Queue::costly.
bool Packer::should_give_way(const std::string& name, const Work& work, const PackJob& job) const {
    if (work.queue() != Queue::commits || job.is_small() || job.is_long()) return false;
    // The WAL may end meanwhile. The whole file must then be compared, and the signs of a copy
    // beside that WAL are gone.
    if (work.view.bytes() > kGivingWayBytesMax || job.may_be_other() || work.overwritten)
        return false;
    const bool is_urgent = draining_ || stopping_.load() || work.view.is_kept() ||
                           work.has_given_way || ledger_.problems().contains(name);
    return !is_urgent && (round_files_ > 1 || commits_need_link());
}

Status Packer::begin_job(const std::string& name, Work& work) {
    FileView& view = work.view;
    const KnownFile known = ledger_.get(name);
    Result<PackJob> job = PackJob::begin(*pack_, view, name, known, work.suspects);
    if (!job) return job.error();
    remember_loss(work, *job);
    work.overwritten |= job->is_overwritten();
    std::optional<UsersOfRemovedWals> users;
    if (job->is_damaged() && !work.overwritten &&
        is_only_wal_removed(job->file(), view.path(), users)) {
        // A restore or a deletion may begin with the WAL, and must not meet the update.
        const bool waits =
            !view.is_open() && !draining_ && boot_now() - work.changed_at < kAbsentFor;
        if (!waits) TANIST_TRY(leave_behind({{name, job->file()}}));
        view.close();
        work.changed = true;
        work.due = waits ? work.changed_at + kAbsentFor : boot_now();
        return ok_status();
    }
    const bool gives_way = should_give_way(name, work, *job);
    if (job->is_long() || gives_way) {
        // A checkpoint and a new WAL follow a large change. That WAL no longer names its pages.
        if (view.check()) work.suspects = {job->file().tag, view.place(), job->suspects()};
        // A poll may have found this commit, and the job may not begin now.
        if (work.pending_since.ns == 0) work.reported_since = work.pending_since = known.place.seen;
        work.changed = true;
    }
    if (gives_way) {
        work.has_given_way = true;
        work.failing_since = {};  // an earlier look may have met the program's close
        try_close(work);
        return ok_status();
    }
    if (job->is_long() && view.writes_back()) return wait_for_write_back(name, work);
    const size_t jobs_max = work.has_commits ? kLongJobsForCommits : kLongJobsMax;
    if (job->is_long() && ++jobs_ > (work.asked.empty() ? jobs_max : kLongJobsForAwaited)) {
        try_close(work);
        work.due = boot_now() + kRecoverAfter;
        work.is_put_off = true;
        return ok_status();
    }
    if (job->is_long() && view.is_open()) {
        TANIST_TRY(view.refresh_steadily());
        job = PackJob::begin(*pack_, view, name, known, work.suspects);
        if (!job) return job.error();
        remember_loss(work, *job);
        work.overwritten |= job->is_overwritten();
    }
    if (job->reads_page_1() && TANIST_TRY(has_foreign_mark(view, known))) job->take_for_other();
    // With journal_mode MEMORY or OFF, each commit looks like a cp.
    const bool is_copy = work.overwritten && (view.is_wal_mode() || !known.place.in_rollback_mode);
    if (is_copy || job->reads_all_of(differing_lives_)) job->take_for_other();
    if (commits_wait()) job->take_for_awaited();
    job->reuse(work.unfinished);
    drop_job(work);
    work.job = std::move(*job);
    work.waits_since = {};
    work.changed = false;
    work.covered.merge(work.asked);
    return ok_status();
}

Status Packer::finish_job(const std::string& name, Work& work) {
    FileView& view = work.view;
    view.reader().end_step();  // the next reads cannot be repeated
    const PackJob job = std::move(*std::exchange(work.job, {}));
    const KnownFile before = ledger_.get(name);
    const Result<bool> marked = job.reads_page_1() ? view.is_marked() : before.marked;
    FilePlace place = view.place();
    place.stamp_counts &= work.bypassed_at < place.seen;  // see record_bypass()
    ledger_.set(name, {job.file().tag, place, !marked || *marked, job.file().life,
                       job.file().change, job.last_changes()});
    if (job.reads_page_1() || before.place.seen < started_) report_checksums(control_, view, name);
    if (!std::exchange(work.has_former_wal, false) && job.has_former_wal())
        report_former_wal(control_, name);
    // tidy() may have passed the file over during a job of several steps.
    if (job.file().merging || job.steps() > 1) untidy_.insert(job.file().id);
    if (job.replaced() != 0) untidy_.insert(job.replaced());
    report_job(name, job, view, before.place.seen);
    record_for_pacing(job, work);
    work.has_given_way = work.has_left = false;
    view.unpin();
    work.suspects = {};
    if (job.has_changed()) {
        work.committed_at = boot_now();
        work.began_write_back = work.is_written_back = false;
    }
    // A closed connection leaves only the stamp to prove that the file is unchanged.
    const bool is_settled = !view.is_written() && !view.is_exclusive() && view.place().stamp_counts;
    const bool stays =
        view.is_kept() &&
        ((view.is_large() && !(work.is_written_back && is_settled)) || view.has_passive_reader());
    // With an empty WAL, a close asks before it takes its lock.
    work.releases &= view.is_kept() ? (stays || view.is_slow_to_close()) && !view.has_other_users()
                                    : !view.place().stamp_counts &&
                                          (view.place().wal.max_frame == 0 || view.is_closing());
    if (!work.releases || draining_) {
        work.changed |= draining_ && !view.is_held() && !work.covered.empty();  // look_for_drain()
        for (const auto& [ticket, inode] : std::exchange(work.covered, {})) {
            if (inode == view.place().stamp.inode) tickets_.push_back(ticket);
        }
    }
    if (!draining_ && ledger_.get(name).marked == is_writable())
        TANIST_TRY(set_mark(name, view, !is_writable()));
    work.failing_since = {};
    work.broken_reads = work.damaged_tries = 0;
    work.overwritten &= work.changed;
    work.reported_since = work.pending_since = work.changed ? view.place().seen : Instant();
    ledger_.set_problem(name, ok_status());
    if (!stays && !draining_ && !try_close(work)) return wait_for_write_back(name, work);
    if (work.changed) return ok_status();
    if (draining_) {
        work.due = {INT64_MAX};
    } else if (!is_settled || work.releases) {
        work.due = next_poll(work.touched_at);
    } else if (stays) {
        work.due = std::max(work.committed_at + kKeepFor, next_poll(work.committed_at + kKeepFor));
    } else {
        erase_work(name);
    }
    return ok_status();
}

// `seen`: the look before this job.
void Packer::report_job(const std::string& name, const PackJob& job, const FileView& view,
                        Instant seen) {
    if (job.is_new() && job.replaced() == 0) {
        control_->group.found.fetch_add(1);
        note(NoteLevel::info, "database found", {{"name", name}});
    } else if (job.has_changed() && (job.is_new() || job.is_other())) {
        note(NoteLevel::warning,
             "database replaced; the replicas keep the former one for keep_removed",
             {{"name", name}});
    } else if (job.has_changed_data() && !job.is_repeated() && seen >= started_ &&
               !view.is_written()) {
        // The control block may lack writes from before this packer. A running write proves nothing
        // either, because files share their entries. A repeated job finds changes from before
        // `seen`.
        check_for_bypass(control_, view.place().stamp.inode, seen, name);
    }
}

// A file that was just recovered has left Queue::costly, so it fills no batch.
void Packer::record_for_pacing(const PackJob& job, const Work& work) {
    if (job.steps() == 1 && gives_way(work.queue()) && commits_need_link())
        long_steps_.add_to_batch(job.image_bytes());
    if (work.has_commits && job.has_small_change()) small_commit_at_ = boot_now();
}

void Packer::drop_job(Work& work) {
    if (work.job && work.job->file().id != 0) untidy_.insert(work.job->file().id);
    if (work.unfinished.id != 0) untidy_.insert(work.unfinished.id);
    work.job.reset();
    work.unfinished = {};
}

// True: the file is new or replaced, and the pack does not have it yet.
bool Packer::is_unfinished_copy(const std::string& name, const Work& work) const {
    if (work.job) return work.job->is_new() || work.job->is_other() || work.overwritten;
    const bool waits = work.waits_for_disk || work.is_put_off || work.waits_since.ns != 0;
    return work.unfinished.id != 0 || (waits && (work.overwritten || may_be_copy(name, work)));
}

// A deleted file may have been copied first. Its commits must not leave the pack before they
// return, unless the copy needs their room. Returns an unfinished file that may be that copy.
const std::string* Packer::find_unfinished_copy(const Work& deleted) const {
    const Instant deletion = deleted.absent_since + kAbsentFor;
    for (const std::string& name : unfinished_) {
        const auto work = work_.find(name);
        if (work == work_.end() || &work->second == &deleted || work->second.refusal.pages != 0)
            continue;
        // A step of the wall clock spoils the birth time, and a rename spoils `pending_since`.
        if (work->second.pending_since < deletion || work->second.waits_for_disk) return &name;
        const Result<FileStamp> file = stamp_of(layout_.path_of(name));
        if (file && file->identity() == ledger_.get(name).place.stamp.identity()) continue;
        if (!file || file->born_ns < unix_now_ns() - (boot_now() - deletion).count()) return &name;
    }
    return nullptr;
}

Status Packer::forget(const std::string& name, Work& work) {
    drop_job(work);
    work.waits_since = {};
    if (work.absent_since.ns == 0) work.absent_since = work.changed_at;
    if (is_running(work.saving)) {  // its destructor would wait
        work.due = boot_now() + kSavePoll;
        return ok_status();
    }
    const auto packed = TANIST_TRY(pack_->find(name));
    if (packed) {
        if (watch_.patterns().match(name) && path_exists(layout_.path_of(name)))
            return corrupt(layout_.path_of(name) + " is empty; restore or remove it");
        if (watch_.patterns().match(name)) TANIST_TRY(check_directory(directory_part(name)));
        const std::string* copy = find_unfinished_copy(work);
        // A file that only waits for a checkpoint needs no mending.
        if (copy != nullptr && ledger_.problems().contains(*copy) &&
            work_.at(*copy).waits_since.ns == 0) {
            return Error{Errc::busy, name + " is deleted, and stays on the replicas because " +
                                         *copy + " may be its copy; mend or remove that file"};
        }
        const Instant deletion = work.absent_since + (draining_ ? 0ns : kAbsentFor);
        if (listed_until_ < deletion && relisting_due_ != Instant{INT64_MAX})
            relisting_due_ = std::min(relisting_due_, deletion);
        if (examined_until_ < deletion || !backlog_.empty() || copy != nullptr) {
            work.due = boot_now() + (draining_ ? 1ms : kAbsentFor);
            return ok_status();
        }
        // A file that has left the patterns must not hold the group up.
        if (ledger_.get(name).marked && !find_group(Layout(layout_.path_of(name))) &&
            !set_mark(name, work.view, false)) {
            work.due = next_poll(work.absent_since);  // a reader may have it locked for a moment
            if (!draining_ && boot_now() - work.absent_since < kReportAfter) return ok_status();
            report_kept_mark(name);
        }
        TANIST_TRY(pack_->remove(name));
        untidy_.insert(packed->id);
        control_->group.removed.fetch_add(1);
        note(NoteLevel::info, "database removed", {{"name", name}});
    }
    ledger_.set(name, {});
    ledger_.set_problem(name, ok_status());
    erase_work(name);
    return ok_status();
}

// A slow close would hold up all files, so it gets a thread. False: that close runs, or waits for a
// free thread. The file's next step finds out.
bool Packer::try_close(Work& work) {
    FileView& view = work.view;
    if (draining_ || stopping_.load() || !view.is_slow_to_close()) {
        view.close();
        return true;
    }
    if (!view.writes_back() && !view.recovers() && take_thread(work)) view.begin_close();
    view.unpin();
    return false;
}

// This wait is no failure of the file, so flush() does not excuse it.
Status Packer::wait_for_write_back(const std::string& name, Work& work) {
    work.view.unpin();
    work.changed = true;
    if (work.waits_since.ns == 0) work.waits_since = boot_now();
    work.due = next_poll(work.waits_since);
    const Error waits{
        Errc::busy,
        work.view.path() +
            " waits for a checkpoint; unless a database is very large, look at the disk"};
    if (boot_now() - work.waits_since >= kHangIsProblemAfter) ledger_.set_problem(name, waits);
    return ok_status();
}

void Packer::retry(const std::string& name, Work& work, const Error& error) {
    const auto known = ledger_.files().find(name);
    work.is_only_locked = work.view.is_exclusive() && known != ledger_.files().end() &&
                          has_no_later_wal(work.view.path(), known->second.place) &&
                          is_unchanged(work.view.path(), known->second.place);
    work.broken_reads += work.job.has_value();
    const PackedFile unfinished =
        work.job && work.job->is_new() ? work.job->file() : work.unfinished;
    drop_job(work);
    if (error.code == Errc::busy || error.code == Errc::refused || error.code == Errc::no_space)
        work.unfinished = unfinished;
    if (!work.view.is_kept() || error.code != Errc::busy) try_close(work);
    if (work.failing_since.ns == 0) work.failing_since = boot_now();
    work.failure = error;
    work.waits_since = {};
    // A file that never was a database has no commits at risk.
    if (error.code == Errc::invalid && ledger_.get(name).tag == 0)
        work.reported_since = work.pending_since = {};
    work.changed = true;
    work.due = next_poll(work.failing_since);
    if (boot_now() - work.failing_since < kReportAfter) return;
    const bool is_unusable = error.code == Errc::invalid || error.code == Errc::corrupt;
    const bool is_packed = known != ledger_.files().end() && !behind_.contains(name);
    const char* warning = is_unusable && is_packed && !work.has_former_wal ? kOnlyPackHasIt : "";
    ledger_.set_problem(name, Error{error.code, error.message + warning});
    work.asked.clear();
    work.covered.clear();
    // No event tells of a lock that ends, or of free room.
    const bool lasts = is_unusable || error.code == Errc::io;
    if (lasts && !work.is_second_name && !work.view.is_kept() && !is_running(work.saving))
        rest(name);
}

}  // namespace tanist
