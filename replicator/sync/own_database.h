// Checks whether a replica's database is still the one that the intent file describes. Operators
// restore backups, copy another node's file, or create the database anew.
//
// When the last reader closes the database, SQLite writes the WAL back into the file. While there
// is a WAL, the file's times therefore prove nothing. The inode does, and so does the content: the
// database must have the pages of the log's last commits. Right after a sync there may be neither a
// WAL nor such a commit. The file must then be untouched.
#pragma once

#include <string>

#include "replicator/log/log.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

constexpr const char* kNotOurs = "was restored or written by another program";

struct DatabaseNote {
    uint64_t inode = 0;            // 0: unknown
    int64_t written_ns = 0;        // time of the note, by the file clock; 0: unknown
    Lsn at;                        // the database has everything up to here...
    Lsn through;                   // ...and perhaps up to here
    uint64_t records_max = 16000;  // of the log, compared with the database
};

// Returns what happened to the database, such as "was removed". "" if it is the database of the
// note, as far as `log` can tell. Requires: nothing writes to the database.
Result<std::string> why_not_ours(SqliteHandle& database, LogReader& log, const DatabaseNote& note);

}  // namespace tanist
