// The part of FileView that needs a connection or a lock.
#include <algorithm>

#include "replicator/apply/wal_writer.h"
#include "replicator/base/limits.h"
#include "replicator/group/file_view.h"
#include "replicator/os/disk.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/lock_holder.h"
#include "replicator/sqlite/shared_lock.h"

namespace tanist {
namespace {

bool has_large_size(const File& file) {
    const Result<FileStat> found = file.stat();
    return found && found->bytes >= limits::kLargeFileBytes;
}

}  // namespace

Result<std::unique_ptr<SqliteHandle>> connect_to(const SqliteApi& api, const std::string& path,
                                                 WalOrigin wal) {
    for (const char* suffix : {"-wal", "-shm", "-journal"}) {
        const auto at = stamp_of(path + suffix);
        if (!at && at.error().code != Errc::not_found) return Error{Errc::io, at.error().message};
    }
    await_thaw(path);
    const bool parses = wal == WalOrigin::unknown;
    auto opened = SqliteHandle::open(
        api, path, {.busy_timeout_ms = 0, .spares_index_users = false, .parses_schema = parses});
    if (opened) (*opened)->leave_no_wal();
    return opened;
}

// After a long recovery, these paths may lead to a new database, whose WAL close() must not remove.
Status FileView::open_before_connection() {
    TANIST_TRY(open_once(file_, path_, File::Mode::read));
    return open_once(wal_, path_ + "-wal", File::Mode::read_noatime);
}

Status FileView::keep() {
    if (connection_) return ok_status();
    if (held_ != Held::wal && !recovery_.valid()) close();
    if (!recovery_.valid()) TANIST_TRY(open_before_connection());
    const WalOrigin wal = held_ == Held::wal ? WalOrigin::known : WalOrigin::unknown;
    auto opened = recovery_.valid() ? recovery_.get() : connect_to(api_, path_, wal);
    // SQLite has played a journal back, and there is no WAL to keep.
    if (!opened && !is_wal_mode_) return Error{Errc::busy, opened.error().message};
    if (!opened) return opened.error();
    connection_ = std::move(*opened);
    if (file_.is_in_place() && !wal_.is_in_place()) wal_.close();  // a last close came in between
    TANIST_TRY(open_once(index_, path_ + "-shm", File::Mode::write_noatime));
    return open_once(wal_, path_ + "-wal", File::Mode::read_noatime);
}

bool FileView::is_large() const { return has_large_size(file_) || has_large_size(wal_); }

// A journal lacks the appended pages, which the rollback cuts off.
bool FileView::is_slow_to_recover() {
    const auto is_long = [&](const char* suffix) {
        const Result<FileStamp> stamp = stamp_of(path_ + suffix);
        return stamp && stamp->bytes > limits::kLargeFileBytes;
    };
    if (is_kept()) return false;
    if (!is_long("-wal") && !is_long("-journal") &&
        !(is_long("") && path_exists(path_ + "-journal")))
        return false;
    return !refresh() && is_left_over_;
}

bool FileView::begin_recovery() {
    close();
    if (open_before_connection())
        recovery_ = run_in_background([this] { return connect_to(api_, path_); });
    return recovery_.valid();
}

Status FileView::pin() {
    if (writes_back()) return changed();
    pinned_ = true;
    if (try_lock(index_, kBackfillLock, LockKind::shared) &&
        try_lock(index_, kRestartLock, LockKind::shared))
        return ok_status();
    unpin();
    return changed();
}

void FileView::unpin() {
    if (!std::exchange(pinned_, false)) return;
    unlock(index_, kBackfillLock);
    unlock(index_, kRestartLock);
}

// Pages that it fails to write stay in the WAL.
void FileView::begin_write_back() {
    unpin();
    if (!connection_ || !file_.is_in_place()) return;
    write_back_ = {};
    write_back_ =
        run_in_background([this] { static_cast<void>(write_back_safely(api_, *connection_)); });
}

// With the locks of a connection, no close deletes the wal-index, and no open clears it.
Status FileView::lock_wal() {
    const bool locked = try_lock(index_, kWriteLock, LockKind::exclusive) &&
                        try_lock(file_, kSharedLock, LockKind::shared) && is_connected() &&
                        try_lock(index_, kConnectedLock, LockKind::shared);
    held_ = Held::wal;
    if (locked) return ok_status();
    if (is_exclusive_)
        return refused(path_ +
                       " has an exclusive lock; if that lasts, end the program that has it");
    return refused(LockHolder(index_.fd()).describe_writer(path_));
}

Status FileView::hold() {
    Status done = refresh();
    if (is_left_over_) done = refresh_steadily();
    TANIST_TRY(reader_.refuse_if_overdue());
    const bool is_in_use =
        done || done.error().code == Errc::busy || done.error().code == Errc::refused;
    if (held_ != Held::nothing || !is_in_use || (is_open_ && !done)) return done;
    if (is_open_) {
        done = lock_wal();
    } else {
        close();
        TANIST_TRY(open_once(file_, path_, File::Mode::write));
        held_ = Held::file;
        done = try_lock(file_, kDatabaseLocks, LockKind::exclusive) ? ok_status() : changed();
    }
    if (done) done = refresh();
    if (done && held_ == Held::nothing) done = changed();
    if (!done) release();
    return done;
}

void FileView::release() {
    if (std::exchange(held_, Held::nothing) == Held::nothing) return;
    unlock(index_, kWriteLock);
    unlock(index_, kConnectedLock);
    unlock(file_, kDatabaseLocks);
}

// A switchover marks many files, so only the removal of a mark is synced.
Status FileView::commit_mark(bool marked) {
    write_back_ = {};
    TANIST_TRY(keep());
    Bytes image(page_bytes_);
    TANIST_TRY(read(1, image));
    if (marked) set_replica_page_1(image);
    FirstPages page(std::move(image), page_bytes_, pages_);
    return WalWriter(*connection_, *connection_)
        .commit_under_lock(page, marked ? Synchronous::normal : Synchronous::full);
}

// A connection without a WAL keeps page 1 in its cache until the change counter moves.
Status FileView::write_mark(bool marked, FilePlace& known) {
    uint8_t header[sizeof(DatabaseHeader)];
    TANIST_TRY(read(1, header));
    if (marked) set_replica_page_1(header);
    for (const size_t at : kChangeCountersAt)
        store_be32(header + at, load_be32(header + at) + !is_wal_mode_);
    TANIST_TRY(file_.write_at(0, header));
    known.in_rollback_mode = false;
    const Result<FileStamp> stamp = age(path_);
    if (stamp && known.stamp == place_.stamp) known.stamp = *stamp;
    return ok_status();
}

Status FileView::set_mark(bool marked, FilePlace& known) {
    TANIST_TRY(hold());
    unpin();
    const Status done = is_open_ ? commit_mark(marked) : write_mark(marked, known);
    release();
    return done;
}

Status commit_moved(SqliteHandle& database, const Bytes& image, int64_t successor, ByteView views) {
    const Bytes images = moved_database(image, successor, views);
    const auto page_bytes = static_cast<uint32_t>(image.size());
    FirstPages pages(images, page_bytes, static_cast<uint32_t>(images.size() / page_bytes));
    return WalWriter(database, database).commit_under_lock(pages, Synchronous::full);
}

Status FileView::commit_moved(int64_t successor, ByteView views) {
    Bytes image(page_bytes_);
    TANIST_TRY(read(1, image));
    if (!connection_ || held_ != Held::wal) return changed();
    return tanist::commit_moved(*connection_, image, successor, views);
}

Status FileView::commit_again() {
    return connection_ && held_ == Held::wal ? commit_mark(false) : changed();
}

bool FileView::is_slow_to_close() const {
    if (writes_back() || recovers()) return true;
    if (reader_.is_reading()) return false;  // its descriptors must stay
    if (!is_kept()) return place_.stamp.bytes >= limits::kLargeFileBytes && !file_.is_in_place();
    FilePlace now;
    return is_large() &&
           (!file_.is_in_place() || !read_index(now) || now.backfilled != now.wal.max_frame);
}

void FileView::begin_close() {
    if (reader_.is_reading()) return;
    if (recovery_.valid()) static_cast<void>(keep());
    write_back_ = {};
    unpin();
    release();
    closed_file_ = file_.stat();
    const auto rest = std::make_shared<FileView>(api_, path_);
    rest->connection_ = std::move(connection_);
    std::swap(rest->file_, file_);
    std::swap(rest->wal_, wal_);
    std::swap(rest->index_, index_);
    write_back_ = run_in_background([rest] { rest->close(); });
}

bool FileView::needs_close() const {
    if (writes_back() && !connection_) return true;
    return !recovers() && (!file_.is_in_place() || !index_.is_in_place());
}

// The program of a new file at this path may delete the WAL, and go on with the wal-index. A
// checkpoint would then write the former frames under that program's page numbers.
bool FileView::index_describes_wal() const {
    FilePlace now;
    if (!read_index(now)) return false;
    if (now.wal.max_frame == 0) return true;
    uint8_t last[kWalFrameHeaderBytes];
    return wal_.read_exactly_at(wal_frame_offset(now.wal.max_frame, now.wal.page_bytes), last) &&
           decode_wal_frame_header(last).checksum == now.wal.frame_checksum;
}

// If the file was renamed or replaced, SQLite leaves its WAL under the old name. Without this
// connection, the program's own close would have written that WAL back and deleted it.
void FileView::close() {
    if (recovery_.valid()) static_cast<void>(keep());
    write_back_ = {};
    unpin();
    release();
    if (connection_) await_thaw(path_);
    const auto is_shared = [&] { return is_locked_by_other_process(index_, kConnectedLock); };
    const bool may_write_back = connection_ && !file_.is_in_place() && !has_other_users() &&
                                !(wal_.is_in_place() && is_shared()) && index_describes_wal();
    if (may_write_back && connection_->checkpoint_passive() && wal_.is_in_place() && !is_shared())
        static_cast<void>(remove_wal_of(path_));  // the next refresh() meets what is left
    if (connection_ && is_shared()) connection_->checkpoint_at_close(false);  // after a lost lock
    const uint64_t wal_bytes = uint64_t{place_.wal.max_frame} * page_bytes_;
    if (connection_ && interrupted_ != nullptr && wal_bytes > limits::kHugeWorkBytes)
        connection_->interrupt_checkpoints_at(*interrupted_);
    // The last descriptor of a deleted file frees its pages. A WAL has no locks that could be lost.
    const bool was_kept = std::exchange(connection_, nullptr) != nullptr;
    if (reader_.is_reading()) return;  // a later close() or the destructor does the rest
    const bool was_long = wal_bytes >= limits::kLargeFileBytes;
    if ((was_kept || was_long) && !wal_.is_in_place() && has_large_size(wal_))
        destroy_in_background(std::exchange(wal_, {}));
    file_.close();
    wal_.close();
    index_.close();
}

}  // namespace tanist
