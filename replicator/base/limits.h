// Sizes, counts and periods that several folders share, and the relations between them.
#pragma once

#include <cstddef>
#include <cstdint>

#include "replicator/base/instant.h"

namespace tanist::limits {

// SQLite's own bounds (fileformat2.html, section 1.3).
constexpr uint32_t kPageBytesMin = 512;
constexpr uint32_t kPageBytesMax = 65536;
constexpr bool is_page_size(uint32_t bytes) {
    return bytes >= kPageBytesMin && bytes <= kPageBytesMax && (bytes & (bytes - 1)) == 0;
}

// Log.
constexpr uint64_t kSegmentBytes = 16u << 20;
constexpr uint64_t kEngineLogBytesMax = 4u << 20;  // engine.log is emptied beyond this
constexpr uint64_t kLogBytesMax = 1u << 30;        // bound of retention unless set otherwise
constexpr uint64_t kRecordPagesMax = 0xfffffffeu;  // a WAL generation cannot hold more
constexpr size_t kWriteBufferBytes = 1u << 20;     // log writer: buffered bytes

// Wire. A body is one ZeroMQ frame.
constexpr size_t kBodyBytesMax = 256u << 10;             // chunks of records and pages
constexpr size_t kControlBodyBytesMax = 64u << 10;       // every other message
constexpr size_t kFrameBytesMax = kBodyBytesMax + 4096;  // plus page numbers and prefixes
// A chunk of this size arrives within kPeerSilentAfter, also at 256 kbit/s.
constexpr size_t kSentChunkBytes = 64u << 10;
constexpr uint64_t kCreditWindowBytes = 8u << 20;  // unconsumed bytes in flight to a replica
constexpr int kSyncAsksInFlight = 4;               // delta sync: outstanding page ranges
constexpr size_t kSyncAskPagesMax = 4096;
constexpr size_t kMembersMax = 64;
constexpr size_t kMemberEndpointBytesMax = 127;  // the control block finds a replica by it
constexpr uint64_t kEpochMax = 1ull << 62;       // files store epochs as signed numbers

// Groups.
constexpr size_t kNameBytesMax = 200;           // leaves room for prefixes within a file name
constexpr uint64_t kLargeFileBytes = 4u << 20;  // a larger file takes long to read whole
constexpr uint64_t kHugeWorkBytes = 64u << 20;  // a promotion waits for no more work on one file

// Periods.
constexpr auto kHeartbeatEvery = 250ms;       // from the primary, if nothing else was sent
constexpr auto kHeartbeatIdleEvery = 1000ms;  // after kIdleAfter without a commit
constexpr auto kIdleAfter = 5s;
constexpr auto kPeerSilentAfter = 3500ms;  // then the session ends
constexpr auto kReconnectMin = 100ms;
constexpr auto kReconnectMax = 5000ms;

static_assert(kPeerSilentAfter > 3 * kHeartbeatIdleEvery);
static_assert(kCreditWindowBytes >= 4 * kBodyBytesMax);
static_assert(kBodyBytesMax >= 2 * kPageBytesMax,
              "a chunk carries at least one page and its number");
static_assert(kSentChunkBytes % kPageBytesMax == 0 && kSentChunkBytes <= kBodyBytesMax);
static_assert(kSyncAskPagesMax * 16 + 64 <= kFrameBytesMax);
static_assert(kBodyBytesMax + kBodyBytesMax / kPageBytesMin * 4 + 64 <= kFrameBytesMax);

}  // namespace tanist::limits
