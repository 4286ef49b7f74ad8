// Delays a replica on purpose: a record may be applied after it has been in the log for the whole
// delay. The boot clock counts, so no other clock can let a record through too early. After a
// restart the delay begins anew for everything that was not applied. Pure.
//
// Memory: about a thousand entries. A record may therefore wait 0.1 % longer than the delay.
#pragma once

#include <deque>

#include "replicator/base/ids.h"
#include "replicator/base/instant.h"

namespace tanist {

class ApplyDelay {
  public:
    explicit ApplyDelay(Nanos delay);
    // `end`: the last record that could be applied without a delay. Returns the last one that is
    // due. `end` may fall back for a moment (appliable()). Another log needs another object.
    Lsn due(Lsn end, Instant now);
    // When the next record is due; far in the future if none waits.
    Instant next() const;

  private:
    struct Arrival {
        Lsn end;
        Instant seen;
    };
    Nanos delay_;
    std::deque<Arrival> waiting_;  // every field increases
    Lsn due_;
};

}  // namespace tanist
