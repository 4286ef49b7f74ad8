// This folder has `tanist move`. It runs in the command's process, beside both daemons.
#pragma once

#include <atomic>

#include "replicator/base/instant.h"
#include "replicator/config/patterns.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

// Moves a database between two groups whose primaries run on this machine. When the new group's
// replicas have the new file, the old one becomes an empty database that takes no writes. After an
// error other than unknown_outcome, nothing was moved.
struct Moved {
    Nanos pause;  // neither file took writes
    std::string ack_before;
    std::string ack;
    std::string warning;  // what the database has lost, such as its archive; "": nothing
};
Result<Moved> move_database(const SqliteApi& api, const GroupFile& from, const GroupFile& to,
                            const std::atomic<bool>& cancelled);

}  // namespace tanist
