// The SQLite functions that Tanist calls, as a table. The daemon fills it from libsqlite3
// (sqlite_linked.cc). In an application it is filled from the application's own sqlite3_api,
// because a second SQLite in the process would break POSIX locks. Other code in replicator/ calls
// SQLite only through this table.
#pragma once

#include <sqlite3.h>

#include "replicator/sqlite/vfs_name.h"

namespace tanist {

struct SqliteApi {
    decltype(&sqlite3_open_v2) open_v2;
    decltype(&sqlite3_close) close;
    decltype(&sqlite3_exec) exec;
    decltype(&sqlite3_free) free;
    decltype(&sqlite3_errmsg) errmsg;
    decltype(&sqlite3_extended_errcode) extended_errcode;
    decltype(&sqlite3_prepare_v2) prepare_v2;
    decltype(&sqlite3_step) step;
    decltype(&sqlite3_finalize) finalize;
    decltype(&sqlite3_column_int64) column_int64;
    decltype(&sqlite3_column_text) column_text;
    decltype(&sqlite3_busy_timeout) busy_timeout;
    decltype(&sqlite3_file_control) file_control;
    decltype(&sqlite3_wal_checkpoint_v2) wal_checkpoint_v2;
    decltype(&sqlite3_libversion_number) libversion_number;
    decltype(&sqlite3_reset) reset;
    decltype(&sqlite3_bind_int64) bind_int64;
    decltype(&sqlite3_bind_blob) bind_blob;
    decltype(&sqlite3_column_blob) column_blob;
    decltype(&sqlite3_column_bytes) column_bytes;
    decltype(&sqlite3_db_config) db_config;
    decltype(&sqlite3_vfs_find) vfs_find;

    // The name of SQLite's own VFS, whether or not this process has loaded the extension.
    const char* stock_vfs() const {
        return vfs_find(kUnixWithoutTanist) != nullptr ? kUnixWithoutTanist : "unix";
    }
};

const SqliteApi& linked_sqlite();  // libsqlite3; only for programs that link it

}  // namespace tanist
