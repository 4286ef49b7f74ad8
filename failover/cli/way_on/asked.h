// The answers of the members, from which the way on is chosen. Pure.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/text/json_text.h"
#include "replicator/members/member_list.h"
#include "replicator/peer/status_poll.h"

namespace tanist {

struct Asked {
    std::string name;
    bool may_lead = true;
    PolledStatus said;
    bool has_vote = true;
    bool is_last_primary = false;  // by the member list of this node
};

// One way on: why, on which node, and the command. `rest` must be quoted for a shell already.
Json way(const std::string& why, const Asked& on, const std::string& verb, const std::string& rest);
// A member that cannot read its state may lead, or have the longest log. Null: there is none, or
// another member takes writes. Requires: one answer for each member.
Json way_to_unreadable(const std::vector<Member>& members,
                       const std::vector<PolledStatus>& answers);
// True unless another node knows a later membership change. A manual promotion checks the same.
bool knows_members(const Asked& node, const std::vector<Asked>& answering);
// The node to promote. The order is total, so every node chooses the same one. Requires: not empty.
const Asked* best_of(const std::vector<Asked>& answering);
// "no node takes writes; start a, b"
std::string advise_to_start(const std::vector<std::string>& missing);
// `failover` is that part of a status.
bool is_voter(const Json& failover, const Member& member);
// The voter has sent a message lately, so it runs.
bool is_heard(const Json& failover, const std::string& name);
// If a member has missed its removal, the others look dead to it. So does a member that was added
// while it was away.
void warn_if_shut_out(Json& way, const Asked& self, const std::vector<PolledStatus>& answers);

}  // namespace tanist
