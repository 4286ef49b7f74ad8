// Makes a new epoch known to the members before its primary opens. Each member answers when the
// epoch is on its disk and the session of its old primary has ended. From then on the member
// acknowledges nothing of a lower epoch, and tells an old primary about the new epoch. All records
// that the member acknowledged earlier are within the `end` of its answer.
//
// This uses the HELLO and WELCOME messages of a session in which no records are sent.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/ack_rule.h"
#include "replicator/config/settings.h"
#include "replicator/log/log.h"
#include "replicator/members/member_list.h"
#include "replicator/os/clock.h"
#include "replicator/os/layout.h"

namespace tanist {

struct EpochClaim {
    ClusterId cluster;
    GroupId group;
    Epoch epoch;
    LogPoint end;  // of the claimant's log
};

struct ClaimAnswer {
    bool kept = false;
    Position end;            // kept: end of the member's log
    std::string refusal;     // one sentence; "": no answer
    bool outranked = false;  // the member keeps another node's epoch, which is not lower
};

// Returns how many data members, the claimant included, must keep an epoch before it is used: N - k
// of N, and at least a majority. Then no other primary finds k replicas that still confirm, and
// each confirmed commit is on a member that keeps the epoch. If `rule` does not wait, k is 1:
// another node's settings, or a connection, may ask for that.
size_t claims_needed(size_t data_members, const AckRule& rule);

// Uses the keys of this node. Returns the answers in the order of `members`, when all have answered
// or after `patience`. A primary is asked too; it keeps the claim after it has become a replica.
std::vector<ClaimAnswer> claim_epoch(const Layout& layout, const Settings& settings,
                                     const std::vector<Member>& members, const EpochClaim& claim,
                                     Nanos patience);

}  // namespace tanist
