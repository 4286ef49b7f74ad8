#include "replicator/replica/receive/credit.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

struct Credit : CreditWindow {
    void receive(uint64_t bytes, uint64_t saved_bytes) {
        part(bytes);
        accepted(bytes, saved_bytes);
    }
};

}  // namespace

TEST_CASE_FIXTURE(Credit, "credit: saved bytes return at once, and others when they are logged") {
    receive(1000, 900);
    CHECK(granted() == limits::kCreditWindowBytes + 900);
    taken(1000);
    CHECK(granted() == limits::kCreditWindowBytes + 1000);
}

TEST_CASE_FIXTURE(Credit, "credit: a log that takes nothing stops the primary, even with deltas") {
    for (int run = 0; run < 100; ++run) receive(1 << 20, 1 << 20);
    CHECK(returned() == kSavedBytesMax);
    taken(1 << 20);
    CHECK(returned() == kSavedBytesMax + (1 << 20));
}
