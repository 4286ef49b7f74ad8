#include <doctest/doctest.h>

#include "tests/unit/failover/failover_fixture.h"

using namespace tanist;
using namespace tanist::failover;

TEST_CASE_FIXTURE(VoterFixture, "voter: a release replaces only a greeting that a restart lost") {
    config.lease_mode = LeaseMode::none;
    restart();
    voter->on_greeted(Epoch(2), key_of(1));
    const auto greets = [&](uint64_t epoch, int leader, int successor) {
        voter->take_as_greeting(release_of(config, epoch, leader, successor));
        return voter->admit(Epoch(epoch), key_of(leader)) == Voter::Admission::take;
    };
    CHECK_FALSE(greets(2, 2, 0));
    config.members[2].nofailover = true;
    crash(true);
    CHECK_FALSE((greets(2, 2, 0) || greets(1, 1, 0) || greets(3, 1, 0) || greets(2, 1, 2)));
    CHECK(greets(2, 1, 0));
}
