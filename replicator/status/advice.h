// Remedies that depend on a node's role. Any thread may call.
#pragma once

#include <string>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// True if no application can start this node's daemon.
bool needs_service(const Layout& layout, Role role);
// "tanistd --db app.db", with the options that the role needs, and the last service's settings that
// protect data.
std::string start_command(const Layout& layout, Role role);
// The problem of a node whose engine or daemon does not run.
std::string stopped_advice(const Layout& layout, Role role, bool is_superseded);
// Why the last engine refused its database, as far as that outlasts a boot. "": it did not.
std::string describe_misfit(const Layout& layout);
// "restart process 12". If the stop may hand the primary's role over, it also names `tanist pause`.
std::string restart_advice(const Control& control, const Layout& layout);
// What a fence refuses, and how to end or complete it.
std::string fence_advice(const Control& control, const Layout& layout);
// For a primary that has fenced itself, because a replica has more commits.
std::string set_back_advice(const Layout& layout);
// For a replica that has the file `suspect`.
std::string lost_log_advice(const Layout& layout, bool is_set_back);
// For a former primary that is no replica yet. No command lets it write.
std::string superseded_advice(const Layout& layout);

}  // namespace tanist
