// The leader's durability policy. A majority of all voters stores each change, under the leader's
// epoch. That is enough: every grant reports its voter's newest policy, and any electing majority
// intersects this one.
//
//   weaker     store, then use      storing_weaker --majority--> in force
//   stronger   use, prove, store    proving --a barrier commits--> storing --majority--> stored
//
// While `proving`, the stronger policy is stored nowhere: if replicas fail again, the leader uses
// the weaker one again. Once `storing`, some voter may have the stronger one, and the only way back
// is to store a new weaker policy.
#include <algorithm>

#include "failover/core/leader.h"
#include "failover/core/values/mutation.h"

namespace tanist::failover {

void Leader::begin_storing(Policy next, Change change, Instant now, Actions& out) {
    next.id = {epoch(), ++policy_step_};
    next_ = next;
    change_ = change;
    storing_at_.clear();
    resend_ = now;
    if (mutant(Mutation::solo_degrade) && change == Change::storing_weaker) policy_ = next_;
    send_policy(now, out);
}

void Leader::send_policy(Instant now, Actions& out) {
    if (now < resend_) return;
    resend_ = now + node_context_.config.timing.heartbeat;
    for (const NodeKey& voter : node_context_.config.voters()) {
        if (std::find(storing_at_.begin(), storing_at_.end(), voter) != storing_at_.end()) continue;
        out.push_back(action::Send{voter, PolicyStore{epoch(), next_}});
    }
}

void Leader::on_policy_stored(const NodeKey& from, const PolicyStored& stored, Instant now,
                              Actions& out) {
    const bool expected = change_ == Change::storing_weaker || change_ == Change::storing;
    if (!active() || stored.epoch != epoch() || !expected || stored.id != next_.id) return;
    if (std::find(storing_at_.begin(), storing_at_.end(), from) != storing_at_.end()) return;
    storing_at_.push_back(from);
    if (!is_majority(node_context_.config, storing_at_)) return;
    policy_ = stored_ = next_;
    change_ = Change::none;
    out.push_back(action::Report{"policy: " + std::to_string(policy_.k) + " acknowledgements" +
                                 (policy_.paused ? ", failover paused" : "")});
    recompute_committed(now, out);
}

// How many acknowledgements a commit could get now.
uint8_t Leader::k_reachable(Instant now) const {
    return static_cast<uint8_t>(
        std::min<size_t>(reachable(now).size(), k_max(node_context_.config)));
}

bool Leader::may_strengthen(Instant now) const {
    const uint8_t k = node_context_.config.sync_k;
    size_t caught_up = 0;
    for (const NodeKey& node : reachable(now)) {
        caught_up += peers_.at(node).log.durable >= committed_.lsn;
    }
    return caught_up >= k;
}

void Leader::maintain_change(Instant now, Actions& out) {
    const Config& config = node_context_.config;
    const bool changing_to_weaker = change_ == Change::storing_weaker;
    // True if records that this node has synced wait for replicas for too long.
    const bool blocked = committed_.lsn < node_context_.log.durable &&
                         now >= blocked_since_ + config.timing.degrade_after;
    if (blocked && barrier_ != Lsn(0) && !changing_to_weaker && policy_.k > 0 &&
        config.on_unavailable == OnUnavailable::degrade) {
        // Nothing stronger is stored: use the stored policy again
        if (change_ == Change::proving) {
            policy_ = stored_;
            change_ = Change::none;
            return recompute_committed(now, out);
        }
        Policy weaker = policy_;
        weaker.k = std::min<uint8_t>(k_reachable(now), static_cast<uint8_t>(policy_.k - 1));
        return begin_storing(weaker, Change::storing_weaker, now, out);
    }
    switch (change_) {
        case Change::none:
            if (phase_ == LeaderPhase::open) maintain_strength(now, out);
            return;
        case Change::proving:
            if (proof_ == Lsn(0) || committed_.lsn < proof_) return;
            return begin_storing(policy_, Change::storing, now, out);
        case Change::storing_weaker:
        case Change::storing:
            return send_policy(now, out);
    }
}

void Leader::maintain_strength(Instant now, Actions& out) {
    const Config& config = node_context_.config;
    if (policy_.k < config.sync_k && may_strengthen(now)) {
        if (mutant(Mutation::strengthen_early)) {
            Policy stronger = policy_;
            stronger.k = config.sync_k;
            return begin_storing(stronger, Change::storing, now, out);
        }
        policy_.k = config.sync_k;  // first used for acks, stored later
        change_ = Change::proving;
        proof_ = Lsn(0);
        blocked_since_ = now;
        out.push_back(action::AppendBarrier{});
        return;
    }
    if (policy_.k > config.sync_k || policy_.level > config.level) {
        Policy weaker = policy_;
        weaker.k = std::min(weaker.k, config.sync_k);
        weaker.level = std::min(weaker.level, config.level);
        return begin_storing(weaker, Change::storing_weaker, now, out);
    }
    // An earlier epoch may have stored a weaker policy, also at a voter that is not in the token.
    // This epoch's barrier was committed under the configured one, which proves it.
    const bool differs = config.on_unavailable == OnUnavailable::degrade ||
                         stored_.k != policy_.k || stored_.level != policy_.level;
    if (differs && stored_.id.epoch < epoch()) begin_storing(policy_, Change::storing, now, out);
}

Status Leader::set_paused(bool paused, Instant now, Actions& out) {
    if (phase_ != LeaderPhase::open) return Error{Errc::refused, "this node is not the primary"};
    if (change_ != Change::none) return Error{Errc::busy, "another policy change is under way"};
    Policy next = policy_;
    next.paused = paused;
    begin_storing(next, Change::storing_weaker, now, out);
    return ok_status();
}

}  // namespace tanist::failover
