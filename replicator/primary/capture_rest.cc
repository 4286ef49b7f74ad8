// The half of CaptureLoop that closes the database and opens it again.
#include <algorithm>
#include <utility>

#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/primary/capture/engine_writes.h"
#include "replicator/primary/capture_loop.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

constexpr Nanos kPollsAtRest = 1s;  // the engine's heartbeat
constexpr Nanos kRestAgainAfter = 1s;
// A program that opens the database for each statement comes back within this time. SQLite's last
// close locks the file for a moment, which gives an error to a program without a busy timeout.
constexpr Nanos kMayComeBack = 300ms;
// A file that is being copied into place changes all the time.
constexpr Nanos kFileSettles = 200ms;
constexpr Nanos kReportUnsettledAfter = 5s;
constexpr Nanos kIndexPatience = 100ms;
constexpr int kBusyTimeoutMs = 500;
// From a connection's first lock on the file until it uses the wal-index.
constexpr Nanos kOpeningTakesMost = 200ms;
constexpr Nanos kBriefReader = 5s;
// A sync or a comparison may read for an hour. A last close then leaves an empty WAL.
constexpr Nanos kLongRead = 1s;

bool same_file_state(const FileStat& a, const FileStat& b) {
    return a.id() == b.id() && a.bytes == b.bytes && a.modified_ns == b.modified_ns;
}

// True if a program closed the file before it was overwritten. Otherwise a WAL beside a restored
// file belongs to that file: it came with the backup, or later.
bool was_closed_first(const std::string& history) {
    return history.starts_with("C") || history.starts_with("AC");
}

// True if no checkpoint has begun on this wal-index. Requires: this process has no connection.
bool is_never_checkpointed(const std::string& db) {
    alignas(8) std::array<uint8_t, 136> start;
    const Result<File> index = File::open_unchecked(db + "-shm", File::Mode::read);
    return index && index->read_exactly_at(0, start) &&
           read_checkpoint_info(start.data()).backfill_attempted == 0;
}

// "": there is no WAL. A program may make or remove one at any moment, so this tries again.
// If no birth is recorded, none is needed: a sandbox may always deny statx.
Result<std::string> birth_of_wal(const std::string& db, uint64_t recorded) {
    if (recorded == 0 || recorded == hash64({})) return birth_of(db + "-wal");
    for (int tries = 0; tries < 3; ++tries) {
        std::string birth = birth_of(db + "-wal");
        if (!birth.empty() || !path_exists(db + "-wal")) return birth;
    }
    return Error{Errc::io, "cannot identify " + db + "-wal, because statx fails"};
}

// The first connection builds the wal-index. If the WAL is long, a second one without a busy
// timeout gets SQLITE_BUSY meanwhile. So the engine comes second.
void let_program_build_index(const std::string& db, const SharedLock& file) {
    for (const Instant give_up = boot_now() + kIndexPatience; file.others() && boot_now() < give_up;
         pause_for(50us)) {
        const Result<FileStat> index = stat_path(db + "-shm");
        if (index && index->bytes >= kWalIndexRegionBytes) return;
    }
}

}  // namespace

// The file at the path may have been replaced. The Capturer compares it with the note of the clean
// stop, and logs a gap if it differs.
Status CaptureLoop::attach(SqliteHandle::Options open) {
    const std::string& db = options_.layout.db;
    unsettled_since_ = {};
    if (!options_.database_is_at_log_end && !is_in_use()) TANIST_TRY(refuse_foreign_writers(db));
    const Error replaced{Errc::busy, db + " was replaced just now"};
    if (file_use_.readers.load() != 0) return replaced;
    const bool existed = follow_path();
    const FileId before = file_lock_.id();
    const Result<FileStat> judged = stat_path(db);
    find_stale_wal_at_rest();
    if (existed && !wal_is_of_file()) return replaced;
    // A restore of the whole folder has set the log back, too. The engine starts again on that log.
    if (log_.was_removed()) {
        view_.lost_sync.store(true);
        return replaced;
    }
    const std::string wal_birth = TANIST_TRY(birth_of_wal(db, control_->primary_file.wal_birth));
    // A program may open the database for each request, and waits for this.
    open.parses_schema =
        !judged || !same_file_state(*judged, left_stat_) || !is_missing_or_empty(db + "-wal");
    // The WAL may be of a former file. So if a step fails, the close must not write it back.
    open.checkpoints_at_close = false;
    if (judged) doubt_index_if_replaced(*judged);
    open.spares_index_users = !index_may_be_of_former_file_;
    was_read_only_ = is_read_only_by_mode(db) && acting_user() != 0;
    handle_ = TANIST_TRY(SqliteHandle::open(api_, db, open));
    report_switch();
    if (DatabaseHeader header; handle_->read_db(0, header) && may_have_checksums(header))
        control_.set_notice(Topic::checksums, checksums_at_risk(base_name(db)));
    checkpoints_ = TANIST_TRY(SqliteHandle::open(api_, db,
                                                 {.checkpoints_at_close = false,
                                                  .spares_index_users = open.spares_index_users,
                                                  .parses_schema = false}));
    wal_ = TANIST_TRY(File::open_unchecked(db + "-wal", File::Mode::read));
    // The connections may have either file. The lock keeps their close from writing the WAL back.
    // If the file was written meanwhile, the WAL must be judged again.
    const Result<FileStat> opened = stat_path(db);
    const bool was_written = left_at_ns_ != 0 && judged && opened &&
                             !same_file_state(*judged, *opened) && !keeps_open_.load();
    if (!follow_path() || (existed && before != file_lock_.id()) || was_written) {
        static_cast<void>(file_lock_.take());
        return replaced;
    }
    CaptureOptions capture{.wal_bytes_max = options_.settings.wal_bytes_max,
                           .epoch = options_.epoch,
                           .clean_stop_path = options_.layout.clean_stop(),
                           .db_inode = file_lock_.id().inode,
                           .database_is_at_log_end = options_.database_is_at_log_end,
                           .file_was_unchanged = std::exchange(left_in_use_, false),
                           .barrier = options_.barrier,
                           .overwrites = overwrites_,
                           .after_boot = options_.after_boot,
                           .is_pack = options_.layout.is_group(),
                           .wal_birth = wal_birth};
    auto capturer = TANIST_TRY(Capturer::start(*handle_, *checkpoints_, log_, control_, capture));
    for (SqliteHandle* one : {handle_.get(), checkpoints_.get()}) one->checkpoint_at_close(true);
    if (options_.in_application) lock_while_attached();
    file_lock_.release();
    is_unused_since_attach_ = !options_.in_application && !is_in_use();
    left_at_ns_ = 0;
    alone_since_ = {};
    watch_.arm_for_any_access(db);
    moved_lock_ = {};
    capturer_ = std::move(capturer);
    options_.database_is_at_log_end = options_.barrier = false;
    options_.after_boot.reset();
    at_rest_.store(false);
    publish_attached();
    return ok_status();
}

// A program that has the former file open shares the wal-index, until a rest deletes the index.
// A new engine cannot see the former file's locks. Its sign is a used index and an unlocked file.
void CaptureLoop::doubt_index_if_replaced(const FileStat& file) {
    const uint64_t seen = control_->primary_file.inode.load();
    if (seen == 0 || seen == file.inode || !is_index_used_by_others(options_.layout.db)) return;
    index_may_be_of_former_file_ |=
        !file_lock_.others() || (moved_lock_.is_open() && moved_lock_.others());
}

// If the application closes any descriptor of the file, it drops the locks of these connections.
// Another program's close would then delete the WAL.
void CaptureLoop::lock_while_attached() {
    Result<SharedLock> lock = SharedLock::open(options_.layout.db);
    if (lock && lock->take()) attached_lock_ = std::move(*lock);
}

// A reader by the right name hides the other program. A brief one, such as `tanist doctor`, must
// not bring the engine's lock back.
bool CaptureLoop::is_used_by_another_name() {
    const std::string& db = options_.layout.db;
    const bool may_be = !options_.layout.is_group() && control_.nobody_present();
    if (const auto user = may_be ? file_lock_.user_by_another_name(db) : std::nullopt) {
        if (std::exchange(other_name_user_, *user) != *user) other_name_ = OtherName::unused;
        other_name_seen_ = boot_now();
        return true;
    }
    if (may_be && other_name_ == OtherName::writes && file_lock_.others() &&
        boot_now() - other_name_seen_ < kBriefReader) {
        const Result<FileStat> wal = stat_path(db + "-wal");
        if (!wal || wal->bytes == 0) return true;
    }
    other_name_ = OtherName::unused;
    return false;
}

// A program that writes by another name has a WAL of its own. Only its last close brings those
// commits into the file, and any lock of the engine would prevent that. Requires: at rest.
Status CaptureLoop::refuse_another_name() {
    for (const Instant give_up = boot_now() + kOpeningTakesMost;
         is_used_by_another_name() && other_name_ == OtherName::unused; pause_for(100us)) {
        if (boot_now() < give_up) continue;
        other_name_ = is_open_for_writing(file_lock_.fd()) ? OtherName::writes : OtherName::reads;
        other_writers_ = find_foreign_writers(options_.layout.db, true);
    }
    if (other_name_ != OtherName::writes) return ok_status();
    file_lock_.release();
    return refused(
        (other_writers_.empty() ? "a program" : other_writers_) +
        " writes the database without its -shm, as by a hard link or a mount of the file "
        "alone, so nothing is replicated until it closes the file; let it use the same "
        "directory");
}

// SQLite itself leaves a file alone that was moved since it was opened. But it deletes the WAL by
// name. If our WAL was removed, a file of that name may belong to other programs.
void CaptureLoop::detach() {
    control_->wal_inode.store(0);
    capturer_.reset();
    attached_lock_ = {};
    if (wal_is_ours()) {
        if (handle_) handle_->leave_no_wal();
        if (checkpoints_) checkpoints_->leave_no_wal();
    }
    checkpoints_.reset();
    handle_.reset();
    at_rest_.store(true);
}

CaptureLoop::Use CaptureLoop::come_to_rest(bool somebody_waits) {
    leave_moved_file();
    if (leave_stale_wal() || !capturer_) return Use::unknown;
    const Instant now = boot_now();
    const auto needs_engine = [&] {
        return is_in_use() && (!is_used_by_another_name() || other_name_ == OtherName::reads);
    };
    if (keeps_open_.load() || needs_engine()) {
        alone_since_ = {};
        is_unused_since_attach_ &= !is_in_use();
        return Use::others;
    }
    if (alone_since_.ns == 0) alone_since_ = now;
    if (now - std::exchange(seen_alone_, now) >= kMayComeBack) only_visited_since_ = now;
    const auto has_lasted = [&](Instant since) {
        return now - std::max(since, Instant{view_.last_commit_ns.load()}) >= kMayComeBack;
    };
    // Readers that come and go put off the close. Without the engine they would leave no WAL.
    bool stays = !somebody_waits && !has_lasted(alone_since_);
    if (stays && !has_lasted(only_visited_since_)) return Use::unknown;
    stays = stays && !path_exists(options_.layout.changed());  // only a close logs that gap
    if (stays && is_missing_or_empty(wal_.path())) return Use::unknown;
    if (is_asked_for() || !problem_.empty() || mark_waits_for_lock_) return Use::unknown;
    if (now < rest_not_before_ && (stays || capturer_->is_clean())) return Use::unknown;
    rest_not_before_ = now + kRestAgainAfter;
    // A program that opens the database from now on waits until this is settled.
    control_->at_rest.store(1, std::memory_order_seq_cst);
    const Use found = needs_engine() ? Use::others : release(somebody_waits, stays);
    if (found == Use::none) {
        caught_up_.store(true);
        rest_not_before_ = {};
        index_may_be_of_former_file_ = false;
    } else if (capturer_) {
        publish_attached();
    }
    return found;
}

// A group's pack is open in this process, where no lock shows it.
bool CaptureLoop::is_in_use() {
    return options_.layout.is_group() || file_lock_.others() || !control_.nobody_present() ||
           others_use_index();
}

// A program may lose its lock on the file, and keep its lock on the wal-index. Up to SQLite 3.55.0,
// one thread's close can drop the lock that another thread has just taken (unixClose).
bool CaptureLoop::others_use_index() const {
    if (index_may_be_of_former_file_) return false;
    const bool is_index_of_file = capturer_ ? wal_is_ours() : !moved_lock_.is_open();
    return is_index_of_file && is_index_used_by_others(options_.layout.db);
}

// Unlike is_in_use(), this leaves out a program that waits for the engine in its open or close.
bool CaptureLoop::has_connections() {
    return options_.in_application ? is_in_use() : file_lock_.others() || others_use_index();
}

// While no program has the database open, any change of the file counts as a replacement. So the
// next program waits until the engine has seen it: its first checkpoint changes the file, too.
void CaptureLoop::publish_attached() {
    attached_.notify_all();
    const bool is_unused = capturer_->compares_file() && !is_in_use();
    if (!is_unused) capturer_->record_use();
    control_->at_rest.store(is_unused ? 1 : 0, std::memory_order_seq_cst);
    if (!is_unused) futex_wake_all(&control_->at_rest);
}

// Unknown: for example, a program or another thread here has just opened the database.
CaptureLoop::Use CaptureLoop::release(bool program_closes, bool stays) {
    const EngineWritesBack shown(control_);
    const FileChange change = capturer_->check_file(program_closes);
    if (change == FileChange::restored) return drop_wal();
    auto stop = capturer_->close_cleanly(program_closes);
    if (!stop || !*stop || stays) return Use::unknown;
    if (file_use_.readers.load() != 0)
        return boot_now() - read_since_ < kLongRead ? Use::unknown : Use::others;
    if (auto synced = log_.sync(); synced) durable_through(log_.end().position.lsn);
    left_stat_ = {.bytes = (*stop)->db_bytes,
                  .device = file_lock_.id().device,
                  .inode = (*stop)->db_inode,
                  .modified_ns = (*stop)->db_modified_ns,
                  .changed_ns = (*stop)->db_changed_ns};
    if (change == FileChange::unknown) left_stat_ = {};  // the next attach logs the gap
    left_sample_ = overwrites_->sample();
    left_at_ns_ = file_clock_ns();
    detach();
    wal_.close();
    watch_.record(options_.layout.db);
    const Status taken = file_lock_.take();
    if (taken && !path_exists(options_.layout.db + "-wal")) return Use::none;
    // A read-only or stock connection of this process shows only while the engine has none.
    const Use use = options_.in_application && file_lock_.is_used() ? Use::others : Use::unknown;
    Status back = refuse_another_name();
    if (back) back = attach({.busy_timeout_ms = kBusyTimeoutMs});
    if (!back) detach();
    return back ? use : Use::none;
}

// Without the engine, the last close would have removed the WAL. Users may therefore restore the
// file now, and the WAL must be removed before the next program reads. A program without the
// extension does not wait for that.
bool CaptureLoop::leave_stale_wal() {
    if (!capturer_ || keeps_open_.load() || has_connections()) return false;
    leave_moved_file();
    const bool is_awaited = control_->last_closes.load() != control_->last_closes_done.load();
    // A program with the extension is about to send a request, for its first open or last close.
    const bool is_present = is_in_use();
    if (!capturer_ || (is_present && !is_awaited)) return false;
    if (capturer_->check_file(is_awaited && !is_present) != FileChange::restored) return false;
    drop_wal();
    return true;
}

// While file_lock_ is taken, SQLite does not write the WAL back when our connections close.
CaptureLoop::Use CaptureLoop::drop_wal() {
    if (file_use_.readers.load() != 0) file_use_.replaced.fetch_add(1);
    if (!file_lock_.take() || file_use_.readers.load() != 0) return Use::unknown;
    control_->at_rest.store(1, std::memory_order_seq_cst);
    detach();
    left_stat_ = {};
    auto removed = remove_wal();
    wal_.close();
    return removed && *removed ? Use::none : Use::others;
}

// A program may have committed and closed before the engine woke. file_lock_ has kept its WAL then.
// If a restore followed, that WAL is removed here. Requires: at rest, after follow_path().
void CaptureLoop::find_stale_wal_at_rest() {
    const std::string& db = options_.layout.db;
    const bool was_truncated = overwrites_->take_truncation();
    const Result<FileStat> file = stat_path(db);
    if (left_at_ns_ == 0 || !file || (!was_truncated && same_file_state(*file, left_stat_))) return;
    const bool is_moved = moved_lock_.is_open();
    const Result<FileStat> wal = stat_path(db + "-wal");
    if (!wal && (is_moved || was_truncated)) end_restore_notice();
    const std::string history = watch_.history();
    const bool is_kept = wal && wal->bytes > 0 && was_closed_first(history);
    // The next open would delete the WAL of an empty file, so that WAL is always set aside.
    const auto wal_is_newer = [&](bool if_unknown) {
        return file->bytes > 0 && overwrites_->wal_is_newer(db, left_at_ns_, if_unknown);
    };
    const bool is_older =
        is_kept && (is_moved ? wal->changed_ns <= file->changed_ns : !wal_is_newer(false));
    // A checkpoint writes in place, too. If the WAL was restarted after it, a commit came later.
    const auto is_rewritten = [&] {
        return (history == "CW" || history == "CWC") && !wal_is_newer(true) &&
               !options_.in_application && overwrites_->differs_from(left_sample_) &&
               is_never_checkpointed(db);
    };
    if (is_older && !is_moved && !was_truncated && !is_rewritten()) return;  // no proof yet
    left_at_ns_ = 0;
    if (is_older || (is_kept && (is_moved || was_truncated)))
        control_.set_notice(Topic::restore, kRestoredInUse);
    if (!is_older || has_connections()) return;
    if (auto kept = File::open_unchecked(db + "-wal", File::Mode::read)) wal_ = std::move(*kept);
    if (!is_moved) drop_wal();  // otherwise wal_is_of_file() decides
}

void CaptureLoop::end_restore_notice() { control_.set_notice(Topic::restore, ""); }

// The WAL is kept under another name until the next removal.
Result<bool> CaptureLoop::remove_wal() {
    Result<bool> removed = file_lock_.while_alone(options_.layout.db, [&]() -> Status {
        if (!wal_is_ours()) return ok_status();
        const std::string wal = options_.layout.db + "-wal";
        if (!rename_path(wal, options_.layout.directory + "/replaced-wal")) {
            TANIST_TRY(rename_path(wal, wal + "-replaced"));  // the directory is on another disk
        }
        return remove_path(options_.layout.db + "-shm");
    });
    if (removed && *removed) {
        end_restore_notice();
        note(NoteLevel::warning, "the database file was restored; its former WAL is set aside",
             {{"database", options_.layout.db}});
    } else {
        control_.set_notice(Topic::restore, kRestoredInUse);
    }
    return removed;
}

void CaptureLoop::answer_last_close() {
    const uint32_t closes = control_->last_closes.load(std::memory_order_seq_cst);
    if (closes == control_->last_closes_done.load()) return;
    rest_not_before_ = {};
    if (come_to_rest(true) == Use::unknown) return;
    control_->last_closes_done.store(closes, std::memory_order_seq_cst);
    futex_wake_all(&control_->last_closes_done);
}

void CaptureLoop::stay_at_rest() {
    const std::string& db = options_.layout.db;
    const uint32_t wake_word = control_->wake_word.load();
    control_->wake_mode.store(static_cast<uint32_t>(WakeMode::asleep));
    watch_.arm(db + "-wal");  // a reading connection creates it
    Nanos longest = kPollsAtRest;
    {
        const std::lock_guard lock(poll_mutex_);
        if (left_at_ns_ == 0) watch_.arm_for_any_access(db);  // else it records
        // settle_under_write_lock() may have attached meanwhile.
        if (at_rest_.load()) attach_if_wanted();
        if (changed_at_.ns != 0) longest = kFileSettles;
    }
    if (at_rest_.load() && !stopping_.load()) futex_wait(&control_->wake_word, wake_word, longest);
    control_->wake_mode.store(static_cast<uint32_t>(WakeMode::awake));
}

void CaptureLoop::attach_if_wanted() {
    maintain();
    if (control_->durable_lsn.load() < log_.end().position.lsn.value) begin_sync();
    const bool wanted = is_wanted();
    if (unsettled_since_.ns != 0 &&
        (changed_at_.ns == 0 || is_missing_or_empty(options_.layout.db))) {
        unsettled_since_ = {};
        publish_problem("");
    }
    if (!wanted) return;
    caught_up_.store(false);
    let_program_build_index(options_.layout.db, file_lock_);
    Status attached = refuse_another_name();
    if (attached) attached = attach({.switch_to_wal = true, .busy_timeout_ms = kBusyTimeoutMs});
    if (!attached) detach();
    publish_problem(attached ? "" : attached.error().message);
}

// Requires: at rest. A program that has just opened the database has not written much yet, and
// file_lock_ keeps its WAL from being deleted.
bool CaptureLoop::is_wanted() {
    const std::string& db = options_.layout.db;
    // Readers of a former file would share their wal-index with the engine.
    if (file_use_.readers.load() != 0 || !follow_path()) return false;
    find_stale_wal_at_rest();
    if (!wal_is_of_file()) return false;
    // With a rollback journal the lock keeps no WAL. It only fails commits and the switch to WAL.
    if (!file_lock_.is_in_wal_mode()) file_lock_.release();
    const uint32_t closes = control_->last_closes.load();
    const bool in_use = is_in_use();
    auto found = stat_path(db);
    // A reader of a truncated file must not make the engine begin an empty database in it.
    if (!found || (in_use && is_empty(*found) && control_.nobody_present())) return false;
    if (in_use) {
        left_in_use_ = same_file_state(*found, left_stat_);
        // A reader does not prove that a copy has ended. In WAL mode, a writer has a WAL.
        const bool may_be_copied = !left_in_use_ && !options_.layout.is_group() &&
                                   control_.nobody_present() && is_missing_or_empty(db + "-wal") &&
                                   file_lock_.is_in_wal_mode();
        if (may_be_copied && !stopping_.load() && !is_unchanged_lately(*found)) return false;
        changed_at_ = {};
        return true;
    }
    control_->last_closes_done.store(closes);
    futex_wake_all(&control_->last_closes_done);
    // If no program has left this WAL, it may be part of a backup that is still being copied.
    const Result<FileStat> wal = stat_path(db + "-wal");
    const bool is_young =
        wal && std::chrono::abs(Nanos(file_clock_ns() - wal->changed_ns)) < kFileSettles;
    if (is_young && !stopping_.load() && watch_.works() && !was_closed_first(watch_.history())) {
        changed_at_ = boot_now();
        return false;
    }
    // After cp -p, only the inode's time of change may differ.
    if (!same_file_state(*found, left_stat_) || found->changed_ns != left_stat_.changed_ns)
        return has_settled(*found);
    changed_at_ = {};
    return is_asked_for() || other_name_ == OtherName::writes || path_exists(db + "-wal");
}

bool CaptureLoop::is_asked_for() const {
    return epoch_record_due_.load() || barriers_asked_.load() != view_.barriers_done ||
           readers_waiting_ != 0;
}

// False: no file is at the path, or it cannot be opened. A file that has left the path is unlocked:
// under its new name, the lock would keep a WAL that nobody writes back.
bool CaptureLoop::follow_path() {
    auto found = stat_path(options_.layout.db);
    if (!found && found.error().code == Errc::not_found) {
        control_->database_inode.store(kNoDatabase);
        file_lock_.release();
    }
    if (!found) return false;
    if (found->id() != file_lock_.id()) {
        auto lock = SharedLock::open(options_.layout.db);
        if (!lock) return false;
        file_lock_.release();
        moved_lock_ = std::exchange(file_lock_, std::move(lock).value());
        file_lock_.show_engine();
        overwrites_->follow(file_lock_);
    }
    control_->database_inode.store(file_lock_.id().inode);
    return true;
}

bool CaptureLoop::wal_is_ours() const {
    if (!wal_.is_open()) return false;
    auto ours = wal_.stat();
    auto found = stat_path(options_.layout.db + "-wal");
    return ours && found && ours->id() == found->id();
}

// SQLite finds a WAL by its name. The WAL of a file that was moved away would be replayed into the
// file that took its place, unless it is empty.
bool CaptureLoop::wal_is_of_file() {
    if (!moved_lock_.is_open() || !wal_is_ours()) return true;
    const std::string& db = options_.layout.db;
    auto stale = wal_.stat();
    if (!stale || stale->bytes == 0) return true;
    if (options_.in_application ? moved_lock_.is_used() : moved_lock_.others()) {
        publish_problem(
            db +
            " was replaced while a program has it open; end that program, or let it close "
            "the database");
        return false;
    }
    // If another program has opened the new file already, file and WAL are one database by now.
    auto removed = remove_wal();
    publish_problem(removed ? "" : removed.error().message);
    return removed.ok();
}

// Whether a file that no program has open as a database is complete.
bool CaptureLoop::has_settled(const FileStat& found) {
    file_lock_.release();
    if (is_empty(found)) return false;  // no database is begun yet
    if (!is_unchanged_lately(found) || is_open_for_writing(file_lock_.fd())) return false;
    // The rest of the copy would overwrite what the WAL has written back.
    if (!is_missing_or_empty(options_.layout.db + "-wal") && may_be_half_restored(file_lock_.fd()))
        return false;
    changed_at_ = {};
    return true;
}

// The caller must clear changed_at_ when its wait ends.
bool CaptureLoop::is_unchanged_lately(const FileStat& found) {
    const Instant now = boot_now();
    if (unsettled_since_.ns == 0) unsettled_since_ = now;
    if (now - unsettled_since_ >= kReportUnsettledAfter) {
        publish_problem(options_.layout.db +
                        " is written without a WAL, as by a copy or with nolock=1; its changes "
                        "replicate when that program closes it");
    }
    if (changed_at_.ns != 0 && same_file_state(found, changed_to_))
        return now - changed_at_ >= kFileSettles;
    changed_to_ = found;
    changed_at_ = now;
    return false;
}

void CaptureLoop::leave_moved_file() {
    if (!capturer_) return;
    auto found = stat_path(options_.layout.db);
    if (!found && found.error().code != Errc::not_found) return;
    const bool is_other = !found || found->id() != file_lock_.id();
    const bool is_pack = options_.layout.is_group();
    // Our wal-index lacks the commits of later programs. The lock keeps the close from using it.
    const bool has_former_index = !is_other && !is_pack && !keeps_open_.load() &&
                                  (capturer_->has_former_index() || has_copied_wal()) &&
                                  wal_is_ours() && !has_connections() && file_lock_.take();
    const bool is_same = !is_other && !has_former_index && capturer_->is_file_unchanged();
    if (is_same && wal_is_ours()) return;
    const bool is_used = has_connections();
    if (is_same && (is_pack ? file_lock_.others() : is_used)) return;
    // A pack's removed WAL is not written back here: the packer's connection outlasts this one.
    const bool would_write_back =
        !is_other && !has_former_index && (wal_is_ours() || !is_pack) && !is_used;
    if (would_write_back && capturer_->check_file(true) == FileChange::restored) {
        drop_wal();
        return;
    }
    control_->at_rest.store(1, std::memory_order_seq_cst);
    // A removed WAL ends with our descriptors. A close writes it back only as the last connection,
    // and reports no failure.
    if (would_write_back && !wal_is_ours() && !capturer_->finish_removed_wal())
        return publish_attached();
    note(NoteLevel::warning, "the database file was moved, replaced or deleted",
         {{"database", options_.layout.db}});
    if (is_pack) view_.lost_sync.store(true);  // the packer has the former file
    file_use_.replaced.fetch_add(1);
    detach();
    if (is_other) left_stat_ = {};
}

}  // namespace tanist
