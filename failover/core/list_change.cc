#include "failover/core/list_change.h"

#include <algorithm>

#include "failover/core/values/mutation.h"

namespace tanist::failover {

bool may_change_list(const NodeView& view, const Config& present, bool adds_needed_voter,
                     Instant now) {
    if (!view.token || view.lease_until <= now) return false;
    if (view.leader != LeaderPhase::starting) return view.leader == LeaderPhase::open;
    // A leader that has lost its replicas opens only with a new one. After a degrade it must open
    // first: only then a majority of the present list knows of that degrade.
    const bool was_degraded = present.on_unavailable == OnUnavailable::degrade &&
                              newest_policy(*view.token, present).k < present.sync_k;
    return adds_needed_voter && !was_degraded;
}

Config step_towards(const Config& wanted, const NodeView& view, const Config& present,
                    ConfigId own) {
    const bool is_newest = !view.may_have_rival || mutant(Mutation::rival_changes);
    Config next = is_newest && present.id == own ? wanted : present;
    next.id = {view.token->epoch(), present.id.version + 1};
    return next;
}

bool can_elect_next(const NodeView& view, const Config& present, Config next,
                    std::vector<NodeKey> answering) {
    // Under a new key the leader is not the one that has degraded: see VoteKind::again.
    if (!next.votes(view.token->leader())) next.sync_k = std::min(next.sync_k, view.policy.k);
    const auto leaves = [&](const Member& voter) { return !next.votes(voter.node); };
    const auto replaced = std::ranges::find_if(present.members, leaves);
    for (Member& voter : next.members) {
        if (present.votes(voter.node)) continue;
        if (replaced == present.members.end())
            answering.push_back(voter.node);
        else
            voter.node = replaced->node;
    }
    return can_elect(next, answering, view.suspect_voters);
}

bool needs_copies(const Config& present, const Config& next) {
    return next.members.size() < present.members.size() || next.sync_k > present.sync_k;
}

}  // namespace tanist::failover
