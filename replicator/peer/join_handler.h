// The replica's side of key management: the open invitation, joining a cluster, member lists from
// its primary, and the announcement of its own new key.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "replicator/members/invitation.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {

class JoinHandler {
  public:
    explicit JoinHandler(PeerAuth& peer_auth) : peer_auth_(peer_auth) {}

    // Creates an invitation if an endpoint uses keys and this node has no member list. Returns the
    // addresses to print, one for each secured endpoint, or none without an invitation.
    Result<std::vector<std::string>> invite(const std::vector<std::string>& endpoints,
                                            std::chrono::milliseconds expires);
    struct Followed {
        ClusterId cluster;                // this node's; zero: none yet
        NodeKey primary;                  // the last one that this node followed; zero: unknown
        bool votes = false;               // see EpochGuard
        std::optional<uint64_t> session;  // a replica's current session; a witness has none
    };
    // Returns true if it handled the message. Requires: PeerAuth admitted the message.
    bool takes(const Incoming& incoming, const Envelope& envelope, const Body& body,
               const Followed& followed);
    // Announces identity.next when it appears. Stops admitting strangers when the invitation
    // expires.
    void tick();

  private:
    void join(const Incoming& incoming, const Envelope& envelope, const Join& join,
              const Followed& followed);
    Status take_first_list(const Incoming& incoming, const Join& join, const Followed& followed);
    void take_list(const Incoming& incoming, const Envelope& envelope, const MembersList& offered,
                   const Followed& followed);
    bool is_primary(const Caller& from, const Followed& followed) const;
    std::string why_refused(const Caller& from, const MemberList& offered,
                            const Followed& followed) const;
    Status store(MemberList offered, const Followed& followed);
    void take_removal(const Incoming& incoming, const Envelope& envelope, const Removal& removal,
                      const Followed& followed);
    Status store_removal(const Caller& from, const Removal& removal, const Followed& followed);
    void announce();
    int64_t invitation_time_ns() const;

    PeerAuth& peer_auth_;
    std::optional<Invitation> invitation_;
    std::optional<Instant> invites_until_;  // if this process has invited; the wall clock may step
    RateLimit guesses_{12s, 5};             // joins with a wrong secret or another error
    RateLimit late_{12s, 5};                // joins with the right secret that were refused
    RateLimit removals_{1s, 5};             // each costs syncs
    LinkId primary_ = 0;                    // sender of the last member list, and its session
    uint64_t session_ = 0;
    NodeKey announced_;
    Signature kept_by_all_;  // of the last list that came without kKeepOldKey
    // The file may show that list, but a power cut could still take it.
    bool write_failed_ = false;
    RateLimit polls_{500ms};
};

}  // namespace tanist
