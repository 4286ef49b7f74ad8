#include "failover/core/authority_voter.h"

#include "failover/core/values/mutation.h"

namespace tanist::failover {
namespace {

constexpr Nanos kTroubleReadEvery = std::chrono::seconds(2);
constexpr uint64_t kFirstWritesMax = 3;

bool is_older(const AuthorityRecord& a, const AuthorityRecord& b) {
    return std::pair(a.promised, a.policy.id) < std::pair(b.promised, b.policy.id);
}

void keep_newer(Policy& kept, const Policy& other) {
    if (other.id > kept.id) kept = other;
}

}  // namespace

AuthorityVoter::AuthorityVoter(NodeContext& context, const Voter& voter, const Candidate& candidate,
                               const Leader& leader, uint64_t seed)
    : NodePart(context),
      voter_(voter),
      candidate_(candidate),
      leader_(leader),
      key_(config_.authority()->node),
      writer_(Dice(seed).next()) {
    newest_.group = config_.group;
    newest_.policy = configured_policy(config_);
}

std::optional<AuthoritySeries> AuthorityVoter::series() const {
    if (!series_) return std::nullopt;
    return AuthoritySeries{key_,
                           writer_,
                           serial_,
                           series_->last_serial,
                           series_->counts_from,
                           series_->last_sent,
                           foreign_at_};
}

// The first read ends the series if the record is no longer this writer's.
void AuthorityVoter::go_on_with(const AuthoritySeries& series) {
    if (series.authority != key_) return;
    writer_ = series.writer;
    serial_ = series.serial;
    foreign_at_ = series.foreign_at;
    series_ = Series{series.counts_from, series.last_sent, series.last_serial, {}};
}

// ---- the rules of a witness

bool AuthorityVoter::is_lost() const { return !record_ || is_older(*record_, newest_); }

// Not a safety rule: a write would break the series of a live node.
bool AuthorityVoter::serves_another() const {
    return record_ && record_->in_use && record_->writer != writer_ &&
           now_ < foreign_at_ + timing_.lease;
}

// This node's own voter checks G1 and the certificates. Rule 3 stands for G4 and G5.
std::optional<RefuseReason> AuthorityVoter::judge(const VoteAsk& ask) const {
    if (is_lost()) return RefuseReason::lost_hard_state;
    const GrantTerms& terms = ask.terms;
    const AuthorityRecord& record = *record_;
    const bool holds = record.holder == terms.candidate;
    const bool again = holds && terms.epoch == record.promised;
    const bool overtaken = terms.kind == VoteKind::handover && ask.release->epoch < record.promised;
    if (serves_another()) return RefuseReason::lease;
    if (!again && (terms.epoch <= record.promised || overtaken)) return RefuseReason::stale;
    if (terms.config < record.config) return RefuseReason::config;
    const bool unasked = is_unasked(terms.kind);
    // The authority may have missed the end of a pause.
    const bool paused = record.policy.paused && record.policy.id > voter_.hard_state().policy.id;
    if (unasked && paused && !holds) return RefuseReason::paused;
    const Position base = terms.base.position;
    if (base < record.base) return RefuseReason::log;
    const uint64_t lag = record.end.value - std::min(record.end, base.lsn).value;
    if (terms.kind == VoteKind::lossy && lag > config_.lag_max_on_failover) {
        return RefuseReason::lag;
    }
    return std::nullopt;
}

void AuthorityVoter::on_message(const Message& message) {
    if (const auto* renew = std::get_if<Renew>(&message)) renew_ = *renew;
    if (const auto* store = std::get_if<PolicyStore>(&message)) store_ = *store;
    if (const auto* ask = std::get_if<PromiseAsk>(&message)) promise_ask_ = *ask;
    if (const auto* announce = std::get_if<Announce>(&message)) {
        elected_under_ = newest_policy(announce->token, config_);
    }
    if (const auto* ask = std::get_if<VoteAsk>(&message)) {
        ask_ = *ask;
        if (is_fresh()) answer_from_memory(*ask);
    }
}

// Refusals and pre-votes bind nobody, so they need no request.
void AuthorityVoter::answer_from_memory(const VoteAsk& ask) {
    if (const std::optional<RefuseReason> reason = judge(ask)) {
        refuse(ask.terms.epoch, ask.terms.nonce, ask.pre, *reason);
    } else if (ask.pre && has_vote(now_)) {
        replies_.push_back(
            PreGrant{ask.terms.epoch, ask.terms.nonce, false, record_->policy, record_->promised});
    }
}

void AuthorityVoter::refuse(Epoch epoch, uint64_t nonce, bool pre, RefuseReason reason) {
    replies_.push_back(
        Refuse{epoch, nonce, pre, reason, newest_.promised, {}, newest_.config, {}, {}});
}

// ---- when to ask

// A follower begins its series before its promise ends, so that the two waits overlap. A candidate
// that cannot win leaves the record to the others.
bool AuthorityVoter::needs_vote() {
    if (leads()) {
        needed_until_ = kLongAgo;
        std::vector<NodeKey> recent =
            leader_.renewing(now_ + (timing_.lease - 2 * timing_.heartbeat));
        std::erase(recent, key_);
        recent.push_back(self());
        return !is_majority(config_, recent) && leader_.may_get_lease_with(key_);
    }
    const std::optional<Promise>& promise = voter_.promise();
    const bool follows = promise && promise->leader != self() && now_ < promise->until;
    const Instant missed = voter_.heard_leader() + timing_.lease / 2;
    if (follows && now_ < missed) {
        needed_until_ = kLongAgo;
        due_ = missed;
        failed_writes_ = 0;  // no later write would end this count
    }
    const bool decides =
        ask_ && !judge(*ask_) && candidate_.would_win_with({key_, false, record_->policy, {}});
    if (decides || (follows && now_ >= missed && voter_.electable())) {
        needed_until_ = now_ + timing_.lease;
    }
    return now_ < needed_until_;
}

// Rule 5. A leader has priority over candidates, until its series have broken too often.
bool AuthorityVoter::may_write() const {
    if (!current_ || (leads() && newest_.promised > leader_.epoch())) return false;
    if (has_lease(now_)) return true;
    if (!is_fresh() || is_lost() || now_ < rests_until_) return false;
    return !serves_another() || (leads() && first_writes_ < kFirstWritesMax);
}

bool AuthorityVoter::is_outdated() const {
    return is_lost() || record_->in_use || record_->promised < leader_.epoch() ||
           record_->policy.id < voter_.durable_policy().id;
}

// Whether this node waits for the next write. A renewal can wait for the one after it, if the lease
// lasts that long.
bool AuthorityVoter::has_news() const {
    if (!series_ || renew_ || store_) return true;
    if (ask_ && !ask_->pre && has_vote(now_) && !judge(*ask_)) return true;
    const std::vector<Message>& waiting = series_->unconfirmed;
    if (waiting.empty()) return false;
    return !std::holds_alternative<RenewAck>(waiting.back()) ||
           !has_lease(now_ + 2 * timing_.lease / 3);
}

Nanos AuthorityVoter::read_interval(bool watches) const {
    if (!current_ && failures_ <= 1) return timing_.round / 2;
    if (watches) return current_ ? timing_.lease / 3 : timing_.heartbeat;
    if (!current_ || is_lost()) return kTroubleReadEvery;
    return idle_read_interval(config_);
}

void AuthorityVoter::on_tick() {
    const CandidatePhase phase = candidate_.phase();
    if (phase != CandidatePhase::asking && phase != CandidatePhase::voting) ask_.reset();
    if (renew_ && (!leads() || renew_->epoch != leader_.epoch())) renew_.reset();
    if (store_ && (!leads() || store_->epoch != leader_.epoch())) store_.reset();
    due_ = Instant{INT64_MAX};
    const bool needed = needs_vote();
    if (has_lease(now_) || !needed) first_writes_ = 0;
    if (needed && renew_ && newest_.promised > renew_->epoch) {
        refuse(std::exchange(renew_, {})->epoch, 0, false, RefuseReason::stale);
    }
    if (request_ || (is_witness() && !promise_ask_)) return;
    const bool confirms = leads() && series_ && !series_->unconfirmed.empty();
    // After failed writes, only another write shows that the authority would vote again.
    const bool corrects = has_lease(now_) && (is_outdated() || failed_writes_ > 1);
    const bool writes = (needed || store_ || confirms || corrects) && may_write();
    const bool leaderless = now_ >= voter_.heard_leader() + timing_.lease / 2;
    Nanos interval = read_interval(needed || leaderless || ask_ || promise_ask_);
    if (writes) interval = has_news() ? Nanos(0) : 3 * timing_.heartbeat / 2;
    if (writes && failed_writes_ > 1) interval = needed ? timing_.heartbeat : kTroubleReadEvery;
    if (now_ < sent_ + interval) {
        due_ = std::min(due_, sent_ + interval);
        return;
    }
    request_ = writes ? next_write(needed) : Request{{}, {}, std::exchange(promise_ask_, {})};
    sent_ = now_;
    act(action::AskAuthority{request_->write});
}

AuthorityVoter::Request AuthorityVoter::next_write(bool needed) {
    Request request{is_lost() ? newest_ : *record_, {}, {}};
    AuthorityRecord& next = *request.write;
    next.in_use = needed;
    next.writer = writer_;
    next.serial = ++serial_;
    const bool votes = !leads() && ask_ && !ask_->pre && has_vote(now_) && !judge(*ask_);
    if (!votes && !leads()) return request;
    next.promised = votes ? ask_->terms.epoch : leader_.epoch();
    next.holder = self();
    next.config = config_.id;
    if (votes) {
        Grant grant{key_, false, next.policy, {}};
        grant.signature = context_.signer.sign(signed_bytes(ask_->terms, grant));
        request.replies.push_back(VoteGrant{next.promised, ask_->terms.nonce, grant});
        return request;
    }
    next.base = std::max(next.base, leader_.shared_watermark());
    next.end = log_.end.position.lsn;
    keep_newer(next.policy, elected_under_);
    keep_newer(next.policy, voter_.durable_policy());  // see Leader::asked_to_store()
    if (const auto renew = std::exchange(renew_, {}); renew && needed) {
        request.replies.push_back(RenewAck{renew->epoch, renew->sent, next.promised});
    }
    if (const auto store = std::exchange(store_, {})) {
        keep_newer(next.policy, store->policy);
        request.replies.push_back(PolicyStored{store->epoch, next.policy.id});
    }
    return request;
}

// ---- answers

void AuthorityVoter::on_answer(const AuthorityAnswer& answer) {
    Request request = *std::exchange(request_, {});
    current_ = answer.done;
    failures_ = answer.done ? 0 : failures_ + 1;
    if (request.write) failed_writes_ = answer.done ? 0 : failed_writes_ + 1;
    if (!answer.done) return;
    seen_at_ = now_;
    if (request.write) return on_written(std::move(request));
    on_read(answer.read);
    if (request.promise_ask) {
        replies_.push_back(
            PromiseAnswer{request.promise_ask->nonce, newest_.promised, newest_.policy, is_lost()});
    }
}

// A write without an answer does not end the series, whether it happened or not.
void AuthorityVoter::on_read(const std::optional<AuthorityRecord>& read) {
    const bool own = read && read->writer == writer_;
    if (read && !own && read != record_) foreign_at_ = now_;
    if (own && read != record_ && !is_series_alive()) count_first_write();
    if (series_ && (!own || read->serial < series_->last_serial)) series_.reset();
    record_ = read;
    if (!is_lost()) newest_ = *read;
    // A leader writes its epoch at once. If that is missing, its address may lead to another
    // record.
    const std::optional<Promise>& promise = voter_.promise();
    if (promise && !leads() && now_ < voter_.heard_leader() + timing_.lease / 2 &&
        voter_.leader_end().epoch == promise->epoch) {
        newest_.promised = std::max(newest_.promised, promise->epoch);
    }
}

// Rules 3 and 6. An order shortens nothing, because an operator may give it to a copy, too.
Nanos AuthorityVoter::series_wait() const {
    return timing_.promise + (leads() ? Nanos(0) : candidate_.wait_as_copy());
}

// If answers are slow or lost, each series breaks, and its writes only keep the others from the
// record. The rest is long enough for another node to begin its series.
void AuthorityVoter::count_first_write() {
    if (++first_writes_ % kFirstWritesMax == 0) rests_until_ = now_ + 2 * timing_.lease;
}

// Rules 3 and 4.
void AuthorityVoter::on_written(Request request) {
    if (is_series_alive() || (series_ && mutant(Mutation::series_gap))) {
        replies_ = std::exchange(series_->unconfirmed, {});
        if (!is_lost()) newest_ = *record_;
    } else {
        count_first_write();
        series_ = Series{};
        series_->counts_from = mutant(Mutation::series_no_wait) ? now_ : now_ + series_wait();
    }
    if (has_lease(now_) && sent_ >= foreign_at_ + timing_.promise) series_->counts_from = sent_;
    series_->last_sent = sent_;
    series_->last_serial = request.write->serial;
    if (has_vote(sent_)) series_->unconfirmed = std::move(request.replies);
    if (mutant(Mutation::write_unconfirmed)) replies_ = std::exchange(series_->unconfirmed, {});
    record_ = request.write;
}

AuthorityView AuthorityVoter::view() const {
    AuthorityView view{record_, seen_at_ != kLongAgo && is_lost(), serves_another(), false};
    if (failures_ > 1 || failed_writes_ > 1 || is_lost() || view.serves_another) return view;
    if (me() == nullptr || me()->nofailover) return view;
    Policy policy = record_->policy;
    keep_newer(policy, voter_.hard_state().policy);
    view.would_elect = record_->base <= log_.end.position && policy.k >= config_.sync_k;
    return view;
}

}  // namespace tanist::failover
