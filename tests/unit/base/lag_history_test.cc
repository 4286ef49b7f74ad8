#include "replicator/base/lag_history.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

Instant at(int64_t seconds) { return Instant{seconds * 1'000'000'000}; }
Nanos seconds(int64_t count) { return std::chrono::seconds(count); }

}  // namespace

TEST_CASE("lag: counts the bytes and the age of what is not applied") {
    LagHistory history;
    history.note(Lsn(10), 1000, at(1));
    history.note(Lsn(20), 5000, at(2));
    history.note(Lsn(30), 6000, at(4));
    CHECK(history.behind(Lsn(10), at(5)).bytes == 5000);
    CHECK(history.behind(Lsn(10), at(5)).age == seconds(3));
    // Between two samples: since the log first held the next commit.
    CHECK(history.behind(Lsn(15), at(5)).bytes == 5000);
    CHECK(history.behind(Lsn(25), at(5)).age == seconds(1));
}

TEST_CASE("lag: there is none at the end, however long ago that was reached") {
    LagHistory history;
    CHECK(history.behind(Lsn(0), at(9)).age == seconds(0));
    history.note(Lsn(10), 1000, at(1));
    history.note(Lsn(10), 1000, at(7));
    CHECK(history.behind(Lsn(10), at(9)).bytes == 0);
    CHECK(history.behind(Lsn(10), at(9)).age == seconds(0));
    CHECK(history.behind(Lsn(9), at(9)).age == seconds(8));
}

TEST_CASE("lag: bytes that are counted a moment after their record are not forgotten") {
    LagHistory history;
    history.note(Lsn(1), 100, at(1));
    history.note(Lsn(2), 100, at(2));
    history.note(Lsn(2), 900, at(3));
    CHECK(history.behind(Lsn(1), at(4)).bytes == 800);
    CHECK(history.behind(Lsn(1), at(4)).age == seconds(2));
}

// One that stands still while the log grows, at any rate, and one that follows closely.
TEST_CASE("lag: is right within 2 % after any number of commits") {
    for (const int64_t every_us : {20, 1'000, 700'000}) {
        LagHistory history;
        for (uint64_t i = 1; i <= 100'000; ++i) {
            const Instant now{static_cast<int64_t>(i) * every_us * 1000};
            history.note(Lsn(i), i * 4296, now);
            for (const uint64_t reached : {uint64_t{1}, uint64_t{70'000}, i - i / 50, i - 1}) {
                if (reached == 0 || reached >= i || i % 997 != 0) continue;
                const Lag lag = history.behind(Lsn(reached), now);
                const auto age_us = static_cast<double>((i - reached - 1) * uint64_t(every_us));
                CHECK(lag.bytes ==
                      doctest::Approx(static_cast<double>((i - reached) * 4296)).epsilon(0.02));
                CHECK(static_cast<double>(lag.age.count()) / 1e3 ==
                      doctest::Approx(age_us).epsilon(0.02));
            }
        }
    }
}

TEST_CASE("lag: a large commit among small ones counts where it stands") {
    LagHistory history;
    uint64_t bytes = 0;
    for (uint64_t i = 1; i <= 50'000; ++i) {
        bytes += i == 20'000 ? uint64_t{1} << 30 : 4296;
        history.note(Lsn(i), bytes, at(static_cast<int64_t>(i)));
    }
    const Instant now = at(50'000);
    CHECK(history.behind(Lsn(19'000), now).bytes > uint64_t{1} << 30);
    CHECK(history.behind(Lsn(20'500), now).bytes == doctest::Approx(29'500 * 4296.0).epsilon(0.02));
}

TEST_CASE("lag: a primary that restarts does not make a replica look fresh") {
    LagHistory history;
    history.note(Lsn(4), 8000, at(1));
    history.note(Lsn(5), 9000, at(2));
    history.note(Lsn(5), 0, at(30));
    history.note(Lsn(6), 80, at(31));
    CHECK(history.behind(Lsn(4), at(32)).bytes == 1080);
    CHECK(history.behind(Lsn(4), at(32)).age == seconds(30));
}

TEST_CASE("lag: a log that begins anew takes its history with it") {
    LagHistory history;
    history.note(Lsn(100), 9000, at(1));
    history.note(Lsn(5), 50, at(2));
    history.note(Lsn(6), 80, at(3));
    CHECK(history.behind(Lsn(4), at(4)).bytes == 30);
    CHECK(history.behind(Lsn(4), at(4)).age == seconds(2));
}
