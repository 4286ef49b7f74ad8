#include <time.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <optional>
#include <string>

#include "replicator/os/clock.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

constexpr int64_t kSecondNs = 1'000'000'000;

int64_t read_clock(clockid_t clock) {
    timespec t{};
    ::clock_gettime(clock, &t);
    return int64_t{t.tv_sec} * kSecondNs + t.tv_nsec;
}

// The kernel shows the offsets of the time namespace for children of this process. They are the
// process's own offsets unless the process has just called unshare().
std::optional<int64_t> boot_clock_offset_ns() {
    if (link_target("/proc/self/ns/time") != link_target("/proc/self/ns/time_for_children"))
        return {};
    const Result<Bytes> text = read_unchecked_file("/proc/self/timens_offsets", 4096);
    if (!text.ok()) return {};  // as on a kernel without time namespaces
    const std::string lines(text->begin(), text->end());
    constexpr std::string_view kClock = "boottime";
    const size_t at = lines.find(kClock);
    if (at == std::string::npos) return {};
    char* nanoseconds = nullptr;
    const int64_t seconds = std::strtoll(&lines[at + kClock.size()], &nanoseconds, 10);
    return seconds * kSecondNs + std::strtoll(nanoseconds, nullptr, 10);
}

}  // namespace

// Without the offset, processes in different time namespaces would disagree. A process that CRIU
// restores gets another offset. Then its boot clock jumps against the wall clock.
Instant boot_now() {
    constexpr int64_t kJumpNs =
        40'000'000;  // above a tick of the coarse clock, below a lease's guard
    static std::atomic<int64_t> offset_ns{0}, booted_unix_ns{INT64_MIN / 2};
    const int64_t now_ns = read_clock(CLOCK_BOOTTIME);
    const int64_t booted = read_clock(CLOCK_REALTIME_COARSE) - now_ns;
    if (std::abs(booted - booted_unix_ns.load()) > kJumpNs) {
        const int saved_errno = errno;
        if (const std::optional<int64_t> found = boot_clock_offset_ns()) offset_ns = *found;
        booted_unix_ns = booted;
        errno = saved_errno;
    }
    return {now_ns - offset_ns.load()};
}
int64_t unix_now_ns() { return read_clock(CLOCK_REALTIME); }

}  // namespace tanist
