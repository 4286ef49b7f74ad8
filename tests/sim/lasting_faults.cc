// V5: some voters have faults that never end. The sound voters are a quorum, so commits go on.
#include <algorithm>

#include "tests/sim/world.h"

namespace tanist::sim {

using namespace failover;

// Whether these voters can elect and commit without the others.
bool World::is_quorum(const std::vector<NodeKey>& voters) const {
    const auto syncs = [&](const NodeKey& node) { return newest_.find(node)->syncs(); };
    const bool degrades = newest_.on_unavailable == OnUnavailable::degrade;
    return is_majority(newest_, voters) && meets_every_ack_set(newest_, voters, newest_.sync_k) &&
           (degrades || std::ranges::count_if(voters, syncs) > newest_.sync_k);
}

void World::alternate(int64_t faulty_ns, int64_t sound_ns, const std::function<void(bool)>& set) {
    set(true);
    at(now_ + faulty_ns, [=] { set(false); });
    at(now_ + faulty_ns + sound_ns, [=, this] { alternate(faulty_ns, sound_ns, set); });
}

// Returns the fault's description, as the next function does.
std::string World::give_steady_fault(SimNode& node) {
    if (chance_.permille(400)) {
        const bool hangs = chance_.permille(500);
        (hangs ? node.hang_until : node.slow_until) = INT64_MAX / 4;
        return hangs ? "hung disk" : "slow disk";
    }
    const auto own = static_cast<size_t>(node.number());
    std::string lost = "loses";
    for (size_t other = 0; other < nodes_.size(); ++other) {
        if (other == own) continue;
        if (chance_.permille(600)) blocked_[own][other] = true;
        if (chance_.permille(600)) blocked_[other][own] = true;
        if (blocked_[own][other]) lost += " >n" + std::to_string(other);
        if (blocked_[other][own]) lost += " <n" + std::to_string(other);
    }
    if (newest_.authority()) lost += ", authority " + authority_.damage_link_of(node.number());
    return lost;
}

std::string World::give_recurring_fault(SimNode& node) {
    const auto flap = [this, own = static_cast<size_t>(node.number())](bool cut) {
        for (size_t other = 0; other < nodes_.size(); ++other)
            blocked_[own][other] = blocked_[other][own] = cut;
    };
    const std::pair<const char*, std::function<void(bool)>> kinds[] = {
        {"flaps ", flap},
        {"crashes ", [&node](bool down) { down ? node.crash(false) : node.start(); }},
        {"stops ", [&node](bool stopped) { stopped ? node.pause(false) : node.resume(); }},
    };
    const auto& [name, set] = kinds[chance_.below(std::size(kinds))];
    const int64_t lease = newest_.timing.lease.count();
    const int64_t faulty = chance_.between(lease / 20, 2 * lease);
    const int64_t sound = chance_.between(lease / 20, 2 * lease);
    alternate(faulty, sound, set);
    return name + std::to_string(faulty / kMs) + "/" + std::to_string(sound / kMs) + " ms";
}

// Two limits of docs/failover.md: a primary with a lease keeps its role, and a weaker policy elects
// no successor without that primary.
bool World::is_blocked_by_design() {
    const auto is_weak = [&](const Policy& policy) {
        return policy.id != PolicyId{} && policy.k < newest_.sync_k;
    };
    const SimNode* one = primary();
    if (one == nullptr) return authority_.record() && is_weak(authority_.record()->policy);
    const auto confirms = [&](const auto& node) {
        return node.get() != one && !node->is_witness() && node->hang_until < now_ &&
               reaches(*one, *node);
    };
    return std::ranges::count_if(nodes_, confirms) < newest_.sync_k;
}

void World::check_lasting_faults() {
    if (newest_.manual() || swarm_.beyond_bound) return;
    step_until(now_ + 15 * kSecond);  // the leader corrects the record and the policy
    if (primary() == nullptr) return;
    const bool recurs = chance_.permille(300);
    std::vector<NodeKey> sound = newest_.voters();
    std::string state;
    for (SimNode* node : {primary(), any_node()}) {
        std::vector<NodeKey> rest = sound;
        const bool is_spare = std::erase(rest, key_of(node->number())) != 0 && is_quorum(rest);
        if (!is_spare || chance_.permille(300)) continue;
        sound = rest;
        state += " [n" + std::to_string(node->number()) + " " +
                 (recurs ? give_recurring_fault(*node) : give_steady_fault(*node)) + "]";
    }
    note(-1, "lasting_faults", 0, 0);
    quiet_ = false;
    clients();
    const int64_t promise = newest_.timing.promise.count();
    step_until(now_ + 15 * promise + 15 * kSecond);
    // A primary that fails for less than a promise keeps its role, and commits wait each time.
    const int64_t longest_wait =
        recurs ? 5 * promise + 5 * kSecond : std::max(promise, 2 * kSecond);
    const size_t tokens = oracle_.tokens();
    bool commits = true;
    for (int i = 0; i < (recurs ? 2 : 8); ++i) {
        const uint64_t acks = oracle_.client_acks();
        step_until(now_ + longest_wait);
        commits = commits && oracle_.client_acks() > acks;
    }
    if (commits ? recurs || oracle_.tokens() == tokens : is_blocked_by_design()) return;
    for (auto& node : nodes_) state += "; " + node->describe();
    oracle_.fail("V5 QuorumCommits", (commits ? "elections go on" : "commits wait") + state);
}

}  // namespace tanist::sim
