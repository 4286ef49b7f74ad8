#include "replicator/primary/ship/ack_delay.h"

#include <doctest/doctest.h>

using namespace tanist;

TEST_CASE("ack delay: it is that of the last record, unless the next one has waited longer") {
    const Instant start{1};
    LagHistory log;
    AckDelay delay;
    log.note(Lsn(1), 100, start);
    CHECK(delay.step({}, Lsn(0), log, start + 9s) == Nanos::max());
    CHECK(delay.step(0s, Lsn(1), log, start + 10s) == 0s);
    log.note(Lsn(2), 200, start + 11s);
    CHECK(delay.step(0s, Lsn(2), log, start + 13s) == 2s);
    log.note(Lsn(3), 300, start + 20s);
    CHECK(delay.step(0s, Lsn(2), log, start + 21s) == 2s);
    CHECK(delay.step(0s, Lsn(2), log, start + 25s) == 5s);
}

TEST_CASE("ack delay: it follows the link without a commit") {
    const Instant start{1};
    LagHistory log;
    AckDelay delay;
    CHECK(delay.step(600ms, Lsn(0), log, start) == 600ms);
    log.note(Lsn(1), 100, start + 1s);
    CHECK(delay.step(600ms, Lsn(1), log, start + 1610ms) == 610ms);
    CHECK(delay.step(1ms, Lsn(1), log, start + 9s) == 11ms);
}

TEST_CASE("ack delay: one slow record is forgotten after an idle time, a second one is not") {
    const Instant start{1};
    LagHistory log;
    AckDelay delay;
    CHECK(delay.step(0s, Lsn(0), log, start) == 0s);
    log.note(Lsn(1), 100, start + 1s);
    CHECK(delay.step(0s, Lsn(1), log, start + 11s) == 10s);
    delay.forget_if_idle(Lsn(1), start + 20s);
    CHECK(delay.step(0s, Lsn(1), log, start + 20s) == 10s);
    delay.forget_if_idle(Lsn(1), start + 22s);
    CHECK(delay.step(0s, Lsn(1), log, start + 22s) == 0s);
    log.note(Lsn(2), 200, start + 30s);
    CHECK(delay.step(0s, Lsn(2), log, start + 39s) == 9s);
    delay.forget_if_idle(Lsn(2), start + 99s);
    CHECK(delay.step(0s, Lsn(2), log, start + 99s) == 9s);
}
