// Estimates how long a commit would wait for one level of a replica's acknowledgements. Pure.
#pragma once

#include <algorithm>
#include <optional>

#include "replicator/base/lag_history.h"

namespace tanist {

class AckDelay {
  public:
    // `confirms`: the replica can acknowledge at all. `reached`: its last acknowledgement. Returns
    // how long the last record took, or how long the next one has waited if that is longer.
    Nanos step(bool confirms, Lsn reached, const LagHistory& log, Instant now) {
        if (!confirms) {
            *this = {};
            return Nanos::max();
        }
        if (!since_) since_ = now;
        if (reached > reached_) {
            // A record from before the replica came back says nothing about its speed.
            const Nanos age = log.behind(Lsn(reached.value - 1), now).age;
            last_ = age < now - *since_ ? age : Nanos(0);
            reached_ = reached;
        }
        return std::max(last_, log.behind(reached, now).age);
    }

  private:
    std::optional<Instant> since_;  // it confirms
    Lsn reached_;
    Nanos last_{0};
};

}  // namespace tanist
