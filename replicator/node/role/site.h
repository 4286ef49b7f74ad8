// The objects that the classes of a node share and never replace: the database, its settings, the
// control block, and the node's link and keys.
#pragma once

#include "replicator/config/settings.h"
#include "replicator/os/layout.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/peer/role_host.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

struct Site {
    const SqliteApi& api;
    const Layout& layout;
    const Settings& settings;
    Control& control;
    RoleHost& host;

    // Blocks all writers of the database.
    Result<WriteHold> hold_writers(Nanos patience) const {
        return WriteHold::take(api, layout.db, patience);
    }
};

}  // namespace tanist
