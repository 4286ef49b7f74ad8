// Counts the bytes that a peer has not read: libzmq queues them without a limit. A message counts
// until libzmq has written its envelope to the socket.
#pragma once

#include <atomic>
#include <memory>
#include <zmq.hpp>

#include "replicator/base/bytes.h"
#include "replicator/base/limits.h"

namespace tanist {

// Up to this size copying is cheaper than handing over the allocation.
constexpr size_t kCopyBytesMax = 1024;
// The memory that libzmq needs for a queued message, whatever its size.
constexpr uint64_t kQueuedBytes = 256;
// Limit for one peer. A correct peer stays below it: its credit and its sync asks bound the unread
// bytes.
constexpr uint64_t kUnreadBytesMax = 64u << 20;
static_assert(kUnreadBytesMax >= 4 * limits::kCreditWindowBytes);

using UnreadBytes = std::shared_ptr<std::atomic<uint64_t>>;
inline UnreadBytes nothing_unread() { return std::make_shared<std::atomic<uint64_t>>(0); }
inline bool reads_too_little(const UnreadBytes& unread) {
    return unread->load(std::memory_order_relaxed) > kUnreadBytesMax;
}

struct Outgoing {
    zmq::message_t envelope;
    zmq::message_t body;  // empty: none
    size_t bytes() const { return envelope.size() + body.size(); }
};

struct UnreadEnvelope {
    Bytes bytes;
    uint64_t counted = 0;
    UnreadBytes unread;
};

// These two run on a thread of libzmq.
inline void free_envelope(void*, void* hint) noexcept {
    auto* envelope = static_cast<UnreadEnvelope*>(hint);
    envelope->unread->fetch_sub(envelope->counted, std::memory_order_relaxed);
    delete envelope;
}
inline void free_body(void*, void* hint) noexcept { delete static_cast<Bytes*>(hint); }

inline zmq::message_t own(Bytes body) {
    if (body.size() <= kCopyBytesMax) return {body.data(), body.size()};
    auto* kept = new Bytes(std::move(body));
    return {kept->data(), kept->size(), free_body, kept};
}

inline Outgoing count_unread(ByteView envelope, Bytes body, const UnreadBytes& unread) {
    const uint64_t counted = envelope.size() + body.size() + kQueuedBytes;
    unread->fetch_add(counted, std::memory_order_relaxed);
    auto* kept = new UnreadEnvelope{{envelope.begin(), envelope.end()}, counted, unread};
    return {{kept->bytes.data(), kept->bytes.size(), free_envelope, kept}, own(std::move(body))};
}

}  // namespace tanist
