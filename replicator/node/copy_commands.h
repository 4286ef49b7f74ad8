// Operators' commands about the copies of the data. They change no role, so the node thread only
// gives them to the role that runs.
#pragma once

#include "replicator/node/node_order.h"
#include "replicator/node/role/running_role.h"

namespace tanist {

// Returns false, and leaves `command` unchanged, if it is of another kind.
bool take_copy_command(const Site& site, const RunningRole& role, node_order::Command& command);

}  // namespace tanist
