#include "replicator/apply/restart_wait.h"

#include <algorithm>

namespace tanist {
namespace {

constexpr uint64_t kBytesBetweenWaitsMax = 256u << 20;
constexpr uint64_t kBytesForASecond = 64u << 20;

// Below 128 MiB, a wait fits into the 2 s in which a switchover needs all records applied.
Nanos patience_at(uint64_t bytes) {
    return std::chrono::seconds(std::max<uint64_t>(1, bytes / kBytesForASecond));
}

}  // namespace

bool RestartWait::step(WalLength wal, Instant now, Nanos longest) {
    if (wal.bytes < last_.bytes) *this = {};
    // While one long reader stops the checkpoints, a wait would only add lag.
    const bool readers_move_on = wal.backfilled > last_.backfilled;
    last_ = wal;
    const uint64_t between = std::clamp(waited_at_bytes_, kFirstAtBytes, kBytesBetweenWaitsMax);
    if (readers_move_on && wal.bytes >= waited_at_bytes_ + between) {
        waited_at_bytes_ = wal.bytes;
        since_ = now;
    }
    if (since_ && now - *since_ >= std::min(patience_at(wal.bytes), longest)) end();
    return since_.has_value();
}

}  // namespace tanist
