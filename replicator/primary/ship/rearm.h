// Decides when commits wait for acknowledgements again after a committer gave up: only once enough
// replicas have caught up, so that commits do not stop again at once. Pure.
#pragma once

#include <optional>

#include "replicator/base/ids.h"
#include "replicator/os/clock.h"

namespace tanist {

class Rearm {
  public:
    // `confirmed`: up to where the rule holds now. `end`: the log's end. True: enough replicas have
    // what was the log's end a moment ago. No replica ever has the present end of a log that grows
    // all the time. `round_trip` is that of the farthest replica, which needs longer.
    bool step(Lsn confirmed, Lsn end, Instant now, Nanos round_trip) {
        if (target_ && confirmed >= *target_ && now - since_ <= kMoment + 2 * round_trip) {
            target_.reset();
            return true;
        }
        if (!target_ || confirmed >= *target_) {
            target_ = end;
            since_ = now;
        }
        return false;
    }
    // Call while commits wait as usual.
    void idle() { target_.reset(); }

  private:
    static constexpr Nanos kMoment = std::chrono::milliseconds(250);
    std::optional<Lsn> target_;
    Instant since_;
};

}  // namespace tanist
