// Operators of a group promote, force, and start copies of nodes. The list of voters
// changes as in replicator/node/voter_changes.cc.
#include <algorithm>

#include "failover/core/values/epoch_parts.h"
#include "tests/sim/world.h"

namespace tanist::sim {

using namespace failover;

namespace {

OperatorCert order_for(const Node& node, int number, VoteKind kind, uint64_t nonce) {
    OperatorCert order;
    order.cluster = node.config().cluster;
    order.group = node.config().group;
    order.kind = kind;
    order.target = key_of(number);
    order.nonce = nonce;
    // Two forced epochs are equal once in 32768 times. Here the node's number rules that out.
    if (kind == VoteKind::forced)
        order.epoch =
            *forced_epoch(node.voter().highest_seen(),
                          static_cast<uint16_t>(nonce << 3 | static_cast<uint64_t>(number)));
    const SimSigner operator_key(number);
    order.by = operator_key.self();
    order.signature = operator_key.sign(signed_bytes(order));
    return order;
}

}  // namespace

void World::order_promotion(VoteKind kind, SimNode* node) {
    if (!node->usable() || node->is_witness()) return;
    note(node->number(), "order", static_cast<uint64_t>(kind), 0);
    node->step(event::Promote{order_for(*node->core(), node->number(), kind, chance_.raw())});
}

SimNode* World::longest_log() {
    SimNode* best = nullptr;
    for (auto& node : nodes_) {
        if (node->is_witness() || !newest_.votes(key_of(node->number()))) continue;
        if (best == nullptr || node->log().end().position > best->log().end().position)
            best = node.get();
    }
    return best;
}

bool World::reaches(const SimNode& from, const SimNode& to) const {
    const auto a = static_cast<size_t>(from.number()), b = static_cast<size_t>(to.number());
    return from.usable() && to.usable() && !blocked_[a][b] && !blocked_[b][a];
}

void World::restart_with(SimNode& node, const Config& config) {
    node.crash(false);
    node.disk_.config = config;
    node.start();
}

// With leases the voters are cut to those that answer, once in a run. The others go on among
// themselves if they can.
void World::force() {
    SimNode* node = any_node();
    if (swarm_.config.manual()) return order_promotion(VoteKind::forced, node);
    if (newest_ != swarm_.config || !node->usable() || node->is_witness()) return;
    Config cut = newest_;
    std::erase_if(cut.members, [&](const Member& member) {
        return is_authority(member.node) ||
               !reaches(*node, *nodes_[static_cast<size_t>(number_of(member.node))]);
    });
    if (is_majority(newest_, cut.voters()) || node->core()->view().lost_hard_state) return;
    node->disk_.forced = *forced_epoch(node->core()->voter().promised(), 1);
    cut.id = {node->disk_.forced, 1};
    cut.sync_k = std::min(cut.sync_k, k_max(cut));
    if (cut.sync_k == 0) cut.lease_mode = LeaseMode::full;
    note(node->number(), "force", cut.members.size(), 0);
    restart_with(*node, newest_ = cut);
    order_promotion(VoteKind::accept_loss, node);
    hand_lists_on();
}

void World::hand_lists_on() {
    give_a_vote_back();
    for (auto& node : nodes_) {
        bool outranked = false;
        for (auto& other : nodes_) {
            const Config& theirs = other->disk_.config;
            if (!reaches(*other, *node) || theirs.id <= node->disk_.config.id) continue;
            if (theirs.votes(key_of(node->number()))) restart_with(*node, theirs);
            outranked = parts_of(theirs.id.epoch).generation >
                        parts_of(node->disk_.config.id.epoch).generation;
        }
        node->step(event::MayStand{!outranked});
    }
    at(now_ + 500 * kMs, [this] { hand_lists_on(); });
}

// Only a leader that was elected under the newest list changes it, so lists never fork here.
void World::give_a_vote_back() {
    for (auto& leader : nodes_) {
        if (!leader->passes_gate() || leader->disk_.config != newest_ ||
            leader->core()->view().policy.paused)
            continue;
        for (const Member& member : swarm_.config.members) {
            const bool may_vote =
                is_authority(member.node)
                    ? newest_.members.size() > 1
                    : reaches(*leader, *nodes_[static_cast<size_t>(number_of(member.node))]);
            if (newest_.votes(member.node) || !may_vote) continue;
            newest_.members.push_back(member);
            std::sort(newest_.members.begin(), newest_.members.end(),
                      [](const Member& a, const Member& b) { return a.node < b.node; });
            newest_.id = {leader->gate().epoch, newest_.id.version + 1};
            note(leader->number(), "add_voter", static_cast<uint64_t>(number_of(member.node)), 0);
            return restart_with(*leader, newest_);
        }
    }
}

// A copy of a voter runs at another address until the end. It speaks with the voter's key, and the
// answers go to the original. It must win nothing, and keep nobody else from winning.
void World::start_clone() {
    const SimNode* node = any_node();
    if (clone_ || !node->up()) return;
    NodeStart start;
    start.config = swarm_.config;
    start.voter.condition = HardStateCondition::good;
    start.voter.hard_state = node->core()->voter().hard_state();
    start.voter.token = node->disk().token;
    start.log = node->log_state();
    start.seed = chance_.raw();
    note(node->number(), "clone", 0, 0);
    Actions first;
    clone_ = std::make_unique<Node>(start, node->signer(), Instant{now_}, first);
    run_clone(node->number(), std::move(first));
}

void World::run_clone(int number, Actions actions) {
    const auto step = [&](const failover::Event& event) {
        for (Action& action : clone_->step(event, Instant{now_}))
            actions.push_back(std::move(action));
    };
    step(event::Persisted{clone_->voter().hard_state().serial});
    step(event::Progress{});
    if (!healing_ && chance_.permille(10))
        step(event::Promote{order_for(*clone_, number, VoteKind::ordered, chance_.raw())});
    if (clone_->leader().active()) oracle_.fail("CLONE", "a copy of a voter was elected");
    for (const Action& action : actions) {
        const auto* sent = std::get_if<action::Send>(&action);
        if (sent == nullptr) continue;
        if (const auto* ask = std::get_if<VoteAsk>(&sent->message))
            oracle_.on_clone_asks(ask->terms.nonce);
        send(number, number_of(sent->to), sent->message);
    }
    at(now_ + 100 * kMs, [this, number] { run_clone(number, {}); });
}

}  // namespace tanist::sim
