#include <malloc.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <fstream>

#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/wire/limits/heap_guard.h"

namespace tanist {
namespace {

constexpr Nanos kMeasureEvery = std::chrono::milliseconds(100);
std::atomic<uint64_t> growth_max{0};
// A measurement walks the free lists under their locks, which takes long in some applications.
constexpr int kRestPerMeasurement = 200;

uint64_t glibc_heap_bytes() {
#if __GLIBC_PREREQ(2, 33)
    const struct mallinfo2 heap = ::mallinfo2();
    return heap.uordblks + heap.hblkhd;
#else  // the portable build; these counters wrap at 4 GiB, far beyond the limit
    const struct mallinfo heap = ::mallinfo();
    return uint64_t{static_cast<uint32_t>(heap.uordblks)} + static_cast<uint32_t>(heap.hblkhd);
#endif
}

// With another allocator, glibc's heap is empty. The kernel's count is the second choice, because
// it includes freed memory.
uint64_t heap_bytes() {
    if (const uint64_t bytes = glibc_heap_bytes()) return bytes;
    uint64_t mapped = 0, resident = 0, shared = 0;
    std::ifstream("/proc/self/statm") >> mapped >> resident >> shared;
    return (resident - shared) * static_cast<uint64_t>(::getpagesize());
}

Nanos processor_time_of_thread() {
    timespec used{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return std::chrono::seconds(used.tv_sec) + Nanos(used.tv_nsec);
}

}  // namespace

void limit_heap_growth(uint64_t bytes) { growth_max.store(bytes); }

bool HeapGuard::is_exceeded(Instant now) {
    const uint64_t limit = growth_max.load(std::memory_order_relaxed);
    if (limit == 0 || now < next_) return false;
    const Nanos began = processor_time_of_thread();
    const uint64_t used = heap_bytes();
    next_ =
        now + std::max(kMeasureEvery, (processor_time_of_thread() - began) * kRestPerMeasurement);
    least_ = std::min(least_, used);
    if (used - least_ <= limit) return false;
    note(NoteLevel::error,
         "memory has grown as if a peer sent too much; all peers must connect again",
         {{"grown", size_text(used - least_)}});
    least_ = used;
    return true;
}

}  // namespace tanist
