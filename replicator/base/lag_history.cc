#include "replicator/base/lag_history.h"

#include <algorithm>

namespace tanist {
namespace {

constexpr size_t kSamplesMin = 1024;
constexpr uint64_t kOneIn = 50;  // thinning may cause an error of 1/50

}  // namespace

void LagHistory::note(Lsn end, uint64_t bytes, Instant now) {
    if (!samples_.empty() && end < samples_.back().end) samples_.clear();
    // A restarted primary counts its bytes from zero. Only differences matter, so they may wrap.
    if (!samples_.empty() && bytes < samples_.back().bytes) {
        const uint64_t fall = samples_.back().bytes - bytes;
        for (Sample& sample : samples_) sample.bytes -= fall;
    }
    if (!samples_.empty() && end == samples_.back().end) {
        samples_.back().bytes = bytes;
        return;
    }
    samples_.push_back({end, bytes, now});
    if (samples_.size() > std::max(kSamplesMin, thin_at_)) thin();
}

// Removes a sample if its neighbours are close to each other, relative to their distance from the
// end. The spacing of the samples thus grows with their age, and their number only logarithmically.
void LagHistory::thin() {
    const Sample& end = samples_.back();
    size_t kept = 1;
    for (size_t i = 1; i + 1 < samples_.size(); ++i) {
        const Sample& before = samples_[kept - 1];
        const Sample& next = samples_[i + 1];
        const auto time_between = static_cast<uint64_t>(next.seen.ns - before.seen.ns);
        const auto time_behind = static_cast<uint64_t>(end.seen.ns - next.seen.ns);
        const bool close = time_between <= time_behind / kOneIn &&
                           next.bytes - before.bytes <= (end.bytes - next.bytes) / kOneIn;
        if (!close) samples_[kept++] = samples_[i];
    }
    samples_[kept++] = end;
    samples_.resize(kept);
    thin_at_ = 2 * kept;
}

Lag LagHistory::behind(Lsn reached, Instant now) const {
    if (samples_.empty() || reached >= samples_.back().end) return {};
    const auto next =
        std::upper_bound(samples_.begin(), samples_.end(), reached,
                         [](Lsn lsn, const Sample& sample) { return lsn < sample.end; });
    const auto before = next == samples_.begin() ? next : std::prev(next);
    return {samples_.back().bytes - before->bytes, std::max(Nanos(0), now - next->seen)};
}

}  // namespace tanist
