// Operators' changes of the member list. `tanist members` calls this on the primary's machine, and
// so does the primary's daemon for an operator. Any thread.
#pragma once

#include <functional>

#include "replicator/members/member_list.h"
#include "replicator/members/operator_command.h"

namespace tanist {

// Carries out and audits a command about members. Then waits some seconds for the engine and the
// streaming replicas, and returns one that still lacks the change; "": none. refused: also if this
// node is not the primary. After an error the command can be repeated. A removal waits for all
// replicas, and calls `start_engine` if only the application would start one.
Result<std::string> change_membership(const Layout& layout, const OperatorCommand& command,
                                      const std::function<void()>& start_engine = {});
// Makes failover manual on this node. refused: its daemon runs.
Status forget_voters(const Layout& layout);

}  // namespace tanist
