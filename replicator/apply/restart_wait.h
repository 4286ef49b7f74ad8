// Decides when a replica stops applying for a moment, so that its WAL can restart.
//
// A restart needs a moment in which no reader has a snapshot in the WAL. If reads overlap while
// commits keep coming, that moment never comes. Without new commits, the readers move to the WAL's
// end. After a complete checkpoint they leave the WAL. No reader waits or fails for this.
//
// Pure. Reasons: docs/decisions/0021.
#pragma once

#include <cstdint>
#include <optional>

#include "replicator/os/clock.h"

namespace tanist {

struct WalLength {
    uint64_t bytes = 0;       // of its frames; the file may be longer
    uint32_t backfilled = 0;  // frames
};

class RestartWait {
  public:
    static constexpr uint64_t kFirstAtBytes = 32u << 20;
    static constexpr Nanos kLongest = std::chrono::seconds(8);
    // While commits on the primary wait for `applied`. Their timeout may be short.
    static constexpr Nanos kLongestIfAwaited = std::chrono::milliseconds(200);
    static constexpr Nanos kPollEvery = std::chrono::milliseconds(5);

    // Call before each commit. True: run a checkpoint instead, and call end() if the WAL can
    // restart then. The longer the WAL, the longer a wait may take, but never more than `longest`.
    bool step(WalLength wal, Instant now, Nanos longest);
    void end() { since_.reset(); }

  private:
    WalLength last_;
    uint64_t waited_at_bytes_ = 0;  // in this WAL
    std::optional<Instant> since_;
};

}  // namespace tanist
