#include <malloc.h>

#include <algorithm>
#include <atomic>

#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/wire/heap_guard.h"

namespace tanist {
namespace {

constexpr Nanos kMeasureEvery = std::chrono::milliseconds(100);
std::atomic<uint64_t> growth_max{0};

}  // namespace

void limit_heap_growth(uint64_t bytes) { growth_max.store(bytes); }

bool HeapGuard::is_exceeded(Instant now) {
    const uint64_t limit = growth_max.load(std::memory_order_relaxed);
    if (limit == 0 || now < next_) return false;
    next_ = now + kMeasureEvery;
    const struct mallinfo2 heap = ::mallinfo2();
    const uint64_t used = heap.uordblks + heap.hblkhd;
    least_ = std::min(least_, used);
    least_since_ = std::min(least_since_, used);
    if (used - least_ <= limit || used - least_since_ <= limit / 8) return false;
    note(NoteLevel::error,
         "memory has grown as if a peer sent too much; all peers must connect again",
         {{"grown", size_text(used - least_)}});
    least_since_ = used;
    return true;
}

}  // namespace tanist
