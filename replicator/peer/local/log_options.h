// The log options that follow from this node's settings: sizes, and encryption at rest.
#pragma once

#include "replicator/config/settings.h"
#include "replicator/log/log.h"
#include "replicator/os/layout.h"

namespace tanist {

// May create the key. Errors: as log_cipher().
Result<LogOptions> log_options(const Layout& layout, const Settings& settings);

}  // namespace tanist
