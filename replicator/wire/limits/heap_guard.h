// Bounds what libzmq keeps of incoming messages. libzmq neither limits nor reports these bytes, and
// frees them only when their socket is closed. So the heap of the process is watched in their
// place.
//
// Correct peers stay far below the limit, because credit bounds what they send. If the heap grows
// for another reason, that costs one reconnection. One thread uses an object.
#pragma once

#include <cstdint>

#include "replicator/base/instant.h"

namespace tanist {

constexpr uint64_t kHeapGrowthBytesMax = 512u << 20;

// Applies to all links of the process. Without a call there is no limit.
void limit_heap_growth(uint64_t bytes);

class HeapGuard {
  public:
    // True if the heap exceeds by more than the limit its least size since the last true answer.
    // The caller must then close its sockets. Cheap enough for every turn of a loop.
    bool is_exceeded(Instant now);

  private:
    uint64_t least_ = UINT64_MAX;
    Instant next_;
};

}  // namespace tanist
