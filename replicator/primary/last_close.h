// The last close of a voter's database whose tanistd was killed. The extension cannot start an
// engine there, because a voter needs its address. But the WAL must go, as with plain SQLite, and
// its commits must reach the log first: after a failover they are compared with the new primary's.
#pragma once

#include "replicator/config/settings.h"
#include "replicator/os/layout.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

// If a program waits in its last close and no daemon runs, captures the WAL and writes it back.
// Ships nothing, and changes neither role nor lease. refused: the WAL stays for the next tanistd.
Status finish_last_close(const SqliteApi& api, const Layout& layout, const Settings& settings);

}  // namespace tanist
