// The pace of work that nobody waits for, such as the regular comparison of all pages. Pure.
#pragma once

#include <algorithm>

#include "replicator/base/instant.h"

namespace tanist {

// The pause after a step that took `worked`, so that the work takes a tenth of the time. A step may
// have hung, so the pause has a limit.
constexpr Nanos background_pause(Nanos worked, Nanos limit) { return std::min(9 * worked, limit); }

}  // namespace tanist
