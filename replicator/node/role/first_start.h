// Sets up a path that holds no node yet, or no database.
#pragma once

#include "replicator/config/node_file.h"
#include "replicator/config/patterns.h"
#include "replicator/config/settings.h"

namespace tanist {

struct NewNode {
    bool is_witness = false;
    bool replaces = false;  // as in set_up_replica()
    std::optional<Patterns> patterns;
};
// As find_node(). But a copied replica's directory stays in place, unless `given` can make a new
// node, and `check_new_node` passes. `given`: the settings that no file in that directory has
// supplied.
Result<NodeFile> find_served_node(const Layout& layout, const Settings& given,
                                  const std::function<Status()>& check_new_node);
// Obeys restore_if_missing, and makes a node of a path that has none. `listen` and a named key are
// tried first, so that their errors leave that path alone. Returns the node file.
Result<NodeFile> prepare_service(const Layout& layout, NodeFile node, const Settings& settings,
                                 const NewNode& wanted);

// Call this with ship.lock. io: the start has found no tanist.toml, and now there is one with
// settings. The node's disk may have been mounted meanwhile.
Status refuse_missed_settings(const Layout& layout, const Settings& settings);

}  // namespace tanist
