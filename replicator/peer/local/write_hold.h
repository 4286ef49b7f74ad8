// Holds SQLite's WRITE lock on a database against every process, including stock ones. Under the
// lock, the write version (byte 18 of page 1) can be changed. Stock SQLite treats a database with
// write version 3 as read-only, and one with 2 as writable (sqlite.org/fileformat.html, "File
// format version numbers"). The change is one WAL commit. Open connections see it in their next
// transaction. It stays after this process ends and after a reboot.
//
// An encrypted first page cannot be changed. Then only the lock keeps stock processes from writing.
#pragma once

#include <memory>
#include <string>

#include "replicator/os/clock.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

class WriteHold {
  public:
    // busy: another writer kept the lock for longer than `patience`.
    static Result<WriteHold> take(const SqliteApi& api, const std::string& db, Nanos patience,
                                  const SqliteHandle::Options& how = {});
    WriteHold(WriteHold&&) noexcept = default;
    WriteHold& operator=(WriteHold&&) noexcept = default;
    ~WriteHold();
    // The change is durable on return. False: the first page is encrypted and unchanged.
    Result<bool> set_writable(bool writable);
    // True: the file is marked read-only, so stock processes cannot have written to it.
    Result<bool> is_marked();
    Result<bool> is_wal_empty();
    // Returns SQLite's change counter, which is constant while the lock is held.
    Result<uint32_t> visible_change();
    // Syncs the WAL and the database file.
    Status sync();

  private:
    WriteHold() = default;
    std::unique_ptr<SqliteHandle> handle_;
};

// Makes `db` read-only for stock processes. If the first page is encrypted, this is impossible and
// a warning is noted. Errors: those of WriteHold::take(), and of the disk.
Status mark_read_only(const SqliteApi& api, const std::string& db, Nanos patience);

// True if `db` is marked read-only.
Result<bool> is_marked_read_only(const SqliteApi& api, const std::string& db);

}  // namespace tanist
