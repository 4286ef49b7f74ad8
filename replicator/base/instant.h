// Points in time, for state machines: they receive `Instant now`, and only adapters read a clock
// (os/clock.h).
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>

namespace tanist {

using namespace std::chrono_literals;
using Nanos = std::chrono::nanoseconds;

// Nanoseconds of CLOCK_BOOTTIME. The clock runs during suspend, never steps, and restarts at boot.
struct Instant {
    int64_t ns = 0;
    auto operator<=>(const Instant&) const = default;
    Instant operator+(Nanos d) const { return {ns + d.count()}; }
    Nanos operator-(Instant other) const { return Nanos(ns - other.ns); }
};

}  // namespace tanist
