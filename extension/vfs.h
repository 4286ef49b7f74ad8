// This folder is tanist.so in the application. It may use sqlite, shm, config, members and status.
//
// The VFS `tanist` wraps the VFS that was the default at registration. That VFS opens the files of
// databases without replication in the same memory, so they cost nothing. Of a replicated database,
// the main file and its -wal are wrapped.
#pragma once

struct sqlite3_file;
struct sqlite3_vfs;

namespace tanist {

// Registers the VFS under its name, as the default, and in the place of "unix". ATTACH looks the
// connection's VFS up by name, so it finds ours also on an older connection. So a replicated
// database is replicated however it is opened. Idempotent; the VFS stays registered for the life of
// the process. One thread at a time. Returns an SQLite result code.
int register_vfs();
// The name that opens a database with the wrapped VFS alone. Requires: register_vfs() succeeded.
const char* root_vfs_name();
// True if `vfs` is not Tanist's. It may still be a shim above that one.
bool is_other_vfs(const sqlite3_vfs* vfs);
// True if the environment asks to replicate this file, but it was locked before it was known to be
// a main database.
bool was_taken_for_attached(const sqlite3_file* file);
// True if the application asked for this VFS by name.
bool is_named_vfs(const sqlite3_vfs* vfs);

}  // namespace tanist
