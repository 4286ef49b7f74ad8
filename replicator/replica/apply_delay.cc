#include "replicator/replica/apply_delay.h"

#include <algorithm>

namespace tanist {
namespace {

constexpr int kArrivalsMost = 1000;

}  // namespace

ApplyDelay::ApplyDelay(Nanos delay) : delay_(delay) {}

Lsn ApplyDelay::due(Lsn end, Instant now) {
    if (delay_ == Nanos(0)) return end;
    const Lsn newest = waiting_.empty() ? due_ : waiting_.back().end;
    if (end > newest) {
        // Records that arrive close together count from the last of them.
        const bool joins = waiting_.size() > 1 &&
                           now - waiting_[waiting_.size() - 2].seen < delay_ / kArrivalsMost;
        if (joins) waiting_.pop_back();
        waiting_.push_back({end, now});
    }
    for (; !waiting_.empty() && now - waiting_.front().seen >= delay_; waiting_.pop_front()) {
        due_ = waiting_.front().end;
    }
    return std::min(due_, end);
}

Instant ApplyDelay::next() const {
    return waiting_.empty() ? Instant{INT64_MAX} : waiting_.front().seen + delay_;
}

}  // namespace tanist
