// Takes operators' commands and returns the answers. Commands arrive on the admin socket, where the
// file permission is the authority, or over the network from an operator's key (wire/authority.h).
// Both are handled alike: commands about members by their own thread, all others by the node
// thread.
//
// Thread rule: the network thread calls everything but start(), stop() and wake_network().
#pragma once

#include <memory>
#include <string>

#include "replicator/members/operator_command.h"
#include "replicator/node/admin_server.h"
#include "replicator/node/membership_worker.h"
#include "replicator/node/node_order.h"
#include "replicator/os/mailbox.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {

class AdminCommands {
  public:
    // All references must outlive this object.
    AdminCommands(const Layout& layout, const PeerAuth& keys, Mailbox<NodeOrder>& orders)
        : layout_(layout), keys_(keys), orders_(orders), membership_(layout) {}
    // Opens the admin socket. Without it, commands over the network still work.
    void start();
    // Finishes the running command about members. Later commands are not answered.
    void stop();

    // Requires: PeerAuth admitted the message.
    void take(const Incoming& incoming, uint64_t session, const Command& asked);
    // Readable while answers are due to be sent on the link, or after wake_network().
    int answers_fd() const { return answers_->fd(); }
    void send_answers(Link& link) { send_replies(link, *answers_); }
    void wake_network() { answers_->put({}); }  // any thread
    bool changes_members() const { return membership_.at_work(); }

  private:
    void begin(OperatorCommand command, AdminServer::Answer answer);  // any thread

    const Layout& layout_;
    const PeerAuth& keys_;
    Mailbox<NodeOrder>& orders_;
    Tickets tickets_;
    CommandRate rate_;
    // Shared with the Answer functions of open commands.
    std::shared_ptr<Mailbox<Reply>> answers_ = std::make_shared<Mailbox<Reply>>();
    MembershipWorker membership_;
    std::unique_ptr<AdminServer> admin_;
};

}  // namespace tanist
