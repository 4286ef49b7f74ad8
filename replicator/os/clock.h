// The clocks of this machine.
#pragma once

#include "replicator/base/instant.h"

namespace tanist {

Instant boot_now();
// Wall clock, nanoseconds since 1970. It may step, so leases and timeouts use boot_now().
int64_t unix_now_ns();

}  // namespace tanist
