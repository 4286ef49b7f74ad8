// Bounds libzmq's memory for incoming messages. libzmq neither limits nor reports these bytes, and
// frees them only when their socket is closed. So this class watches the process's heap instead.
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
    // True if the heap has grown by more than the limit over its minimum since the last true
    // result. The caller must then close its sockets. Cheap enough for every turn of a loop.
    bool is_exceeded(Instant now);

  private:
    uint64_t least_ = UINT64_MAX;
    Instant next_;
};

}  // namespace tanist
