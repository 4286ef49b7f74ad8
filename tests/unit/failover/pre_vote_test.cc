// Pre-votes that a voter holds back although no safety rule forbids the vote.
#include <doctest/doctest.h>

#include "tests/unit/failover/failover_fixture.h"

using namespace tanist;
using namespace tanist::failover;

namespace {

struct PreVoter : VoterFixture {
    // Node 1 is elected `count` times in a row, for `term` each time.
    void reelect(uint64_t count, Nanos term) {
        for (uint64_t epoch = 1; epoch <= count; ++epoch) {
            pass(term);
            adopt(epoch, 1);
            renew(epoch, 1);
        }
    }
    void hear_pre_ask(int candidate) {
        VoteAsk pre = ask_for(99, candidate);
        pre.pre = true;
        voter->on_vote_ask(key_of(candidate), pre);
    }
    bool pre_grants(int candidate) {
        actions.clear();
        hear_pre_ask(candidate);
        return find_message<PreGrant>(actions) != nullptr;
    }
};

}  // namespace

TEST_CASE_FIXTURE(PreVoter, "pre-vote: a leader in a loop of crashes lets the others go first") {
    reelect(4, 1s);
    CHECK_FALSE(pre_grants(1));
    pass(config.timing.promise);
    CHECK_FALSE(pre_grants(1));
    CHECK(pre_grants(2));
    pass(config.timing.lease);
    CHECK(pre_grants(1));
}

TEST_CASE_FIXTURE(PreVoter, "pre-vote: a leader that restarts now and then is elected at once") {
    SUBCASE("a few times") { reelect(3, 1s); }
    SUBCASE("after long terms") { reelect(9, 1min); }
    CHECK(pre_grants(1));
}

TEST_CASE_FIXTURE(PreVoter, "pre-vote: a voter whose disk hangs encourages no candidate") {
    voter->on_vote_ask(key_of(1), ask_for(2, 1));
    CHECK_FALSE(pre_grants(1));
}

TEST_CASE_FIXTURE(PreVoter, "pre-vote: repeated requests leave one reply waiting for the disk") {
    voter->on_vote_ask(key_of(1), ask_for(2, 1));
    for (int i = 0; i < 100; ++i) hear_pre_ask(1);
    actions.clear();
    persist();
    CHECK(actions.size() == 2);  // the vote and the pre-vote
}
