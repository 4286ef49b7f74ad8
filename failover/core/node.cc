#include "failover/core/node.h"

#include <cassert>
#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/mutation.h"

namespace tanist::failover {

const char* to_string(NodeRole role) {
    switch (role) {
        case NodeRole::replica:
            return "replica";
        case NodeRole::candidate:
            return "candidate";
        case NodeRole::primary:
            return "primary";
        case NodeRole::witness:
            return "witness";
        case NodeRole::stopped:
            return "stopped";
    }
    return "?";
}

namespace {

NodeContext node_context_of(const NodeStart& start, const Signer& signer, Instant now) {
    const Config& stored = start.voter.hard_state.config;
    const bool newer =
        start.voter.condition == HardStateCondition::good && stored.id > start.config.id;
    return NodeContext{newer ? stored : start.config, signer, start.log, now};
}

}  // namespace

Node::Node(const NodeStart& start, const Signer& signer, Instant now, Actions& out)
    : node_context_(node_context_of(start, signer, now)),
      voter_(node_context_, start.voter, now, start.seed, out_),
      candidate_(node_context_, voter_, start.seed + 1),
      leader_(node_context_, voter_, start.seed + 2),
      now_(now) {
    if (node_context_.config.authority()) {
        authority_.emplace(node_context_, voter_, candidate_, leader_, start.seed + 3);
    }
    // With leases, a restart never restores the primary's role. Only a new grant gives it.
    out_.push_back(action::SetGate{Gate{GateState::closed, voter_.promised(), Instant{0}}});
    if (config().manual() && start.leads != Epoch(0) && start.leads >= voter_.promised()) {
        voter_.on_greeted(start.leads, signer.self(), out_);
        leader_.resume(start.leads, now, out_);
    }
    settle();
    out = std::exchange(out_, {});
}

Actions Node::step(const Event& event, Instant now) {
    assert(now >= now_);
    now_ = now;
    if (stopped_) return {};
    std::visit([&](const auto& e) { on(e); }, event);
    if (!stopped_) {
        maintain();
        settle();
        check_invariants();
    }
    return std::exchange(out_, {});
}

// With manual failover no election makes up for a release that was lost on its way.
void Node::repeat_release() {
    if (now_ < release_again_) return;
    const ReleaseCert& cert = *voter_.release();
    const bool waits = cert.epoch == voter_.promised() && cert.leader == node_context_.self();
    release_again_ = waits ? now_ + config().timing.round : Instant{INT64_MAX};
    if (waits) out_.push_back(action::Send{cert.successor, Release{cert}});
}

void Node::maintain() {
    repeat_release();
    voter_.on_tick(now_, out_);
    leader_.on_tick(now_, out_);
    if (leader_.active() || won_) {
        candidate_.stop();
    } else {
        candidate_.on_tick(now_, out_);
    }
}

// An action of the voter, candidate or leader may end another role of this node. Messages of the
// node to itself are delivered at once.
void Node::settle() {
    do {
        if (leader_.active() && voter_.promised() > leader_.epoch()) {
            leader_.step_down("epoch " + std::to_string(voter_.promised().value) + " was promised",
                              out_);
        }
        if (std::optional<Token> token = candidate_.take_token()) {
            if (voter_.adopt(*token, out_).ok()) {
                won_ = std::move(token);
                token_serial_ = voter_.hard_state().serial;
            }
        }
        if (won_ && voter_.promised() > won_->epoch()) won_.reset();
        // The token is durable before it is used.
        if (won_ && voter_.durable(token_serial_)) {
            const Token token = *std::exchange(won_, std::nullopt);
            leader_.begin(token, now_, out_);
        }
        const auto& token = voter_.token();
        if (token && token->epoch() > followed_) {
            followed_ = token->epoch();
            if (token->leader() != node_context_.self()) {
                candidate_.stop();
                voter_.expect_leader(token->leader(), now_);
                out_.push_back(action::Follow{*token});
            }
        }
    } while (deliver_to_self() || deliver_to_authority());
}

// Moves the messages to this node out of the actions, and delivers those that need not wait.
bool Node::deliver_to_self() {
    const NodeKey self = node_context_.self();
    for (auto action = out_.begin(); action != out_.end();) {
        auto* send = std::get_if<action::Send>(&*action);
        auto* after = std::get_if<action::SendAfterPersist>(&*action);
        const size_t before = own_.size();
        if (send != nullptr && send->to == self)
            own_.push_back({0, self, std::move(send->message)});
        if (after != nullptr && after->to == self) own_.push_back(std::move(*after));
        action = own_.size() > before ? out_.erase(action) : action + 1;
    }
    bool heard = false;
    for (size_t i = 0; i < own_.size();) {
        if (!voter_.durable(own_[i].serial)) {
            ++i;
            continue;
        }
        const Message message = std::move(own_[i].message);
        own_.erase(own_.begin() + static_cast<std::ptrdiff_t>(i));
        receive(self, message);
        heard = true;
    }
    return heard;
}

// Delivers the messages to the authority. It needs none of those that wait for a hard state.
bool Node::deliver_to_authority() {
    if (!authority_) return false;
    for (Action& action : std::exchange(out_, {})) {
        const auto* send = std::get_if<action::Send>(&action);
        const auto* after = std::get_if<action::SendAfterPersist>(&action);
        if (send != nullptr && is_authority(send->to)) {
            authority_->on_message(send->message, now_);
        } else if (after == nullptr || !is_authority(after->to)) {
            out_.push_back(std::move(action));
        }
    }
    std::vector<Message> replies = authority_->take_replies();
    if (replies.empty()) {
        authority_->on_tick(now_, out_);
        replies = authority_->take_replies();
    }
    for (const Message& reply : replies) receive(authority_->key(), reply);
    return !replies.empty();
}

// ---- events

void Node::on(const event::Tick&) {}

void Node::on(const event::Received& event) {
    if (event.from == node_context_.self() || !node_context_.config.votes(event.from)) return;
    if (!is_authority(event.from)) receive(event.from, event.message);
}

void Node::on(const event::Persisted& event) {
    voter_.on_persisted(event.serial);
    leader_.on_persisted();
}

void Node::on(const event::PersistFailed& event) {
    leader_.step_down("the ballot cannot be written: " + event.reason, out_);
    out_.push_back(
        action::Report{"ALARM: stopped, the ballot cannot be written", action::Report::alarm});
    out_.push_back(action::SetGate{Gate{GateState::closed, voter_.promised(), Instant{0}}});
    stopped_ = true;
}

void Node::on(const event::LogMoved& event) {
    if (event.log.durable > node_context_.log.durable) node_context_.progress = now_;
    node_context_.log = event.log;
    leader_.on_log_moved(now_, out_);
}

void Node::on(const event::Progress&) { node_context_.progress = now_; }

void Node::on(const event::Acknowledged& event) {
    LogState log;
    log.end.position.lsn = event.received;
    log.durable = event.durable;
    log.applied = event.applied;
    leader_.on_acknowledged(event.from, event.epoch, log, now_, out_);
}

void Node::on(const event::BarrierAppended& event) {
    if (leader_.active() && event.at.position.epoch == leader_.epoch()) {
        voter_.on_own_barrier(event.at.position, out_);
    }
    leader_.on_barrier_appended(event.at, now_, out_);
}

void Node::on(const event::Drained&) { leader_.on_drained(now_, out_); }
void Node::on(const event::AppGone&) { leader_.on_app_gone(out_); }

void Node::on(const event::CleanStop&) {
    leader_.step_down("it is being stopped", out_);
    voter_.on_clean_stop(out_);
}

void Node::on(const event::SwitchOver& event) {
    report(leader_.switch_over_to(event.to, now_, out_), "switchover");
}

void Node::on(const event::Promote& event) {
    const OperatorCert& order = event.order;
    Status status = verify(order, node_context_.config, node_context_.signer);
    if (status.ok() && order.target != node_context_.self()) {
        status = Error{Errc::invalid, "the order names another node"};
    }
    if (status.ok() && leader_.active()) status = Error{Errc::refused, "it is the primary"};
    report(status, "promotion");
    if (status.ok()) candidate_.campaign_with(order, now_, out_);
}

void Node::on(const event::Pause& event) {
    report(leader_.set_paused(event.paused, now_, out_), "pause");
}

void Node::on(const event::Recover& event) {
    Status taken = leader_.active() ? Error{Errc::refused, "it is the primary"}
                                    : voter_.take_word(event.word, now_, out_);
    report(taken, "recovery");
}

void Node::report(const Status& status, const char* what) {
    if (status.ok()) return;
    out_.push_back(action::Report{std::string(what) + " refused: " + status.error().message,
                                  action::Report::refusal});
}

// ---- messages

// The voters that a forced promotion left out may be a majority of their old config. If they knew
// an epoch of the new generation, they could count past it and replace its history. So a node
// learns such an epoch only after the config.
bool Node::was_forced_since(const ConfigId& theirs) const {
    return parts_of(theirs.epoch).generation > parts_of(config().id.epoch).generation &&
           !mutant(Mutation::epoch_before_config);
}

void Node::receive(const NodeKey& from, const Message& message) {
    const auto take_plausible = [&](const auto& m) {
        if constexpr (requires { m.promised; }) {
            if (!voter_.is_plausible(m.promised)) return;
        }
        take(from, m);
    };
    const auto* refuse = std::get_if<Refuse>(&message);
    if (refuse != nullptr && refuse->token) static_cast<void>(voter_.adopt(*refuse->token, out_));
    std::visit(take_plausible, message);
}

void Node::take(const NodeKey& from, const Renew& m) {
    candidate_.on_end_seen(from, m.end, now_);
    voter_.on_renew(from, m, now_, out_);
}

void Node::take(const NodeKey& from, const RenewAck& m) {
    leader_.on_renew_ack(from, m, now_, out_);
}

void Node::take(const NodeKey& from, const VoteAsk& m) {
    if (was_forced_since(m.terms.config) || !voter_.is_plausible(m.terms.epoch)) return;
    candidate_.on_end_seen(from, m.terms.base.position, now_);
    voter_.on_vote_ask(from, m, now_, out_);
}

void Node::take(const NodeKey& from, const PreGrant& m) {
    voter_.saw(m.promised);
    candidate_.on_pre_grant(from, m, now_, out_);
}

void Node::take(const NodeKey& from, const VoteGrant& m) {
    candidate_.on_grant(from, m, now_, out_);
}

void Node::take(const NodeKey& from, const Refuse& m) {
    if (leader_.active() && m.promised > leader_.epoch() && !leader_.believes(from, now_)) return;
    if (was_forced_since(m.config) && m.reason != RefuseReason::need_token) {
        if (m.promised > leader_.epoch())
            leader_.step_down("a later generation has other voters", out_);
        return;
    }
    candidate_.on_end_seen(from, m.end, now_);
    if (m.reason == RefuseReason::need_token) return leader_.on_need_token(from, out_);
    voter_.saw(m.promised);
    if (leader_.active() && m.promised > leader_.epoch()) {
        leader_.step_down("epoch " + std::to_string(m.promised.value) + " was promised", out_);
    }
    candidate_.on_refuse(from, m, now_);
}

void Node::take(const NodeKey& from, const Announce& m) {
    const Status adopted = voter_.adopt(m.token, out_);
    const auto& newest = voter_.token();
    if (!adopted.ok() && newest && newest->epoch() > m.token.epoch()) {
        out_.push_back(action::Send{from, Announce{*newest}});
    }
}

void Node::take(const NodeKey& from, const PolicyStore& m) {
    voter_.on_policy_store(from, m, out_);
}

void Node::take(const NodeKey& from, const PolicyStored& m) {
    leader_.on_policy_stored(from, m, now_, out_);
}

void Node::take(const NodeKey& from, const Release& m) {
    voter_.on_release(m.cert, now_);
    const auto& known = voter_.release();
    if (!known || known->epoch != m.cert.epoch || known->epoch != voter_.promised()) return;
    const bool own = known->leader == node_context_.self();
    if (config().manual() && own) release_again_ = now_ + config().timing.round;
    // A primary with a member list of format 1 knows no key of a plain successor, and sends the
    // release only to that node.
    const bool unnamed = config().manual() && known->successor.is_zero() && from == known->leader;
    const bool mine = known->successor == node_context_.self() || unnamed;
    if (mine && !won_ && !leader_.active()) candidate_.take_over(now_, out_);
}

void Node::take(const NodeKey& from, const PromiseAsk& m) { voter_.on_promise_ask(from, m, out_); }

void Node::take(const NodeKey& from, const PromiseTold& m) {
    voter_.on_promise_told(from, m, now_, out_);
}

void Node::take(const NodeKey& from, const EndAsk& m) {
    if (!leader_.active() || m.epoch != leader_.epoch()) return;
    const Lsn end = node_context_.log.end.position.lsn;
    out_.push_back(action::Send{from, EndTold{m.epoch, m.nonce, end}});
}

void Node::take(const NodeKey& from, const EndTold& m) { voter_.on_end_told(from, m, out_); }

// ---- queries

Instant Node::deadline() const {
    if (stopped_) return Instant{INT64_MAX};
    Instant due = std::min({voter_.deadline(), leader_.deadline(now_), release_again_});
    if (!leader_.active() && !won_) due = std::min(due, candidate_.deadline(now_));
    return authority_ ? std::min(due, authority_->deadline()) : due;
}

NodeView Node::view() const {
    NodeView view;
    view.role = stopped_                                     ? NodeRole::stopped
                : leader_.active()                           ? NodeRole::primary
                : node_context_.is_witness()                 ? NodeRole::witness
                : candidate_.phase() != CandidatePhase::idle ? NodeRole::candidate
                                                             : NodeRole::replica;
    view.promised = voter_.promised();
    view.token = voter_.token();
    if (leader_.active()) view.gate = leader_.gate();
    view.leader = leader_.phase();
    view.candidate = candidate_.phase();
    view.policy = leader_.active() ? leader_.policy() : voter_.hard_state().policy;
    view.committed = leader_.active() ? leader_.committed() : node_context_.log.committed;
    view.lease_until = leader_.lease_until();
    view.promise_until = voter_.promise_until();
    view.withholds_until = voter_.withholds_until();
    view.suspect = voter_.hard_state().suspect;
    view.lost_hard_state = voter_.hard_state().lost;
    if (!leader_.active()) view.refusals = candidate_.refusals();
    if (authority_) view.authority = authority_->view(now_);
    return view;
}

void Node::check_invariants() const {
    voter_.check_invariants();
    leader_.check_invariants();
    assert(own_.empty() || !voter_.durable(own_.front().serial) || own_.front().serial == 0);
}

}  // namespace tanist::failover
