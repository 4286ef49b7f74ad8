// Limits how much the primary of a session may send. Counts bytes of message bodies from the
// session's start. Credit is given back when the log has taken the bytes, so the queue before the
// log is bounded. Pure.
//
// A body counts with whole pages, but the queue holds only its deltas. So the difference is given
// back at once, up to kSavedBytesMax. The primary then goes on sending while the log is synced.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

#include "replicator/base/limits.h"

namespace tanist {

class CreditWindow {
  public:
    static constexpr uint64_t kSavedBytesMax = 3 * limits::kCreditWindowBytes;

    // Payload bytes of the current body went towards the log.
    void part(uint64_t bytes) { queued_ += bytes; }
    // The current body is complete. Its credit is given back when the log has taken all its parts.
    // `saved_bytes`: the part of `body_bytes` that takes no memory in the queue.
    void accepted(uint64_t body_bytes, uint64_t saved_bytes) {
        chunks_.push_back({queued_, body_bytes, saved_bytes});
        saved_ += saved_bytes;
        taken_to(taken_);
    }
    // The log has taken everything up to this value of queued().
    void taken_to(uint64_t queued) {
        taken_ = std::min(std::max(taken_, queued), queued_);
        while (!chunks_.empty() && chunks_.front().queued <= taken_) {
            consumed_ += chunks_.front().body_bytes;
            saved_ -= chunks_.front().saved_bytes;
            chunks_.pop_front();
        }
    }
    void taken(uint64_t part_bytes) { taken_to(taken_ + part_bytes); }
    uint64_t queued() const { return queued_; }
    // The bytes that were given back. They never decrease.
    uint64_t returned() const { return consumed_ + std::min(saved_, kSavedBytesMax); }
    uint64_t granted() const { return returned() + limits::kCreditWindowBytes; }

  private:
    struct Chunk {
        uint64_t queued;  // queued() at its end
        uint64_t body_bytes;
        uint64_t saved_bytes;
    };
    std::deque<Chunk> chunks_;
    uint64_t queued_ = 0;
    uint64_t taken_ = 0;
    uint64_t consumed_ = 0;
    uint64_t saved_ = 0;  // of `chunks_`
};

}  // namespace tanist
