#include "replicator/primary/ship/gathering.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

// No time passes, so each wait for all writers ends at once.
struct Impatient : Gathering {
    using Gathering::Gathering;
    uint32_t counted = 0;
    void shipped(uint32_t commits, Lsn through) {
        Gathering::shipped(counted = commits, through, {});
    }
    void confirmed(Lsn through) { Gathering::confirmed(through, counted, {}), tick({}); }
};

struct Writers {
    Gathering gathering;
    uint32_t commits = 0;
    Instant now;
    // Returns how long the next batch waits for all writers.
    Nanos commit(uint32_t writers, Nanos round_trip = 500us) {
        commits += writers;
        gathering.shipped(commits, Lsn(commits), now);
        gathering.confirmed(Lsn(commits), commits, now = now + round_trip);
        return gathering.deadline().value_or(now) - now;
    }
    int waits(int rounds, Nanos work) {
        int count = 0;
        for (; rounds > 0; --rounds, gathering.tick(now = now + work)) count += commit(4) > 0ns;
        return count;
    }
};

}  // namespace

TEST_CASE("gathering: while nothing is on its way, one commit is a batch") {
    Impatient gathering;
    CHECK(gathering.complete_at() == 1);
    gathering.shipped(1, Lsn(10));
    gathering.confirmed(Lsn(10));
    CHECK(gathering.complete_at() == 2);
}

TEST_CASE("gathering: a batch is as large as what is on its way") {
    Impatient gathering;
    gathering.shipped(1, Lsn(10));
    CHECK(gathering.complete_at() == 2);
    gathering.shipped(2, Lsn(11));
    CHECK(gathering.complete_at() == 4);
    gathering.shipped(4, Lsn(13));
    CHECK(gathering.complete_at() == 8);
}

TEST_CASE("gathering: what is confirmed is no longer on its way") {
    Impatient gathering;
    gathering.shipped(5, Lsn(10));
    gathering.shipped(8, Lsn(13));
    gathering.confirmed(Lsn(12));
    CHECK(gathering.complete_at() == 8 + 3);
    gathering.confirmed(Lsn(13));
    CHECK(gathering.complete_at() == 9);
}

TEST_CASE("gathering: what was confirmed before it was counted is not on its way") {
    Impatient gathering;
    gathering.confirmed(Lsn(20));
    gathering.shipped(5, Lsn(20));
    CHECK(gathering.complete_at() == 6);
}

TEST_CASE("gathering: without confirmations it remembers little, and all of it ends with one") {
    Impatient gathering;
    for (uint32_t i = 1; i <= 1000; ++i) gathering.shipped(i, Lsn(i));
    CHECK(gathering.complete_at() == 2000);
    gathering.confirmed(Lsn(1000));
    CHECK(gathering.complete_at() == 1001);
}

TEST_CASE("gathering: it begins with what was counted before, and counts go round") {
    Impatient gathering(UINT32_MAX);
    CHECK(gathering.complete_at() == 0);
    gathering.shipped(3, Lsn(10));
    CHECK(gathering.complete_at() == 3 + 4);
}

TEST_CASE_FIXTURE(Writers, "gathering: a batch waits one round trip for a few writers") {
    CHECK(commit(4) == 500us);
    CHECK(gathering.complete_at() == commits + 4);
    gathering.tick(now + 500us);
    CHECK(gathering.complete_at() == commits + 1);
    CHECK(commit(4, 80ms) == 1ms);
    CHECK(commit(1) == 0ns);
    CHECK(commit(16) == 0ns);
}

TEST_CASE_FIXTURE(Writers, "gathering: writers that work between commits are seldom awaited") {
    CHECK(waits(1000, 5ms) < 15);
    CHECK(waits(1000, 100us) > 700);
}
