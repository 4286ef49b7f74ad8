// The primary's side of key management. Each member receives the signed member list when
// a session begins and when the list changes. The member answers with the version that it keeps.
// Both key rotations depend on this (members/member_list.h). A node switches to its new
// key once every member keeps the list with both keys. For a member, the primary enters the new key
// in the list.
//
// Thread rule: the thread that owns the link.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "replicator/members/member_list.h"
#include "replicator/peer/peer_auth.h"
#include "replicator/peer/role_host.h"

namespace tanist {

// A connection to a member, as MemberListSender needs it.
struct MemberLink {
    LinkId link = 0;
    uint64_t session = 0;
    NodeKey server;  // the key that the connection was opened to; zero: no CURVE
    std::string endpoint = {};
};

class MemberListSender {
  public:
    MemberListSender(PeerAuth& peer_auth, RoleHost* host) : peer_auth_(peer_auth), host_(host) {}

    // Asks a member about itself. The host, if there is one, gets the answer.
    void ask(const MemberLink& member);

    // True if a connection that was opened to `server` still reaches that member.
    bool may_keep(const NodeKey& server, const NodeKey& member_key) const;
    void say_list(const MemberLink& member);  // also if it was sent before
    // A node has shown that it uses `key`. Takes its old key off the list.
    void end_rotation(const NodeKey& key);
    // Returns true if it handled the message.
    bool takes(const MemberLink& member, const Envelope& envelope, const Body& body);
    // Call regularly: reads a changed list file, and continues a rotation. `members`: all that must
    // keep the list. `links`: the connected ones. May replace the PeerAuth's identity.
    void maintain(const std::vector<Member>& members, const std::vector<MemberLink>& links);
    // Returns the newest list version that all members with keys have stored.
    uint64_t kept_by_all(const std::vector<Member>& members) const;

  private:
    bool all_keep_list() const { return kept_by_all_ >= peer_auth_.list().version; }
    void send_list(const MemberLink& member);
    Status enter_new_key(const NodeKey& old_key, const NewKey& announced);
    Status store(const ListChange& change);
    void begin_own();
    void finish_own();

    PeerAuth& peer_auth_;
    RoleHost* host_;
    std::set<std::string> asked_;  // endpoints; an answer may cost a sync, so only one counts
    std::map<std::string, uint64_t> kept_;       // by endpoint
    static constexpr uint64_t kNewKeysMax = 16;  // for each list sent; a rotation takes one
    struct Sent {
        uint64_t version = 0;
        Instant at{0};
        bool kept = false;
        bool keeps_old_key = false;
        uint64_t new_keys = 0;
    };
    std::map<LinkId, Sent> sent_;  // last on this connection
    uint64_t kept_by_all_ = 0;     // as of the last maintain()
    RateLimit polls_{500ms};
};

}  // namespace tanist
