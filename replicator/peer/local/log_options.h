// The log options that follow from this node's settings: sizes, and encryption at rest.
#pragma once

#include "replicator/config/settings.h"
#include "replicator/log/log.h"
#include "replicator/os/layout.h"

namespace tanist {

// If encryption is on and there is no key, creates the key. Errors: as load_log_key().
Result<LogOptions> log_options(const Layout& layout, const Settings& settings);

}  // namespace tanist
