// This folder has the contact with other nodes, for both roles. It may use sqlite, log, wire, shm,
// config, members, process, apply, sync and failover/core.
//
// A link, and the keys of this node: its identity and the signed member list. They secure its
// endpoints and connections, and decide which messages a sender may send. Rules: wire/authority.h,
// members/member_list.h and members/invitation.h.
//
// Thread rule: one thread at a time.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "failover/core/values/token.h"
#include "replicator/base/rate_limit.h"
#include "replicator/config/settings.h"
#include "replicator/members/identity.h"
#include "replicator/members/member_list.h"
#include "replicator/os/layout.h"
#include "replicator/wire/authority.h"
#include "replicator/wire/link.h"

namespace tanist {

// The voters of `list` and their rules. With manual failover there are none, and the id is zero.
Result<failover::Config> config_of(const MemberList& list);
// A vote belongs to a key, and a member in a rotation has two. A new member has no vote yet.
bool has_vote(const failover::Config& config, const Member& member);

// Reports a background write of the member list. The status shows a failure as its problem until a
// write succeeds. The caller retries.
void show_list_write(const Layout& layout, const Status& outcome);

class IdentitySigner final : public failover::Signer {
  public:
    explicit IdentitySigner(const Identity& identity) : identity_(identity) {}
    NodeKey self() const override { return identity_.key(); }
    Signature sign(ByteView message) const override { return identity_.sign(message); }
    bool verify(const NodeKey& by, ByteView message, const Signature& is) const override {
        return tanist::verify(by, message, is);
    }

  private:
    Identity identity_;
};

class PeerAuth {
  public:
    PeerAuth(Layout layout, const Settings& settings);

    // Reads the identity, which must exist, and the member list. Creates the link.
    Status open();
    void close() { link_.reset(); }
    Link& link() const { return *link_; }
    // On ipc and loopback without CURVE unless `curve` is set; elsewhere with CURVE.
    Result<std::string> bind(const std::string& endpoint);
    // Connects to the holder of `key`. Zero: connects without CURVE; refused unless the endpoint is
    // local.
    Result<LinkId> connect(const std::string& endpoint, const NodeKey& key);
    // During its rotation a member uses either key: see Link::connect_to_either().
    Result<LinkId> connect(const Member& member);

    // True if the sender may send this type of message. If not, some types are answered with
    // `refuse`, and the denial is noted, at most once in 5 s.
    bool admits(const Incoming& incoming, const Envelope& envelope);
    // False: the body names another node than the sender. That is refused and noted.
    bool is_genuine(const Incoming& incoming, const Envelope& envelope, const Body& body);

    const std::string& advertised() const { return advertised_; }
    const Layout& layout() const { return layout_; }
    const Identity& identity() const { return *identity_; }
    const MemberList& list() const { return list_; }
    bool keyed() const { return policy_.keyed; }  // see MemberList::binds()
    bool is_voter() const;                        // by the list, with automatic failover
    bool secured() const { return secured_; }     // an endpoint uses CURVE
    // True if this node believes a claim by `key` that a higher epoch exists. Only a node that may
    // lead can have taken an epoch. In a cluster without keys every node is believed: all its
    // processes belong to one user.
    bool may_lead(const NodeKey& key) const { return !keyed() || list_.may_lead(key); }
    // Returns the key under which this process first knew the node. Key rotations do not change it.
    NodeKey first_key_of(const NodeKey& key) const;
    // True if both keys belong to one node, before and after a rotation of its key.
    bool is_same_node(const NodeKey& one, const NodeKey& other) const;
    void set_inviting(bool inviting);
    // Applies a list that is on the disk.
    Status take_list(MemberList list);
    // Applies the file if it has changed. If it is gone or damaged, the present list stays in
    // force.
    void reload();
    // Replaces the identity by the one in identity.next. False: see key_problem(), and call again.
    bool take_next_identity();
    // Reads the identity file again after it was replaced. False: as above.
    bool follow_identity();
    bool is_identity_outdated() const { return is_identity_outdated_; }  // the file has a newer one
    const std::string& key_problem() const { return key_problem_; }
    // Notes a fault that a peer can cause again and again, at most once in 5 s.
    void report(const std::string& what, const std::string& why);
    void refuse(LinkId to, const Envelope& asked, RefuseCode code, const std::string& text);

  private:
    Status secure();
    Status load_new_identity();
    bool keep_key_problem(const Status& outcome);  // returns outcome.ok()
    void report_denied(const Caller& caller, MessageType type, const char* why);

    std::unique_ptr<Link> link_;
    Layout layout_;
    bool curve_;
    std::string advertised_;
    std::optional<Identity> identity_;
    bool is_identity_outdated_ = false;
    std::string key_problem_;
    MemberList list_;
    Bytes file_;  // as reload() saw it last
    AuthorityPolicy policy_;
    std::map<NodeKey, NodeKey> first_keys_;  // of nodes that rotated since open()
    bool secured_ = false;
    RateLimit reports_{5s};
    RateLimit repeats_{1h};
    std::set<std::string> denials_;  // noted in this hour; reports_ bounds their number
};

}  // namespace tanist
