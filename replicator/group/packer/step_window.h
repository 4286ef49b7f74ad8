// Decides when the packer may take the next step of long work. Commits queue behind those steps, so
// a near replica gets one at a time. That would leave a long link idle. So the window grows while
// steps are confirmed in little more than the link's round trip, as in TCP Vegas.
//
// The steps wait for a narrow link, and for a replica that connects again. But the archive needs
// the work, too. So the packer goes on after kPatience without a confirmation. Pure.
#pragma once

#include <algorithm>
#include <deque>
#include <utility>

#include "replicator/base/ids.h"
#include "replicator/base/instant.h"

namespace tanist {

class StepWindow {
  public:
    static constexpr size_t kStepsMax = 16;
    static constexpr Nanos kPatience = std::chrono::seconds(10);
    // Between two steps that do not wait for a replica that streams.
    static constexpr Nanos kInterval = std::chrono::milliseconds(200);
    static constexpr size_t kBatchBytes = 512u << 10;

    // Many small files fill the link as one large file does, so a batch of them counts as a step.
    void add_to_batch(size_t bytes) { batch_bytes_ += bytes; }
    bool batch_has_room(Instant now) const {
        return batch_bytes_ < kBatchBytes || now < hurries_until_;
    }
    // True: the batch has become a step, so call sent(). Requires: has_room().
    bool end_full_batch() { return batch_bytes_ >= kBatchBytes && std::exchange(batch_bytes_, 0); }

    // The log ends at `end` after a step. A step that only reads adds no record.
    void sent(Lsn end, Instant now) {
        if (end == last_.end) return;
        if (unconfirmed_.empty()) waits_since_ = now;
        if (unconfirmed_.size() == kStepsMax) unconfirmed_.pop_back();
        last_ = {end, now, unconfirmed_.size() + 1};
        unconfirmed_.push_back(last_);
    }

    // Some replica has everything up to `durable`. `round_trip`: of the idle link.
    void confirmed(Lsn durable, Nanos round_trip, Instant now) {
        for (; !unconfirmed_.empty() && unconfirmed_.front().end <= durable;
             unconfirmed_.pop_front()) {
            const Step& step = unconfirmed_.front();
            const bool was_queued = now - step.at > round_trip * 3 / 2;
            size_ = was_queued ? std::min(size_, step.in_flight - 1)
                               : std::max(size_, step.in_flight + 1);
            size_ = std::clamp<size_t>(size_, 1, kStepsMax);
            waits_since_ = now;
        }
    }

    // Whether any replica streams. Call before has_room().
    void set_streaming(bool streams, Instant now) {
        streams_ = streams;
        if (streams) returns_by_ = now + kPatience;
    }

    // The work matters more than the queue on the link. Call before each has_room() meanwhile.
    void hurry(Instant now) { hurries_until_ = now + kInterval; }

    bool has_room(Instant now) const {
        if (unconfirmed_.size() < size_) return true;
        if (now >= hurries_until_ && now < std::min(waits_since_ + kPatience, returns_by_))
            return false;
        return !streams_ || now - last_.at >= kInterval;
    }

  private:
    struct Step {
        Lsn end;
        Instant at;
        size_t in_flight = 0;  // when it was sent, including itself
    };
    std::deque<Step> unconfirmed_;
    Step last_;
    size_t size_ = 1;
    size_t batch_bytes_ = 0;
    bool streams_ = false;
    Instant waits_since_;  // for the first unconfirmed step
    Instant returns_by_;   // the steps wait until then for a disconnected replica
    Instant hurries_until_;
};

}  // namespace tanist
