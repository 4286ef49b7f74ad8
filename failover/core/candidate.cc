#include "failover/core/candidate.h"

#include <algorithm>

#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/mutation.h"
#include "replicator/base/choice.h"

namespace tanist::failover {
namespace {

constexpr int kRestDoublings = 5;
// Without a quorum after this many rounds, a vote has failed.
constexpr int kVoteRounds = 10;

// An authority may forget a vote. So in its group no two members ask for the same epoch.
std::optional<Epoch> own_epoch_after(Epoch newest, const Config& config, const NodeKey& self) {
    std::optional<Epoch> epoch = next_epoch(newest);
    if (!config.authority() || mutant(Mutation::shared_epochs)) return epoch;
    uint32_t all = 0, before = 0;
    for (const Member& member : config.members) {
        all += member.syncs();
        before += member.syncs() && member.node < self;
    }
    while (epoch && parts_of(*epoch).counter % all != before % all) epoch = next_epoch(*epoch);
    return epoch;
}

}  // namespace

const char* to_string(CandidatePhase phase) {
    constexpr std::array kPhases = {"idle", "delaying", "asking", "promising", "voting", "resting"};
    return name_in(kPhases, phase);
}

// A node whose disk hangs, or whose own promise is alive, must not begin an election.
bool Candidate::may_campaign() const {
    if (config_.manual()) return ask_.order && now_ < order_until_;
    const bool sound = log_.whole && log_.writable;
    return context_.stands && voter_.electable() && sound && now_ >= voter_.campaign_after() &&
           now_ < context_.progress + timing_.lease;
}

// A manual handover has no vote, so an unproven epoch must neither raise its epoch nor block it.
Epoch Candidate::newest_epoch() const {
    if (config_.manual() && !ask_.order) return voter_.promised();
    return std::max(voter_.promised(), voter_.highest_seen());
}

// The certificate that frees the voters from their promise to the newest leader known here.
std::optional<ReleaseCert> Candidate::current_release() const {
    const auto& release = voter_.release();
    return release && release->epoch == newest_epoch() ? release : std::nullopt;
}

VoteKind Candidate::automatic_kind() const {
    const std::optional<ReleaseCert> release = current_release();
    if (release && log_.end.position >= release->final.position) {
        return VoteKind::handover;
    }
    if (config_.lag_max_on_failover > 0) return VoteKind::lossy;
    const std::optional<Token>& last = voter_.token();
    const Position end = log_.end.position;
    const bool led = last && last->leader() == self() && end >= last->terms.base.position &&
                     end.epoch <= last->epoch();
    // Earlier versions do not know the kind `again`, so it is used only where it may be needed.
    const Policy& policy = voter_.hard_state().policy;
    const bool degraded = policy.id != PolicyId{} && policy.k < config_.sync_k;
    return led && (degraded || config_.authority()) ? VoteKind::again : VoteKind::automatic;
}

// One round for each electable member that ranks better. The silent leader does not count. A member
// whose log end was not seen in this election is assumed to be as far as this node.
Nanos Candidate::rank_delay() const {
    const CandidateRank own{log_.end.position, me()->priority, self()};
    int rank = 0;
    bool has_rival = false;
    for (const Member& member : config_.members) {
        const bool silent = voter_.token() && voter_.token()->leader() == member.node;
        if (member.node == own.node || silent || !member.may_lead()) continue;
        has_rival = true;
        const auto seen = ends_.find(member.node);
        const bool known =
            seen != ends_.end() && now_ < seen->second.at + kVoteRounds * timing_.round;
        const CandidateRank other{known ? seen->second.end : own.end, member.priority, member.node};
        rank += other.goes_before(own) ? 1 : 0;
    }
    return rank * timing_.round + (log_.campaigns_last && has_rival ? timing_.lease : Nanos(0));
}

void Candidate::on_tick() {
    const bool by_hand = ask_.order.has_value();
    switch (phase_) {
        case CandidatePhase::idle:
            if (!may_campaign()) return;
            phase_ = CandidatePhase::delaying;
            next_ = now_ + rank_delay();
            return;
        case CandidatePhase::delaying:
        case CandidatePhase::resting:
            if (!by_hand && !may_campaign()) return stop();
            if (now_ >= next_) by_hand ? begin_vote() : begin_round();
            return;
        case CandidatePhase::asking:
            if (!may_campaign()) return stop();
            if (now_ >= next_) begin_round();
            return;
        case CandidatePhase::promising:
            if (now_ >= own_vote_due()) rest();
            return;
        case CandidatePhase::voting:
            if (now_ >= give_up_ || voter_.promised() != ask_.terms.epoch) {
                rest();
            } else if (now_ >= next_) {
                next_ = now_ + timing_.round;
                send_to_others(ask_);
            }
            return;
    }
}

// With manual failover a leader and its successors increment the epoch without a quorum. So an
// election must begin a new generation.
std::optional<Epoch> Candidate::wanted_epoch() const {
    const Epoch newest = newest_epoch();
    if (!config_.manual() || !ask_.order || mutant(Mutation::same_generation))
        return own_epoch_after(newest, config_, self());
    return forced_epoch(newest, static_cast<uint16_t>(ask_.order->nonce));
}

GrantTerms Candidate::terms_for(Epoch epoch) {
    return {config_.cluster, config_.group,      epoch, self(), dice_.next(), config_.id, log_.end,
            wanted_kind(),   voter_.loss_epoch()};
}

// How long the answers to a new request count. If a grant came too late, the round trip may be
// longer than the profile assumes. No round trip that exceeds a lease is of use.
Nanos Candidate::next_window() {
    const Nanos window = kVoteRounds * timing_.round;
    if (std::exchange(grant_was_late_, false) && window * stretch_ * 2 <= timing_.lease)
        stretch_ *= 2;
    return window * stretch_;
}

// Pre-vote: asks until a quorum would grant. A pre-vote uses up no epoch. So two candidates cannot
// keep each other from winning, and a node that only lost its own link disturbs nobody.
void Candidate::begin_round() {
    const std::optional<Epoch> epoch = wanted_epoch();
    if (!epoch) return stop();
    const bool same = phase_ == CandidatePhase::asking && ask_.terms.epoch == *epoch &&
                      ask_.terms.base == log_.end && ask_.terms.kind == wanted_kind() &&
                      now_ < give_up_;
    if (!same) {
        would_.clear();
        std::erase_if(refusals_,
                      [&](const auto& one) { return one.second.nonce != ask_.terms.nonce; });
        ask_.pre = true;
        ask_.terms = terms_for(*epoch);
        give_up_ = now_ + next_window();
    }
    ask_.release = current_release();
    // A node that gets no answers is probably alone, so it asks less and less often.
    unanswered_ = answered_ ? 0 : std::min(unanswered_ + 1, 6);
    answered_ = false;
    phase_ = CandidatePhase::asking;
    next_ = now_ + std::min<Nanos>(timing_.round * (1 << std::max(0, unanswered_ - 2)),
                                   std::max(timing_.round, timing_.heartbeat));
    for (const Member& voter : config_.members) send(voter.node, ask_);
}

// The vote: this node votes for itself first. When that vote is durable, it asks the others.
void Candidate::begin_vote() {
    const std::optional<Epoch> epoch = wanted_epoch();
    if (!epoch) return stop();
    ask_.pre = false;
    ask_.release = current_release();
    ask_.terms = terms_for(*epoch);
    if (ask_.order && (ask_.order->kind == VoteKind::forced || ask_.order->epoch > *epoch))
        ask_.terms.epoch = ask_.order->epoch;
    token_ = Token{ask_.terms, {}, {}, ask_.order};
    if (ask_.terms.kind == VoteKind::handover) token_.release = ask_.release;
    refusals_.clear();
    phase_ = CandidatePhase::promising;
    vote_began_ = now_;
    give_up_ = now_ + next_window() + timing_.heartbeat;
    // An authority's grant takes up to three requests, and these may take a lease.
    if (config_.authority()) give_up_ = give_up_ + timing_.lease;
    send(self(), ask_);
}

// A new attempt would need the same disk again.
Instant Candidate::own_vote_due() const { return std::max(give_up_, vote_began_ + timing_.lease); }

bool Candidate::would_win_with(const Grant& grant) const {
    Token token{ask_.terms, ask_.pre ? std::vector<Grant>() : token_.grants, {}, {}};
    for (const auto& [voter, pre_grant] : would_) token.grants.push_back(pre_grant);
    token.grants.push_back(grant);
    return has_quorum(token, config_);
}

// A voter that voted for another candidate in this epoch cannot grant; all others may still grant.
bool Candidate::can_still_win() const {
    Token token = token_;
    for (const NodeKey& voter : config_.voters()) {
        const auto refused = refusals_.find(voter);
        if (refused != refusals_.end() && refused->second.reason == RefuseReason::stale) continue;
        if (std::ranges::count(token.grants, voter, &Grant::voter) != 0) continue;
        token.grants.push_back({voter, config_.find(voter)->syncs(), {}, {}});
    }
    return has_quorum(token, config_);
}

void Candidate::on_pre_grant(const NodeKey& from, const PreGrant& grant) {
    answered_ = true;
    if (phase_ != CandidatePhase::asking) return;
    grant_was_late_ |= grant.nonce != ask_.terms.nonce;
    if (grant.nonce != ask_.terms.nonce) return;
    would_[from] = Grant{from, grant.is_data, grant.policy, {}};
    refusals_.erase(from);
    if (!would_win_with(would_[from]) || !may_campaign()) return;
    // A majority has stored the last pause or resume, so one of these voters has it.
    const auto& [voter, newest] =
        *std::ranges::max_element(would_, {}, [](const auto& one) { return one.second.policy.id; });
    if (!is_unasked(ask_.terms.kind) || !voter_.pause_excludes(newest.policy)) return begin_vote();
    refusals_[voter].nonce = grant.nonce;
    refusals_[voter].reason = RefuseReason::paused;
}

void Candidate::on_grant(const NodeKey& from, const VoteGrant& grant) {
    const bool mine = grant.epoch == ask_.terms.epoch && grant.nonce == ask_.terms.nonce &&
                      grant.grant.voter == from;
    grant_was_late_ |=
        phase_ == CandidatePhase::resting || (!mine && phase_ != CandidatePhase::idle);
    if (!mine || ask_.pre) return;
    if (phase_ == CandidatePhase::promising && from == self()) {
        phase_ = CandidatePhase::voting;
        next_ = now_ + timing_.round;
        // The voters' disks are probably as slow as this one, and may have a write under way.
        give_up_ = give_up_ + 3 * (now_ - vote_began_);
        token_.grants = {grant.grant};
        if (!has_quorum(token_, config_)) send_to_others(ask_);
    } else if (phase_ == CandidatePhase::voting && from != self()) {
        if (std::ranges::count(token_.grants, from, &Grant::voter) != 0) return;
        if (!is_signed(ask_.terms, grant.grant, context_.signer)) return;
        token_.grants.push_back(grant.grant);
    } else {
        return;
    }
    if (!has_quorum(token_, config_)) return;
    won_ = std::move(token_);
    stop();
}

void Candidate::on_refuse(const NodeKey& from, const Refuse& refuse) {
    answered_ = true;
    if (phase_ == CandidatePhase::idle || refuse.nonce != ask_.terms.nonce) return;
    refusals_[from] = refuse;
    would_.erase(from);
    const Nanos round = timing_.round;
    if (refuse.pre) {
        // `remaining` tells when the reason of the refusal will be gone.
        const bool soon = phase_ == CandidatePhase::asking && refuse.remaining > Nanos(0);
        if (soon) next_ = std::min(next_, now_ + std::max(refuse.remaining, round / 10));
        return;
    }
    const bool voting = phase_ == CandidatePhase::promising || phase_ == CandidatePhase::voting;
    const bool own = from == self();
    if (voting && own && config_.manual()) return stop();
    if (voting && own && refuse.remaining > Nanos(0) && ask_.order && now_ < order_until_) {
        // An order that comes too early waits for this node's own promise to end, and not longer.
        phase_ = CandidatePhase::resting;
        next_ = now_ + refuse.remaining;
        return;
    }
    const bool lost = refuse.promised > ask_.terms.epoch || own;
    if (voting && (lost || !can_still_win())) rest();
}

void Candidate::take_over() {
    if (!voter_.electable() || !log_.whole || phase_ >= CandidatePhase::promising) {
        return;
    }
    ask_ = VoteAsk{};
    begin_vote();
}

// A living leader reads the record in this time, and its correction breaks the copy's series.
Nanos Candidate::wait_as_copy() const {
    const bool may_be_copy = config_.authority() && voter_.heard_leader() == Instant{0};
    return may_be_copy ? idle_read_interval(config_) * 5 / 4 : Nanos(0);
}

void Candidate::campaign_with(const OperatorCert& order) {
    ask_ = VoteAsk{};
    ask_.order = order;
    order_until_ = now_ + order_patience();
    const bool asks_first = config_.manual() && order.kind != VoteKind::forced;
    asks_first ? begin_round() : begin_vote();
}

// Wait longer if other members rank better, plus a random time, so that candidates do not collide
// again.
void Candidate::rest() {
    ++failures_;
    voter_.end_turn_of(self());
    // An order is retried as long as a promise may block it. Then the operator must order again.
    if (config_.manual() || (ask_.order && now_ >= order_until_)) return stop();
    phase_ = CandidatePhase::resting;
    const Nanos round = timing_.round;
    const Nanos spread = dice_.between(round / 2, 2 * round);
    // A long rest would end the series that the order waits for.
    const int doublings = ask_.order && config_.authority() ? 0 : kRestDoublings;
    next_ = now_ + rank_delay() + spread * (1 << std::min(failures_ - 1, doublings));
}

void Candidate::stop() {
    phase_ = CandidatePhase::idle;
    ask_ = VoteAsk{};
    would_.clear();
    failures_ = 0;
    stretch_ = 1;
    grant_was_late_ = false;
    unanswered_ = 0;
}

std::map<NodeKey, RefuseReason> Candidate::refusals() const {
    std::map<NodeKey, RefuseReason> reasons;
    for (const auto& [voter, refuse] : refusals_) reasons[voter] = refuse.reason;
    return reasons;
}

Instant Candidate::deadline() const {
    switch (phase_) {
        case CandidatePhase::idle:
            if (!voter_.electable() || config_.manual()) return Instant{INT64_MAX};
            // The promise is over and the node is still idle: the log's disk makes no progress.
            // Look again.
            return now_ >= voter_.campaign_after() ? now_ + timing_.heartbeat
                                                   : voter_.campaign_after();
        case CandidatePhase::promising:
            return own_vote_due();
        case CandidatePhase::voting:
            return std::min(next_, give_up_);
        default:
            return next_;
    }
}

}  // namespace tanist::failover
