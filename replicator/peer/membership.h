// Operators' changes of the member list. `tanist members` calls this on the primary's machine, and
// so does the primary's daemon for an operator. Any thread.
#pragma once

#include "replicator/members/member_list.h"
#include "replicator/members/operator_command.h"

namespace tanist {

// Carries out and audits a command about members. Adding a node waits some seconds at most.
// refused: also if this node is not the primary. After an error the command can be repeated.
Status change_membership(const Layout& layout, const OperatorCommand& command);
// Makes failover manual on this node. refused: its daemon runs.
Status forget_voters(const Layout& layout);

}  // namespace tanist
