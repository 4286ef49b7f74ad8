// Whole nodes whose hard state reaches the disk late, or never.
#include <doctest/doctest.h>

#include "tests/unit/failover/failover_fixture.h"

using namespace tanist;
using namespace tanist::failover;

namespace {

// Three data members, k = 1. Node 0 has the best rank.
struct SlowDisks : ClusterFixture {
    SlowDisks() { make(config_of(3, 0, 1)); }
    bool is_paused(int number) { return node(number).voter().hard_state().policy.paused; }
    void pause_while_leader_hangs() {
        run(1s);
        REQUIRE(is_open(0));
        hangs[0] = true;
        step(0, event::Pause{true});
        run(1s);
    }
};

}  // namespace

TEST_CASE_FIXTURE(SlowDisks, "slow disk: a winner keeps its turn while it stores its token") {
    next_token_hangs = true;
    run(config.timing.lease - 100ms);
    REQUIRE(hangs[0]);
    CHECK(primary() == -1);
    end_hang(0);
    run(100ms);
    CHECK(is_open(0));
    CHECK(node(0).leader().epoch() == Epoch(1));
}

TEST_CASE_FIXTURE(SlowDisks, "slow disk: a winner whose disk hangs loses its turn after a lease") {
    next_token_hangs = true;
    run(config.timing.lease + 500ms);
    CHECK(primary() > 0);
}

TEST_CASE_FIXTURE(SlowDisks, "slow disk: the leader stores a pause before the others get it") {
    pause_while_leader_hangs();
    CHECK_FALSE((is_paused(1) || is_paused(2)));
    end_hang(0);
    CHECK((is_paused(1) && is_paused(2) && node(0).view().policy.paused));
}

TEST_CASE_FIXTURE(SlowDisks, "slow disk: a pause that the leader cannot store stops no election") {
    pause_while_leader_hangs();
    SUBCASE("the write fails") { step(0, event::PersistFailed{"EIO"}); }
    SUBCASE("the write hangs") {
        logs[0].writable = false;
        step(0, event::LogMoved{logs[0]});
    }
    run(5s);
    CHECK(primary() > 0);
}

TEST_CASE_FIXTURE(SlowDisks, "slow disk: a later leader ends a pause that no majority has stored") {
    pause_while_leader_hangs();
    cut[0] = true;
    run(5s);
    const int second = primary();
    REQUIRE(second > 0);
    cut[0] = false;
    end_hang(0);
    run(5s);
    cut[second] = true;
    run(5s);
    REQUIRE(primary() >= 0);
    CHECK_FALSE(node(primary()).view().policy.paused);
}

TEST_CASE_FIXTURE(ClusterFixture,
                  "slow disk: an authority gets no pause that the leader cannot store") {
    make(degrading(config_with_authority(2)));
    run(30s);
    const int leader = primary();
    cut[1 - leader] = true;  // so the leader's lease needs the authority
    run(10s);
    hangs[leader] = true;
    step(leader, event::Pause{true});
    run(2 * config.timing.lease);
    CHECK_FALSE(authority_record->policy.paused);
    end_hang(leader);
    run(2 * config.timing.lease);
    CHECK(authority_record->policy.paused);
}
