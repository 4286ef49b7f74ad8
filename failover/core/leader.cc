#include "failover/core/leader.h"

#include <algorithm>
#include <cassert>

#include "failover/core/values/mutation.h"
#include "replicator/base/choice.h"

namespace tanist::failover {
namespace {

// After this time without a lease, writers get READONLY instead of BUSY.
constexpr Nanos kDemoteGrace = 1s;
// A time that never comes, and to which a duration can still be added.
constexpr int64_t kForEver = INT64_MAX / 2;

}  // namespace

const char* to_string(LeaderPhase phase) {
    constexpr std::array kPhases = {"none", "starting", "open", "draining", "releasing"};
    return name_in(kPhases, phase);
}

// ---- beginning and end of a term

// Every epoch begins with the configured policy. If an earlier epoch stored a weaker one, that
// binds elections (N - k by the newest policy) and nothing else, until this epoch stores it again.
void Leader::begin(const Token& token) {
    assert(!active());
    phase_ = LeaderPhase::starting;
    token_ = token;
    epoch_ = token.epoch();
    peers_.clear();
    barrier_ = Lsn(0);
    committed_ = {};
    without_lease_since_ = now_;
    gate_ = Gate{GateState::closed, token.epoch()};
    next_ = stored_ = newest_policy(token, config_);
    storing_at_.clear();
    policy_ = configured_policy(config_);
    policy_.id = {token.epoch(), policy_step_ = 0};
    // If the config asks for less than the stored policy, the weaker one must be stored first here,
    // too. A forced config may lack the members for that. A commit on all its members intersects
    // every election quorum.
    policy_.k = std::max(policy_.k, std::min(stored_.k, k_max(config_)));
    policy_.paused = stored_.paused;
    if (mutant(Mutation::inherit_policy) && stored_.k < policy_.k) policy_.k = stored_.k;
    change_ = Change::none;
    attempt_ = 0;
    may_have_rival_ = stored_.id.announces_list() && stored_.id.epoch > config_.id.epoch;
    // If only the authority voted, the replica has been missed for more than a promise already.
    // If this node's last term had degraded fully, it has waited for the replicas then.
    const bool alone = (token.grants.size() == 2 && token.has_authority()) ||
                       (token.terms.kind == VoteKind::again && stored_.k == 0);
    blocked_since_ = alone ? now_ + -context_.degrade_after : now_;
    awaited_ = log_.end.position.lsn.next();
    next_renew_ = now_;
    announce();
    act(action::BeginEpoch{token});
}

// Requires: this is this node's first term since the start. The epoch's next record serves as
// barrier.
void Leader::resume(Epoch epoch) {
    phase_ = LeaderPhase::open;
    epoch_ = epoch;
    policy_ = stored_ = configured_policy(config_);
    policy_.id.epoch = epoch;
    const Position end = log_.end.position;
    barrier_ = end.epoch == epoch ? end.lsn : end.lsn.next();
    on_tick();
}

void Leader::on_barrier_appended(Position at) {
    if (!active() || at.epoch != epoch()) return;
    voter_.on_own_barrier(at);
    if (barrier_ == Lsn(0)) {
        barrier_ = at.lsn;
        renews_since_ = now_;
    }
    if (change_ == Change::proving && proof_ == Lsn(0)) proof_ = at.lsn;
    next_renew_ = now_;
    on_tick();
}

void Leader::step_down(const std::string& reason) {
    if (!active()) return;
    phase_ = LeaderPhase::none;
    voter_.end_turn_of(self());
    lease_until_ = Instant{0};
    act(action::SetGate{gate_ = Gate{GateState::closed, epoch_}});
    act(action::StepDown{epoch_, reason});
}

void Leader::yield_to(Epoch promised) {
    if (active() && promised > epoch())
        step_down("epoch " + std::to_string(promised.value) + " was promised");
}

// A member that may not lead must not depose a working leader. If its promise is real, the
// candidate reports that promise, too. If the candidate is gone and the member is needed, the
// leader stalls; only then is the member believed.
bool Leader::believes(const NodeKey& voter) const {
    const Member* member = config_.find(voter);
    if (member != nullptr && member->may_lead()) return true;
    return !config_.manual() &&
           now_ - std::min(without_lease_since_, blocked_since_) > timing_.lease;
}

// A voter that cannot dial this node cannot ask for the token, and takes no records without it.
void Leader::announce() {
    next_announce_ = now_ + timing_.lease;
    for (const Member& voter : config_.members) {
        const auto peer = peers_.find(voter.node);
        const bool follows = peer != peers_.end() && now_ < peer->second.heard + timing_.lease;
        if (voter.node != self() && !follows) send(voter.node, Announce{*token_});
    }
}

void Leader::on_need_token(const NodeKey& from) {
    if (active() && token_) send(from, Announce{*token_});
}

void Leader::on_end_ask(const NodeKey& from, const EndAsk& ask) {
    if (!active() || ask.epoch != epoch()) return;
    peers_[from].suspect_until = now_ + 3 * kVoterAsksEvery;
    send(from, EndAnswer{ask.epoch, ask.nonce, log_.end.position.lsn});
}

std::vector<NodeKey> Leader::suspects() const {
    std::vector<NodeKey> nodes;
    for (const auto& [node, peer] : peers_) {
        if (now_ < peer.suspect_until) nodes.push_back(node);
    }
    return nodes;
}

// ---- lease

void Leader::renew() {
    next_renew_ = now_ + timing_.heartbeat;
    if (config_.manual()) return;
    // L6: a node that cannot write its log must not keep its lease.
    if (disk_stalls()) return release_to_any("the log's disk makes no progress");
    if (token_ && now_ >= next_announce_ && now_ < lease_until_) announce();
    const Renew renewal{epoch(), now_, log_.end.position, shared_watermark(), policy_};
    const PromiseAsk question{static_cast<uint64_t>(now_.ns)};
    for (const NodeKey& voter : config_.voters()) {
        if (voter != self()) send(voter, may_renew(voter) ? Message(renewal) : question);
    }
}

// A leader with a closed port, or with only a minority, cannot get a lease. Its renewals would only
// prevent elections. A PromiseAsk gets an answer, too, and binds nobody.
bool Leader::may_renew(const NodeKey& voter) const {
    if (now_ < std::max(lease_until_ + -timing_.guard, renews_since_ + timing_.lease) ||
        is_authority(voter))
        return true;
    const auto peer = peers_.find(voter);
    if (peer != peers_.end() && peer->second.has_later_epoch) return true;
    return std::ranges::count(unanswering(), voter) == 0 && may_get_lease_with(voter);
}

bool Leader::may_get_lease_with(const NodeKey& voter) const {
    if (is_new()) return true;
    std::vector<NodeKey> silent = unanswering();
    std::erase(silent, voter);
    return 2 * silent.size() < config_.members.size();
}

std::vector<NodeKey> Leader::unanswering() const {
    std::vector<NodeKey> voters = config_.voters();
    std::erase_if(voters, [&](const NodeKey& voter) {
        const auto peer = peers_.find(voter);
        return voter == self() || (peer != peers_.end() && now_ < peer->second.answers_until);
    });
    return voters;
}

// An answer that comes too late to open the gate does not count.
void Leader::count_answer(Peer& peer, Instant sent) const {
    peer.answers_until = std::max(peer.answers_until, sent + (timing_.lease - timing_.guard));
}

// The refusal of the next renewal tells this node of a later epoch, with its token.
void Leader::on_promise_answer(const NodeKey& from, const PromiseAnswer& answer) {
    const Instant sent{static_cast<int64_t>(answer.nonce)};
    if (!active() || answer.lost || sent > now_) return;
    const bool had_renewals = may_renew(from);
    count_answer(peers_[from], sent);
    peers_[from].has_later_epoch = answer.promised > epoch();
    if (!had_renewals && may_renew(from)) next_renew_ = now_;
}

void Leader::on_renew_ack(const NodeKey& from, const RenewAck& ack) {
    if (!active()) return;
    if (ack.promised > epoch()) {
        if (!believes(from)) return;
        voter_.saw(ack.promised);
        return yield_to(ack.promised);
    }
    if (ack.epoch != epoch() || ack.sent > now_) return;
    Peer& peer = peers_[from];
    // L5: the lease counts from the sending time. The voter's promise began later.
    const Instant counts_from = mutant(Mutation::response_time) ? now_ : ack.sent;
    peer.renewed = std::max(peer.renewed, counts_from);
    peer.heard = now_;
    count_answer(peer, ack.sent);
    recompute_lease();
    set_gate();
}

// The majority-th newest renewal, plus the lease. This node counts as renewed now.
void Leader::recompute_lease() {
    if (phase_ == LeaderPhase::releasing || !active()) return;
    lease_until_ = Instant{config_.manual() ? kForEver : 0};
    if (!config_.manual()) {
        std::vector<Instant> renewed = {now_};
        for (const auto& [node, peer] : peers_) {
            if (peer.renewed.ns != INT64_MIN) renewed.push_back(peer.renewed);
        }
        const size_t majority = config_.members.size() / 2 + 1;
        if (renewed.size() < majority) return;
        std::sort(renewed.begin(), renewed.end(), std::greater<>());
        lease_until_ = renewed[majority - 1] + timing_.lease;
    }
    // A disk that hangs may hold a commit that no look has found. Capture gets a lease to find it.
    if (withholds_release() && log_.writable) keeps_vote_until_ = now_ + timing_.lease;
    voter_.promise_to_self(epoch(), std::max(lease_until_, keeps_vote_until_));
}

// ---- acknowledgements and the commit rule

void Leader::on_acknowledged(const Acknowledgement& ack) {
    if (!active() || ack.epoch != epoch()) return;
    Peer& peer = peers_[ack.from];
    peer.has_acked = true;
    peer.heard = now_;
    peer.durable = std::max(peer.durable, ack.durable);
    peer.applied = std::max(peer.applied, ack.applied);
    if (peer.durable >= peer.goal) {
        peer.keeps_up = peer.goal_at && now_ - *peer.goal_at <= keeps_up_within();
        peer.goal = committed_.lsn;
        peer.goal_at = now_;
    }
    recompute_committed();
}

void Leader::on_log_moved() {
    if (!active()) return;
    recompute_committed();
    maintain_log();
}

bool Leader::counts(const NodeKey& node, const Peer& peer) const {
    return peer.has_acked && node != self() && config_.votes(node) && config_.find(node)->syncs();
}

// The k-th highest durable LSN of the sync members, without this node.
Lsn Leader::replicated() const {
    if (policy_.k == 0) return log_.end.position.lsn;
    std::vector<Lsn> acked;
    for (const auto& [node, peer] : peers_) {
        if (counts(node, peer)) acked.push_back(peer.durable);
    }
    if (acked.size() < policy_.k) return Lsn(0);
    std::sort(acked.begin(), acked.end(), std::greater<>());
    return acked[policy_.k - 1];
}

void Leader::recompute_committed() {
    if (phase_ == LeaderPhase::releasing) return;
    const Lsn lsn = std::min(log_.durable, replicated());  // C2: only a synced copy counts
    // C1: records of older epochs commit only together with a record of this epoch.
    const bool own = barrier_ != Lsn(0) && lsn >= barrier_ && lease_until_ != Instant{0};
    if ((own || mutant(Mutation::no_barrier)) && lsn > committed_.lsn) {
        committed_ = {epoch(), lsn};
        act(action::Committed{committed_});
    }
    // A slow replica makes progress, and each record still waits too long. This node may sync its
    // own log only seconds later.
    if (replicated() >= awaited_) {
        awaited_ = log_.end.position.lsn;
        blocked_since_ = now_;
    }
    maybe_open();
    maintain_change();
    maintain_switchover();
}

// A committed barrier commits all inherited records. An applied barrier makes the database complete
// before the gate opens.
void Leader::maybe_open() {
    if (phase_ != LeaderPhase::starting) return;
    const bool ready = barrier_ != Lsn(0) && committed_.lsn >= barrier_ && log_.applied >= barrier_;
    if (!ready && !mutant(Mutation::no_barrier)) return;
    phase_ = LeaderPhase::open;
    failed_starts_ = 0;
    act(action::Report{"primary of epoch " + std::to_string(epoch().value)});
    set_gate();
}

// ---- the gate

void Leader::set_gate() {
    Gate gate{GateState::closed, epoch(), Instant{0}};
    const Instant until{lease_until_.ns - timing_.guard.count()};
    if (now_ < until) without_lease_since_ = now_;
    const bool awaits_list = may_have_rival_ && !mutant(Mutation::rival_opens);
    if (phase_ == LeaderPhase::draining) {
        gate.state = GateState::waiting;
    } else if (phase_ == LeaderPhase::open) {
        gate.state = now_ < until && !awaits_list                 ? GateState::open
                     : now_ - without_lease_since_ < kDemoteGrace ? GateState::waiting
                                                                  : GateState::closed;
        if (gate.state == GateState::open) gate.until = until;
    }
    if (gate == gate_) return;
    gate_ = gate;
    act(action::SetGate{gate});
}

std::vector<NodeKey> Leader::reachable() const {
    std::vector<NodeKey> nodes;
    for (const auto& [node, peer] : peers_) {
        if (counts(node, peer) && now_ < peer.heard + 3 * timing_.heartbeat) nodes.push_back(node);
    }
    return nodes;
}

std::vector<NodeKey> Leader::renewing(Instant at) const {
    std::vector<NodeKey> nodes;
    for (const auto& [node, peer] : peers_) {
        if (at < peer.renewed + timing_.lease) nodes.push_back(node);
    }
    return nodes;
}

void Leader::on_tick() {
    if (!active() || phase_ == LeaderPhase::releasing) return;
    // The first renewal follows the barrier and begins the lease.
    if (barrier_ != Lsn(0) && now_ >= renewal_due()) renew();
    recompute_lease();
    recompute_committed();
    set_gate();
    maintain_log();
}

Instant Leader::deadline() const {
    if (!active() || phase_ == LeaderPhase::releasing) return Instant{INT64_MAX};
    Instant due = barrier_ == Lsn(0) ? now_ + timing_.heartbeat : renewal_due();
    if (gate_.state == GateState::open) due = std::min(due, gate_.until);
    if (phase_ == LeaderPhase::draining) due = std::min(due, drain_until_);
    if (may_degrade() && now_ < degrade_due()) due = std::min(due, degrade_due());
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
