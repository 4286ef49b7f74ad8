#include "extension/wrapped_file.h"

#include <atomic>
#include <cstring>
#include <utility>

#include "extension/database_file.h"
#include "extension/host/connection.h"
#include "replicator/shm/failed_wal_sync.h"

namespace tanist {
namespace {

// Methods of a database whose open is refused. The application would see an error of xOpen as
// "unable to open database file". So the open succeeds without a real file, and entry.cc then fails
// it with the reason. ATTACH has no such hook and fails with SQLite's own message; the log has the
// reason.
int refused_read(sqlite3_file*, void* out, int count, sqlite3_int64) noexcept {
    std::memset(out, 0, static_cast<size_t>(count));
    return SQLITE_IOERR_SHORT_READ;
}
int refused_write(sqlite3_file*, const void*, int, sqlite3_int64) noexcept {
    return SQLITE_CANTOPEN;
}
int refused_truncate(sqlite3_file*, sqlite3_int64) noexcept { return SQLITE_CANTOPEN; }
int refused_sync(sqlite3_file*, int) noexcept { return SQLITE_OK; }
int refused_size(sqlite3_file*, sqlite3_int64*) noexcept { return SQLITE_CANTOPEN; }
int refused_lock(sqlite3_file*, int) noexcept { return SQLITE_CANTOPEN; }
int refused_unlock(sqlite3_file*, int) noexcept { return SQLITE_OK; }
int refused_check_reserved_lock(sqlite3_file*, int* held) noexcept {
    *held = 0;
    return SQLITE_OK;
}
int refused_control(sqlite3_file* file, int op, void* argument) noexcept {
    DatabaseFile& db = database(file);
    if (op == kFileControlDatabase) return run_use(db, argument);
    if (op != SQLITE_FCNTL_PRAGMA) return SQLITE_NOTFOUND;
    static_cast<char**>(argument)[0] = sqlite3_mprintf("%s", db.refusal.c_str());
    return SQLITE_CANTOPEN;
}
int refused_sector_size(sqlite3_file*) noexcept { return 4096; }
int refused_device_characteristics(sqlite3_file*) noexcept { return 0; }

constexpr sqlite3_io_methods kRefusedMethods = {
    1,
    forget_database,
    refused_read,
    refused_write,
    refused_truncate,
    refused_sync,
    refused_size,
    refused_lock,
    refused_unlock,
    refused_check_reserved_lock,
    refused_control,
    refused_sector_size,
    refused_device_characteristics,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
};

}  // namespace

int commit_step_ended(DatabaseFile& db, int rc) noexcept {
    if (rc == SQLITE_OK) return rc;
    db.commits.failed();
    if (db.connection != nullptr) end_stale_snapshots(*db.connection, rc);
    return rc;
}

int forget_database(sqlite3_file* file) noexcept {
    delete std::exchange(wrapped(file)->database, nullptr);
    file->pMethods = nullptr;
    return SQLITE_OK;
}

int open_refused(sqlite3_file* file, std::unique_ptr<DatabaseFile> db) {
    guarded(SQLITE_OK, [&] {
        log_with_code(SQLITE_CANTOPEN, db->refusal);
        static std::atomic<size_t> last{0};  // a program may try again without a pause
        const size_t hash = std::hash<std::string>()(db->refusal);
        if (last.exchange(hash) != hash) write_to_engine_log(*db, db->refusal);
        return SQLITE_OK;
    });
    wrapped(file)->database = db.release();
    file->pMethods = &kRefusedMethods;
    return SQLITE_OK;
}

int run_use(DatabaseFile& db, void* use) noexcept {
    return guarded(SQLITE_NOMEM, [&] {
        std::exchange(*static_cast<DatabaseUse*>(use), nullptr)(db);
        return SQLITE_OK;
    });
}

int sync_watched(DatabaseFile& db, sqlite3_file* real, int flags) noexcept {
    std::atomic<uint64_t>* entry = db.control ? db.control.begin_program_sync() : nullptr;
    const int rc = real->pMethods->xSync(real, flags);
    if (entry != nullptr) entry->store(0, std::memory_order_release);
    return rc;
}

int sync_frames(DatabaseFile& file, sqlite3_file* wal, int flags) {
    const int rc = sync_watched(file, wal, flags);
    if (rc == SQLITE_OK || !file.control) return rc;
    const WalMoment now = file.gate.moment();
    record_failed_sync(file.control, wal_generation(now.salt1, now.salt2));
    return rc;
}

}  // namespace tanist
