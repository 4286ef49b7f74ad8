#include "replicator/primary/capture/slot_lock.h"

#include <doctest/doctest.h>

using namespace tanist;

TEST_CASE("slot lock: a long wait pauses between its tries, so that the holder gets the core") {
    const Instant late = boot_now() + 1ms;
    int late_tries = 0;
    const auto refuse = [&]() -> Result<bool> {
        late_tries += boot_now() >= late;
        return false;
    };
    CHECK_FALSE(*poll_for_lock(late + 2ms, refuse));
    CHECK(late_tries <= 2ms / 20us + 2);
}

TEST_CASE("slot lock: a wait tries once, even after its deadline") {
    CHECK(*poll_for_lock(Instant{}, []() -> Result<bool> { return true; }));
}
