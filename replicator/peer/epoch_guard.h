// Asks the election rules whether the data plane may act now: take records of an epoch, send an
// acknowledgement, or count one. One mutex orders these decisions with the steps of the failover
// node. So no acknowledgement leaves after this node promised a higher epoch, and none counts after
// the primary gave up its epoch.
//
// With manual failover the failover node runs only during an election, and a primary shows no
// token. Every epoch is allowed that is not below this node's promise.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "failover/core/node.h"
#include "replicator/base/ack_rule.h"
#include "replicator/members/member_list.h"
#include "replicator/os/clock.h"

namespace tanist {

class EpochGuard {
  public:
    using Admission = failover::Voter::Admission;

    // From now on failover is automatic. While no failover node runs here, nothing is allowed.
    void begin() { votes_.store(true, std::memory_order_release); }
    bool votes() const { return votes_.load(std::memory_order_acquire); }

    // Manual failover: the promise in the hard state, and the primary of the replica's last
    // session.
    Epoch promised() const { return Epoch(promised_.load()); }
    void promise(Epoch epoch) { promised_.store(std::max(epoch, promised()).value); }
    failover::event::Greeted greeted() const {
        std::lock_guard lock(mutex_);
        return greeted_;
    }
    void greet(Epoch epoch, const NodeKey& primary) {
        std::lock_guard lock(mutex_);
        greeted_ = {epoch, primary};
    }

    // Called by the replica before it takes a message that a primary sent under `epoch`.
    Admission admit(Epoch epoch, const NodeKey& from) const {
        if (!votes()) return epoch < promised() ? Admission::stale : Admission::take;
        std::lock_guard lock(mutex_);
        return node_ != nullptr ? node_->admit(epoch, from) : Admission::not_yet;
    }
    // A node that may lead has named this epoch, and has shown no token.
    void hear_of(Epoch epoch) {
        std::lock_guard lock(mutex_);
        heard_ = {epoch, boot_now()};
    }
    // Returns the leader of the newest token that this node knows; zero: none.
    NodeKey leader() const {
        if (!votes()) return {};
        std::lock_guard lock(mutex_);
        return node_ != nullptr && node_->voter().token() ? node_->voter().token()->leader()
                                                          : NodeKey{};
    }
    // The length of a primary's lease; nothing with manual failover.
    std::optional<Nanos> lease() const {
        std::lock_guard lock(mutex_);
        if (!votes() || node_ == nullptr) return std::nullopt;
        return node_->config().timing.lease;
    }
    // Called by the replica. Calls `send` if an acknowledgement for `epoch` may leave now.
    template <class Send>
    bool acknowledge(Epoch epoch, Send send) const {
        std::lock_guard lock(mutex_);
        if (votes() ? node_ == nullptr || !node_->may_ack(epoch) : epoch < promised()) return false;
        send();
        return true;
    }
    // Wakes the failover node because its inputs changed. Any thread.
    void notify() const {
        if (!votes()) return;
        std::lock_guard lock(mutex_);
        if (wake_) wake_();
    }
    // Called by the primary's engine of `epoch`. Calls `count` if the acknowledgement of `member`
    // counts, and tells the failover node. An election asks only voters, so no other member counts.
    template <class Count>
    void count(Epoch epoch, const Member& member, const AckPoint& point, Count count) {
        std::lock_guard lock(mutex_);
        const auto voter = node_ != nullptr ? seat_of(member) : voters_.end();
        if (votes() ? voter == voters_.end() || !holds(epoch) : epoch < promised()) return;
        if (voter != voters_.end())
            acked_[member.endpoint] = {voter->second, epoch, point.durable, point.applied};
        count();
        if (eager_ && wake_) wake_();
    }
    // True if the acknowledgements of this member do not count, because it has no vote.
    bool is_without_vote(const Member& member) const {
        if (!votes()) return false;
        std::lock_guard lock(mutex_);
        return node_ != nullptr && seat_of(member) == voters_.end();
    }

  private:
    friend class FailoverHost;
    using Voters = std::multimap<std::string, NodeKey>;
    // A new machine may have the address of a removed member that is still a voter.
    Voters::const_iterator seat_of(const Member& member) const {
        for (auto [voter, end] = voters_.equal_range(member.endpoint); voter != end; ++voter) {
            if (!votes() || member.holds(voter->second)) return voter;
        }
        return voters_.end();
    }
    bool holds(Epoch epoch) const {
        using failover::LeaderPhase;
        const auto& leader = node_->leader();
        return leader.active() && leader.phase() != LeaderPhase::releasing &&
               leader.epoch() == epoch;
    }

    std::atomic<bool> votes_{false};
    std::atomic<uint64_t> promised_{0};  // changes under the mutex, or before the threads start
    mutable std::mutex mutex_;  // guards all members below, and every step of the failover node
    failover::Node* node_ = nullptr;
    Voters voters_;  // of that node, by endpoint
    failover::event::Greeted greeted_;
    std::pair<Epoch, Instant> heard_;                             // see hear_of()
    std::map<std::string, failover::event::Acknowledged> acked_;  // by endpoint; not yet told
    bool eager_ = false;  // the failover node waits for acknowledgements: wake it at once
    std::function<void()> wake_;
};

}  // namespace tanist
