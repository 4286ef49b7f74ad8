// The way on beside a member that follows and has no vote yet. Each function returns null if it
// names no way.
#pragma once

#include "failover/cli/way_on/asked.h"

namespace tanist {

// If the voters must give commits up, a member without a vote may still have them.
Json way_to_new_member(const Json& chosen, const std::vector<Asked>& voters,
                       const std::vector<Asked>& new_members,
                       const std::vector<std::string>& missing);
// For a replica that has no vote yet, and hears no primary.
Json way_of_new_member(const Layout& layout, const MemberList& keys, const Asked& self);
// The operator may have added a replica already. It confirms nothing until it has its vote.
Json way_to_give_vote(const Json& failover, const MemberList& keys, const Asked& primary);

}  // namespace tanist
