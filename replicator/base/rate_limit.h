// How often something may happen: `burst` times at once, and once more each `every`. Pure; for one
// thread. This is the generic cell rate algorithm.
#pragma once

#include <algorithm>

#include "replicator/base/instant.h"

namespace tanist {

struct RateLimit {
    Nanos every;
    int burst = 1;
    Instant paid_until = {};

    // True: it may happen now, and is counted.
    bool allows(Instant now) {
        const Instant after = std::max(paid_until, now) + every;
        if (after - now > burst * every) return false;
        paid_until = after;
        return true;
    }
    void reset() { paid_until = {}; }
};

}  // namespace tanist
