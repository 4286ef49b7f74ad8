// Decides when the packer may take the next step of long work. Commits queue behind those steps, so
// a near replica gets one at a time. That would leave a long link idle. So the window grows while
// steps are confirmed in little more than the link's round trip, as in TCP Vegas. Pure.
#pragma once

#include <algorithm>
#include <deque>

#include "replicator/base/ids.h"
#include "replicator/base/instant.h"

namespace tanist {

class StepWindow {
  public:
    static constexpr size_t kStepsMax = 16;
    static constexpr Nanos kPatience = std::chrono::milliseconds(200);  // then a step is due anyway

    // The log ends at `end` after a step. A step that only reads adds no record.
    void sent(Lsn end, Instant now) {
        if (end == last_.end) return;
        if (unconfirmed_.size() == kStepsMax) unconfirmed_.pop_back();
        last_ = {end, now, unconfirmed_.size() + 1};
        unconfirmed_.push_back(last_);
    }

    // Some replica has everything up to `durable`. `round_trip`: of the idle link.
    void confirmed(Lsn durable, Nanos round_trip, Instant now) {
        for (; !unconfirmed_.empty() && unconfirmed_.front().end <= durable;
             unconfirmed_.pop_front()) {
            const Step& step = unconfirmed_.front();
            const bool was_queued = now - step.at > round_trip * 3 / 2;
            size_ = was_queued ? std::min(size_, step.in_flight - 1)
                               : std::max(size_, step.in_flight + 1);
            size_ = std::clamp<size_t>(size_, 1, kStepsMax);
        }
    }

    bool has_room(Instant now) const {
        return unconfirmed_.size() < size_ || now - last_.at >= kPatience;
    }

  private:
    struct Step {
        Lsn end;
        Instant at;
        size_t in_flight = 0;  // when it was sent, including itself
    };
    std::deque<Step> unconfirmed_;
    Step last_;
    size_t size_ = 1;
};

}  // namespace tanist
