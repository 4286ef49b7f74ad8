#include "replicator/replica/receive/copy_detector.h"

#include <doctest/doctest.h>

using namespace tanist;
using namespace std::chrono_literals;

namespace {

constexpr uint32_t process_of(uint32_t instance, uint32_t number) {
    return instance << kProcessBits | number;
}

struct Copies : CopyDetector {
    Instant now = Instant{0} + 1h;
    Copies() {
        follow(process_of(1, 1));
        beats(0s);
    }
    // The primary's clock is a day ahead.
    void beats(Nanos late) { heartbeat((now + 24h).ns - late.count(), now); }
    bool runs_beside(uint32_t process) {
        hello(process, now);
        now = now + 1s;
        beats(0s);
        return hello(process, now);
    }
};

}  // namespace

TEST_CASE_FIXTURE(Copies, "copies: a copy is reported once, and stays one after its restart") {
    CHECK(runs_beside(process_of(2, 1)));
    CHECK_FALSE(hello(process_of(2, 1), now));
    CHECK(is_copy(process_of(2, 3)));
    CHECK_FALSE(is_copy(process_of(1, 3)));
    CHECK_FALSE(is_copy(process_of(3, 1)));
}

TEST_CASE_FIXTURE(Copies, "copies: late heartbeats of a killed process blame no successor") {
    now = now + 1s;
    hello(process_of(2, 1), now);
    now = now + 20s;
    beats(20s);
    CHECK_FALSE(hello(process_of(2, 1), now));
    CHECK_FALSE(is_copy(process_of(2, 1)));
}

TEST_CASE_FIXTURE(Copies, "copies: two copies do not hide each other") {
    hello(process_of(2, 1), now);
    CHECK(runs_beside(process_of(3, 1)));
    CHECK(hello(process_of(2, 1), now));
}

TEST_CASE_FIXTURE(Copies, "copies: a copy on the primary's kernel does not ban its restart") {
    CHECK(runs_beside(process_of(1, 3)));
    CHECK(is_copy(process_of(1, 3)));
    CHECK_FALSE(is_copy(process_of(1, 5)));
}
