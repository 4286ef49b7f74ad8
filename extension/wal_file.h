// The -wal file of a replicated database. Everything passes through. CommitWait sees the writes and
// syncs, and may hold a commit back.
#pragma once

#include <cstdint>
#include <string>

struct sqlite3_file;
struct sqlite3_vfs;

namespace tanist {

struct DatabaseFile;

// Offsets of the frames that this connection wrote without checksums, until SQLite computes those.
struct UnsummedFrames {
    int64_t first = INT64_MAX;
    int64_t commit = 0;  // 0: the transaction has not ended
};

// Call when `database` has got a lock, and has no WAL open. Returns an SQLite result code.
int expect_wal(DatabaseFile& database) noexcept;
// Finds the database of the WAL that this thread is opening. Null: that connection is not
// replicated, as one from before the set-up. SQLITE_CANTOPEN: no gate would see the WAL's writes.
int find_database_of_wal(const std::string& name, DatabaseFile** database);
// Logs the reason, and returns SQLITE_CANTOPEN. Call it if a replicated database's WAL has no gate.
int refuse_unseen_wal(const std::string& name) noexcept;

// Opens `name` with `root` and wraps it for `database`, whose main file outlives it. Returns an
// SQLite result code.
int open_wal_file(sqlite3_vfs* root, const char* name, sqlite3_file* file, int flags,
                  int* out_flags, DatabaseFile& database);

// Call when the VFS beneath has created a super-journal in `file`.
void watch_super_journal(sqlite3_file* file);

}  // namespace tanist
