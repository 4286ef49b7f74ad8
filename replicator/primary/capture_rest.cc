// The half of CaptureLoop that closes the database and opens it again.
#include <algorithm>
#include <utility>

#include "replicator/os/notes.h"
#include "replicator/primary/capture_loop.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kLooksAtRest = 1s;  // the engine's beat
constexpr Nanos kRestAgainAfter = 1s;
// A program that opens the database for each statement comes back within this time. SQLite's last
// close locks the file for a moment, which gives an error to a program without a busy timeout.
constexpr Nanos kMayComeBack = 300ms;
// A file that is being copied into place changes all the time.
constexpr Nanos kFileSettles = 200ms;
constexpr int kBusyTimeoutMs = 500;

bool same_file_state(const FileStat& a, const FileStat& b) {
    return a.inode == b.inode && a.bytes == b.bytes && a.modified_ns == b.modified_ns;
}

}  // namespace

// The file at the path may be another database than the one that was left. The Capturer compares it
// with the note of its clean stop, and begins anew if it is another one.
Status CaptureLoop::attach(const SqliteHandle::Options& open) {
    const std::string& db = options_.layout.db;
    if (!options_.database_is_at_log_end && !has_company()) TANIST_TRY(refuse_foreign_writers(db));
    auto handle = SqliteHandle::open(api_, db, open);
    if (!handle) return std::move(handle).error();
    handle_ = std::move(handle).value();
    report_switch();
    auto checkpoints = SqliteHandle::open(api_, db, {});
    if (!checkpoints) return std::move(checkpoints).error();
    checkpoints_ = std::move(checkpoints).value();
    CaptureOptions capture{.wal_bytes_max = options_.settings.wal_bytes_max,
                           .epoch = options_.epoch,
                           .clean_stop_path = options_.layout.clean_stop(),
                           .database_is_at_log_end = options_.database_is_at_log_end,
                           .file_stood = std::exchange(stood_in_use_, false),
                           .barrier = options_.barrier};
    auto capturer = Capturer::start(*handle_, *checkpoints_, log_, control_, capture);
    if (!capturer) return std::move(capturer).error();
    if (!follow_path()) return Error{Errc::busy, db + " was replaced just now"};
    file_lock_.release();
    auto wal = File::open_unchecked(db + "-wal", File::Mode::read);
    if (!wal) return std::move(wal).error();
    wal_ = std::move(wal).value();
    moved_lock_ = {};
    capturer_ = std::move(capturer).value();
    options_.database_is_at_log_end = options_.barrier = false;
    at_rest_.store(false);
    publish_attached();
    return ok_status();
}

// SQLite itself leaves a file alone that was moved since it was opened. But it deletes the WAL by
// name. If somebody removed our WAL, a file of that name may belong to other programs.
void CaptureLoop::detach() {
    capturer_.reset();
    if (wal_is_ours()) {
        if (handle_) handle_->leave_no_wal();
        if (checkpoints_) checkpoints_->leave_no_wal();
    }
    checkpoints_.reset();
    handle_.reset();
    at_rest_.store(true);
}

CaptureLoop::Company CaptureLoop::come_to_rest(bool somebody_waits) {
    leave_moved_file();
    if (!capturer_) return Company::unknown;
    const Instant now = boot_now();
    if (keeps_open_.load() || has_company()) {
        alone_since_ = {};
        return Company::others;
    }
    if (alone_since_.ns == 0) alone_since_ = now;
    const Instant left = std::max(alone_since_, Instant{view_.last_commit_ns.load()});
    if (!somebody_waits && now - left < kMayComeBack) return Company::unknown;
    const bool asked = epoch_record_due_.load() || barriers_asked_.load() != view_.barriers_done;
    if (asked || !problem_.empty()) return Company::unknown;
    if (now < rest_not_before_ && capturer_->is_clean()) return Company::unknown;
    rest_not_before_ = now + kRestAgainAfter;
    // A program that opens the database from now on waits until this is settled.
    control_->at_rest.store(1, std::memory_order_seq_cst);
    const Company found = has_company() ? Company::others : release(somebody_waits);
    if (found == Company::none) {
        rest_not_before_ = {};
    } else if (capturer_) {
        publish_attached();
    }
    return found;
}

bool CaptureLoop::has_company() { return file_lock_.others() || !control_.nobody_present(); }

void CaptureLoop::publish_attached() {
    control_->at_rest.store(0, std::memory_order_seq_cst);
    futex_wake_all(&control_->at_rest);
}

// Unknown: for example, another thread here reads the database, or a program has just opened it.
CaptureLoop::Company CaptureLoop::release(bool program_closes) {
    const FileChange change = capturer_->check_file(program_closes);
    if (change == FileChange::restored) return drop_wal();
    auto stop = capturer_->close_cleanly();
    if (!stop || !*stop || file_use_.readers.load() != 0) return Company::unknown;
    if (auto synced = log_.sync(); synced) durable_through(log_.end().position.lsn);
    stood_ = {.bytes = (*stop)->db_bytes,
              .inode = (*stop)->db_inode,
              .modified_ns = (*stop)->db_modified_ns};
    if (change == FileChange::unknown) stood_ = {};  // the next attach logs the gap
    detach();
    wal_.close();
    const Status taken = file_lock_.take();
    if (taken && !path_exists(options_.layout.db + "-wal")) return Company::none;
    const Status back = attach({.busy_timeout_ms = kBusyTimeoutMs});
    return back ? Company::unknown : Company::none;
}

// While file_lock_ is taken, SQLite does not write the WAL back when our connections close.
CaptureLoop::Company CaptureLoop::drop_wal() {
    note(NoteLevel::warning, "the database file was overwritten; its WAL is of the former one",
         {{"database", options_.layout.db}});
    if (!file_lock_.take() || file_use_.readers.load() != 0) return Company::unknown;
    detach();
    stood_ = {};
    auto removed = remove_wal();
    wal_.close();
    return removed && *removed ? Company::none : Company::others;
}

// The log has the commits of this WAL. Its file is kept under another name until the next removal.
Result<bool> CaptureLoop::remove_wal() {
    return file_lock_.while_alone(options_.layout.db, [&]() -> Status {
        if (!wal_is_ours()) return ok_status();
        const std::string wal = options_.layout.db + "-wal";
        if (!rename_path(wal, options_.layout.directory + "/replaced-wal")) {
            TANIST_TRY(rename_path(wal, wal + "-replaced"));  // the directory is on another disk
        }
        return remove_path(options_.layout.db + "-shm");
    });
}

void CaptureLoop::answer_last_close() {
    const uint32_t closes = control_->last_closes.load(std::memory_order_seq_cst);
    if (closes == control_->last_closes_done.load()) return;
    rest_not_before_ = {};
    if (come_to_rest(true) == Company::unknown) return;
    control_->last_closes_done.store(closes, std::memory_order_seq_cst);
    futex_wake_all(&control_->last_closes_done);
}

void CaptureLoop::stay_at_rest() {
    const std::string& db = options_.layout.db;
    const uint32_t wake_word = control_->wake_word.load();
    control_->wake_mode.store(static_cast<uint32_t>(WakeMode::asleep));
    watch_.arm_for_company(db);
    watch_.arm(db + "-wal");  // a reading connection creates it
    Nanos longest = kLooksAtRest;
    {
        const std::lock_guard lock(looking_);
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
    if (!is_wanted()) return;
    Status attached = attach({.switch_to_wal = true, .busy_timeout_ms = kBusyTimeoutMs});
    if (!attached) detach();
    publish_problem(attached ? "" : attached.error().message);
}

// Requires: at rest. A program that has just opened the database has not written much yet, and
// nobody deletes its WAL (file_lock_).
bool CaptureLoop::is_wanted() {
    const std::string& db = options_.layout.db;
    // In one process, SQLite connections share the wal-index, even one whose file was removed.
    if (file_use_.readers.load() != 0 && leaves_readers_) return false;
    leaves_readers_ = false;
    if (!follow_path() || !wal_is_of_file()) return false;
    const uint32_t closes = control_->last_closes.load();
    const bool in_use = has_company();
    auto found = stat_path(db);
    if (!found) return false;
    if (in_use) {
        stood_in_use_ = same_file_state(*found, stood_);
        return true;
    }
    control_->last_closes_done.store(closes);
    futex_wake_all(&control_->last_closes_done);
    if (!same_file_state(*found, stood_)) return has_settled(*found);
    changed_at_ = {};
    return epoch_record_due_.load() || barriers_asked_.load() != view_.barriers_done ||
           path_exists(db + "-wal");
}

// False: no file is at the path, or it cannot be opened.
bool CaptureLoop::follow_path() {
    auto found = stat_path(options_.layout.db);
    if (!found && found.error().code == Errc::not_found) {
        control_->database_inode.store(kNoDatabase);
    }
    if (!found) return false;
    if (found->inode != file_lock_.inode()) {
        auto lock = SharedLock::open(options_.layout.db);
        if (!lock) return false;
        moved_lock_ = std::exchange(file_lock_, std::move(lock).value());
    }
    control_->database_inode.store(file_lock_.inode());
    return true;
}

bool CaptureLoop::wal_is_ours() const {
    if (!wal_.is_open()) return false;
    auto ours = wal_.stat();
    auto found = stat_path(options_.layout.db + "-wal");
    return ours && found && ours->inode == found->inode;
}

// SQLite finds a WAL by its name. The WAL of a file that was moved away would be replayed into the
// file that took its place, unless it is empty.
bool CaptureLoop::wal_is_of_file() {
    if (!moved_lock_.is_open() || !wal_is_ours()) return true;
    const std::string& db = options_.layout.db;
    auto stale = wal_.stat();
    if (!stale || stale->bytes == 0) return true;
    if (options_.in_application || moved_lock_.others()) {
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
    if (found.bytes == 0) return false;  // created, but no database begun yet
    const Instant now = boot_now();
    if (changed_at_.ns == 0 || !same_file_state(found, changed_to_)) {
        changed_to_ = found;
        changed_at_ = now;
        return false;
    }
    if (now - changed_at_ < kFileSettles || file_lock_.is_open_for_writing()) return false;
    changed_at_ = {};
    return true;
}

void CaptureLoop::leave_moved_file() {
    if (!capturer_) return;
    auto found = stat_path(options_.layout.db);
    if (!found && found.error().code != Errc::not_found) return;
    const bool is_other = !found || found->inode != file_lock_.inode();
    if (!is_other && capturer_->stands() && (wal_is_ours() || file_lock_.others())) return;
    note(NoteLevel::warning, "the database file was moved, replaced or deleted",
         {{"database", options_.layout.db}});
    file_use_.replaced.fetch_add(1);
    leaves_readers_ = true;
    control_->at_rest.store(1, std::memory_order_seq_cst);
    detach();
    if (is_other) stood_ = {};
}

}  // namespace tanist
