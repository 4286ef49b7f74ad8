// Measures how long a stage has had work and made no progress. Pure; one owner.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "replicator/base/instant.h"

namespace tanist {

class Stall {
  public:
    // `done` and `due` count the stage's work in any one unit. Call it about once a second.
    Nanos step(uint64_t done, uint64_t due, Instant now) {
        const bool has_moved = std::exchange(done_, done) != done;
        if (has_moved || done >= due) since_.reset();
        if (done < due && !since_) since_ = now;
        return now - since_.value_or(now);
    }

  private:
    uint64_t done_ = 0;
    std::optional<Instant> since_;
};

}  // namespace tanist
