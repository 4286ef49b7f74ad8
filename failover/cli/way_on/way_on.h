// The command that brings writes back, for `tanist status`. docs/operations.md, "When no node takes
// writes", has the table. This is advice: each command checks for itself whether it is safe.
#pragma once

#include "failover/cli/output.h"
#include "replicator/os/layout.h"

namespace tanist {

// Returns {why, on, command}; `on` names the node where the command is to run. Null: writes go on,
// or come back by themselves. If `status` shows no primary, this asks the members, for about a
// second.
Json find_way_on(const Layout& layout, const Json& status);

}  // namespace tanist
