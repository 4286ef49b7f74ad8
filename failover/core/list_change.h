// When a leader may make the next list of voters, and which one. Pure.
// The rules, and why they are safe: docs/decisions/0024-a-list-of-voters-is-announced.md.
#pragma once

#include "failover/core/node.h"

namespace tanist::failover {

// True if this node may give event::AnnounceList. It makes the list after NodeView::announced.
// `adds_needed_voter`: too few replicas follow for the barrier, and the change adds a voter.
bool may_change_list(const NodeView& view, const Config& present, bool adds_needed_voter,
                     Instant now);

// Returns the next list on the way to `wanted`. If `present` may have a rival, that list has the
// same voters. An earlier version announces no list. So the voters also stay unless `present` is
// `own`: the list that this process made last, with no other leader known since.
// Requires: `view` is a leader's.
Config step_towards(const Config& wanted, const NodeView& view, const Config& present,
                    ConfigId own);

// True if the voters of `present` that are `answering` can elect a leader under `next`. An added
// voter counts as answering. A new key counts as the key that it replaces.
// Requires: `view` is a leader's, and the lists differ by one voter at most.
bool can_elect_next(const NodeView& view, const Config& present, Config next,
                    std::vector<NodeKey> answering);

// True if an election under `next` may miss a commit of `present`. Then k replicas of `next` must
// hold the whole log first.
bool needs_copies(const Config& present, const Config& next);

}  // namespace tanist::failover
