// Operators' changes of the member list. `tanist members` calls this on the primary's machine, and
// so does the primary's daemon for an operator. Any thread.
#pragma once

#include <functional>

#include "replicator/base/text/json_text.h"
#include "replicator/members/member_list.h"
#include "replicator/members/operator_command.h"

namespace tanist {

// Carries out and audits a command about members. Then waits some seconds for the engine and the
// streaming replicas. A removal waits for all replicas, and calls `start_engine` if only the
// application would start one. The result may have three fields:
//   not_taken_by  the engine or a replica that still lacks the change
//   not_told      why the removed node may not know of its removal
//   same_key_as   the remaining member whose key answers at the removed endpoint
// refused: also if this node is not the primary. After an error the command can be repeated.
Result<Json> change_membership(const Layout& layout, const OperatorCommand& command,
                               const std::function<void()>& start_engine = {});
// Makes failover manual on this node. refused: its daemon runs.
Status forget_voters(const Layout& layout);

}  // namespace tanist
