#include "replicator/base/rate_limit.h"

#include <doctest/doctest.h>

using namespace tanist;

TEST_CASE("rate limit: it allows a burst, and then one in each interval") {
    RateLimit limit{30s, 100};
    const Instant now{0};
    int allowed = 0;
    for (int i = 0; i < 1000; ++i) allowed += limit.allows(now);
    CHECK(allowed == 100);
    CHECK(limit.allows(now + 30s));
    CHECK_FALSE(limit.allows(now + 59s));
}

TEST_CASE("rate limit: a long pause saves no more than the burst") {
    RateLimit limit{1s};
    CHECK(limit.allows(Instant{0} + 1h));
    CHECK_FALSE(limit.allows(Instant{0} + 1h));
    limit.reset();
    CHECK(limit.allows(Instant{0} + 1h));
}
