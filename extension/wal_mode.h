// A replicated database must be in WAL mode. A writable connection switches it when it locks the
// database. An earlier switch would not be safe: the database may be in use at any moment.
//
// SQLite takes the lock in the middle of a statement. So the switch runs on a connection of its
// own, which exists only for that moment.
#pragma once

struct sqlite3_file;

namespace tanist {

struct DatabaseFile;

// Requires: the connection holds no lock and has not opened the WAL. Never waits. Returns the
// result code of writes while the database keeps its rollback journal. SQLITE_BUSY: the database is
// in use, and the next try may switch it. kUnreplicated: `last_error` says why it cannot be
// switched.
int turn_to_wal(DatabaseFile& file, sqlite3_file* real);

// Does what SQLite does at a last close, for a database without an engine. A WAL that stayed would
// be missing in a copy of the file, and would damage a restored one. The next engine logs a gap.
// Does nothing if another connection exists. Requires: the connection of `file` is closed.
void remove_wal(DatabaseFile& file);

// In a group, programs create databases all the time. The first transaction of an empty file runs
// without a WAL, as VACUUM INTO, the backup API and PRAGMA page_size need. It passes the gate and
// waits for replicas like any other. If an open statement keeps the lock afterwards, the file
// cannot be switched. The connection's next transactions then count as first ones, too.
int begin_without_wal(DatabaseFile& file, sqlite3_file* real);      // takes RESERVED, or refuses
int end_first_transaction(DatabaseFile& file, sqlite3_file* real);  // in COMMIT_PHASETWO
// In SQLITE_FCNTL_SYNC: a commit or a rollback has written its pages. An error undoes the commit.
int check_sync_without_wal(DatabaseFile& file, sqlite3_file* real, bool has_super_journal);

}  // namespace tanist
