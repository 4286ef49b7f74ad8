#include "replicator/apply/restart_wait.h"

#include <doctest/doctest.h>

namespace tanist {
namespace {

constexpr uint64_t kLong = RestartWait::kFirstAtBytes;
constexpr Nanos kLongest = RestartWait::kLongest;
constexpr Instant kStart{1};

TEST_CASE("restart_wait: only a long WAL holds commits up") {
    RestartWait wait;
    CHECK(!wait.step({kLong - 1, 100}, kStart, kLongest));
    CHECK(wait.step({kLong, 200}, kStart, kLongest));
}

TEST_CASE("restart_wait: a reader that stops all checkpoints causes no wait") {
    RestartWait wait;
    CHECK(!wait.step({kLong / 2, 100}, kStart, kLongest));
    CHECK(!wait.step({3 * kLong, 100}, kStart, kLongest));
    CHECK(wait.step({3 * kLong, 200}, kStart, kLongest));
}

TEST_CASE("restart_wait: after a wait in vain, the WAL must grow before the next one") {
    RestartWait wait;
    const Instant late = kStart + 1s;
    CHECK(wait.step({kLong, 100}, kStart, kLongest));
    CHECK(wait.step({kLong, 200}, kStart + 999ms, kLongest));
    CHECK(!wait.step({kLong, 300}, late, kLongest));
    CHECK(!wait.step({2 * kLong - 1, 400}, late, kLongest));
    CHECK(wait.step({2 * kLong, 500}, late, kLongest));
}

TEST_CASE("restart_wait: a longer WAL is worth a longer wait, up to the limit") {
    RestartWait wait;
    CHECK(wait.step({100 * kLong, 100}, kStart, kLongest));
    CHECK(wait.step({100 * kLong, 100}, kStart + (kLongest - 1ms), kLongest));
    CHECK(!wait.step({100 * kLong, 100}, kStart + kLongest, kLongest));
}

TEST_CASE("restart_wait: a new WAL ends the wait, and has the first bound again") {
    RestartWait wait;
    CHECK(wait.step({3 * kLong, 100}, kStart, kLongest));
    CHECK(!wait.step({32, 0}, kStart, kLongest));
    CHECK(wait.step({kLong, 50}, kStart, kLongest));
}

TEST_CASE("restart_wait: a shorter limit ends a running wait for good") {
    RestartWait wait;
    CHECK(wait.step({kLong, 100}, kStart, kLongest));
    CHECK(!wait.step({kLong, 100}, kStart, Nanos(0)));
    CHECK(!wait.step({kLong, 200}, kStart, kLongest));
}

}  // namespace
}  // namespace tanist
