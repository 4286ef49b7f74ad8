#include "failover/core/leader.h"

#include <algorithm>
#include <cassert>

#include "failover/core/values/mutation.h"

namespace tanist::failover {
namespace {

// After this time without a lease, writers get READONLY instead of BUSY.
constexpr Nanos kDemoteGrace = 1s;
// How many renewals keep their sending time.
constexpr size_t kRenewalsRemembered = 64;
// A time that never comes, and to which a duration can still be added.
constexpr int64_t kForEver = INT64_MAX / 2;

}  // namespace

const char* to_string(LeaderPhase phase) {
    switch (phase) {
        case LeaderPhase::none:
            return "none";
        case LeaderPhase::starting:
            return "starting";
        case LeaderPhase::open:
            return "open";
        case LeaderPhase::draining:
            return "draining";
        case LeaderPhase::releasing:
            return "releasing";
    }
    return "?";
}

Leader::Leader(NodeContext& node_context, Voter& voter, uint64_t seed)
    : node_context_(node_context), voter_(voter), dice_(seed) {}

void Leader::send_to_all(const Message& message, Actions& out) {
    for (const NodeKey& voter : node_context_.config.voters()) {
        if (voter != node_context_.self()) out.push_back(action::Send{voter, message});
    }
}

// ---- beginning and end of a term

// Every epoch begins with the configured policy. If an earlier epoch stored a weaker one, that
// binds elections (N - k by the newest policy) and nothing else, until this epoch stores it again.
void Leader::begin(const Token& token, Instant now, Actions& out) {
    assert(!active());
    phase_ = LeaderPhase::starting;
    token_ = token;
    epoch_ = token.epoch();
    peers_.clear();
    sent_.clear();
    barrier_ = Lsn(0);
    committed_ = {};
    lease_until_ = Instant{0};
    without_lease_since_ = now;
    gate_ = Gate{GateState::closed, token.epoch(), Instant{0}};
    stored_ = newest_policy(token, node_context_.config);
    policy_ = configured_policy(node_context_.config);
    policy_.id = {token.epoch(), policy_step_ = 0};
    // If the config asks for less than the stored policy, the weaker one must be stored first here,
    // too. A forced config may lack the members for that. A commit on all its members intersects
    // every election quorum.
    policy_.k = std::max(policy_.k, std::min(stored_.k, k_max(node_context_.config)));
    policy_.level = std::max(policy_.level, stored_.level);
    policy_.paused = stored_.paused;
    if (mutant(Mutation::inherit_policy) && stored_.k < policy_.k) policy_.k = stored_.k;
    change_ = Change::none;
    storing_at_.clear();
    // If only the authority voted, the replica has been missed for more than a promise already.
    const bool alone = token.grants.size() == 2 && is_authority(token.grants.back().voter);
    blocked_since_ = alone ? now + -node_context_.config.timing.degrade_after : now;
    target_ = {};
    next_renew_ = now;
    send_to_all(Announce{token}, out);
    out.push_back(action::BeginEpoch{token});
}

// Requires: this is this node's first term since the start. The epoch's next record serves as
// barrier.
void Leader::resume(Epoch epoch, Instant now, Actions& out) {
    phase_ = LeaderPhase::open;
    epoch_ = epoch;
    policy_ = stored_ = configured_policy(node_context_.config);
    policy_.id.epoch = epoch;
    const Position end = node_context_.log.end.position;
    barrier_ = end.epoch == epoch ? end.lsn : end.lsn.next();
    on_tick(now, out);
}

void Leader::on_barrier_appended(LogPoint at, Instant now, Actions& out) {
    if (!active() || at.position.epoch != epoch()) return;
    if (barrier_ == Lsn(0)) barrier_ = at.position.lsn;
    if (change_ == Change::proving && proof_ == Lsn(0)) proof_ = at.position.lsn;
    next_renew_ = now;
    on_tick(now, out);
}

void Leader::step_down(const std::string& reason, Actions& out) {
    if (!active()) return;
    const Epoch over = epoch();
    phase_ = LeaderPhase::none;
    lease_until_ = Instant{0};
    out.push_back(action::SetGate{Gate{GateState::closed, over, Instant{0}}});
    out.push_back(action::StepDown{over, reason});
    token_.reset();
}

// A member that may not lead must not depose a working leader. If its promise is real, the
// candidate reports that promise, too. If the candidate is gone and the member is needed, the
// leader stalls; only then is the member believed.
bool Leader::believes(const NodeKey& voter, Instant now) const {
    const Config& config = node_context_.config;
    const Member* member = config.find(voter);
    if (member != nullptr && !member->witness && !member->nofailover) return true;
    return !config.manual() &&
           now - std::min(without_lease_since_, blocked_since_) > config.timing.lease;
}

void Leader::on_need_token(const NodeKey& from, Actions& out) {
    if (active() && token_) out.push_back(action::Send{from, Announce{*token_}});
}

// ---- lease

void Leader::renew(Instant now, Actions& out) {
    const Timing& timing = node_context_.config.timing;
    next_renew_ = now + timing.heartbeat;
    if (node_context_.config.manual()) return;
    // L6: a node that cannot write its log must not stay primary.
    if (now >= node_context_.progress + timing.lease) {
        release({}, "the log's disk makes no progress", out);
        return;
    }
    ++seq_;
    sent_[seq_] = now;
    if (sent_.size() > kRenewalsRemembered) sent_.erase(sent_.begin());
    send_to_all(Renew{epoch(), seq_, node_context_.log.end.position, committed_, policy_}, out);
}

void Leader::on_renew_ack(const NodeKey& from, const RenewAck& ack, Instant now, Actions& out) {
    if (!active()) return;
    if (ack.promised > epoch()) {
        if (!believes(from, now)) return;
        voter_.saw(ack.promised);
        step_down("epoch " + std::to_string(ack.promised.value) + " was promised", out);
        return;
    }
    const auto sent = sent_.find(ack.seq);
    if (ack.epoch != epoch() || sent == sent_.end()) return;
    Peer& peer = peers_[from];
    // L5: the lease counts from the sending time. The voter's promise began later.
    const Instant counts_from = mutant(Mutation::response_time) ? now : sent->second;
    peer.renewed = std::max(peer.renewed, counts_from);
    peer.heard = now;
    recompute_lease(now);
    set_gate(now, out);
}

// The majority-th newest renewal, plus the lease. This node counts as renewed now.
void Leader::recompute_lease(Instant now) {
    if (phase_ == LeaderPhase::releasing || !active()) return;
    const Config& config = node_context_.config;
    lease_until_ = Instant{config.manual() ? kForEver : 0};
    if (!config.manual()) {
        std::vector<Instant> renewed = {now};
        for (const auto& [node, peer] : peers_) {
            if (peer.renewed.ns != INT64_MIN) renewed.push_back(peer.renewed);
        }
        const size_t majority = config.members.size() / 2 + 1;
        if (renewed.size() < majority) return;
        std::sort(renewed.begin(), renewed.end(), std::greater<>());
        lease_until_ = renewed[majority - 1] + config.timing.lease;
    }
    voter_.promise_to_self(epoch(), lease_until_, now);
}

// ---- acknowledgements and the commit rule

void Leader::on_acknowledged(const NodeKey& from, Epoch of, const LogState& log, Instant now,
                             Actions& out) {
    if (!active() || of != epoch()) return;
    Peer& peer = peers_[from];
    peer.has_acked = true;
    peer.heard = now;
    peer.log.end.position.lsn = std::max(peer.log.end.position.lsn, log.end.position.lsn);
    peer.log.durable = std::max(peer.log.durable, log.durable);
    peer.log.applied = std::max(peer.log.applied, log.applied);
    recompute_committed(now, out);
}

void Leader::on_log_moved(Instant now, Actions& out) {
    if (!active()) return;
    recompute_committed(now, out);
    maintain_log(now, out);
}

// The k-th highest acknowledged LSN of the sync members, without this node. `applied` takes
// two steps: k durable acks commit a record, then replicas apply it up to the watermark.
Lsn Leader::acknowledged_by(const Policy& policy) const {
    const Lsn own = node_context_.log.durable;  // C2: this node's copy counts only if it is synced
    if (policy.k == 0) return own;
    std::vector<Lsn> acked;
    for (const Member& member : node_context_.config.members) {
        if (!member.syncs() || member.node == node_context_.self()) continue;
        const auto peer = peers_.find(member.node);
        if (peer == peers_.end() || !peer->second.has_acked) continue;
        const LogState& log = peer->second.log;
        acked.push_back(policy.level == AckLevel::received ? log.end.position.lsn : log.durable);
    }
    if (acked.size() < policy.k) return Lsn(0);
    std::sort(acked.begin(), acked.end(), std::greater<>());
    return std::min(own, acked[policy.k - 1]);
}

void Leader::recompute_committed(Instant now, Actions& out) {
    if (phase_ == LeaderPhase::releasing) return;
    const Lsn lsn = acknowledged_by(policy_);
    // C1: records of older epochs commit only together with a record of this epoch.
    const bool own = barrier_ != Lsn(0) && lsn >= barrier_;
    const bool may = own || mutant(Mutation::no_barrier);
    if (may && lsn > committed_.lsn) {
        committed_ = {epoch(), lsn};
        blocked_since_ = now;
        out.push_back(action::Committed{committed_});
    }
    if (committed_.lsn >= node_context_.log.durable) blocked_since_ = now;
    maybe_open(now, out);
    maintain_change(now, out);
    maintain_switchover(now, out);
}

// A committed barrier commits all inherited records. An applied barrier makes the database complete
// before the gate opens.
void Leader::maybe_open(Instant now, Actions& out) {
    if (phase_ != LeaderPhase::starting) return;
    const bool ready =
        barrier_ != Lsn(0) && committed_.lsn >= barrier_ && node_context_.log.applied >= barrier_;
    if (!ready && !mutant(Mutation::no_barrier)) return;
    phase_ = LeaderPhase::open;
    out.push_back(action::Report{"primary of epoch " + std::to_string(epoch().value)});
    set_gate(now, out);
}

// ---- the gate

void Leader::set_gate(Instant now, Actions& out) {
    Gate gate{GateState::closed, epoch(), Instant{0}};
    const Instant until{lease_until_.ns - node_context_.config.timing.guard.count()};
    if (now < until) without_lease_since_ = now;
    if (phase_ == LeaderPhase::draining) {
        gate.state = GateState::waiting;
    } else if (phase_ == LeaderPhase::open) {
        gate.state = now < until                                 ? GateState::open
                     : now - without_lease_since_ < kDemoteGrace ? GateState::waiting
                                                                 : GateState::closed;
        if (gate.state == GateState::open) gate.until = until;
    }
    if (gate == gate_) return;
    gate_ = gate;
    out.push_back(action::SetGate{gate});
}

std::vector<NodeKey> Leader::reachable(Instant now) const {
    std::vector<NodeKey> nodes;
    for (const auto& [node, peer] : peers_) {
        const Member* member = node_context_.config.find(node);
        const bool fresh = now < peer.heard + 3 * node_context_.config.timing.heartbeat;
        if (member != nullptr && member->syncs() && peer.has_acked && fresh) nodes.push_back(node);
    }
    return nodes;
}

std::vector<NodeKey> Leader::renewing(Instant now) const {
    std::vector<NodeKey> nodes;
    for (const auto& [node, peer] : peers_) {
        if (now < peer.renewed + node_context_.config.timing.lease) nodes.push_back(node);
    }
    return nodes;
}

void Leader::on_tick(Instant now, Actions& out) {
    if (!active() || phase_ == LeaderPhase::releasing) return;
    // The first renewal follows the barrier and begins the lease.
    if (barrier_ != Lsn(0) && now >= next_renew_) renew(now, out);
    recompute_lease(now);
    recompute_committed(now, out);
    set_gate(now, out);
    maintain_log(now, out);
}

Instant Leader::deadline(Instant now) const {
    if (!active() || phase_ == LeaderPhase::releasing) return Instant{INT64_MAX};
    Instant due = barrier_ == Lsn(0) ? now + node_context_.config.timing.heartbeat : next_renew_;
    if (gate_.state == GateState::open) due = std::min(due, gate_.until);
    if (phase_ == LeaderPhase::draining) due = std::min(due, drain_until_);
    return due;
}

void Leader::check_invariants() const {
    if (!active()) return;
    assert(voter_.promised() == epoch());
    assert(phase_ == LeaderPhase::releasing || voter_.hard_state().released < epoch() ||
           mutant(Mutation::handover_no_release));
    assert(committed_.lsn == Lsn(0) || committed_.epoch == epoch());
    assert(policy_.id.epoch == epoch());
}

}  // namespace tanist::failover
