// The voter's start, its hard state on disk, and the way back from a lost hard state or suspect
// log.
#include <algorithm>

#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/mutation.h"
#include "failover/core/voter.h"

namespace tanist::failover {
namespace {

// How often a voter with a lost hard state or a suspect log asks others.
constexpr Nanos kAskEvery = std::chrono::milliseconds(500);

}  // namespace

Voter::Voter(NodeContext& node_context, VoterStart start, Instant now, uint64_t seed, Actions& out)
    : node_context_(node_context),
      hard_state_(std::move(start.hard_state)),
      token_(std::move(start.token)) {
    Dice dice(seed);
    ask_nonce_ = dice.next();
    hard_state_.node = node_context.self();
    const Nanos promise = node_context.config.timing.promise;
    if (start.condition == HardStateCondition::lost) {
        hard_state_.lost = hard_state_.suspect = true;
    } else if (start.condition == HardStateCondition::good) {
        const bool rebooted = hard_state_.boot != start.boot;
        if (rebooted && !hard_state_.clean_stop && hard_state_.acks_unsynced &&
            !mutant(Mutation::received_not_suspect)) {
            hard_state_.suspect = true;
        }
        if (mutant(Mutation::vote_amnesia) && hard_state_.promised > Epoch(1)) {
            hard_state_.promised = Epoch(hard_state_.promised.value - 1);
            hard_state_.voted = {};
            hard_state_.released = {};
            token_.reset();
        }
        // G5: the promise file of this boot tells what was promised. Without that file, any promise
        // is possible.
        if (node_context.config.manual()) {
            token_.reset();  // its leader may be in a later epoch; see event::Greeted
        } else if (start.promise && !rebooted) {
            promise_ = start.promise;
            heard_leader_ = now;
        } else if (hard_state_.promised > Epoch(0)) {
            withhold_until_ = now + promise;
        }
        if (mutant(Mutation::forget_promise)) {
            promise_.reset();
            withhold_until_ = now;
        }
    }
    if (token_ && token_->epoch() > hard_state_.promised && !hard_state_.lost) token_.reset();
    highest_seen_ = std::max(hard_state_.promised, token_ ? token_->epoch() : Epoch(0));
    hard_state_.boot = start.boot;
    hard_state_.clean_stop = false;
    ask_again_ = now;
    promised_serial_ = persist(std::nullopt, out);
    policy_serial_ = promised_serial_;
    if (hard_state_.acks_unsynced) unsynced_serial_ = promised_serial_;
}

uint64_t Voter::persist(std::optional<Token> token, Actions& out) {
    ++hard_state_.serial;
    hard_state_.config = node_context_.config;
    hard_state_.commit_hint = std::max(hard_state_.commit_hint, node_context_.log.committed);
    out.push_back(action::Persist{hard_state_, std::move(token)});
    return hard_state_.serial;
}

void Voter::reply(uint64_t serial, const NodeKey& to, Message message, Actions& out) {
    if (durable(serial)) {
        out.push_back(action::Send{to, std::move(message)});
    } else {
        out.push_back(action::SendAfterPersist{serial, to, std::move(message)});
    }
}

void Voter::on_persisted(uint64_t serial) { durable_serial_ = std::max(durable_serial_, serial); }

void Voter::on_clean_stop(Actions& out) {
    hard_state_.clean_stop = true;
    persist(std::nullopt, out);
}

// ---- a lost hard state

void Voter::on_tick(Instant now, Actions& out) {
    if (hard_state_.suspect && !hard_state_.lost) return ask_for_end(now, out);
    if (!hard_state_.lost || now < ask_again_) return;
    ask_again_ = now + kAskEvery;
    for (const NodeKey& voter : node_context_.config.voters()) {
        if (voter == node_context_.self()) continue;
        out.push_back(action::Send{voter, PromiseAsk{ask_nonce_}});
    }
}

void Voter::on_promise_ask(const NodeKey& from, const PromiseAsk& ask, Actions& out) {
    reply(std::max(promised_serial_, policy_serial_), from,
          PromiseTold{ask.nonce, hard_state_.promised, hard_state_.policy, hard_state_.lost}, out);
}

// A candidate promises an epoch itself before it asks for votes. So the promises of all other
// voters bound what this voter promised.
//
// Other voters without a hard state may be missing, as long as they and this voter are no majority.
// Then every existing token has a grant of a voter that answered, and earlier vote requests of the
// missing ones can no longer lead to a token. For that the answers must be newer than the last
// loss, so each newly reported loss restarts the questions.
void Voter::on_promise_told(const NodeKey& from, const PromiseTold& told, Instant now,
                            Actions& out) {
    if (!hard_state_.lost || told.nonce != ask_nonce_) return;
    std::vector<NodeKey>& list = told.lost ? lost_too_ : told_;
    if (std::find(list.begin(), list.end(), from) != list.end()) return;
    std::erase(told.lost ? told_ : lost_too_, from);
    list.push_back(from);
    if (told.lost) return ask_anew(now);
    hard_state_.promised = std::max(hard_state_.promised, told.promised);
    if (told.policy.id > hard_state_.policy.id) hard_state_.policy = told.policy;
    if (has_learned()) replace_lost_hard_state(now, "what the other voters told", out);
}

void Voter::ask_anew(Instant now) {
    ++ask_nonce_;
    told_.clear();
    ask_again_ = now;
}

bool Voter::has_learned() const {
    std::vector<NodeKey> missing = {node_context_.self()};
    for (const NodeKey& voter : node_context_.config.voters()) {
        if (voter == node_context_.self()) continue;
        if (std::find(told_.begin(), told_.end(), voter) != told_.end()) continue;
        if (std::find(lost_too_.begin(), lost_too_.end(), voter) == lost_too_.end()) return false;
        missing.push_back(voter);
    }
    return missing.size() == 1 || !is_majority(node_context_.config, missing);
}

void Voter::replace_lost_hard_state(Instant now, const char* by, Actions& out) {
    hard_state_.lost = false;
    hard_state_.promised = std::max(hard_state_.promised, node_context_.log.end.position.epoch);
    if (token_ && token_->epoch() < hard_state_.promised) token_.reset();
    if (token_) hard_state_.promised = token_->epoch();
    highest_seen_ = std::max(highest_seen_, hard_state_.promised);
    // The voter may have promised a lease just before it lost the hard state.
    withhold_until_ = std::max(withhold_until_, now + node_context_.config.timing.promise);
    promised_serial_ = policy_serial_ = persist(std::nullopt, out);
    out.push_back(action::Report{std::string("the lost ballot is replaced by ") + by});
}

// No candidate can have asked yet for an epoch of a generation that nobody has begun. So a promise
// of such an epoch keeps every promise that the voter may have forgotten.
Status Voter::take_word(const OperatorWord& word, Instant now, Actions& out) {
    const Epoch known = std::max({word.seen, highest_seen_, node_context_.log.end.position.epoch});
    const std::optional<Epoch> fresh = forced_epoch(known, word.nonce);
    if (!fresh) return Error{Errc::refused, "there is no higher epoch left"};
    if (word.log_counts) hard_state_.suspect = false;
    if (hard_state_.lost) {
        hard_state_.promised = std::max(hard_state_.promised, *fresh);
        replace_lost_hard_state(now, "an operator's word", out);
    } else {
        persist(std::nullopt, out);
    }
    return ok_status();
}

// ---- suspect

void Voter::ask_for_end(Instant now, Actions& out) {
    clear_suspect(out);
    if (!hard_state_.suspect || now < ask_again_) return;
    ask_again_ = now + kAskEvery;
    const bool may_ask = token_ && token_->epoch() == hard_state_.promised &&
                         token_->leader() != node_context_.self();
    if (!may_ask) return;
    out.push_back(action::Send{token_->leader(), EndAsk{token_->epoch(), ask_nonce_}});
}

// The leader's own log is the history of its epoch.
void Voter::on_own_barrier(Position barrier, Actions& out) {
    if (!token_ || token_->leader() != node_context_.self()) return;
    told_end_ = {token_->epoch(), barrier.lsn};
    clear_suspect(out);
}

void Voter::on_end_told(const NodeKey& from, const EndTold& told, Actions& out) {
    if (told.nonce != ask_nonce_ || !token_ || token_->leader() != from) return;
    if (told.epoch != token_->epoch()) return;
    told_end_ = {told.epoch, told.end};
    clear_suspect(out);
}

// This log ends in the leader's epoch, so it is a prefix of the leader's log. It is synced as far
// as the leader's log went after this voter's start, so it again has all records lost in a reboot.
void Voter::clear_suspect(Actions& out) {
    const LogState& log = node_context_.log;
    const bool whole = told_end_.epoch == hard_state_.promised && told_end_.epoch > Epoch(0) &&
                       log.end.position.epoch == told_end_.epoch && log.durable >= told_end_.lsn;
    const bool nothing_to_lose = node_context_.is_witness();
    if (!hard_state_.suspect || hard_state_.lost || !(whole || nothing_to_lose)) return;
    hard_state_.suspect = false;
    persist(std::nullopt, out);
}

// ---- queries

bool Voter::electable() const {
    const Member* me = node_context_.me();
    return me != nullptr && me->syncs() && !me->nofailover && !hard_state_.suspect &&
           !hard_state_.lost && !pause_excludes(node_context_.self());
}

// During a pause only the last leader or its named successor is elected.
bool Voter::pause_excludes(const NodeKey& candidate) const {
    if (!hard_state_.policy.paused) return false;
    if (!token_) return true;
    const bool named =
        release_ && release_->epoch == token_->epoch() && release_->successor == candidate;
    return token_->leader() != candidate && !named;
}

Instant Voter::campaign_after() const {
    Instant after = std::max(withhold_until_, promise_ends_for(node_context_.self(), nullptr));
    if (patience_for_ != node_context_.self()) after = std::max(after, patience_until_);
    // A node that has just released an epoch lets the others go first.
    if (release_ && release_->leader == node_context_.self() &&
        release_->epoch == hard_state_.promised) {
        const Timing& timing = node_context_.config.timing;
        after = std::max(
            after, released_at_ +
                       (release_->successor.is_zero() ? timing.promise : timing.handover_window));
    }
    return after;
}

Instant Voter::promise_until() const {
    return std::max(withhold_until_, promise_ ? promise_->until : Instant{0});
}

Instant Voter::withholds_until() const {
    const bool older = promise_ && (!token_ || promise_->epoch != token_->epoch());
    return std::max(withhold_until_, older ? promise_->until : Instant{0});
}

Instant Voter::deadline() const {
    return hard_state_.lost || hard_state_.suspect ? ask_again_ : Instant{INT64_MAX};
}

}  // namespace tanist::failover
