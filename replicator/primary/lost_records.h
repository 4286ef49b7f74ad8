// The primary ships records before it syncs them. So after a power cut a replica may have records
// that the primary's log has lost. The primary takes them back before its new epoch begins. Its log
// is then as if the power cut had spared them, and local_log.h brings the database to its end.
#pragma once

#include "replicator/log/log.h"
#include "replicator/peer/find_newer_epoch.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

// Appends the records up to `from.end`, durably. Takes none if the member does not hand all of them
// over, or if the database cannot get their commits. Errors: those of writing the log.
Status take_lost_records(const SqliteApi& api, const Layout& layout, const Furthest& from,
                         Log& log);

}  // namespace tanist
