// The state of the elections on this node, as JSON for the status. Times are boot clock times
// (…_ns); status/status.cc converts them to seconds.
#pragma once

#include <string>

#include "failover/core/node.h"
#include "replicator/authority/authority_link.h"
#include "replicator/election/vote_link.h"

namespace tanist {

struct FailoverFacts {
    const VoterList& list;
    const VoteLink& link;
    const failover::NodeView& view;
    NodeKey self;
    failover::LogState log;
    std::string endpoint;            // where this node listens now
    bool leaderless = false;         // no primary was known to take writes for a whole lease
    std::vector<NodeKey> following;  // the voters that are known to be there; see FailoverHost
    std::string authority;           // this node's setting
    AuthorityReport authority_report;
    size_t replicas_in_use = 0;               // the most that a rule of this node needs
    std::vector<NodeKey> held = {};           // leader: the voters that an operator holds
    std::optional<AckRule> unprotected = {};  // leader: an election may lose its commits
    std::string unused_setting = {};          // see setting_not_in_force()
    bool nofailover = false;         // by this node's settings, which the voters may not know yet
    std::string unshipped = {};      // see FailoverHost::show_unshipped()
    bool disk_fails = false;         // or is full, or has finished no sync for a lease
    bool list_is_inherited = false;  // see FailoverHost::show_list_is_inherited()
};

std::string failover_status(const FailoverFacts& facts);

}  // namespace tanist
