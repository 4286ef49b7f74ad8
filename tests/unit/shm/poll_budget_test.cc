#include "replicator/shm/poll_budget.h"

#include <doctest/doctest.h>

#include <set>

#include "tests/support/temp_dir.h"

using namespace tanist;

namespace {

struct Pollers {
    // Returns the polls in ten seconds of virtual time.
    int poll(int threads, Nanos every) {
        std::multiset<Instant> due;
        for (int i = 0; i < threads; ++i) due.insert(now + poll_interval(control, every, now));
        int polls = 0;
        for (const Instant end = now + 10s; *due.begin() <= end; ++polls) {
            now = due.extract(due.begin()).value();
            count_poll(control, now);
            due.insert(now + poll_interval(control, every, now));
        }
        return polls;
    }
    TempDir dir;
    Control control = std::move(*Control::open(dir.path("control"), true, true));
    Instant now{1};
};

}  // namespace

TEST_CASE_FIXTURE(Pollers, "poll budget: a few threads poll as often as they like") {
    CHECK(poll(1, 1ms) == 10'000);
    CHECK(poll(100, 100ms) == 10'000);
}

TEST_CASE_FIXTURE(Pollers, "poll budget: a thousand threads share 2,000 polls a second") {
    CHECK(poll(1000, 1ms) == doctest::Approx(20'000).epsilon(0.1));
}

TEST_CASE_FIXTURE(Pollers, "poll budget: a crowd polls each second, and is soon forgotten") {
    CHECK(poll(10'000, 1ms) >= 100'000);
    CHECK(poll_interval(control, 1ms, now + kPollLongest) == 1ms);
}
