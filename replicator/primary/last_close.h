// The last close of a database whose tanistd was killed, on a node where the extension starts no
// engine: a voter needs its address, and a fenced node waits for an operator. But the WAL must go,
// as with plain SQLite. Its commits must reach the log first, because they are compared with those
// of the next primary.
#pragma once

#include "replicator/config/settings.h"
#include "replicator/os/layout.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

// If no daemon runs, captures the WAL and writes it back.
// Ships nothing, and changes neither role nor lease. refused: the WAL stays for the next tanistd.
Status finish_last_close(const SqliteApi& api, const Layout& layout, const Settings& settings);

}  // namespace tanist
