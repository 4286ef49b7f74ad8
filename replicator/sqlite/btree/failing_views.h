// The schema that `tanist move` leaves in the old file. Without it, SQLite would look for a missing
// table in the attached databases, and a statement would change the wrong one.
#pragma once

#include "replicator/os/file.h"
#include "replicator/sqlite/sqlite_handle.h"
#include "replicator/sqlite/sqlite_query.h"

namespace tanist {

// Returns a database file that has a view for each table and view of `path`. Each use of such a
// view fails with a sentence. Empty: `path` has none. The file is made at `scratch`, and removed
// again.
inline Result<Bytes> failing_views(const SqliteApi& api, const std::string& path,
                                   const std::string& scratch) {
    // CREATE VIEW would read the whole schema again for each view.
    constexpr const char* kScript = R"(
        SELECT printf('PRAGMA page_size=%d; PRAGMA encoding=%Q; PRAGMA auto_vacuum=NONE;
                       PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA writable_schema=ON;
                       INSERT INTO sqlite_master VALUES ', page_size, encoding) ||
               group_concat(printf('(''view'', %Q, %Q, 0, %Q)', name, name,
                   printf('CREATE VIEW "%w" AS SELECT * FROM "%w was moved by tanist move; ' ||
                          'open the new path of its database"', name, name)))
        FROM main.sqlite_master, main.pragma_page_size, main.pragma_encoding
        WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\_%' ESCAPE '\')";
    const auto old = TANIST_TRY(SqliteHandle::open(api, path, {.leaves_wal_as_found = true}));
    TANIST_TRY(old->run("PRAGMA writable_schema=ON"));  // skips what this SQLite cannot parse
    const QueryResult script = query(api, old->connection(), kScript);
    if (script.rc != SQLITE_OK) return old->last_error();
    if (script.first().empty()) return Bytes();
    sqlite3* db = nullptr;
    int rc = api.open_v2(scratch.c_str(), &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                         api.stock_vfs());
    if (rc == SQLITE_OK) rc = api.exec(db, script.first().c_str(), {}, {}, {});
    const Error failure{Errc::io, "cannot write " + scratch + ": " + api.errmsg(db)};
    api.close(db);
    Result<Bytes> views = rc == SQLITE_OK ? read_unchecked_file(scratch, UINT32_MAX) : failure;
    TANIST_TRY(remove_path(scratch));
    return views;
}

}  // namespace tanist
