#include "replicator/shm/write_streak.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

constexpr Instant kNow{1'000'000'000};

struct Streak : WriteStreak {
    Streak() {
        for (uint32_t i = 0; i < kCommitsMin; ++i) transaction_ended(true);
    }
};

}  // namespace

TEST_CASE("write_streak: a connection that also reads gets every lock") {
    Streak streak;
    streak.checkpoint_was_busy(kNow);
    streak.transaction_ended(false);
    streak.transaction_ended(true);
    CHECK_FALSE(streak.skips_checkpoint(kNow));
}

TEST_CASE(
    "write_streak: a busy checkpoint is skipped once for each commit, and only for a moment") {
    Streak streak;
    streak.checkpoint_was_busy(kNow);
    CHECK(streak.skips_checkpoint(kNow));
    CHECK_FALSE(streak.skips_checkpoint(kNow));
    streak.transaction_ended(true);
    CHECK_FALSE(streak.skips_checkpoint(kNow + WriteStreak::kCheckpointStaysBusyFor));
}
