// Bounds the bytes that are on their way over one connection, so that they build no long queue in
// the network. The renewals of the lease wait in that queue, too. Pure.
//
// TCP does not help: its usual congestion controls send until a router drops packets. A ping
// follows the bytes, and its pong shows that they have arrived, and how long they took.
#pragma once

#include <deque>
#include <optional>

#include "replicator/wire/message.h"

namespace tanist {

// The round trip that a window may cause. `lease`: nothing with manual failover. `shortest`: the
// round trip without a queue.
Nanos round_trip_allowed(std::optional<Nanos> lease, Nanos shortest);

class SendWindow {
  public:
    static constexpr uint64_t kBytesMin = limits::kSentChunkBytes;
    static SendWindow smallest() { return SendWindow(kBytesMin); }
    SendWindow() = default;  // has no bound, and needs no pings

    uint64_t bytes() const { return bytes_; }
    // A message of any length may begin while this is not zero.
    uint64_t room() const { return bytes_ - std::min(bytes_, sent_ - arrived_); }
    void sent(uint64_t body_bytes) { sent_ += body_bytes; }
    // Call after sent() and after pong(). The caller must send the ping at once.
    std::optional<Ping> ping(Instant now);
    // A pong stands for all earlier ones. `allowed`: see round_trip_allowed().
    void pong(const Pong& pong, Nanos allowed, Instant now);

  private:
    explicit SendWindow(uint64_t bytes) : bytes_(bytes) {}

    struct Unanswered {
        uint64_t sent;
        uint64_t in_flight;
        bool was_full;
        Instant at;
    };
    uint64_t bytes_ = UINT64_MAX;
    // Running totals. Invariant: arrived_ <= pinged_ <= sent_.
    uint64_t arrived_ = 0, pinged_ = 0, sent_ = 0;
    std::deque<Unanswered> pings_;
};

}  // namespace tanist
