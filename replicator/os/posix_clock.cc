#include <time.h>
#include <unistd.h>

#include <cstdlib>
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
int64_t boot_clock_offset_ns() {
    if (link_target("/proc/self/ns/time") != link_target("/proc/self/ns/time_for_children"))
        return 0;
    const Result<Bytes> text = read_unchecked_file("/proc/self/timens_offsets", 4096);
    if (!text.ok()) return 0;  // a kernel without time namespaces
    const std::string lines(text->begin(), text->end());
    constexpr std::string_view kClock = "boottime";
    const size_t at = lines.find(kClock);
    if (at == std::string::npos) return 0;
    char* nanoseconds = nullptr;
    const int64_t seconds = std::strtoll(&lines[at + kClock.size()], &nanoseconds, 10);
    return seconds * kSecondNs + std::strtoll(nanoseconds, nullptr, 10);
}

}  // namespace

// Without the offset, processes in different time namespaces would disagree.
Instant boot_now() {
    static const int64_t offset_ns = boot_clock_offset_ns();
    return {read_clock(CLOCK_BOOTTIME) - offset_ns};
}
int64_t unix_now_ns() { return read_clock(CLOCK_REALTIME); }

}  // namespace tanist
