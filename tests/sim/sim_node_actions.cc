// What the simulated node does when the protocol core wants something done.
#include <algorithm>
#include <functional>

#include "tests/sim/sim_node.h"
#include "tests/sim/world.h"

namespace tanist::sim {

using namespace failover;

void SimNode::perform(Actions&& actions) {
    const uint64_t incarnation = incarnation_;
    for (const Action& action : actions) {
        if (!up() || incarnation != incarnation_) return;
        std::visit([&](const auto& a) { perform(a); }, action);
    }
}

// ---- the hard state: one write at a time, the newest of those that wait goes next

void SimNode::perform(const action::Persist& a) {
    if (writing_) {
        std::optional<Token> token = a.token;
        if (!token && waiting_ && waiting_->token) token = waiting_->token;
        waiting_ = action::Persist{a.hard_state, token};
        return;
    }
    writing_ = a;
    begin_hard_state_write();
}

void SimNode::begin_hard_state_write() {
    const uint64_t incarnation = incarnation_;
    world_.at(world_.now() + world_.sync_time(*this),
              [this, incarnation] { hard_state_synced(incarnation); });
}

void SimNode::hard_state_synced(uint64_t incarnation) {
    if (!up() || incarnation != incarnation_) return;
    if (paused_) {
        held_work_.push_back([this, incarnation] { hard_state_synced(incarnation); });
        return;
    }
    disk_.hard_state.resize(kHardStateFileBytes, 0);
    const Bytes slot = encode_slot(writing_->hard_state);
    std::copy(slot.begin(), slot.end(),
              disk_.hard_state.begin() + next_slot_ * static_cast<long>(kHardStateSlotBytes));
    next_slot_ = 1 - next_slot_;
    if (writing_->token) disk_.token = writing_->token;
    disk_.member_before = true;
    const HardState durable = writing_->hard_state;
    writing_.reset();
    if (waiting_) {
        writing_ = std::exchange(waiting_, std::nullopt);
        begin_hard_state_write();
    }
    world_.oracle().on_hard_state_durable(number_, durable);
    world_.note(number_, "ballot", durable.serial, durable.promised.value);
    step(event::Persisted{durable.serial});
    if (usable() && holding_ == Epoch(0)) ack();
}

void SimNode::perform(const action::Send& a) {
    watch(a.message);
    world_.send(number_, number_of(a.to), a.message);
}

// What the checkers want to know about a message that leaves.
void SimNode::watch(const Message& message) {
    Oracle& oracle = world_.oracle();
    if (!is_consistent(message)) oracle.fail("DECODABLE", name_of(message));
    if (const auto* grant = std::get_if<VoteGrant>(&message)) {
        oracle.on_grant(number_, *grant, disk_.lacks);
    } else if (const auto* ask = std::get_if<VoteAsk>(&message)) {
        if (!ask->pre) oracle.on_asks(number_, ask->terms.nonce);
    } else if (const auto* release = std::get_if<Release>(&message)) {
        if (release->cert.leader == signer_.self()) {
            oracle.on_release_sent(number_, release->cert.epoch);
        }
    } else if (std::holds_alternative<Renew>(message)) {
        const Renew& renew = std::get<Renew>(message);
        oracle.on_leader_act(number_, renew.epoch, "renews");
        oracle.on_renewal(number_, clock_.at(world_.now()) - progress_);
    } else if (const auto* store = std::get_if<PolicyStore>(&message)) {
        const Policy& policy = store->policy;
        if (policy.k > policy_sent_k_ && !world_.swarm().disks_lie) {
            oracle.on_stronger_policy_sent(number_, policy, committed_.lsn, world_.facts());
        }
        policy_sent_k_ = policy.k;
    }
}

void SimNode::perform(const action::NotePromise& a) {
    disk_.promise = Promise{a.leader, a.epoch, a.until};
}

void SimNode::perform(const action::SetGate& a) { gate_ = a.gate; }

void SimNode::perform(const action::Report& a) {
    world_.note(number_, a.what.c_str(), 0, 0);
    if (a.what.rfind("ALARM", 0) == 0) world_.oracle().fail("T2 alarm", a.what);
}

void SimNode::perform(const action::AskAuthority& a) {
    world_.authority().ask(number_, authority_has_, a.write,
                           [this, a, incarnation = incarnation_](const AuthorityAnswer& answer) {
                               authority_answered(incarnation, a, answer);
                           });
}

void SimNode::authority_answered(uint64_t incarnation, const action::AskAuthority& asked,
                                 const AuthorityAnswer& answer) {
    if (!up() || incarnation != incarnation_) return;
    if (paused_) {
        held_work_.push_back([=, this] { authority_answered(incarnation, asked, answer); });
        return;
    }
    if (answer.done) authority_has_ = asked.write ? asked.write : answer.read;
    step(answer);
}

// ---- roles

void SimNode::perform(const action::BeginEpoch& a) {
    world_.oracle().on_token(a.token, node_->config(), disk_.log, signer_);
    if (disk_.log.end() != a.token.terms.base) {
        world_.oracle().fail("base", describe() + ": its log is not what its token says");
    }
    policy_sent_k_ = newest_policy(a.token, node_->config()).k;
    if (disk_.config.manual()) disk_.leads = a.token.epoch();
    disk_.led_from = a.token.terms.base.position.lsn;
    hold(a.token.epoch());
    append_barrier();
}

void SimNode::hold(Epoch epoch) {
    holding_ = epoch;
    draining_ = false;
    leader_ = -1;
    matched_ = Lsn(0);
    committed_ = {};
    waiting_clients_.clear();
    ships_.clear();
    for (int peer = 0; peer < world_.count(); ++peer) {
        ships_[peer].next = disk_.log.end().position.lsn.next();
        if (world_.swarm().config.members[static_cast<size_t>(peer)].witness || peer == number_) {
            ships_.erase(peer);
        }
    }
    world_.note(number_, "begin", holding_.value, disk_.log.end().position.lsn.value);
}

void SimNode::perform(const action::AppendBarrier&) {
    if (holding_ != Epoch(0)) append_barrier();
}

void SimNode::perform(const action::Committed& a) {
    if (holding_ == Epoch(0) || a.watermark.epoch != holding_) return;
    Oracle& oracle = world_.oracle();
    oracle.on_leader_act(number_, holding_, "commits");
    const Swarm& swarm = world_.swarm();
    const auto copies = std::count_if(ships_.begin(), ships_.end(), [&](const auto& ship) {
        return ship.second.acked >= a.watermark.lsn;
    });
    const bool binds =
        !swarm.may_forget_commits() || (swarm.config.sync_k > 0 && copies >= swarm.config.sync_k);
    const Lsn from = swarm.may_forget_commits() ? Lsn(1) : committed_.lsn.next();
    if (binds) oracle.on_commit(number_, holding_, disk_.log, from, a.watermark.lsn);
    const Policy& policy = node_->leader().policy();
    if (policy.k < node_->config().sync_k) {
        oracle.on_weak_policy_used(number_, holding_, policy, node_->config());
    }
    committed_ = a.watermark;
    disk_.watermark = committed_;
    apply();
    while (!waiting_clients_.empty() &&
           waiting_clients_.front().point.position.lsn <= committed_.lsn) {
        // An asynchronous commit needs the gate once more; a synchronous one has its acks.
        const bool sync = policy.k > 0;
        if (sync || passes_gate()) oracle.on_client_ack(number_, waiting_clients_.front(), binds);
        waiting_clients_.pop_front();
    }
    log_moved();
}

void SimNode::perform(const action::StepDown& a) {
    world_.note(number_, "step_down", a.epoch.value, 0);
    holding_ = disk_.leads = Epoch(0);
    draining_ = false;
    committed_ = {};
    // Clients that still wait are told that the outcome is unknown.
    waiting_clients_.clear();
    ships_.clear();
}

void SimNode::perform(const action::Follow& a) {
    if (following_ != a.token.epoch()) follow_leader(a.token.epoch(), number_of(a.token.leader()));
}

void SimNode::follow_leader(Epoch epoch, int leader) {
    world_.note(number_, "follow", epoch.value, 0);
    following_ = epoch;
    leader_ = leader;
    matched_ = Lsn(0);
    committed_ = {};
}

void SimNode::perform(const action::Drain&) {
    draining_ = true;
    const uint64_t incarnation = incarnation_;
    world_.at(world_.now() + world_.chance().between(0, 20'000'000),
              [this, incarnation] { drained(incarnation); });
}

void SimNode::drained(uint64_t incarnation) {
    if (!usable() || incarnation != incarnation_ || !draining_) return;
    step(event::Drained{});
}

void SimNode::perform(const action::Resume&) { draining_ = false; }

}  // namespace tanist::sim
