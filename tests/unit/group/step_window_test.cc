#include "replicator/group/packer/step_window.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

struct LinkUse {
    uint64_t steps = 0;
    Nanos longest_queue{};
};

// A link that needs `per_step` to transmit one step.
LinkUse use_link(Nanos round_trip, Nanos per_step, Nanos duration = 10s) {
    StepWindow window;
    std::deque<Instant> confirmations;
    LinkUse use;
    for (Instant now{1}, idle_at; now < Instant() + duration; now = now + 1ms) {
        while (!confirmations.empty() && confirmations.front() <= now) confirmations.pop_front();
        window.confirmed(Lsn(use.steps - confirmations.size()), round_trip, now);
        window.set_streaming(true, now);
        if (!window.has_room(now)) continue;
        window.sent(Lsn(++use.steps), now);
        idle_at = std::max(idle_at, now) + per_step;
        confirmations.push_back(idle_at + round_trip);
        use.longest_queue = std::max(use.longest_queue, idle_at - now);
    }
    return use;
}

}  // namespace

TEST_CASE("a near or narrow link gets one step at a time") {
    CHECK(use_link(1ms, 10ms).longest_queue == 10ms);
    CHECK(use_link(80ms, 100ms).longest_queue == 100ms);
    CHECK(use_link(80ms, 2s, 60s).longest_queue == 2s);
}

TEST_CASE("a long link is filled, and a commit queues for about one round trip at most") {
    const LinkUse use = use_link(80ms, 10ms);
    CHECK(use.steps > 800);
    CHECK(use.longest_queue <= 90ms);
}

TEST_CASE("steps go on slowly while no replica confirms") {
    CHECK(use_link(1h, 1ms, StepWindow::kPatience + 10s).steps == 51);
}

TEST_CASE("steps wait a while for a replica that has left, unless a command waits for them") {
    StepWindow window;
    const Instant left = Instant() + 1s;
    window.sent(Lsn(1), left);
    CHECK(window.has_room(left));
    window.set_streaming(true, left), window.set_streaming(false, left);
    CHECK(!window.has_room(left + 3s));
    CHECK(window.has_room(left + StepWindow::kPatience));
    window.hurry(left + 3s);
    CHECK(window.has_room(left + 3s));
}
