#include "replicator/primary/ship/gathering.h"

#include <algorithm>

namespace tanist {
namespace {

// While no replica confirms anything, the last batch also takes in later commits.
constexpr size_t kBatchesMax = 64;
// More writers need longer for their turns than a round trip takes, so two batches are faster.
constexpr uint32_t kAwaitedWritersMax = 8;
constexpr Nanos kPatienceMax = 1ms;
constexpr uint32_t kBackoffMax = 256;

}  // namespace

void Gathering::shipped(uint32_t commits, Lsn through, Instant now) {
    if (commits == shipped_) return;
    if (deadline_ && commits - shipped_ >= writers_) backoff_ /= 2;
    deadline_.reset();
    shipped_ = commits;
    if (on_their_way_.size() == kBatchesMax) on_their_way_.pop_back();
    on_their_way_.push_back({through, commits, now});
    forget_confirmed();
}

// Returns when the last confirmed batch was shipped. Nothing: none is confirmed.
std::optional<Instant> Gathering::forget_confirmed() {
    std::optional<Instant> shipped_at;
    while (!on_their_way_.empty() && on_their_way_.front().through <= confirmed_through_) {
        confirmed_ = on_their_way_.front().commits;
        shipped_at = on_their_way_.front().shipped_at;
        on_their_way_.pop_front();
    }
    return shipped_at;
}

void Gathering::confirmed(Lsn through, uint32_t commits, Instant now) {
    const uint32_t writers = commits - confirmed_;
    confirmed_through_ = std::max(confirmed_through_, through);
    const std::optional<Instant> shipped_at = forget_confirmed();
    if (!shipped_at || writers < 2 || writers > kAwaitedWritersMax) return;
    if (skips_ > 0) {
        --skips_;
        return;
    }
    if (!deadline_) writers_ = writers;
    deadline_ = now + std::min(now - *shipped_at, kPatienceMax);
}

void Gathering::tick(Instant now) {
    if (!deadline_ || now < *deadline_) return;
    deadline_.reset();
    skips_ = backoff_;
    backoff_ = std::min(2 * backoff_ + 1, kBackoffMax);
}

uint32_t Gathering::complete_at() const {
    return shipped_ + (deadline_ ? writers_ : std::max(uint32_t{1}, shipped_ - confirmed_));
}

}  // namespace tanist
