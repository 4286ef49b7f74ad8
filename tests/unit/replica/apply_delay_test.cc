#include "replicator/replica/apply_delay.h"

#include <doctest/doctest.h>

using namespace tanist;
using namespace std::chrono_literals;

namespace {

Instant at(Nanos time) { return Instant{1'000'000'000'000} + time; }

}  // namespace

TEST_CASE("apply delay: a record is due after the whole delay, and not before") {
    ApplyDelay delay(1h);
    CHECK(delay.due(Lsn(5), at(0s)) == Lsn(0));
    CHECK(delay.next() == at(1h));
    CHECK(delay.due(Lsn(9), at(30min)) == Lsn(0));
    CHECK(delay.due(Lsn(9), at(59min)) == Lsn(0));
    CHECK(delay.due(Lsn(9), at(1h)) == Lsn(5));
    CHECK(delay.due(Lsn(9), at(90min)) == Lsn(9));
    CHECK(delay.next() == Instant{INT64_MAX});
}

TEST_CASE("apply delay: a busy primary needs bounded memory, and nothing is due too early") {
    ApplyDelay delay(1000s);
    for (int64_t tenth = 0; tenth < 30'000; ++tenth) {
        const Lsn due = delay.due(Lsn(static_cast<uint64_t>(tenth) + 1), at(tenth * 100ms));
        const int64_t arrived = static_cast<int64_t>(due.value) - 1;  // in tenths of a second
        CHECK_FALSE((due.value != 0 && tenth - arrived < 10'000));
        CHECK_FALSE((tenth > 10'100 && tenth - arrived > 10'030));
    }
}

TEST_CASE("apply delay: without a delay everything is due") {
    CHECK(ApplyDelay(0s).due(Lsn(7), at(0s)) == Lsn(7));
}

TEST_CASE("apply delay: records keep their age if the end falls back for a moment") {
    ApplyDelay delay(1h);
    CHECK(delay.due(Lsn(10), at(0s)) == Lsn(0));
    CHECK(delay.due(Lsn(9), at(59min)) == Lsn(0));
    CHECK(delay.due(Lsn(9), at(1h)) == Lsn(9));
    CHECK(delay.due(Lsn(11), at(1h)) == Lsn(10));
}
