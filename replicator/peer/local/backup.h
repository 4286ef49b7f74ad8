// Copies a snapshot of a database while its writers, readers and daemons run.
//
// A read transaction is open while the pages are copied. It blocks no writer, but SQLite cannot
// restart the WAL meanwhile. The copy is a plain, writable database: a replica's mark is removed
// from its first page. It gets its name when it is complete, checked and durable
// (process/unfinished_file.h).
#pragma once

#include <optional>
#include <string>

#include "replicator/base/ids.h"
#include "replicator/base/result.h"
#include "replicator/os/layout.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

struct BackupAsk {
    std::string out;    // never replaced
    bool check = true;  // with PRAGMA integrity_check
};

struct Backup {
    uint64_t bytes = 0;
    // The last commit in the copy. Nothing: unknown.
    std::optional<Position> position;
    std::string unchecked = {};  // as in Integrity
};

// If root calls this, it reads the database as the owner, and the copy belongs to root. refused:
// `out` exists. corrupt: the copy did not pass the check, and is removed.
Result<Backup> back_up(const SqliteApi& api, const Layout& layout, const BackupAsk& ask);

}  // namespace tanist
