// The voter's start, its hard state on disk, and the way back from a lost hard state or suspect
// log.
#include <algorithm>

#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/mutation.h"
#include "failover/core/voter.h"

namespace tanist::failover {

Voter::Voter(NodeContext& context, VoterStart start, uint64_t seed)
    : NodePart(context),
      hard_state_(std::move(start.hard_state)),
      token_(std::move(start.token)),
      ask_nonce_(Dice(seed).next()) {
    hard_state_.node = self();
    if (start.condition == HardStateCondition::lost) {
        hard_state_.lost = hard_state_.suspect = true;
    } else if (start.condition == HardStateCondition::good) {
        if (mutant(Mutation::vote_amnesia) && hard_state_.promised > Epoch(1)) {
            hard_state_.promised = Epoch(hard_state_.promised.value - 1);
            hard_state_.voted = {};
            hard_state_.released = {};
            token_.reset();
        }
        // G5: the promise file of this boot tells what was promised. Without that file, any promise
        // is possible.
        if (config_.manual()) {
            token_.reset();  // its leader may be in a later epoch; see event::Greeted
        } else if (start.promise && hard_state_.boot == start.boot) {
            promise_ = start.promise;
            heard_leader_ = now_;
        } else if (hard_state_.promised > Epoch(0)) {
            withhold_until_ = now_ + timing_.promise;
        }
        if (mutant(Mutation::forget_promise)) {
            promise_.reset();
            withhold_until_ = now_;
        }
    }
    if (token_ && token_->epoch() > hard_state_.promised && !hard_state_.lost) token_.reset();
    highest_seen_ = std::max(hard_state_.promised, token_ ? token_->epoch() : Epoch(0));
    hard_state_.boot = start.boot;
    ask_again_ = now_;
    promised_serial_ = policy_serial_ = persist();
}

uint64_t Voter::persist(std::optional<Token> token) {
    ++hard_state_.serial;
    persist_at_ = Instant{INT64_MAX};
    hard_state_.config = config_;
    hard_state_.commit_hint = std::max(hard_state_.commit_hint, log_.committed);
    act(action::Persist{hard_state_, std::move(token)});
    return hard_state_.serial;
}

// Requests are repeated. Only the newest reply of a kind waits, or a disk that hangs fills memory.
void Voter::reply(uint64_t serial, const NodeKey& to, Message message) {
    if (durable(serial)) return send(to, std::move(message));
    std::erase_if(held_, [&](const auto& one) {
        const auto& [needs, held] = one;
        return needs == serial && held.to == to && held.message.index() == message.index();
    });
    held_.push_back({serial, {to, std::move(message)}});
}

void Voter::on_persisted(uint64_t serial) {
    durable_serial_ = std::max(durable_serial_, serial);
    for (auto& [needs, held] : std::exchange(held_, {})) reply(needs, held.to, held.message);
}

// ---- a lost hard state

void Voter::on_tick() {
    if (now_ >= persist_at_) persist();
    if (hard_state_.suspect && !hard_state_.lost) return ask_for_end();
    if (now_ < next_promise_ask()) return;
    ask_again_ = now_ + kVoterAsksEvery;
    send_to_others(PromiseAsk{ask_nonce_});
}

// A paused voter asks for no pre-vote, so without a leader only this question tells it of a resume.
Instant Voter::next_promise_ask() const {
    if (hard_state_.lost) return ask_again_;
    const bool may_have_missed_resume = counts_as_data() && pause_excludes(hard_state_.policy);
    return may_have_missed_resume ? std::max(ask_again_, campaign_after()) : Instant{INT64_MAX};
}

void Voter::on_promise_ask(const NodeKey& from, const PromiseAsk& ask) {
    reply(std::max(promised_serial_, policy_serial_), from,
          PromiseAnswer{ask.nonce, hard_state_.promised, hard_state_.policy, hard_state_.lost});
}

// A candidate promises an epoch itself before it asks for votes. So the promises of all other
// voters bound what this voter promised.
//
// Other voters without a hard state may be missing, as long as they and this voter are no majority.
// Then every existing token has a grant of a voter that answered, and earlier vote requests of the
// missing ones can no longer lead to a token. For that the answers must be newer than the last
// loss, so each newly reported loss restarts the questions.
void Voter::on_promise_answer(const NodeKey& from, const PromiseAnswer& reply) {
    if (!reply.policy.paused) resumed_ = std::max(resumed_, reply.policy.id);
    if (!hard_state_.lost || reply.nonce != ask_nonce_) return;
    if (answers_.contains(from) && answers_[from] == reply.lost) return;
    answers_[from] = reply.lost;
    if (reply.lost) {
        ++ask_nonce_;
        std::erase_if(answers_, [](const auto& answer) { return !answer.second; });
        ask_again_ = now_;
        return;
    }
    hard_state_.promised = std::max(hard_state_.promised, reply.promised);
    if (reply.policy.id > hard_state_.policy.id) hard_state_.policy = reply.policy;
    if (has_learned()) replace_lost_hard_state("what the other voters told");
}

bool Voter::has_learned() const {
    std::vector<NodeKey> missing = {self()};
    for (const auto& [voter, lost] : answers_) {
        if (lost) missing.push_back(voter);
    }
    const bool all_answered = answers_.size() + config_.votes(self()) == config_.members.size();
    return all_answered && (missing.size() == 1 || !is_majority(config_, missing));
}

void Voter::replace_lost_hard_state(const char* by) {
    hard_state_.lost = false;
    hard_state_.promised = std::max(hard_state_.promised, log_.end.position.epoch);
    if (token_ && token_->epoch() < hard_state_.promised) token_.reset();
    if (token_) hard_state_.promised = token_->epoch();
    highest_seen_ = std::max(highest_seen_, hard_state_.promised);
    // The voter may have promised a lease just before it lost the hard state.
    withhold_until_ = std::max(withhold_until_, now_ + timing_.promise);
    promised_serial_ = policy_serial_ = persist();
    act(action::Report{std::string("the lost ballot is replaced by ") + by});
}

// No candidate can have asked yet for an epoch of a generation that nobody has begun. So a promise
// of such an epoch keeps every promise that the voter may have forgotten.
Status Voter::take_word(const OperatorWord& word) {
    const Epoch known = std::max({word.seen, highest_seen_, log_.end.position.epoch});
    const std::optional<Epoch> fresh = forced_epoch(known, word.nonce);
    if (!fresh) return refused("there is no higher epoch left");
    if (word.log_counts) hard_state_.suspect = false;
    if (hard_state_.lost) {
        hard_state_.promised = std::max(hard_state_.promised, *fresh);
        replace_lost_hard_state("an operator's word");
    } else {
        persist();
    }
    return ok_status();
}

// ---- suspect

void Voter::ask_for_end() {
    clear_suspect();
    if (!hard_state_.suspect || now_ < ask_again_) return;
    ask_again_ = now_ + kVoterAsksEvery;
    if (token_ && token_->epoch() == hard_state_.promised && token_->leader() != self())
        send(token_->leader(), EndAsk{token_->epoch(), ask_nonce_});
}

// The leader's own log is the history of its epoch.
void Voter::on_own_barrier(Position barrier) {
    if (!token_ || token_->leader() != self()) return;
    wanted_end_ = {token_->epoch(), barrier.lsn};
    clear_suspect();
}

void Voter::on_end_answer(const NodeKey& from, const EndAnswer& reply) {
    if (reply.nonce != ask_nonce_ || !token_ || token_->leader() != from) return;
    if (reply.epoch != token_->epoch()) return;
    wanted_end_ = {reply.epoch, reply.end};
    clear_suspect();
}

// This log ends in the leader's epoch, so it is a prefix of the leader's log. It is synced as far
// as the leader's log went after this voter's start, so it again has all records that it had lost.
void Voter::clear_suspect() {
    const bool whole = wanted_end_.epoch == hard_state_.promised && wanted_end_.epoch > Epoch(0) &&
                       log_.end.position.epoch == wanted_end_.epoch &&
                       log_.durable >= wanted_end_.lsn;
    if (!hard_state_.suspect || hard_state_.lost || !(whole || is_witness())) return;
    hard_state_.suspect = false;
    persist();
}

// ---- queries

bool Voter::electable() const {
    return counts_as_data() && !me()->nofailover && !pause_excludes(hard_state_.policy);
}

// During a pause only the last leader or its named successor is elected.
bool Voter::pause_excludes(const Policy& policy) const {
    if (!policy.paused || policy.id < resumed_) return false;
    return !token_ || (token_->leader() != self() && !is_successor(self()));
}

// The newest elected leader has named this node in its release.
bool Voter::is_successor(const NodeKey& node) const {
    return !config_.manual() && token_ && release_ && release_->epoch == token_->epoch() &&
           release_->successor == node && !node.is_zero();
}

Instant Voter::campaign_after() const {
    Instant after = std::max(withhold_until_, promise_ends_for(self(), nullptr));
    if (patience_for_ != self()) after = std::max(after, patience_until_);
    // A node that has just released an epoch lets the others go first.
    if (release_ && release_->leader == self() && release_->epoch == hard_state_.promised) {
        after = std::max(
            after, released_at_ +
                       (release_->successor.is_zero() ? timing_.promise : timing_.handover_window));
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
    return std::min(hard_state_.suspect ? ask_again_ : next_promise_ask(), persist_at_);
}

}  // namespace tanist::failover
