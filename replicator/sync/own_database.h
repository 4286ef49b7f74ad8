// Checks whether a replica's database is still the one that the intent file describes. Operators
// restore backups, copy another node's file, or create the database anew.
//
// When the last reader closes the database, SQLite writes the WAL back into the file. While there
// is a WAL, the file's times therefore prove nothing. The inode does, and so does the content: the
// file must have the pages that were written last. Right after a first sync there may be neither a
// WAL nor such a page. The file must then be untouched, or still have the time of its mark.
#pragma once

#include <functional>
#include <string>

#include "replicator/apply/recent_pages.h"
#include "replicator/os/layout.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

constexpr const char* kNotOurs = "was restored or written by another program";

struct DatabaseNote {
    uint64_t inode = 0;      // 0: unknown
    int64_t written_ns = 0;  // time of the note, by the file clock; 0: unknown
    RecentPages::Extent compared = RecentPages::Extent::all;
    // Called with the page size if no recent page is certain: see RecentPages::is_between().
    std::function<Result<bool>(uint32_t)> is_in_range = {};
    LogPoint durable = {};  // at rest, the mark of the database names it: see apply/intent.h
};

// Returns what happened to the database, such as "was removed". "" if it is the database of the
// note, as far as `recent` can tell. Requires: nothing writes to the database.
Result<std::string> why_not_ours(SqliteHandle& database, RecentPages& recent,
                                 const DatabaseNote& note);

// For a replica that an operator has moved to another disk: makes the intent name the new file, if
// its mark shows that it is a true copy. False: only a sync can continue. Requires: no daemon runs.
Result<bool> accept_moved_database(const Layout& layout);

}  // namespace tanist
