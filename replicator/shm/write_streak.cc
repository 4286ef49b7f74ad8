#include "replicator/shm/write_streak.h"

#include <algorithm>
#include <utility>

namespace tanist {

void WriteStreak::transaction_ended(bool committed) {
    commits_ = committed ? std::min(commits_ + 1, kCommitsMin) : 0;
    refused_slots_ = 0;
    asked_for_checkpoint_ = false;
}

bool WriteStreak::shares_older_mark(std::span<const uint32_t> marks, uint32_t max_frame) {
    const auto is_recent = [&](uint32_t mark) {
        return mark <= max_frame && max_frame - mark <= kMarkLagFramesMax;
    };
    const bool shares = commits_ == kCommitsMin && refused_slots_ < marks.size() &&
                        std::ranges::any_of(marks, is_recent);
    refused_slots_ += shares;
    return shares;
}

bool WriteStreak::skips_checkpoint(Instant now) {
    return !std::exchange(asked_for_checkpoint_, true) && commits_ == kCommitsMin &&
           now < busy_until_;
}

}  // namespace tanist
