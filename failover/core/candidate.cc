#include "failover/core/candidate.h"

#include <algorithm>

#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/mutation.h"

namespace tanist::failover {
namespace {

constexpr int kRestDoublings = 5;
// Without a quorum after this many rounds, a vote has failed.
constexpr int kVoteRounds = 10;

// An authority may forget a vote. So in its group no two members ask for the same epoch.
std::optional<Epoch> own_epoch_after(Epoch newest, const NodeContext& node_context) {
    std::optional<Epoch> epoch = next_epoch(newest);
    if (!node_context.config.authority() || mutant(Mutation::shared_epochs)) return epoch;
    uint32_t all = 0, before = 0;
    for (const Member& member : node_context.config.members) {
        all += member.syncs();
        before += member.syncs() && member.node < node_context.self();
    }
    while (epoch && parts_of(*epoch).counter % all != before % all) epoch = next_epoch(*epoch);
    return epoch;
}

}  // namespace

const char* to_string(CandidatePhase phase) {
    switch (phase) {
        case CandidatePhase::idle:
            return "idle";
        case CandidatePhase::delaying:
            return "delaying";
        case CandidatePhase::asking:
            return "asking";
        case CandidatePhase::promising:
            return "promising";
        case CandidatePhase::voting:
            return "voting";
        case CandidatePhase::resting:
            return "resting";
    }
    return "?";
}

Candidate::Candidate(NodeContext& node_context, Voter& voter, uint64_t seed)
    : node_context_(node_context), voter_(voter), dice_(seed) {}

// A node whose disk hangs, or whose own promise is alive, must not begin an election.
bool Candidate::may_campaign(Instant now) const {
    if (node_context_.config.manual()) return ask_.order && now < order_until_;
    const bool sound = node_context_.log.whole && node_context_.log.writable;
    return node_context_.stands && voter_.electable() && sound && voter_.own_promise_over(now) &&
           now < node_context_.progress + node_context_.config.timing.lease;
}

// A manual handover has no vote, so an unproven epoch must neither raise its epoch nor block it.
Epoch Candidate::newest_epoch() const {
    if (node_context_.config.manual() && !ask_.order) return voter_.promised();
    return std::max(voter_.promised(), voter_.highest_seen());
}

// The certificate that frees the voters from their promise to the newest leader known here.
std::optional<ReleaseCert> Candidate::current_release() const {
    const auto& release = voter_.release();
    const Epoch newest = newest_epoch();
    if (!release || release->epoch != newest) return std::nullopt;
    return release;
}

VoteKind Candidate::automatic_kind() const {
    const std::optional<ReleaseCert> release = current_release();
    if (release && node_context_.log.end.position >= release->final.position) {
        return VoteKind::handover;
    }
    const Config& config = node_context_.config;
    if (config.lag_max_on_failover > 0) return VoteKind::lossy;
    const std::optional<Token>& last = voter_.token();
    const Position end = node_context_.log.end.position;
    const bool led = last && last->leader() == node_context_.self() &&
                     end >= last->terms.base.position && end.epoch <= last->epoch();
    // Earlier versions do not know the kind `again`, so it is used only where it may be needed.
    const Policy& policy = voter_.hard_state().policy;
    const bool degraded = policy.id != PolicyId{} && policy.k < config.sync_k;
    return led && (degraded || config.authority()) ? VoteKind::again : VoteKind::automatic;
}

// One round for each electable member that ranks better. The silent leader does not count. A member
// whose log end was not seen in this election is assumed to be as far as this node.
Nanos Candidate::rank_delay(Instant now) const {
    const Timing& timing = node_context_.config.timing;
    const CandidateRank me{node_context_.log.end.position, node_context_.me()->priority,
                           node_context_.self()};
    int rank = 0;
    for (const Member& member : node_context_.config.members) {
        const bool silent = voter_.token() && voter_.token()->leader() == member.node;
        if (member.node == me.node || silent || !member.syncs() || member.nofailover) continue;
        const auto seen = ends_.find(member.node);
        const bool known =
            seen != ends_.end() && now < seen->second.at + kVoteRounds * timing.round;
        const CandidateRank other{known ? seen->second.end : me.end, member.priority, member.node};
        rank += other.goes_before(me) ? 1 : 0;
    }
    return rank * timing.round;
}

void Candidate::on_tick(Instant now, Actions& out) {
    const bool by_hand = ask_.order.has_value();
    switch (phase_) {
        case CandidatePhase::idle:
            if (!may_campaign(now)) return;
            phase_ = CandidatePhase::delaying;
            next_ = now + rank_delay(now);
            return;
        case CandidatePhase::delaying:
        case CandidatePhase::resting:
            if (!by_hand && !may_campaign(now)) return stop();
            if (now >= next_) by_hand ? begin_vote(now, out) : begin_round(now, out);
            return;
        case CandidatePhase::asking:
            if (!may_campaign(now)) return stop();
            if (now >= next_) begin_round(now, out);
            return;
        case CandidatePhase::promising:
            if (now >= give_up_) rest(now);
            return;
        case CandidatePhase::voting:
            if (now >= give_up_ || voter_.promised() != ask_.terms.epoch) {
                rest(now);
            } else if (now >= next_) {
                next_ = now + node_context_.config.timing.round;
                ask_all(out);
            }
            return;
    }
}

// With manual failover a leader and its successors increment the epoch without a quorum. So an
// election must begin a new generation.
std::optional<Epoch> Candidate::wanted_epoch() const {
    const Epoch newest = newest_epoch();
    if (!node_context_.config.manual() || !ask_.order || mutant(Mutation::same_generation))
        return own_epoch_after(newest, node_context_);
    return forced_epoch(newest, static_cast<uint16_t>(ask_.order->nonce));
}

GrantTerms Candidate::terms_for(Epoch epoch) {
    GrantTerms terms;
    terms.cluster = node_context_.config.cluster;
    terms.group = node_context_.config.group;
    terms.epoch = epoch;
    terms.candidate = node_context_.self();
    terms.nonce = dice_.next();
    terms.config = node_context_.config.id;
    terms.base = node_context_.log.end;
    terms.kind = wanted_kind();
    terms.loss_epoch = voter_.loss_epoch();
    return terms;
}

// Pre-vote: asks until a quorum would grant. A pre-vote uses up no epoch. So two candidates cannot
// keep each other from winning, and a node that only lost its own link disturbs nobody.
void Candidate::begin_round(Instant now, Actions& out) {
    const std::optional<Epoch> epoch = wanted_epoch();
    if (!epoch) return stop();
    const Timing& timing = node_context_.config.timing;
    const bool same = phase_ == CandidatePhase::asking && ask_.terms.epoch == *epoch &&
                      ask_.terms.base == node_context_.log.end &&
                      ask_.terms.kind == wanted_kind() && now < give_up_;
    if (!same) {
        would_.clear();
        refusals_.clear();
        ask_.pre = true;
        ask_.terms = terms_for(*epoch);
        give_up_ = now + kVoteRounds * timing.round;
    }
    ask_.release = current_release();
    // A node that gets no answers is probably alone, so it asks less and less often.
    unanswered_ = answered_ ? 0 : std::min(unanswered_ + 1, 6);
    answered_ = false;
    phase_ = CandidatePhase::asking;
    next_ = now + std::min<Nanos>(timing.round * (1 << std::max(0, unanswered_ - 2)),
                                  std::max(timing.round, timing.heartbeat));
    ask_all(out);
}

// The vote: this node votes for itself first. When that vote is durable, it asks the others.
void Candidate::begin_vote(Instant now, Actions& out) {
    const std::optional<Epoch> epoch = wanted_epoch();
    if (!epoch) return stop();
    ask_.pre = false;
    ask_.release = current_release();
    ask_.terms = terms_for(*epoch);
    if (ask_.order) {
        if (ask_.order->kind == VoteKind::forced || ask_.order->epoch > *epoch) {
            ask_.terms.epoch = ask_.order->epoch;
        }
    }
    token_ = Token{ask_.terms, {}, {}, ask_.order};
    if (ask_.terms.kind == VoteKind::handover) token_.release = ask_.release;
    refusals_.clear();
    phase_ = CandidatePhase::promising;
    give_up_ = now + kVoteRounds * node_context_.config.timing.round +
               node_context_.config.timing.heartbeat;
    // An authority's grant takes up to three requests, and these may take a lease.
    if (node_context_.config.authority()) give_up_ = give_up_ + node_context_.config.timing.lease;
    out.push_back(action::Send{node_context_.self(), ask_});
}

void Candidate::ask_all(Actions& out) {
    for (const NodeKey& voter : node_context_.config.voters()) {
        if (!ask_.pre && voter == node_context_.self()) continue;
        out.push_back(action::Send{voter, ask_});
    }
}

bool Candidate::would_have_quorum() const {
    Token token{ask_.terms, {}, {}, {}};
    for (const auto& [voter, grant] : would_) token.grants.push_back(grant);
    return has_quorum(token, node_context_.config);
}

bool Candidate::would_win_with(const Grant& grant) const {
    Token token{ask_.terms, ask_.pre ? std::vector<Grant>() : token_.grants, {}, {}};
    for (const auto& [voter, pre_grant] : would_) token.grants.push_back(pre_grant);
    token.grants.push_back(grant);
    return has_quorum(token, node_context_.config);
}

// A voter that voted for another candidate in this epoch cannot grant; all others may still grant.
bool Candidate::can_still_win() const {
    Token token = token_;
    for (const NodeKey& voter : node_context_.config.voters()) {
        const auto same = [&](const Grant& grant) { return grant.voter == voter; };
        const auto refused = refusals_.find(voter);
        if (refused != refusals_.end() && refused->second == RefuseReason::stale) continue;
        if (std::any_of(token.grants.begin(), token.grants.end(), same)) continue;
        token.grants.push_back({voter, node_context_.config.find(voter)->syncs(), {}, {}});
    }
    return has_quorum(token, node_context_.config);
}

void Candidate::on_pre_grant(const NodeKey& from, const PreGrant& grant, Instant now,
                             Actions& out) {
    answered_ = true;
    if (phase_ != CandidatePhase::asking || grant.nonce != ask_.terms.nonce) return;
    would_[from] = Grant{from, grant.is_data, grant.policy, {}};
    refusals_.erase(from);
    if (would_have_quorum() && may_campaign(now)) begin_vote(now, out);
}

void Candidate::on_grant(const NodeKey& from, const VoteGrant& grant, Instant now, Actions& out) {
    const bool mine = grant.epoch == ask_.terms.epoch && grant.nonce == ask_.terms.nonce &&
                      grant.grant.voter == from;
    if (!mine || ask_.pre) return;
    const bool self = from == node_context_.self();
    if (phase_ == CandidatePhase::promising && self) {
        phase_ = CandidatePhase::voting;
        next_ = now + node_context_.config.timing.round;
        token_.grants = {grant.grant};
        if (!has_quorum(token_, node_context_.config)) ask_all(out);
    } else if (phase_ == CandidatePhase::voting && !self) {
        for (const Grant& known : token_.grants) {
            if (known.voter == from) return;
        }
        if (!is_signed(ask_.terms, grant.grant, node_context_.signer)) return;
        token_.grants.push_back(grant.grant);
    } else {
        return;
    }
    if (!has_quorum(token_, node_context_.config)) return;
    won_ = std::move(token_);
    stop();
}

void Candidate::on_refuse(const NodeKey& from, const Refuse& refuse, Instant now) {
    answered_ = true;
    voter_.saw(refuse.promised);
    if (phase_ == CandidatePhase::idle || refuse.nonce != ask_.terms.nonce) return;
    refusals_[from] = refuse.reason;
    would_.erase(from);
    const Nanos round = node_context_.config.timing.round;
    if (refuse.pre) {
        // `remaining` tells when the reason of the refusal will be gone.
        const bool soon = phase_ == CandidatePhase::asking && refuse.remaining > Nanos(0);
        if (soon) next_ = std::min(next_, now + std::max(refuse.remaining, round / 10));
        return;
    }
    const bool voting = phase_ == CandidatePhase::promising || phase_ == CandidatePhase::voting;
    const bool own = from == node_context_.self();
    if (voting && own && node_context_.config.manual()) return stop();
    if (voting && own && refuse.remaining > Nanos(0) && ask_.order && now < order_until_) {
        // An order that comes too early waits for this node's own promise to end, and not longer.
        phase_ = CandidatePhase::resting;
        next_ = now + refuse.remaining;
        return;
    }
    const bool lost = refuse.promised > ask_.terms.epoch || own;
    if (voting && (lost || !can_still_win())) rest(now);
}

void Candidate::on_end_seen(const NodeKey& of, Position end, Instant now) {
    ends_[of] = {end, now};
}

void Candidate::take_over(Instant now, Actions& out) {
    if (!voter_.electable() || !node_context_.log.whole || phase_ >= CandidatePhase::promising) {
        return;
    }
    ask_ = VoteAsk{};
    begin_vote(now, out);
}

void Candidate::campaign_with(const OperatorCert& order, Instant now, Actions& out) {
    ask_ = VoteAsk{};
    ask_.order = order;
    const Timing& timing = node_context_.config.timing;
    order_until_ = now + timing.promise + timing.lease;
    const bool asks_first = node_context_.config.manual() && order.kind != VoteKind::forced;
    asks_first ? begin_round(now, out) : begin_vote(now, out);
}

// Wait longer if other members rank better, plus a random time, so that candidates do not collide
// again.
void Candidate::rest(Instant now) {
    ++failures_;
    voter_.end_turn_of(node_context_.self());
    // An order is retried as long as a promise may block it. Then the operator must order again.
    if (node_context_.config.manual() || (ask_.order && now >= order_until_)) return stop();
    phase_ = CandidatePhase::resting;
    const Nanos round = node_context_.config.timing.round;
    const Nanos spread = dice_.between(round / 2, 2 * round);
    next_ = now + rank_delay(now) + spread * (1 << std::min(failures_ - 1, kRestDoublings));
}

void Candidate::stop() {
    phase_ = CandidatePhase::idle;
    ask_ = VoteAsk{};
    would_.clear();
    failures_ = 0;
    unanswered_ = 0;
}

std::optional<Token> Candidate::take_token() { return std::exchange(won_, std::nullopt); }

Instant Candidate::deadline(Instant now) const {
    switch (phase_) {
        case CandidatePhase::idle:
            if (!voter_.electable() || node_context_.config.manual()) return Instant{INT64_MAX};
            // The promise is over and the node is still idle: the log's disk makes no progress.
            // Look again.
            return voter_.own_promise_over(now) ? now + node_context_.config.timing.heartbeat
                                                : voter_.campaign_after();
        case CandidatePhase::promising:
            return give_up_;
        case CandidatePhase::voting:
            return std::min(next_, give_up_);
        default:
            return next_;
    }
}

}  // namespace tanist::failover
