// The resources of a Node that its role uses (the engine of a primary, or a replica), and the
// events that the role reports to the Node. An engine inside an application (ship=thread) has no
// host.
#pragma once

#include <string>
#include <vector>

#include "replicator/peer/epoch_guard.h"
#include "replicator/peer/join_handler.h"
#include "replicator/peer/local/diverged_tail.h"
#include "replicator/wire/message.h"

namespace tanist {

// A node of this cluster has a higher epoch than this node.
struct Superseded {
    Epoch epoch;
    std::string by;       // name or endpoint, for display
    bool behind = false;  // true: no higher epoch, but it has commits that this primary lost
};
constexpr const char* kPrimaryIsBehind =
    "fenced: a replica has commits that this primary lacks; see `tanist status`";

// A member's answer about itself.
struct MemberSaid {
    std::string endpoint;
    VotersHave facts;
    uint64_t cluster_hash = 0;  // 0: the member has no cluster yet, or runs an earlier version
    Instant at = boot_now();
};

class RoleHost {
  public:
    virtual ~RoleHost() = default;
    // Its link is already bound. Only the role's network thread uses it, from the role's start
    // to its stop. The role closes its own connections when it stops.
    virtual PeerAuth& peer_auth() = 0;
    virtual JoinHandler& join_handler() = 0;
    virtual const std::vector<std::string>& endpoints() const = 0;
    // The address that other machines are told; "" if this node does not listen.
    virtual std::string own_endpoint() const = 0;
    // Called on the role's network thread for a message outside the role's sessions. True: the host
    // handled the message.
    virtual bool serve(const Incoming& incoming, const Envelope& envelope) = 0;
    // Answers of the host that must leave on the link. The descriptor is readable while there are
    // any.
    virtual int answers_fd() const = 0;
    virtual void send_answers() = 0;
    // Until then an operator waits for the answer to a change of the members. Any thread.
    virtual Instant needs_connections_until() const = 0;
    // The decisions of the election rules. Any thread.
    virtual EpochGuard& epoch_guard() = 0;
    virtual bool seeks_voters() const = 0;    // any thread; true: members are to be asked again
    virtual void heard(MemberSaid said) = 0;  // any thread
    // The log may lack records that this node acknowledged. A starting role calls this before it
    // changes the files that show the loss. After an error it must not start.
    virtual Status suspect_log() = 0;
    // Any thread. Both functions return at once. The role is stopped soon after.
    virtual void superseded(const Superseded& news) = 0;
    virtual void diverged(const Divergence& found) = 0;
};

}  // namespace tanist
