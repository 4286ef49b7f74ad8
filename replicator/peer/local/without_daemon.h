// What an engine on an application's threads (ship = "thread") cannot do without a tanistd.
#pragma once

#include "replicator/config/node_file.h"
#include "replicator/os/layout.h"

namespace tanist {

// refused: this node votes, or is in the middle of a change of its role.
Status check_needs_no_daemon(const Layout& layout, const NodeFile& node);

}  // namespace tanist
