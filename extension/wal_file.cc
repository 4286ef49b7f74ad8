#include "extension/wal_file.h"

#include <string_view>
#include <utility>

#include "extension/database_file.h"
#include "extension/wrapped_file.h"
#include "replicator/sqlite/wal_format.h"

namespace tanist {
namespace {

const sqlite3_io_methods& real_methods(sqlite3_file* file) { return *real_of(file)->pMethods; }

// Of the super-journal that this thread has open; null: none. It is open during the first phase of
// one COMMIT, and SQLite ignores all errors of that COMMIT's second phase.
thread_local const sqlite3_io_methods* super_journal_methods = nullptr;

int wal_close(sqlite3_file* file) noexcept {
    wrapped(file)->database->wal = nullptr;
    file->pMethods = nullptr;
    return real_methods(file).xClose(real_of(file));
}
int wal_read(sqlite3_file* file, void* out, int count, sqlite3_int64 offset) noexcept {
    DatabaseFile& db = *wrapped(file)->database;
    int rc = db.commits.write_held_header(real_of(file));
    if (rc == SQLITE_OK) rc = real_methods(file).xRead(real_of(file), out, count, offset);
    if (rc == SQLITE_OK) db.write_version.show_from_wal(out, count);
    return rc;
}
int wal_write(sqlite3_file* file, const void* in, int count, sqlite3_int64 offset) noexcept {
    DatabaseFile& db = *wrapped(file)->database;
    try {
        if (super_journal_methods != nullptr) {
            if (const int rc = db.commits.decide_before_visible(db); rc != SQLITE_OK) return rc;
        }
        if (offset == 0 && count >= static_cast<int>(kWalHeaderBytes)) db.gate.wal_begins(db, in);
        const ByteView bytes(static_cast<const uint8_t*>(in), static_cast<size_t>(count));
        return db.commits.write(db, real_of(file), bytes, offset);
    } catch (...) {
        return SQLITE_NOMEM;
    }
}
int wal_sync(sqlite3_file* file, int flags) noexcept {
    return wrapped(file)->database->commits.sync(real_of(file), flags);
}

// SQLite uses shared memory and memory maps only through the main database file.
constexpr sqlite3_io_methods kWalMethods = {
    1,
    wal_close,
    wal_read,
    wal_write,
    pass<&sqlite3_io_methods::xTruncate>,
    wal_sync,
    pass<&sqlite3_io_methods::xFileSize>,
    pass<&sqlite3_io_methods::xLock>,
    pass<&sqlite3_io_methods::xUnlock>,
    pass<&sqlite3_io_methods::xCheckReservedLock>,
    pass<&sqlite3_io_methods::xFileControl>,
    pass<&sqlite3_io_methods::xSectorSize>,
    pass<&sqlite3_io_methods::xDeviceCharacteristics>,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
};

}  // namespace

void watch_super_journal(sqlite3_file* file) {
    thread_local sqlite3_io_methods watching;
    super_journal_methods = std::exchange(file->pMethods, &watching);
    watching = *super_journal_methods;
    watching.xClose = [](sqlite3_file* closed) noexcept {
        closed->pMethods = std::exchange(super_journal_methods, nullptr);
        return closed->pMethods->xClose(closed);
    };
}

int open_wal_file(sqlite3_vfs* root, const char* name, sqlite3_file* file, int flags,
                  int* out_flags, DatabaseFile& database) {
    // locking_mode=EXCLUSIVE was set while another database was the main one. The wal-index would
    // be private to this connection.
    if (database.lock_level == SQLITE_LOCK_EXCLUSIVE) {
        database.last_error = database.opened_as +
                              " is replicated and cannot be opened in locking_mode=EXCLUSIVE; set "
                              "the connection to locking_mode=NORMAL before ATTACH";
        log_line(database, database.last_error);
        return SQLITE_CANTOPEN;
    }
    real_of(file)->pMethods = nullptr;
    const int rc = root->xOpen(root, name, real_of(file), flags, out_flags);
    if (rc != SQLITE_OK) {
        if (real_of(file)->pMethods != nullptr) real_methods(file).xClose(real_of(file));
        return rc;
    }
    wrapped(file)->database = &database;
    file->pMethods = &kWalMethods;
    database.wal = real_of(file);
    database.commits.wal_opened(std::string_view(root->zName) == "unix");
    return SQLITE_OK;
}

}  // namespace tanist
