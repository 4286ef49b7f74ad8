#include "replicator/shm/write_streak.h"

#include <doctest/doctest.h>

#include <array>

#include "replicator/sqlite/wal_index.h"

using namespace tanist;

namespace {

constexpr Instant kNow{1'000'000'000};

struct Streak : WriteStreak {
    explicit Streak(uint32_t commits = kCommitsMin) {
        while (commits-- > 0) transaction_ended(true);
    }
    bool shares(uint32_t mark, uint32_t max_frame) {
        const std::array marks{kReadMarkNotUsed, mark, kReadMarkNotUsed, kReadMarkNotUsed};
        return shares_older_mark(marks, max_frame);
    }
};

}  // namespace

TEST_CASE("write_streak: only a recent mark within the WAL is shared") {
    CHECK(Streak().shares(100, 116));
    CHECK_FALSE(Streak().shares(100, 117));
    CHECK_FALSE(Streak().shares(kReadMarkNotUsed, 1));
}

TEST_CASE("write_streak: a connection that also reads gets every lock") {
    CHECK_FALSE(Streak(15).shares(100, 101));
    Streak streak;
    streak.checkpoint_was_busy(kNow);
    streak.transaction_ended(false);
    streak.transaction_ended(true);
    CHECK_FALSE(streak.shares(100, 101));
    CHECK_FALSE(streak.skips_checkpoint(kNow));
}

TEST_CASE("write_streak: a second round over the slots reaches the real locks") {
    Streak streak;
    for (int slot = 1; slot < kReadMarks; ++slot) CHECK(streak.shares(100, 101));
    CHECK_FALSE(streak.shares(100, 101));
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
