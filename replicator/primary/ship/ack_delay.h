// Estimates how long a commit would wait for one level of a replica's acknowledgements. Pure.
#pragma once

#include <algorithm>
#include <optional>

#include "replicator/base/lag_history.h"

namespace tanist {

class AckDelay {
  public:
    // `round_trip`: of the last heartbeat; nothing if the replica cannot acknowledge. `reached`:
    // its last acknowledgement. Returns how long the last record would take on the link as it is
    // now, or how long the next record has waited if that is longer.
    Nanos step(std::optional<Nanos> round_trip, Lsn reached, const LagHistory& log, Instant now) {
        if (!round_trip) {
            since_.reset();
            return Nanos::max();
        }
        if (!since_) since_ = now;
        if (reached != reached_) {
            // A record from before the replica came back says nothing about its speed.
            const Nanos age = log.behind(Lsn(reached.value - 1), now).age;
            if (age < now - *since_) {
                // Records that have waited together tell of one delay.
                if (age < now - reached_at_) earlier_ = last_;
                work_ = last_ = std::max(age - *round_trip, Nanos(0));
            }
            reached_ = reached;
            reached_at_ = now;
        }
        return std::max(*round_trip + work_, log.behind(reached, now).age);
    }

    // Only a later record corrects the estimate, and none may come while the status has a problem.
    // So a single slow record is forgotten when the replica has had no work for as long as it took.
    void forget_if_idle(Lsn end, Instant now) {
        if (reached_ >= end && now - reached_at_ > work_) work_ = std::min(work_, earlier_);
    }

  private:
    std::optional<Instant> since_;  // it acknowledges
    Lsn reached_;
    Instant reached_at_;
    Nanos last_{0}, earlier_{0};  // the last two measurements of `work_`
    Nanos work_{0};               // the share of the replica itself
};

}  // namespace tanist
