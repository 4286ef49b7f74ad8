// Takes operators' commands and returns the answers. Commands arrive over the network from an
// operator's key (wire/authority.h), or on the unix-domain socket <db>-tanist/admin.sock. That has
// mode 0600 in a 0700 directory: every process that can open it may command this node.
//
// Threads: the socket has its own, so that it answers while the node changes its role. Commands
// about members run one after the other on a second one, because a joining node may take seconds to
// answer. The node thread gets all other commands. The network thread calls everything but start(),
// stop() and wake_network().
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <thread>

#include "replicator/node/node_order.h"
#include "replicator/os/mailbox.h"
#include "replicator/os/random.h"
#include "replicator/peer/peer_auth.h"
#include "replicator/wire/admin_endpoint.h"

namespace tanist {

class AdminCommands {
  public:
    // All references must outlive this object.
    AdminCommands(const Layout& layout, const PeerAuth& keys, Mailbox<NodeOrder>& orders)
        : layout_(layout), keys_(keys), orders_(orders) {}
    ~AdminCommands() { stop(); }
    // Opens the admin socket, unless it is open. Without it, commands over the network still work.
    Status start();
    // Finishes the running command about members. Later commands are not answered. Idempotent.
    void stop();

    // Requires: PeerAuth admitted the message.
    void take(const Incoming& incoming, uint64_t session, const Command& asked);
    // Readable while answers are due to be sent on the link, or after wake_network().
    int answers_fd() const { return to_network_->fd(); }
    void send_answers(Link& link) { send_replies(link, *to_network_); }
    void wake_network() { to_network_->wake(); }  // any thread
    // See RoleHost.
    Instant needs_connections_until() const { return needs_connections_until_.load(); }

  private:
    // An answer on its way to the thread that owns the link.
    struct Reply {
        LinkId to = 0;
        uint64_t session = 0;
        Body body;
    };
    using Replies = std::shared_ptr<Mailbox<Reply>>;  // shared with the open commands
    static node_order::Answer answer_by(const Replies& replies, LinkId to, uint64_t session);
    static void send_replies(Link& link, Mailbox<Reply>& replies);
    void begin(Result<OperatorCommand> command, node_order::Answer answer);  // any thread
    void serve_socket(Link& link);
    void change_members();

    const Layout& layout_;
    const PeerAuth& keys_;
    Mailbox<NodeOrder>& orders_;
    Tickets tickets_;
    const uint64_t start_ = random_u64();  // shows a restart to a command that waits
    std::map<NodeKey, RateLimit> rates_;   // no operator may flood the audit log
    const Replies to_network_ = std::make_shared<Mailbox<Reply>>();
    const Replies to_socket_ = std::make_shared<Mailbox<Reply>>();
    std::thread socket_thread_;
    Mailbox<node_order::Command> about_members_;
    std::atomic<Instant> needs_connections_until_{Instant{0}};
    std::once_flag members_begun_;  // the thread starts with the first command
    std::thread members_thread_;
};

}  // namespace tanist
