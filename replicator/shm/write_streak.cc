#include "replicator/shm/write_streak.h"

#include <algorithm>
#include <utility>

namespace tanist {

void WriteStreak::transaction_ended(bool committed) {
    commits_ = committed ? std::min(commits_ + 1, kCommitsMin) : 0;
    asked_for_checkpoint_ = false;
}

bool WriteStreak::skips_checkpoint(Instant now) {
    return !std::exchange(asked_for_checkpoint_, true) && commits_ == kCommitsMin &&
           now < busy_until_;
}

}  // namespace tanist
