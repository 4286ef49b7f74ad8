#include "failover/core/node.h"

#include <cassert>
#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/mutation.h"
#include "replicator/base/choice.h"

namespace tanist::failover {

const char* to_string(NodeRole role) {
    constexpr std::array kRoles = {"replica", "candidate", "primary", "witness", "stopped"};
    return name_in(kRoles, role);
}

namespace {

constexpr const char* kOutranked = "a later generation has other voters";

template <class... Handlers>
struct OneOf : Handlers... {
    using Handlers::operator()...;
};
template <class... Handlers>
OneOf(Handlers...) -> OneOf<Handlers...>;

const Config& config_in_force(const NodeStart& start) {
    const Config& stored = start.voter.hard_state.config;
    const bool newer =
        start.voter.condition == HardStateCondition::good && stored.id > start.config.id;
    return newer ? stored : start.config;
}

}  // namespace

Node::Node(const NodeStart& start, const Signer& signer, Instant now, Actions& out)
    : NodeState{{config_in_force(start), signer, start.log, now}},
      NodePart(shared),
      voter_(context_, start.voter, start.seed),
      candidate_(context_, voter_, start.seed + 1),
      leader_(context_, voter_, start.seed + 2) {
    if (start.degrade_after) context_.degrade_after = *start.degrade_after;
    if (config_.authority())
        authority_.emplace(context_, voter_, candidate_, leader_, start.seed + 3);
    if (authority_ && start.series) authority_->go_on_with(*start.series);
    // With leases, a restart never restores the primary's role. Only a new grant gives it.
    act(action::SetGate{Gate{GateState::closed, voter_.promised(), Instant{0}}});
    if (config_.manual() && start.leads != Epoch(0) && start.leads >= voter_.promised()) {
        voter_.on_greeted(start.leads, self());
        leader_.resume(start.leads);
    }
    settle();
    out = std::exchange(context_.out, {});
}

Actions Node::step(const Event& event, Instant now) {
    assert(now >= now_);
    context_.now = now;
    if (stopped_) return {};
    handle(event);
    if (!stopped_) {
        maintain();
        settle();
        voter_.check_invariants();
        leader_.check_invariants();
    }
    return std::exchange(context_.out, {});
}

// A release may be lost, as on the way to a node that has just restarted. With manual failover no
// election makes up for that, so it is repeated without a limit.
void Node::repeat_release() {
    if (now_ < release_again_) return;
    const ReleaseCert& cert = *voter_.release();
    const bool waits = cert.epoch == voter_.promised() && cert.leader == self() &&
                       (config_.manual() || now_ < voter_.campaign_after());
    release_again_ = waits ? now_ + timing_.round : Instant{INT64_MAX};
    if (waits) send(cert.successor, Release{cert});
}

// A voter holds other candidates back only for some rounds after a request. The token takes several
// syncs, so its winner goes on asking. A disk that hangs delays the others only for a lease.
void Node::repeat_vote_ask() {
    if (!won_ || now_ < ask_again_) return;
    const bool asks = !config_.manual() && now_ < won_at_ + timing_.lease;
    ask_again_ = asks ? now_ + timing_.round : Instant{INT64_MAX};
    if (!asks) return;
    const VoteAsk ask{.terms = won_->terms, .release = won_->release, .order = won_->order};
    for (const Grant& grant : won_->grants) {
        if (grant.voter != self() && !is_authority(grant.voter)) send(grant.voter, ask);
    }
}

void Node::maintain() {
    repeat_release();
    repeat_vote_ask();
    voter_.on_tick();
    leader_.on_tick();
    if (leader_.active() || won_) {
        candidate_.stop();
    } else {
        candidate_.on_tick();
    }
}

// An action of the voter, candidate or leader may end another role of this node. Messages of the
// node to itself are delivered at once.
void Node::settle() {
    do {
        leader_.yield_to(voter_.promised());
        if (auto token = candidate_.take_token(); token && voter_.adopt(*token)) {
            won_ = token;
            won_at_ = now_;
            ask_again_ = now_ + timing_.round;
            voter_.expect_leader(self());  // its own voter gets no repeated request
        }
        if (won_ && voter_.promised() > won_->epoch()) won_.reset();
        // The token is durable before it is used.
        if (won_ && voter_.durable(voter_.hard_state().serial))
            leader_.begin(*std::exchange(won_, std::nullopt));
        const auto& token = voter_.token();
        if (token && token->epoch() > followed_) {
            followed_ = token->epoch();
            // After a rotation, the stored token names the former key of a node that stands again.
            if (token->leader() != self() && config_.find(token->leader()) != nullptr) {
                candidate_.stop();
                // A list of a later epoch shows that this token's term is over.
                if (token->epoch() >= config_.id.epoch) voter_.expect_leader(token->leader());
                act(action::Follow{*token});
            }
        }
    } while (deliver_locally());
}

std::vector<Message> Node::take_messages_to(const NodeKey& to) {
    std::vector<Message> taken;
    std::erase_if(context_.out, [&](const Action& action) {
        const auto* send = std::get_if<action::Send>(&action);
        if (send != nullptr && send->to == to) taken.push_back(send->message);
        return send != nullptr && send->to == to;
    });
    return taken;
}

// Delivers the messages of this node to itself, or else those to its authority and the replies.
bool Node::deliver_locally() {
    const std::vector<Message> own = take_messages_to(self());
    for (const Message& message : own) receive(self(), message);
    if (!own.empty() || !authority_) return !own.empty();
    for (const Message& message : take_messages_to(authority_->key()))
        authority_->on_message(message);
    std::vector<Message> replies = authority_->take_replies();
    if (replies.empty()) {
        authority_->on_tick();
        replies = authority_->take_replies();
    }
    for (const Message& reply : replies) receive(authority_->key(), reply);
    return !replies.empty();
}

// ---- events

void Node::handle(const Event& event) {
    const OneOf handlers{
        [](const event::Tick&) {},
        [&](const event::Received& e) {
            if (e.from != self() && config_.votes(e.from) && !is_authority(e.from))
                receive(e.from, e.message);
        },
        [&](const event::Persisted& e) { voter_.on_persisted(e.serial); },
        [&](const event::PersistFailed& e) { halt(e.reason); },
        [&](const event::LogMoved& e) {
            if (e.log.durable > log_.durable) context_.progress = now_;
            context_.log = e.log;
            leader_.on_log_moved();
        },
        [&](const event::Progress&) { context_.progress = now_; },
        [&](const event::Acknowledged& e) { leader_.on_acknowledged(e); },
        [&](const event::BarrierAppended& e) { leader_.on_barrier_appended(e.at.position); },
        [&](const event::MayStand& e) { context_.stands = e.may; },
        [&](const event::Outranked&) { leader_.step_down(kOutranked); },
        [&](const event::Greeted& e) { voter_.on_greeted(e.epoch, e.leader); },
        [&](const event::Drained&) { leader_.on_drained(); },
        [&](const event::AppGone&) { leader_.on_app_gone(); },
        [&](const event::CleanStop&) {
            leader_.step_down("it is being stopped");
            voter_.persist();  // a witness has its newest watermark only in memory
        },
        [&](const event::AnnounceList& e) { leader_.announce_list(e.epoch, e.attempt); },
        [&](const event::WithdrawList&) { leader_.withdraw_list(); },
        [&](const event::SwitchOver& e) { report(leader_.switch_over_to(e.to), "switchover"); },
        [&](const event::Promote& e) { report(promote(e.order), "promotion"); },
        [&](const event::Pause& e) { report(leader_.set_paused(e.paused), "pause"); },
        [&](const event::Recover& e) {
            report(leader_.active() ? refused("it is the primary") : voter_.take_word(e.word),
                   "recovery");
        },
        [&](const event::AuthorityAnswered& e) { authority_->on_answer(e); }};
    std::visit(handlers, event);
}

void Node::halt(const std::string& reason) {
    leader_.step_down("the ballot cannot be written: " + reason);
    act(action::Report{"ALARM: stopped, the ballot cannot be written: " + reason,
                       action::Report::alarm});
    stopped_ = true;
}

Status Node::promote(const OperatorCert& order) {
    TANIST_TRY(verify(order, config_, context_.signer));
    if (order.target != self()) return Error{Errc::invalid, "the order names another node"};
    if (leader_.active()) return refused("it is the primary");
    candidate_.campaign_with(order);
    return ok_status();
}

void Node::report(const Status& status, const char* what) {
    if (status.ok()) return;
    act(action::Report{std::string(what) + " refused: " + status.error().message,
                       action::Report::refusal});
}

// ---- messages

// The voters that a forced promotion left out may be a majority of their old config. If they knew
// an epoch of the new generation, they could count past it and replace its history. So a node
// learns such an epoch only after the config.
bool Node::was_forced_since(const ConfigId& theirs) const {
    return is_of_later_generation(theirs.epoch, config_.id.epoch) &&
           !mutant(Mutation::epoch_before_config);
}

void Node::receive(const NodeKey& from, const Message& message) {
    const OneOf handlers{
        [&](const Renew& m) {
            candidate_.on_end_seen(from, m.end);
            voter_.on_renew(from, m);
        },
        [&](const RenewAck& m) { leader_.on_renew_ack(from, m); },
        [&](const VoteAsk& m) {
            if (was_forced_since(m.terms.config) || !voter_.is_plausible(m.terms.epoch)) return;
            candidate_.on_end_seen(from, m.terms.base.position);
            if (m.pre && from != self()) leader_.on_pre_vote(from);
            voter_.on_vote_ask(from, m);
        },
        [&](const PreGrant& m) {
            voter_.saw(m.promised);
            candidate_.on_pre_grant(from, m);
        },
        [&](const VoteGrant& m) { candidate_.on_grant(from, m); },
        [&](const Refuse& m) { on_refuse(from, m); },
        [&](const Announce& m) {
            const auto& newest = voter_.token();
            if (!voter_.adopt(m.token) && newest && newest->epoch() > m.token.epoch())
                send(from, Announce{*newest});
        },
        [&](const PolicyStore& m) { voter_.on_policy_store(from, m); },
        [&](const PolicyStored& m) { leader_.on_policy_stored(from, m); },
        [&](const Release& m) { on_release(from, m.cert); },
        [&](const PromiseAsk& m) { voter_.on_promise_ask(from, m); },
        [&](const PromiseAnswer& m) {
            voter_.on_promise_answer(from, m);
            leader_.on_promise_answer(from, m);
        },
        [&](const EndAsk& m) { leader_.on_end_ask(from, m); },
        [&](const EndAnswer& m) { voter_.on_end_answer(from, m); }};
    const auto take_plausible = [&](const auto& m) {
        if constexpr (requires { m.promised; }) {
            if (!voter_.is_plausible(m.promised)) return;
        }
        handlers(m);
    };
    const auto* refuse = std::get_if<Refuse>(&message);
    if (refuse != nullptr && refuse->token) static_cast<void>(voter_.adopt(*refuse->token));
    std::visit(take_plausible, message);
}

void Node::on_refuse(const NodeKey& from, const Refuse& m) {
    if (leader_.active() && m.promised > leader_.epoch() && !leader_.believes(from)) return;
    if (was_forced_since(m.config) && m.reason != RefuseReason::need_token) {
        if (m.promised > leader_.epoch()) leader_.step_down(kOutranked);
        return;
    }
    candidate_.on_end_seen(from, m.end);
    if (m.reason == RefuseReason::need_token) return leader_.on_need_token(from);
    voter_.saw(m.promised);
    leader_.yield_to(m.promised);
    candidate_.on_refuse(from, m);
}

void Node::on_release(const NodeKey& from, const ReleaseCert& cert) {
    if (from == self() && cert.epoch == leader_.epoch()) leader_.on_released();
    voter_.on_release(cert);
    const auto& known = voter_.release();
    if (!known || known->epoch != cert.epoch || known->epoch != voter_.promised()) return;
    const bool own = known->leader == self();
    if (own && (config_.manual() || !known->successor.is_zero()))
        release_again_ = now_ + timing_.round;
    // A primary with a member list of format 1 knows no key of a plain successor, and sends the
    // release only to that node.
    const bool unnamed = config_.manual() && known->successor.is_zero() && from == known->leader;
    const bool mine = known->successor == self() || unnamed;
    if (mine && !won_ && !leader_.active()) candidate_.take_over();
}

// ---- queries

std::optional<AuthoritySeries> Node::series() const {
    return authority_ ? authority_->series() : std::nullopt;
}

Instant Node::deadline() const {
    if (stopped_) return Instant{INT64_MAX};
    Instant due = std::min({voter_.deadline(), leader_.deadline(), release_again_});
    if (!leader_.active()) due = std::min(due, won_ ? ask_again_ : candidate_.deadline());
    return authority_ ? std::min(due, authority_->deadline()) : due;
}

NodeView Node::view() const {
    NodeView view;
    view.role = stopped_                                     ? NodeRole::stopped
                : leader_.active()                           ? NodeRole::primary
                : is_witness()                               ? NodeRole::witness
                : candidate_.phase() != CandidatePhase::idle ? NodeRole::candidate
                                                             : NodeRole::replica;
    view.promised = voter_.promised();
    view.token = voter_.token();
    view.gate = leader_.gate();
    view.leader = leader_.phase();
    view.candidate = candidate_.phase();
    view.policy = leader_.active() ? leader_.policy() : voter_.hard_state().policy;
    if (is_witness()) view.watermark = voter_.hard_state().commit_hint;
    view.lease_until = leader_.lease_until();
    view.promise_until = voter_.promise_until();
    view.order_patience = candidate_.order_patience();
    view.withholds_until = voter_.withholds_until();
    view.withholds_release = leader_.withholds_release();
    view.progress = context_.progress;
    view.announced = leader_.announced();
    view.may_have_rival = leader_.may_have_rival();
    view.is_new_leader = leader_.is_new();
    view.suspect_voters = leader_.suspects();
    if (leader_.active()) view.unanswering_voters = leader_.unanswering();
    view.voters_not_storing = leader_.not_storing();
    view.changes_pause = leader_.changes_pause();
    view.suspect = voter_.hard_state().suspect;
    view.lost_hard_state = voter_.hard_state().lost;
    if (!leader_.active()) view.refusals = candidate_.refusals();
    if (authority_) view.authority = authority_->view();
    return view;
}

}  // namespace tanist::failover
