// Remembers the WALs whose sync has failed. Linux reports a lost write only once, and to no
// descriptor that is opened later. A recovery stops at that write, so no later sync makes the WAL
// durable. That lasts until the WAL restarts with other salts. Any thread of any process may call.
//
// The files of a group share 32 entries, and a failing disk hits many files at once. So a displaced
// entry moves to the control file. It is forgotten only if that write fails, too.
#pragma once

#include <iterator>

#include "replicator/shm/control_block.h"

namespace tanist {

// Names one WAL from its header to its next restart.
constexpr uint64_t wal_generation(uint32_t salt1, uint32_t salt2) {
    return uint64_t{salt1} << 32 | salt2;
}

// Both functions take 0 for an unknown or empty WAL, which has not failed.
inline void record_failed_sync(const Control& control, uint64_t generation) {
    if (generation == 0) return;
    auto& entry = control->failed_wals[generation % std::size(control->failed_wals)];
    for (uint64_t former = 0; !entry.compare_exchange_strong(former, generation);) {
        if (former != generation) static_cast<void>(control.keep_displaced_wal(former));
    }
}

inline bool has_failed_sync(const Control& control, uint64_t generation) {
    const uint64_t entry = control->failed_wals[generation % std::size(control->failed_wals)];
    if (generation == 0 || entry == 0) return false;
    return entry == generation || control.may_be_displaced_wal(generation);
}

}  // namespace tanist
