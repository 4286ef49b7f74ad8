// Bounds the polls of all threads that wait on one node, to about 2,000 a second together.
// Otherwise hundreds of them take the processor from the daemon for which they wait, and their wait
// prolongs itself. A few threads, or a short wait, stay within the budget.
//
// This is a leaky bucket in one word, so a killed process leaves nothing to clean up. Any thread of
// any process may call.
#pragma once

#include <algorithm>

#include "replicator/shm/control_block.h"

namespace tanist {

constexpr Nanos kPollCost = std::chrono::microseconds(500);
constexpr Nanos kPollCredit = 500 * kPollCost;
constexpr Nanos kPollLongest = std::chrono::seconds(1);

// The time until the next poll of a thread that would like to poll `every` so often.
inline Nanos poll_interval(const Control& control, Nanos every, Instant now) {
    const Nanos debt = Instant{control->polls_paid_ns.load(std::memory_order_relaxed)} - now;
    return std::max(every, std::min(debt - kPollCredit, kPollLongest));
}

// Of two simultaneous calls one may be lost, which allows one more poll.
inline void count_poll(const Control& control, Instant now) {
    const Instant paid{control->polls_paid_ns.load(std::memory_order_relaxed)};
    const Instant next = std::clamp(paid, now, now + kPollCredit + kPollLongest) + kPollCost;
    control->polls_paid_ns.store(next.ns, std::memory_order_relaxed);
}

// Calls `sleep` with that interval, or with `left` if that is shorter. A wake-up is no poll.
void sleep_until_poll(const Control& control, Nanos every, Nanos left, const auto& sleep) {
    const Instant began = boot_now();
    const Nanos pause = std::min(left, poll_interval(control, every, began));
    sleep(pause);
    if (const Instant now = boot_now(); now - began >= pause) count_poll(control, now);
}

}  // namespace tanist
