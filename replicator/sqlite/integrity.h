// SQLite's own check of a whole database.
#pragma once

#include <string>

#include "replicator/base/result.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

// Runs PRAGMA integrity_check. Returns the first findings, one a line, or "" if the database is
// sound. It reads everything in one read transaction. Errors: SQLite cannot run the check. For
// example, an index uses a collation that only the application defines.
Result<std::string> find_damage(const SqliteApi& api, const std::string& path);
// The same for a file that no other program uses. Nothing is written, and no file beside it is
// read.
Result<std::string> find_damage_in_copy(const SqliteApi& api, const std::string& path);

}  // namespace tanist
