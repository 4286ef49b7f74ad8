// Looks at one of the application's connections. Call on the thread that is using it.
#pragma once

#include <string>

#include "extension/host/host.h"

namespace tanist {

// Null: the connection has no more databases. An older SQLite names only the first without SQL.
const char* schema_name(sqlite3* db, int index);
// The transaction has the write locks of two files or more. Before SQLite 3.39: always false.
bool writes_several_files(sqlite3* db);
// The transaction writes a file with a -journal after `path`, and none with a WAL before it. Such
// an earlier file commits first, whatever happens to `path`. Before SQLite 3.39: always false.
bool writes_journal_after(sqlite3* db, const std::string& path);
// The transaction has made a super-journal with a VFS for which `is_unseen` is true. Before SQLite
// 3.39: always false.
bool has_unseen_super_journal(sqlite3* db, bool (*is_unseen)(const sqlite3_vfs*));
// Statements run, and all are queries. So none of them has asked for a commit.
bool runs_only_queries(sqlite3* db);

// Call before a file fails a COMMIT with `rc`. The transaction's other files may have committed.
// SQLite then rolls their pagers back to the former size, and an open statement keeps that size.
// Reads would get zeros, and the next commit would damage such a file
// (findings/failed-commit-damages-another-file.sh).
//
// An open statement also keeps kCommittedUnconfirmed in the file's pager. SQLite would return that
// code for later writes, which never reach the VFS.
//
// In both cases this interrupts the other open statements. SQLite then runs none until all have
// ended.
void end_stale_snapshots(sqlite3* db, int rc) noexcept;

// True if this process's SQLite can encrypt: SQLCipher, or SQLite3 Multiple Ciphers.
// If another VFS lies above its own, Multiple Ciphers leaves the WAL in plain text.
bool has_codec();
inline constexpr const char* kNoKey =
    "an encrypted database cannot be replicated; set no key, and use an encrypted file system";

}  // namespace tanist
