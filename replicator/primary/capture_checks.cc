// What CaptureLoop checks before another thread reads or marks the database.
#include "replicator/primary/capture_loop.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

constexpr Nanos kReaderPatience = 2s;

Status refuse_other_wal(const std::string& db, const File& wal) {
    const Result<FileStat> named = stat_path(db + "-wal");
    if (!named && named.error().code != Errc::not_found) return named.error();
    if (named && named->id() == TANIST_TRY(wal.stat()).id()) return ok_status();
    return removed_under_program("-wal");
}

}  // namespace

// A reader at rest would open a file that nobody has checked, and hide who closed it last.
Result<uint32_t> CaptureLoop::admit_reader() {
    std::unique_lock lock(poll_mutex_);
    const auto may_read = [&] { return capturer_ || view_.barriers_done.load() == UINT64_MAX; };
    ++readers_waiting_;
    if (!may_read()) wake();
    attached_.wait_for(lock, kReaderPatience, [&] { return may_read() || stopping_.load(); });
    --readers_waiting_;
    if (!may_read()) {
        if (stopping_.load()) return Error{Errc::busy, "the engine is stopping"};
        const std::string why = options_.layout.db + " is missing, or is being replaced";
        return Error{Errc::busy, problem_.empty() ? why : problem_};
    }
    // The reader would open or create another WAL, and read it by the wal-index of ours.
    if (capturer_) TANIST_TRY(refuse_other_wal(options_.layout.db, wal_));
    if (file_use_.readers.fetch_add(1) == 0) read_since_ = boot_now();
    return file_use_.replaced.load();
}

Status CaptureLoop::check_wal_is_shared() {
    if (options_.layout.is_group()) return ok_status();
    const std::lock_guard lock(poll_mutex_);
    // A reader that outlasts capture passes the former wal-index on to each new connection here.
    if (!capturer_ && file_use_.readers.load() != 0)
        return Error{Errc::busy, "a sync or a comparison still reads the former files; try again"};
    if (!capturer_) return ok_status();
    if (capturer_->has_former_index()) return removed_under_program("-shm");
    return refuse_other_wal(options_.layout.db, wal_);
}

Status CaptureLoop::refuse_former_wal() {
    TANIST_TRY(check_wal_is_shared());
    const std::string& db = options_.layout.db;
    if (options_.layout.is_group()) return ok_status();
    const std::lock_guard lock(poll_mutex_);
    if (!wal_is_ours() || is_missing_or_empty(db + "-wal")) return ok_status();
    const Result<FileStat> found = stat_path(db);
    const bool is_moved = moved_lock_.is_open() || (found && found->id() != file_lock_.id());
    const bool is_former = is_moved || (capturer_ && control_.captured().frame != 0 &&
                                        capturer_->check_file(true) == FileChange::restored);
    return is_former ? refused(kRestoredInUse) : ok_status();
}

}  // namespace tanist
