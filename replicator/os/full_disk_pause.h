// Paces work that fails on a full disk. Each try may read and write much before it fails.
// For one thread.
#pragma once

#include <algorithm>
#include <optional>

#include "replicator/base/result.h"
#include "replicator/os/clock.h"

namespace tanist {

class FullDiskPause {
  public:
    // Returns the Result or Status of `work`. During the pause after no_space, returns that error
    // without a try. The pause is never longer than the disk has been full.
    template <class Work>
    auto run(const Work& work) -> decltype(work()) {
        const Instant began = failure_ ? boot_now() : Instant{};
        if (failure_ && began < until_) return *failure_;
        auto outcome = work();
        if (outcome || outcome.error().code != Errc::no_space) {
            failure_.reset();
            return outcome;
        }
        const Instant now = boot_now();
        if (!failure_) since_ = now;
        const Nanos took = failure_ ? now - began : Nanos(0);
        until_ = now + std::min({kPausePerTry * took, now - since_, kPauseMax});
        failure_ = outcome.error();
        return outcome;
    }

  private:
    static constexpr int kPausePerTry = 20;
    static constexpr Nanos kPauseMax = std::chrono::seconds(1);  // well below the usual ack_timeout
    std::optional<Error> failure_;                               // of the last try
    Instant since_;  // the end of the first try that failed
    Instant until_;
};

}  // namespace tanist
