#include "replicator/peer/local/write_hold.h"

#include "replicator/apply/wal_writer.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/sqlite/lock_holder.h"
#include "replicator/sync/page_reader.h"

namespace tanist {
namespace {

// Most transactions are short, so the pauses begin short, and double.
constexpr Nanos kRetryFirst = 100us;
constexpr Nanos kRetryEvery = 1ms;

Result<bool> has_mark(SqliteHandle& handle) {
    PageReader reader = TANIST_TRY(PageReader::open(handle));
    Bytes image(reader.page_bytes());
    TANIST_TRY(reader.read_as_stored(1, image));
    return is_replica_page_1(image);
}

}  // namespace

Result<WriteHold> WriteHold::take(const SqliteApi& api, const std::string& db, Nanos patience,
                                  const SqliteHandle::Options& how) {
    WriteHold hold;
    hold.handle_ = TANIST_TRY(SqliteHandle::open(api, db, how));
    const Instant deadline = boot_now() + patience;
    for (Nanos pause = kRetryFirst;; pause = std::min(2 * pause, kRetryEvery)) {
        Status locked = hold.handle_->lock(kLockWrite, 1, true);
        if (locked) {
            auto header = TANIST_TRY(hold.handle_->header());
            if (header.has_value()) return hold;
            // A killed writer left an invalid header. SQLite recovers it, which needs the lock.
            hold.handle_->unlock(kLockWrite, 1, true);
            TANIST_TRY(hold.handle_->touch());
        } else if (locked.error().code != Errc::busy) {
            return std::move(locked).error();
        }
        if (boot_now() >= deadline) {
            return Error{Errc::busy, LockHolder(db).describe_writer(db)};
        }
        pause_for(pause);
    }
}

WriteHold::~WriteHold() {
    if (handle_) handle_->unlock(kLockWrite, 1, true);
}

Result<bool> WriteHold::set_writable(bool writable) {
    PageReader reader = TANIST_TRY(PageReader::open(*handle_));
    Bytes image(reader.page_bytes());
    TANIST_TRY(reader.read(1, image));
    set_replica_page_1(image);
    if (!is_replica_page_1(image)) return false;
    if (writable) set_primary_page_1(image);
    WalWriter writer(*handle_, *handle_);
    FirstPages page(image, static_cast<uint32_t>(image.size()), reader.db_pages());
    TANIST_TRY(writer.commit_under_lock(page, Synchronous::full));
    return true;
}

Result<bool> WriteHold::is_marked() { return has_mark(*handle_); }

Result<bool> WriteHold::is_wal_empty() {
    return TANIST_TRY(handle_->header()).value_or(WalIndexHeader{}).max_frame == 0;
}

Result<uint32_t> WriteHold::visible_change() {
    auto header = TANIST_TRY(handle_->header());
    if (!header) return Error{Errc::busy, handle_->path() + ": the wal-index does not settle"};
    return header->change;
}

Status WriteHold::sync() {
    TANIST_TRY(handle_->sync_wal());
    return handle_->sync_db();
}

Status mark_read_only(const SqliteApi& api, const std::string& db, Nanos patience) {
    auto hold = TANIST_TRY(WriteHold::take(api, db, patience));
    // A second mark would be a commit that a successor lacks.
    if (TANIST_TRY(hold.is_marked())) return ok_status();
    auto marked = TANIST_TRY(hold.set_writable(false));
    if (!marked) {
        note(NoteLevel::warning,
             "the database is encrypted: processes without the extension are not fenced",
             {{"database", db}});
    }
    return ok_status();
}

// A restored file may have taken the path just now. It must not get the former file's WAL.
Result<bool> is_marked_read_only(const SqliteApi& api, const std::string& db) {
    auto handle = TANIST_TRY(SqliteHandle::open(api, db, {.leaves_wal_as_found = true}));
    return has_mark(*handle);
}

}  // namespace tanist
