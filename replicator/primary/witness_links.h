// The primary's connections to the witnesses. Nothing is shipped to a witness. But a
// witness must know the cluster's keys like every member, and it announces a new key of its own. So
// each witness regularly gets the signed member list. If it does not answer, the primary connects
// anew.
//
// Only for the thread that owns the link.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "replicator/members/member_list.h"
#include "replicator/peer/member_list_sender.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {

class WitnessLinks {
  public:
    WitnessLinks(PeerAuth& peer_auth, MemberListSender& member_list_sender)
        : peer_auth_(peer_auth), member_list_sender_(member_list_sender) {}
    // Requires: `witnesses` is the complete list.
    void maintain(const std::vector<Member>& witnesses, Instant now);
    // True: the message came from a witness and was handled.
    bool takes(const Incoming& incoming, const Envelope& envelope);

  private:
    struct Peer {
        LinkId link = 0;
        uint64_t session = 0;
        NodeKey server;  // the key that the connection expects
        RateLimit lists{1s};
        int unanswered = 0;  // lists on this connection, in a row
    };
    void say(const Member& witness, Peer& peer);

    PeerAuth& peer_auth_;
    MemberListSender& member_list_sender_;
    std::map<std::string, Peer> peers_;  // by endpoint
};

}  // namespace tanist
