// The arguments of a node, and of the role that it runs.
#pragma once

#include <string>

#include "replicator/config/settings.h"

namespace tanist {

struct NodeOptions {
    std::string db_path;
    Settings settings;
    bool replace = false;          // a new replica may overwrite a database that is not a replica
    bool leave_when_idle = false;  // for an engine that the extension started
};

}  // namespace tanist
