// The failover host's connections: one to each other voter. This node sends its messages on them.
// The answers arrive at the endpoint that this node binds. A connection is opened anew if the voter
// does not answer on it, so that a returning node is reached soon. The same happens if it is not
// established in time, even while messages of that voter arrive on the voter's own connection.
//
// A node that may lead also sends the list of voters until the other voters have it. Witnesses get
// it last: a witness that alone had the newest list would grant no vote, and may not pass the list
// on.
//
// <db>-tanist/voter-logs has the key and Peer::synced of each voter. It is not synced: an older
// content, or none, only detects fewer restores (node/restored_voter.cc).
#pragma once

#include <map>
#include <vector>

#include "failover/core/values/message.h"
#include "replicator/base/hash.h"
#include "replicator/election/voter_list.h"
#include "replicator/members/member_list.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {

// Says in a message whose position it repeats. Another node may have taken the voter's address.
inline uint64_t tag_of(const NodeKey& voter) { return hash64(voter.bytes); }

class VoteLink {
  public:
    VoteLink(Layout layout, const Settings& settings) : peer_auth_(std::move(layout), settings) {}
    // Call this while no other thread uses the link. A further call keeps the connections to the
    // voters whose key and address stay, and forgets their answers.
    Status open(const VoterList& list);

    const Identity& identity() const { return peer_auth_.identity(); }
    const MemberList& members() const { return peer_auth_.list(); }  // up to half a second old
    void send(const NodeKey& to, const failover::Message& message, Instant now);
    void heard(const NodeKey& from, Instant now);
    // When this voter was last heard; zero: never.
    Instant heard_at(const NodeKey& voter) const;
    // Whether every voter that may lead has told which list it has.
    bool all_sent_their_lists() const;
    // Whether such a voter, heard since `since`, has a list from a later forced promotion.
    bool is_outranked(Instant since) const;
    void wait(int wake_fd, Nanos timeout) { peer_auth_.link().wait({wake_fd}, timeout); }
    // Handles received messages and timeouts.
    void maintain(Instant now);

  private:
    struct Peer {
        Member address;
        bool witness = false;
        LinkId link = 0;
        Instant opened{0};  // if `used`: the time of the first message
        Instant heard{0};
        Instant asked{0};   // first send since the voter was last heard; zero: none
        Nanos patience{0};  // how long `link` may take to connect
        bool used = false;  // something was sent or queued on `link`
        Position synced;    // of its log, when it last answered; zero: unknown
        failover::ConfigId has;
        bool sent_list = false;  // `has` is its answer
        Instant handed{0};       // when the list was last sent or asked for
    };
    bool may_lead(const Peer& peer) const;
    void reopen(Peer& peer, Instant now);
    bool is_dead(Peer& peer, Instant now) const;
    bool put(Peer& peer, Body body, Instant now);
    void receive_all(Instant now);
    Status write_voter_logs() const;
    void hand_list(Peer& peer, Instant now);
    bool data_lacks_list(Instant now) const;

    PeerAuth peer_auth_;
    Nanos silent_after_{0};
    Nanos connects_within_{0};    // at the first attempt
    failover::ConfigId list_id_;  // zero: failover is manual, and the primary alone sends the list
    Instant first_maintained_{0};
    std::map<NodeKey, Peer> peers_;
    RateLimit key_polls_{500ms};
};

}  // namespace tanist
