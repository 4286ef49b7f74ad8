// The objects that the classes of a node share and never replace: the database, its settings, the
// control block, and the node's link and keys.
#pragma once

#include <memory>

#include "replicator/config/config_file.h"
#include "replicator/config/patterns.h"
#include "replicator/config/settings.h"
#include "replicator/os/layout.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/peer/role_host.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

// The arguments of a node.
struct NodeOptions {
    std::string db_path;
    std::string given_path = {};  // as a service's operator wrote it, with its links
    Settings settings;
    Patterns patterns = {};  // of a group in --config
    bool replace = false;    // a new replica may overwrite a database that is not a replica
    ConfigFile config = {};
    bool stands_in = false;   // no service: the extension or a command has started it
    bool is_restart = false;  // within one process
    // Runs with ship.lock, before the start stores a setting or a consent.
    std::function<Status()> check_start = ok_status;
    // The notice of a failed hook when the last node of this process stopped. Copies share it.
    std::shared_ptr<std::string> hook_notice = std::make_shared<std::string>();
};

struct Site {
    const SqliteApi& api;
    const Layout& layout;
    const NodeOptions& options;
    Control& control;
    RoleHost& host;
    const Settings& settings = options.settings;

    // Blocks all writers of the database.
    Result<WriteHold> hold_writers(Nanos patience) const {
        // The path may have another file by now, which must not get the former one's WAL.
        return WriteHold::take(api, layout.db, patience, {.checkpoints_at_close = false});
    }
};

}  // namespace tanist
