#include "failover/core/voter.h"

#include <cassert>

#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/mutation.h"

namespace tanist::failover {
namespace {

// In rounds. A vote and the barrier after it take longer than the step from pre-vote to vote.
constexpr int kGrantPatienceRounds = 10;
constexpr int kEncouragedRounds = 2;
constexpr int kShortTermPromises = 4;
constexpr int kShortTermsMax = 3;
constexpr Nanos kKeepWatermarkWithin = std::chrono::seconds(1);
constexpr Nanos kRemainingMax = std::chrono::hours(1);  // a manual leader's promise never ends

}  // namespace

// ---- a request for a vote: rules G1 to G8

Voter::Verdict Voter::judge(const NodeKey& from, const VoteAsk& ask) const {
    const GrantTerms& terms = ask.terms;
    if (hard_state_.lost) return {RefuseReason::lost_hard_state};

    // G1  The sender is the candidate, holds data that syncs, and may be elected.
    const Member* candidate = config_.find(from);
    if (terms.cluster != config_.cluster || terms.group != config_.group ||
        terms.candidate != from || candidate == nullptr || !candidate->syncs()) {
        return {RefuseReason::not_electable};
    }
    const bool takes_over = terms.kind == VoteKind::handover && from == self();
    if (config_.manual() && (candidate->nofailover || !(by_operator(terms.kind) || takes_over)))
        return {RefuseReason::not_electable};
    const auto is_ordered = [&] {
        return ask.order && ask.order->kind == terms.kind && ask.order->target == from &&
               verify(*ask.order, config_, context_.signer).ok();
    };
    if (by_operator(terms.kind) ? !is_ordered() : candidate->nofailover)
        return {RefuseReason::not_electable};

    // G2  The epoch is new, or this is the request that already got the vote.
    const Vote vote{terms.epoch, from, terms.nonce};
    const bool again = terms.epoch == hard_state_.promised && vote == hard_state_.voted;
    if (terms.epoch <= hard_state_.promised && !again) return {RefuseReason::stale};

    // A hand-over relies on the former leader's release. This voter must have promised nothing
    // newer; it may have missed the released epoch. The candidate must have all of that leader's
    // log.
    if (terms.kind == VoteKind::handover && !again) {
        const bool good = ask.release && ask.release->epoch >= hard_state_.promised &&
                          is_covered(*ask.release, terms) &&
                          verify(*ask.release, config_, context_.signer).ok();
        if (!good) return {RefuseReason::stale};
    }

    // G3  The candidate's config is not older than this voter's.
    if (terms.config < config_.id) return {RefuseReason::config};

    // Only the node that the operator names votes in a forced promotion. The operator's order
    // replaces the remaining rules.
    if (terms.kind == VoteKind::forced) {
        if (from != self()) return {RefuseReason::not_electable};
        return {};
    }

    // A pause stops automatic elections, not a hand-over or an operator's order.
    if (is_unasked(terms.kind) && pause_forbids(terms)) return {RefuseReason::paused};

    // G5  After a start, wait until every possible earlier promise has run out.
    if (now_ < withhold_until_) return {RefuseReason::restarted, withhold_until_ - now_};

    // G4  No live promise to another leader.
    const Instant free = promise_ends_for(from, ask.release ? &*ask.release : nullptr);
    if (now_ < free) return {RefuseReason::lease, free - now_};

    // G6  The candidate's log goes at least as far as any log end that this voter has or heard of.
    if (log_forbids(terms)) return {RefuseReason::log};

    if (terms.kind == VoteKind::lossy) {
        const uint64_t end = leader_end_.lsn.value, base = terms.base.position.lsn.value;
        const uint64_t loss = end > base ? end - base : 0;
        if (loss > config_.lag_max_on_failover) return {RefuseReason::lag};
    }
    return {};
}

// When the promise to another leader no longer prevents a vote for `from`. `shown`: the certificate
// in the request, which this voter may not have.
Instant Voter::promise_ends_for(const NodeKey& from, const ReleaseCert* shown) const {
    if (!promise_ || promise_->leader == from) return Instant{0};
    Instant ends = promise_->until;

    // True if the leader of that promise released its epoch.
    const auto frees = [&](const ReleaseCert& cert) {
        return cert.epoch == promise_->epoch && cert.leader == promise_->leader;
    };
    if (release_ && frees(*release_)) {
        const bool first = release_->successor.is_zero() || release_->successor == from;
        ends = std::min(ends, released_at_ + (first ? Nanos(0) : timing_.handover_window));
    } else if (shown != nullptr && frees(*shown) && shown->successor == from &&
               verify(*shown, config_, context_.signer).ok()) {
        ends = Instant{0};
    }
    // writes_only: acknowledgements alone protect writes, so three missed heartbeats are enough.
    if (config_.lease_mode == LeaseMode::writes_only) {
        ends = std::min(ends, heard_leader_ + 3 * timing_.heartbeat);
    }
    return ends;
}

// This voter may have missed the end of the pause, or the last leader. So another candidate decides
// by the pre-votes, unless that candidate has missed the last leader.
bool Voter::pause_forbids(const GrantTerms& terms) const {
    if (terms.candidate == self()) return pause_excludes(hard_state_.policy);
    return hard_state_.policy.paused && token_ && token_->leader() != terms.candidate &&
           terms.base.position.epoch < token_->epoch();
}

bool Voter::log_forbids(const GrantTerms& terms) const {
    if (mutant(Mutation::no_log_check)) return false;
    // A witness has no log that an operator could promote instead.
    if (is_witness())
        return terms.kind != VoteKind::accept_loss && terms.base.position < hard_state_.commit_hint;
    const LogPoint& base = terms.base;
    if (mutant(Mutation::lsn_only)) return base.position.lsn < log_.end.position.lsn;
    if (base.position == log_.end.position)
        return is_unasked(terms.kind) && terms.candidate != self() && counts_unlogged_commits();
    return base.position < log_.end.position;  // epoch first, then LSN
}

// If a loss is allowed, such commits count only while this node can be elected instead.
bool Voter::counts_unlogged_commits() const {
    if (!log_.lacks_commits || config_.sync_k != 0) return false;
    return protects_unlogged_commits(config_) || (log_.writable && context_.stands && electable());
}

// Candidates increment the highest epoch that they hear of, so one false claim could use up all
// epochs. A node that has really missed more learns the epoch from a token.
bool Voter::is_plausible(Epoch epoch) const {
    constexpr uint64_t kGenerationsAhead = 256;
    constexpr uint64_t kElectionsAhead = 1u << 20;
    const Epoch known = std::max(hard_state_.promised, config_.id.epoch);
    const EpochParts named = parts_of(epoch), own = parts_of(known);
    return epoch <= known || (named.generation <= own.generation + kGenerationsAhead &&
                              named.counter <= own.counter + kElectionsAhead);
}

void Voter::on_vote_ask(const NodeKey& from, const VoteAsk& ask) {
    if (!ask.pre) saw(ask.terms.epoch);
    if (ask.release) on_release(*ask.release);
    Verdict verdict = judge(from, ask);
    if (ask.pre && !verdict.refused && now_ < turn_of(ask)) {
        verdict = {RefuseReason::lease, turn_of(ask) - now_};
    }
    if (verdict.refused) {
        refuse(from, {ask.terms.epoch, ask.terms.nonce, ask.pre}, verdict);
    } else if (ask.pre) {
        // A pre-vote keeps nothing on disk and signs nothing. It waits for earlier writes, because
        // a voter whose disk hangs would not give the vote.
        encourage(ask);
        reply(std::max(promised_serial_, policy_serial_), from,
              PreGrant{ask.terms.epoch, ask.terms.nonce, counts_as_data(), hard_state_.policy,
                       hard_state_.promised});
    } else {
        grant(from, ask);
    }
}

CandidateRank Voter::rank_in(const VoteAsk& ask) const {
    const Member* member = config_.find(ask.terms.candidate);
    return {ask.terms.base.position, member->priority, member->node};
}

// Not a safety rule. A candidate that just got a vote, or just became leader, gets time to be
// heard. Otherwise candidates could overtake each other for ever. A candidate that only got a
// pre-vote yields to a better one. So exactly one of two simultaneous candidates goes on.
Instant Voter::turn_of(const VoteAsk& ask) const {
    const bool goes_first = ask.terms.candidate == patience_for_ ||
                            (encouraged_ && rank_in(ask).goes_before(*encouraged_));
    return std::max(goes_first ? Instant{0} : patience_until_, turn_after_crashes(ask.terms));
}

// A leader in a loop of crashes would win each time, because the promises to it bind the others.
Instant Voter::turn_after_crashes(const GrantTerms& terms) const {
    if (short_terms_ < kShortTermsMax || hard_state_.policy.paused || !is_same_leader(terms))
        return Instant{0};
    return heard_leader_ + timing_.promise + timing_.lease;
}

// A new list of voters needs a new term, which is no sign of a crash.
bool Voter::is_same_leader(const GrantTerms& terms) const {
    return token_ && token_->leader() == terms.candidate && token_->terms.config == terms.config;
}

// Once per candidacy: else a candidate that cannot win would keep the others from trying.
void Voter::encourage(const VoteAsk& ask) {
    const bool first =
        std::exchange(encouraged_at_[ask.terms.candidate], ask.terms.nonce) != ask.terms.nonce;
    if (!first || (now_ < patience_until_ && !encouraged_)) return;
    be_patient(ask.terms.candidate, kEncouragedRounds * timing_.round);
    encouraged_ = rank_in(ask);
}

// G8  Promise and vote are durable before the grant leaves. From here on lower epochs are refused.
void Voter::grant(const NodeKey& to, const VoteAsk& ask) {
    const Vote vote{ask.terms.epoch, to, ask.terms.nonce};
    if (vote != hard_state_.voted) {
        if (promise_ && promise_->leader == to && !config_.manual())
            ended_promise_ = Promise{to, promise_->epoch, promise_ends_for(self(), nullptr)};
        promise_epoch(ask.terms.epoch);
        // On slow disks each new election would end the last. But a candidate that tries again may
        // be unable to win, and must not keep the others from trying.
        const Nanos doubled = to == hard_state_.voted.candidate ? Nanos(0) : 2 * grant_patience_;
        grant_patience_ =
            std::min(std::max(doubled, kGrantPatienceRounds * timing_.round), timing_.promise);
        hard_state_.voted = vote;
        // A candidate's own vote counts only in its token, which is durable before it is used. If a
        // manual candidate dies before, its vote must not depose a leader that nobody elects again.
        const bool with_token = config_.manual() && to == self();
        if (!with_token) promised_serial_ = persist();
    }
    // A successor is silent while it stores its token. A slow disk must not cost it the role.
    const Nanos for_successor = is_successor(to) ? released_at_ + timing_.promise - now_ : Nanos(0);
    // The same holds for a founder, or a leader that stands again. This vote has ended its promise.
    const Nanos for_leader =
        ended_promise_ && ended_promise_->leader == to ? ended_promise_->until - now_ : Nanos(0);
    be_patient(to, std::max({kGrantPatienceRounds * timing_.round, grant_patience_, for_successor,
                             for_leader}));
    const Grant grant =
        make_grant(ask.terms, counts_as_data(), hard_state_.policy, context_.signer);
    reply(promised_serial_, to, VoteGrant{ask.terms.epoch, ask.terms.nonce, grant});
}

// G7  A suspect voter, or one that does not sync, counts for the majority only.
bool Voter::counts_as_data() const {
    return me() != nullptr && me()->syncs() && !hard_state_.suspect && !hard_state_.lost;
}

// `refuse` names the request.
void Voter::refuse(const NodeKey& to, Refuse refuse, const Verdict& verdict) {
    refuse.reason = *verdict.refused;
    refuse.promised = hard_state_.promised;
    refuse.end = log_.end.position;
    refuse.config = config_.id;
    refuse.remaining = std::min(verdict.remaining, kRemainingMax);
    if (refuse.reason == RefuseReason::stale && token_ && token_->epoch() > refuse.epoch)
        refuse.token = token_;
    // The refusal may name a promise. That promise must be durable first.
    reply(promised_serial_, to, std::move(refuse));
}

// ---- the epoch test, and requests of a leader

bool Voter::same_epoch(const NodeKey& from, Epoch epoch) {
    // The request names no config: see Node::was_forced_since().
    if (parts_of(epoch).generation == parts_of(highest_seen_).generation) saw(epoch);
    Verdict verdict;
    if (!token_ || token_->epoch() != epoch) verdict.refused = RefuseReason::need_token;
    if (epoch < hard_state_.promised) verdict.refused = RefuseReason::stale;
    if (hard_state_.lost) verdict.refused = RefuseReason::lost_hard_state;
    if (verdict.refused) refuse(from, {epoch}, verdict);
    return !verdict.refused && token_->leader() == from;
}

bool Voter::knows_leader(Epoch epoch, const NodeKey& leader) const {
    return greeted_ == std::pair(epoch, leader) ||
           (token_ && token_->epoch() == epoch && token_->leader() == leader);
}

void Voter::on_greeted(Epoch epoch, const NodeKey& leader) {
    if (!config_.manual() || epoch < hard_state_.promised) return;
    greeted_ = {epoch, leader};
    on_leader_heard(leader);
    // A release that did not end the role has never left this node: see NodeStart::leads.
    if (leader == self()) hard_state_.released = {};
    if (epoch == hard_state_.promised) return;
    promise_epoch(epoch);
    promised_serial_ = persist();
}

Voter::Admission Voter::admit(Epoch epoch, const NodeKey& from) const {
    if (epoch < hard_state_.promised) return Admission::stale;
    if (hard_state_.lost || !knows_leader(epoch, from)) {
        return Admission::need_token;
    }
    return durable(promised_serial_) ? Admission::take : Admission::not_yet;
}

bool Voter::may_ack(Epoch epoch) const {
    if (hard_state_.lost || (!token_ && greeted_.first == Epoch(0))) return false;
    if (mutant(Mutation::ack_late)) return true;
    const bool has_leader = greeted_.first == epoch || (token_ && token_->epoch() == epoch);
    return hard_state_.promised == epoch && has_leader && durable(promised_serial_);
}

void Voter::on_renew(const NodeKey& from, const Renew& renew) {
    if (!same_epoch(from, renew.epoch)) return;
    const ReleaseCert* release = token_->release ? &*token_->release : nullptr;
    const Instant free = std::max(withhold_until_, promise_ends_for(from, release));
    if (token_->has_authority() && now_ < free) return expect_leader(from);
    promise_ = Promise{from, renew.epoch, now_ + timing_.promise};
    if (mutant(Mutation::no_margin)) promise_->until = now_ + timing_.lease;
    act(action::NotePromise{from, renew.epoch, promise_->until});
    heard_leader_ = now_;
    on_leader_heard(from);  // from here on the promise protects the leader
    leader_end_ = renew.end;
    if (is_witness()) keep_watermark(renew);
    // A leader inherits each pause that a majority has stored. Any other pause of an earlier epoch
    // would prevent the next election, although the leader's status shows none.
    if (Policy policy = hard_state_.policy;
        policy.paused && !renew.policy.paused && policy.id.epoch < renew.epoch) {
        policy.paused = false;
        store_policy(policy);
    }
    // The leader must know of the suspicion before it counts on this voter for an election.
    if (hard_state_.suspect && wanted_end_.epoch != renew.epoch)
        send(from, EndAsk{renew.epoch, ask_nonce_});
    reply(promised_serial_, from, RenewAck{renew.epoch, renew.sent, hard_state_.promised});
}

// If commits wait for no replica, only the watermark bounds a loss, so it must outlast a restart.
// No reply waits for that write.
void Voter::keep_watermark(const Renew& renew) {
    if (renew.committed <= hard_state_.commit_hint) return;
    hard_state_.commit_hint = renew.committed;
    if (renew.policy.k == 0) persist_at_ = std::min(persist_at_, now_ + kKeepWatermarkWithin);
}

void Voter::store_policy(const Policy& policy) {
    former_policy_ = durable_policy();
    hard_state_.policy = policy;
    policy_serial_ = persist();
}

void Voter::on_policy_store(const NodeKey& from, const PolicyStore& store) {
    if (!same_epoch(from, store.epoch)) return;
    if (store.policy.id < hard_state_.policy.id) return;  // late: this voter has a newer one
    // The id may be the same: see on_renew().
    if (store.policy != hard_state_.policy) store_policy(store.policy);
    reply(std::max(policy_serial_, promised_serial_), from,
          PolicyStored{store.epoch, store.policy.id});
}

void Voter::on_release(const ReleaseCert& cert) {
    if (release_ && release_->epoch >= cert.epoch) return;
    if (!knows_leader(cert.epoch, cert.leader)) return;
    if (!verify(cert, config_, context_.signer).ok()) return;
    release_ = cert;
    released_at_ = now_;
    // Without a promise to the leader, only this patience lets the successor go first.
    be_patient(cert.successor, is_successor(cert.successor) ? timing_.handover_window : Nanos(0));
}

// ---- tokens

Status Voter::adopt(const Token& token) {
    if (token_ && token_->epoch() == token.epoch()) {
        if (token_->leader() == token.leader()) return ok_status();
        // Verified first, because a single member must not be able to raise this alarm.
        TANIST_TRY(verify(token, config_, context_.signer));
        // T2: some voter signed twice. This node cannot repair that.
        act(action::Report{"ALARM: two tokens for epoch " + std::to_string(token.epoch().value) +
                               ", held by " + to_string(token_->leader()) + " and " +
                               to_string(token.leader()),
                           action::Report::alarm});
        return refused("another token of this epoch is known");
    }
    if (token.epoch() < hard_state_.promised) {
        return Error{Errc::stale_epoch, "a higher epoch is promised"};
    }
    if (hard_state_.lost) return refused("the ballot is lost");
    TANIST_TRY(verify(token, config_, context_.signer));
    const bool higher = token.epoch() > hard_state_.promised;
    const std::optional<Promise> earlier = promise_;
    if (higher) promise_epoch(token.epoch());
    if (token.has_authority()) promise_ = earlier;
    const bool was_short =
        now_ < std::exchange(adopted_at_, now_) + kShortTermPromises * timing_.promise;
    short_terms_ = was_short && is_same_leader(token.terms) ? short_terms_ + 1 : 0;
    token_ = token;
    const uint64_t serial = persist(token);
    if (higher || config_.manual()) promised_serial_ = serial;
    return ok_status();
}

void Voter::promise_epoch(Epoch epoch) {
    assert(epoch >= hard_state_.promised);
    hard_state_.promised = epoch;
    highest_seen_ = std::max(highest_seen_, epoch);
    // A vote or a token shows that the lease of a lower epoch is over. See Token::has_authority().
    if (promise_ && promise_->epoch < epoch) promise_.reset();
}

void Voter::promise_to_self(Epoch epoch, Instant until) {
    if (hard_state_.promised != epoch) return;
    promise_ = Promise{self(), epoch, until};
    if (now_ < until) on_leader_heard(self());
    heard_leader_ = now_;
}

uint64_t Voter::release_own(Epoch epoch) {
    hard_state_.released = std::max(hard_state_.released, epoch);
    promise_.reset();
    return persist();
}

void Voter::check_invariants() const {
    assert(hard_state_.voted.epoch <= hard_state_.promised);
    assert(hard_state_.released <= hard_state_.promised);
    assert(!token_ || token_->epoch() <= hard_state_.promised || hard_state_.lost);
    assert(durable_serial_ <= hard_state_.serial);
}

}  // namespace tanist::failover
