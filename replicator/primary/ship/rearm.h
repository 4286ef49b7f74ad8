// Decides when commits wait for acknowledgements again after a committer gave up: only once enough
// replicas have caught up, so that commits do not stop again at once. Pure.
#pragma once

#include <algorithm>
#include <optional>

#include "replicator/base/ids.h"
#include "replicator/os/clock.h"

namespace tanist {

class Rearm {
  public:
    // `confirmed`: up to where the rule holds now. `end`: the log's end. True: enough replicas have
    // what was the log's end a moment ago. No replica ever has the present end of a log that grows
    // all the time. `round_trip` is that of the farthest replica, which needs longer.
    // So does a slow disk: it may take half of the commits' `timeout`.
    bool step(Lsn confirmed, Lsn end, Instant now, Nanos round_trip, Nanos timeout) {
        const Nanos moment = std::max(kMoment + 2 * round_trip, std::min(timeout / 2, kStallMax));
        if (target_ && confirmed >= *target_ && now - since_ <= moment) {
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
    static constexpr Nanos kStallMax = std::chrono::seconds(2);  // of the first commit that waits
    std::optional<Lsn> target_;
    Instant since_;
};

}  // namespace tanist
