// SQLite's own checks of a database.
//
// The application may have a newer SQLite, or its own collations and functions. So a definition
// that this SQLite does not understand is no proof of damage. A computed value that differs
// is no proof either.
#pragma once

#include <string>

#include "replicator/base/result.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

struct LoadedSchema {
    int rc = SQLITE_OK;
    std::string complaint;  // SQLite's. With SQLITE_OK: why a definition was left out, or ""
    bool is_empty = false;
};
// Loads the definitions that this SQLite can parse. PRAGMAs such as journal_mode then work, until
// a query meets a changed schema. A truncated file or a damaged schema table is SQLITE_CORRUPT.
// So is any complaint about a pack, whose schema Tanist has written.
// Requires: no transaction is open.
LoadedSchema load_schema(const SqliteApi& api, sqlite3* db, const std::string& path);

// At most one field is set. If none is, the database is intact.
struct Integrity {
    std::string damage = {};     // the first findings, one a line
    std::string unchecked = {};  // why this SQLite cannot check everything
};
// Runs PRAGMA integrity_check, in one read transaction. If the schema prevents that, checks the
// b-trees of the tables that this SQLite understands. io: the file cannot be read.
Result<Integrity> find_damage(const SqliteApi& api, const std::string& path);
// The same for a file that no other program uses. Nothing is written, and no file beside it is
// read.
Result<Integrity> find_damage_in_copy(const SqliteApi& api, const std::string& path);

}  // namespace tanist
