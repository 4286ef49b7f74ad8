// Finds copies of the primary: processes with its identity that run beside the one that the replica
// follows. A successor of a killed process never does. Processes are named as in a session's number
// (wire/message.h). Pure; one owner.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "replicator/base/instant.h"
#include "replicator/wire/message.h"

namespace tanist {

class CopyDetector {
  public:
    uint32_t followed() const { return followed_; }

    // A session with `process` begins.
    void follow(uint32_t process) {
        if (std::exchange(followed_, process) != process) first_heard_.clear();
        least_delay_.reset();
    }

    // The followed process sent a heartbeat at `sent_ns`. The kernel goes on sending for a
    // killed process, so the arrival proves nothing. The fastest heartbeat relates the two clocks.
    void heartbeat(int64_t sent_ns, Instant now) {
        const Instant sent{std::clamp<int64_t>(sent_ns, 0, INT64_MAX / 2)};
        const Nanos drift = (now - std::exchange(last_heartbeat_, now)) / kDriftShare;
        least_delay_ = std::min(now - sent, least_delay_ ? *least_delay_ + drift : Nanos::max());
        lived_at_ = sent + *least_delay_;
    }

    // How much longer than the fastest one the last heartbeat was on its way.
    Nanos delay() const { return last_heartbeat_ - lived_at_; }

    // Only such a copy may be restored after a restart of the replica, which knows no primary then.
    bool is_of_other_instance(uint32_t process) const {
        return process >> kProcessBits != followed_ >> kProcessBits;
    }
    void restore(const std::vector<uint32_t>& copies) {
        copies_.insert(copies.begin(), copies.end());
    }

    // Another process says HELLO. True: this shows for the first time that it is a copy.
    bool hello(uint32_t process, Instant now) {
        if (first_heard_.size() >= kKeptMax) first_heard_.clear();
        const Instant first = first_heard_.try_emplace(process, now).first->second;
        const bool ran_beside = lived_at_ > first + kMargin;
        return ran_beside && copies_.size() < kKeptMax && copies_.insert(process).second;
    }

    // A restart does not hide a copy, unless the followed process is of the same instance.
    bool is_copy(uint32_t process) const {
        const uint32_t instance = process >> kProcessBits;
        return std::ranges::any_of(copies_, [&](uint32_t copy) {
            return copy == process ||
                   (copy >> kProcessBits == instance && is_of_other_instance(process));
        });
    }

  private:
    static constexpr size_t kKeptMax = 64;
    static constexpr int kDriftShare = 1000;
    static constexpr Nanos kMargin = std::chrono::milliseconds(250);

    uint32_t followed_ = 0;
    std::optional<Nanos> least_delay_;  // this clock minus the sender's
    Instant last_heartbeat_{0};
    Instant lived_at_{0};  // the followed process ran then
    std::map<uint32_t, Instant> first_heard_;
    std::set<uint32_t> copies_;
};

}  // namespace tanist
