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

void Leader::begin_storing(Policy next, Change change) {
    next.id = {epoch(), policy_step_ + 1};
    // A voter keeps only its newest policy, so that one must repeat an announcement.
    if (attempt_ != 0 || (may_have_rival_ && !mutant(Mutation::rival_forgotten)))
        next.id.step |= kAnnouncesList;
    else if (next.id.announces_list())
        ++next.id.step;
    policy_step_ = next.id.step;
    next_ = next;
    change_ = change;
    storing_at_.clear();
    resend_ = storing_since_ = now_;
    if (mutant(Mutation::solo_degrade) && change == Change::storing_weaker) policy_ = next_;
    send_policy();
}

// The voters that get next_ now. A pause goes to the others only after this node has stored it.
// If that write fails, this node's role ends, and paused voters would elect no successor.
std::vector<NodeKey> Leader::asked_to_store() const {
    const auto has = [&](const NodeKey& one) { return std::ranges::count(storing_at_, one) != 0; };
    if (changes_pause() && next_.paused && !has(self())) return {self()};
    std::vector<NodeKey> voters = config_.voters();
    std::erase_if(voters, has);
    return voters;
}

// A voter that has missed the end of a pause would refuse every election. So the stored policy is
// sent until each voter has it. An authority's pause counts only if it is newer than the node's.
void Leader::send_policy() {
    if (now_ < resend_ || next_.id == PolicyId{}) return;
    resend_ = now_ + timing_.heartbeat;
    for (const NodeKey& voter : asked_to_store()) {
        if (change_ == Change::none && is_authority(voter)) continue;
        send(voter, PolicyStore{epoch(), next_});
    }
}

void Leader::on_policy_stored(const NodeKey& from, const PolicyStored& stored) {
    if (!active() || stored.epoch != epoch() || stored.id != next_.id) return;
    if (std::ranges::count(storing_at_, from) != 0) return;
    storing_at_.push_back(from);
    const bool expected = change_ == Change::storing_weaker || change_ == Change::storing;
    if (from == self() && changes_pause() && next_.paused) {
        resend_ = now_;
        send_policy();
    }
    if (!expected || !is_majority(config_, storing_at_)) return;
    policy_ = stored_ = next_;
    change_ = Change::none;
    act(action::Report{"policy: " + std::to_string(policy_.k) + " acknowledgements" +
                       (policy_.paused ? ", failover paused" : "")});
    recompute_committed();
}

std::vector<NodeKey> Leader::not_storing() const {
    const bool waits = change_ == Change::storing_weaker || change_ == Change::storing;
    if (!active() || !waits || now_ < storing_since_ + timing_.lease) return {};
    return asked_to_store();
}

// The largest k that the replicas would meet in a moment. While degraded, commits run ahead of the
// acknowledgements, so a distant replica never has the last one.
uint8_t Leader::reachable_k() const {
    const auto caught_up = [&](const NodeKey& node) {
        const Peer& peer = peers_.at(node);
        return peer.durable >= committed_.lsn ||
               (peer.keeps_up && now_ - *peer.goal_at <= keeps_up_within());
    };
    return static_cast<uint8_t>(
        std::min<size_t>(std::ranges::count_if(reachable(), caught_up), config_.sync_k));
}

// A voter that stores a weaker policy elects no successor without this node's vote. So a leader
// that can send and cannot hear must not ask for one.
// An authority renews too seldom for the second test.
bool Leader::hears_majority_since(Instant at) const {
    return now_ < lease_until_ && (config_.authority() || lease_until_ >= at + timing_.lease);
}

bool Leader::may_degrade() const {
    return config_.on_unavailable == OnUnavailable::degrade && barrier_ != Lsn(0) &&
           policy_.k > 0 && replicated() < awaited_;
}

// A degrade must not wait for the next heartbeat.
Instant Leader::renewal_due() const {
    const bool is_sent = next_renew_ >= blocked_since_ + timing_.heartbeat;
    if (!may_degrade() || is_sent) return next_renew_;
    return std::min(next_renew_, blocked_since_ + context_.degrade_after / 2);
}

void Leader::maintain_change() {
    if (may_degrade() && now_ >= degrade_due() && hears_majority_since(blocked_since_) &&
        change_ != Change::storing_weaker) {
        // Nothing stronger is stored: use the stored policy again
        if (change_ == Change::proving) {
            policy_ = stored_;
            change_ = Change::none;
            return recompute_committed();
        }
        Policy weaker = policy_;
        weaker.k = static_cast<uint8_t>(std::min<size_t>(reachable().size(), policy_.k - 1u));
        return begin_storing(weaker, Change::storing_weaker);
    }
    // The barrier must not wait for the k of an earlier list. With a lease, that list elects
    // nobody.
    if (change_ == Change::none && policy_.k > config_.sync_k && now_ < lease_until_) {
        Policy configured = policy_;
        configured.k = config_.sync_k;
        return begin_storing(configured, Change::storing_weaker);
    }
    switch (change_) {
        case Change::none:
            // An announcement, or its withdrawal. With a rival it stands for that list, too.
            if (has_stored_announcement() ? attempt_ == 0 && !may_have_rival_ : attempt_ != 0)
                return begin_storing(policy_, Change::storing);
            if (phase_ != LeaderPhase::open) return;
            maintain_strength();
            return send_policy();
        case Change::proving:
            if (proof_ == Lsn(0) || committed_.lsn < proof_) return;
            return begin_storing(policy_, Change::storing);
        case Change::storing_weaker:
        case Change::storing:
            return send_policy();
    }
}

void Leader::maintain_strength() {
    if (policy_.k < config_.sync_k && policy_.k < reachable_k()) {
        Policy stronger = policy_;
        stronger.k = reachable_k();
        if (mutant(Mutation::strengthen_early)) return begin_storing(stronger, Change::storing);
        policy_ = stronger;  // first used for acks, stored later
        change_ = Change::proving;
        proof_ = Lsn(0);
        blocked_since_ = now_;
        act(action::AppendBarrier{});
        return;
    }
    // An earlier epoch may have stored a weaker policy, also at a voter that is not in the token.
    // This epoch's barrier was committed under the configured one, which proves it.
    // Such a voter may also have a resume, which would outrank the inherited pause.
    const bool differs = config_.on_unavailable == OnUnavailable::degrade ||
                         stored_.k != policy_.k || stored_.paused;
    if (differs && stored_.id.epoch < epoch()) begin_storing(policy_, Change::storing);
}

void Leader::announce_list(Epoch in, uint64_t attempt) {
    if (in == epoch()) attempt_ = attempt;
}

// While a later policy is being stored, some voters may have a withdrawal.
bool Leader::has_stored_announcement() const {
    if (mutant(Mutation::list_unannounced)) return attempt_ != 0;
    return stored_.id == next_.id && stored_.id.epoch == epoch() && stored_.id.announces_list();
}

uint64_t Leader::announced() const { return active() && has_stored_announcement() ? attempt_ : 0; }

Status Leader::set_paused(bool paused) {
    if (phase_ != LeaderPhase::open) return refused("this node is not the primary");
    if (change_ != Change::none) return Error{Errc::busy, "another policy change is under way"};
    Policy next = policy_;
    next.paused = paused;
    begin_storing(next, Change::storing_weaker);
    return ok_status();
}

}  // namespace tanist::failover
