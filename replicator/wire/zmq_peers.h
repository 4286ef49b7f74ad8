// Numbers the peers of a Link's bound sockets. At the maximum number of peers, the peer that was
// idle for longest is forgotten.
#pragma once

#include <list>
#include <string>
#include <unordered_map>

#include "replicator/wire/link.h"
#include "replicator/wire/zmq_unread.h"

namespace tanist {

struct Peer {
    size_t binder = 0;  // index of the bound socket
    std::string routing_id;
    std::list<LinkId>::iterator recent;
    UnreadBytes unread = nothing_unread();
};

class Peers {
  public:
    // Null: unknown or forgotten. Valid until the next call of another function.
    Peer* find(LinkId link);
    // Returns the peer's number; a new peer gets `next`. Marks the peer as active.
    LinkId number_of(size_t binder, const std::string& routing_id, LinkId next);
    void mark_active(Peer& peer) { recent_.splice(recent_.begin(), recent_, peer.recent); }
    void forget(LinkId link);
    void forget_all_of(size_t binder);

  private:
    std::unordered_map<LinkId, Peer> peers_;
    std::unordered_map<std::string, LinkId> numbers_;  // binder ":" routing id
    std::list<LinkId> recent_;                         // most recent first
};

}  // namespace tanist
