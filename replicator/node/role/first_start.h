// Sets up a path that holds no node yet, or no database.
#pragma once

#include "replicator/config/node_file.h"
#include "replicator/config/patterns.h"
#include "replicator/config/settings.h"

namespace tanist {

// Tries the setting `listen`. Errors: as Link::bind().
Status check_endpoints(const Settings& settings);
// As set_up_replica(). A copy of a replica, and an unchanged restored file, need no `replace`.
Result<NodeFile> become_new_replica(const Layout& layout, bool replace,
                                    const std::optional<Patterns>& patterns);
// For restore_if_missing. A new node that listens joins a cluster, whose primary may be running. So
// it never becomes a primary here, and the archive only shortens its first sync.
Result<NodeFile> fill_empty_machine(const Layout& layout, const NodeFile& node,
                                    const Settings& settings,
                                    const std::optional<Patterns>& patterns);

}  // namespace tanist
