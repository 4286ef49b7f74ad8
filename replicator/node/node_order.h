// Orders of other threads to the node thread. It carries them out one after the other.
#pragma once

#include <functional>
#include <variant>

#include "replicator/base/text/json_text.h"
#include "replicator/config/state/audit.h"
#include "replicator/election/failover_host.h"
#include "replicator/members/operator_command.h"
#include "replicator/peer/role_host.h"

namespace tanist {

namespace node_order {
using Answer = std::function<void(const Json&)>;  // call it once, from any thread
struct Command {
    OperatorCommand asked;
    Answer answer;
};
// The daemon is asked to end. If this node is the primary, a replica takes over first, if one can.
struct Leave {
    std::function<void(bool again)> done;  // called once; `again`: a replica can take over soon
    Instant give_up;
};
struct OfHost {
    failover::Action action;
    uint64_t generation = 0;  // see Elections::is_current()
};
}  // namespace node_order

// The answers to a Command. The code "refused" becomes exit code 3 of the command line.
inline Json success() { return {{"done", true}}; }
Json failure(const Error& error);
// Does nothing for a dry run.
void audit_answer(const Layout& layout, const OperatorCommand& command, const Json& answer);
// Received: with manual failover, the failover host may have to start for a message.
// MemberList: it has newer voters, and comes from a member that may lead.
using NodeOrder = std::variant<node_order::Command, node_order::Leave, failover::event::Received,
                               MemberList, node_order::OfHost, MemberSaid, Superseded, Divergence>;

}  // namespace tanist
