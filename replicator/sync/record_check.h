// Checks whether a database is already at a record. After a power failure this decides how much of
// the log can be replayed without the primary.
#pragma once

#include "replicator/log/log.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

// False: the database is certainly not at `record`, which is a commit in `log`. True: it fits the
// record's size and has the last image of each page that was written after `since`, so it may be at
// `record`. Requires: nothing writes to the database.
Result<bool> may_be_at(SqliteHandle& handle, LogReader& log, const RecordHeader& record, Lsn since);

}  // namespace tanist
