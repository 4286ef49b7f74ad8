#include "replicator/group/threads/worker.h"

#include <doctest/doctest.h>

#include <utility>

namespace tanist {
namespace {

constexpr Instant kNever{INT64_MAX};
constexpr Nanos kAlways = std::chrono::hours(1);

struct Calls {
    // Its result adds `letter` to `seen`.
    Worker::Call says(char letter) {
        return [=, this] { return [=, this] { seen += letter; }; };
    }
    Worker::Call hangs_and_says(char letter) {
        return [call = says(letter), released = release.get_future().share()] {
            released.wait();
            return call();
        };
    }
    std::string take(const Worker::Outcome& outcome) {
        for (const Worker::Then& then : outcome.ended) then();
        return std::exchange(seen, "");
    }
    std::promise<void> release;
    std::string seen;
    Worker worker;
};

TEST_CASE_FIXTURE(Calls, "worker: the results come in order, in each run") {
    CHECK(take(worker.run({says('a'), says('b')}, kNever, kAlways)) == "ab");
    CHECK(take(worker.run({says('c')}, kNever, kAlways)) == "c");
    CHECK(take(worker.run({says('d'), says('e')}, kNever, Nanos::max())) == "de");
}

TEST_CASE_FIXTURE(Calls, "worker: only the first call begins when the time is over") {
    CHECK(take(worker.run({says('a'), says('b')}, {}, kAlways)) == "a");
    CHECK(take(worker.run({says('a'), says('b')}, {}, Nanos::max())) == "a");
}

TEST_CASE_FIXTURE(Calls, "worker: a call that hangs ends its run, and holds up no later one") {
    Worker::Outcome outcome = worker.run({hangs_and_says('a'), says('b')}, kNever, 1ms);
    CHECK(take(outcome) == "");
    CHECK(take(worker.run({says('c')}, kNever, kAlways)) == "c");
    release.set_value();
    outcome.overdue.get()();
    CHECK(seen == "a");
}

TEST_CASE_FIXTURE(Calls, "worker: an overdue call gives up what it holds before its result comes") {
    const auto held = std::make_shared<int>();
    Worker::Outcome outcome =
        worker.run({[held, call = hangs_and_says('a')] { return call(); }}, kNever, 1ms);
    release.set_value();
    outcome.overdue.wait();
    CHECK(held.use_count() == 1);
}

}  // namespace
}  // namespace tanist
