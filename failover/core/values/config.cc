#include "failover/core/values/config.h"

#include <algorithm>

#include "replicator/base/hash.h"

namespace tanist::failover {

Timing timing_of(TimingProfile profile) {
    // heartbeat, lease, promise, guard, drift_permille, round, handover_window, drain,
    // degrade_after
    if (profile == TimingProfile::lan)
        return {100ms, 600ms, 700ms, 50ms, 2, 20ms, 500ms, 500ms, 3s};
    if (profile == TimingProfile::wan) return {1s, 8s, 10200ms, 50ms, 100, 400ms, 4s, 4s, 10s};
    return {250ms, 2s, 2600ms, 50ms, 100, 20ms, 500ms, 500ms, 3s};
}

Nanos promise_min(const Timing& timing) {
    const int64_t drift = timing.drift_permille;
    const int64_t needed = timing.lease.count() / 1000 * (1000 + drift) + timing.guard.count();
    return Nanos(needed / (1000 - drift) * 1000 + 1000);
}

std::string why_invalid(const Timing& timing) {
    if (timing.heartbeat <= 0ns || timing.lease <= 0ns || timing.round <= 0ns) {
        return "heartbeat, lease and round must be longer than zero";
    }
    if (timing.lease > 1h || timing.promise > 2h || timing.drain > 1h ||
        timing.handover_window > 1h || timing.degrade_after > 24h || timing.round > 1min) {
        return "a time of the failover settings is unreasonably long";
    }
    if (timing.drift_permille >= 500) return "a clock drift of half is no clock";
    if (timing.heartbeat > timing.lease / 4) {
        return "the heartbeat must be at most a quarter of the lease, so that one lost message "
               "does not cost the lease";
    }
    if (timing.handover_window < 0ns || timing.drain < 0ns || timing.degrade_after < 0ns) {
        return "a time of the failover settings is less than zero";
    }
    // Divided, not multiplied: the values may come from another node and overflow.
    if (timing.guard < 0ns || timing.guard > timing.lease / 4) {
        return "the guard time must be at most a quarter of the lease";
    }
    if (timing.promise < promise_min(timing)) {
        return "the promise is too short for this lease, guard and clock drift; it must be at "
               "least " +
               std::to_string(promise_min(timing) / 1ms + 1) + " ms";
    }
    return "";
}

namespace {

std::string why_invalid_members(const Config& config) {
    const std::vector<Member>& members = config.members;
    if (members.size() > (config.manual() ? kManualMembersMax : kMembersMax))
        return "a group has at most 32 members";
    for (size_t i = 0; i < members.size(); ++i) {
        if (members[i].node.is_zero()) return "a member has no key";
        if (i > 0 && !(members[i - 1].node < members[i].node))
            return "members are not sorted by key";
        if (is_authority(members[i].node) && (!members[i].witness || i + 1 != members.size())) {
            return "a group has at most one authority, and that holds no data";
        }
    }
    const size_t syncing = std::ranges::count_if(members, &Member::syncs);
    if (syncing == 0) return "a group needs a member that holds data and syncs";
    if (config.sync_k >= syncing) {
        return "commits wait for " + std::to_string(config.sync_k) +
               " replicas, and there are only " + std::to_string(syncing - 1);
    }
    return "";
}

}  // namespace

NodeKey authority_key(std::string_view place) {
    NodeKey key;
    key.bytes.fill(0xff);
    const Hash128 hash = hash128(view_of(place));
    std::copy_backward(hash.bytes.begin(), hash.bytes.end(), key.bytes.end());
    return key;
}

bool is_authority(const NodeKey& node) {
    return std::all_of(node.bytes.begin(), node.bytes.end() - sizeof(Hash128),
                       [](uint8_t byte) { return byte == 0xff; });
}

// The authority's key sorts last.
const Member* Config::authority() const {
    return !members.empty() && is_authority(members.back().node) ? &members.back() : nullptr;
}

const Member* Config::find(const NodeKey& node) const {
    const auto found = std::ranges::find(members, node, &Member::node);
    return found == members.end() ? nullptr : &*found;
}

std::vector<NodeKey> Config::voters() const {
    std::vector<NodeKey> all;
    for (const Member& member : members) all.push_back(member.node);
    return all;
}

std::string why_invalid(const Config& config) {
    if (std::string why = why_invalid_members(config); !why.empty()) return why;
    if (config.lag_max_on_failover > 0 && config.sync_k > 0) {
        return "max_lag_on_failover is for asynchronous groups: with synchronous commits an "
               "election never loses what was acknowledged";
    }
    if (config.lease_mode == LeaseMode::writes_only && config.sync_k == 0) {
        return "lease_mode writes_only needs synchronous commits: without them only the lease "
               "protects writes";
    }
    return why_invalid(config.timing);
}

Status check(const Config& config) {
    const std::string why = why_invalid(config);
    return why.empty() ? ok_status() : refused(why);
}

bool is_majority(const Config& config, NodeSet nodes) {
    size_t count = 0;
    for (const Member& member : config.members)
        count += std::ranges::count(nodes, member.node) != 0;
    return count > config.members.size() / 2;
}

bool meets_every_ack_set(const Config& config, NodeSet data_nodes, uint8_t k) {
    size_t count = 0, missing = 0;
    for (const Member& member : config.members) {
        if (member.syncs()) ++(std::ranges::count(data_nodes, member.node) != 0 ? count : missing);
    }
    return count > 0 && missing <= k;
}

bool can_elect(const Config& config, NodeSet nodes, NodeSet suspects) {
    std::vector<NodeKey> whole(nodes.begin(), nodes.end());
    for (const NodeKey& suspect : suspects) std::erase(whole, suspect);
    return is_majority(config, nodes) &&
           (config.lag_max_on_failover > 0 || meets_every_ack_set(config, whole, config.sync_k));
}

Nanos idle_read_interval(const Config& config) {
    constexpr Nanos kGroupReadsEvery = 5s;
    return kGroupReadsEvery * (k_max(config) + 1);
}

uint8_t k_max(const Config& config) {
    const size_t syncing = std::ranges::count_if(config.members, &Member::syncs);
    return static_cast<uint8_t>(std::clamp<size_t>(syncing, 1, kMembersMax) - 1);
}

}  // namespace tanist::failover
