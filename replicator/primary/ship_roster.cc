// What the ship thread tells the members about this node and about each other.
#include <algorithm>

#include "replicator/os/random.h"
#include "replicator/primary/ship_loop.h"

namespace tanist {

PrimaryIdentity primary_identity(const Layout& layout, const NodeFile& node, const NodeKey& key) {
    // The same for all ship loops of this process, one after the other.
    static const auto process = static_cast<uint32_t>(random_u64()) | 1;
    return {.cluster = node.cluster,
            .group = node.group,
            .node = key,
            .name = own_name(layout, key),
            .epoch = node.epoch,
            .process = process};
}

// A node that was a replica has itself in its list, perhaps with an address that it had before.
bool ShipLoop::is_self(const Member& member) const {
    return member.name == options_.self.name || member.endpoint == own_endpoint_ ||
           std::find(endpoints_.begin(), endpoints_.end(), member.endpoint) != endpoints_.end();
}

// Sends the list of members to every member: after a promotion the new primary connects to all
// others, and to this node.
void ShipLoop::send_roster() {
    if (roster_looked_ == members_looked_) return;
    roster_looked_ = members_looked_;
    // Without a signed member list connections are plain, and a key would ask for CURVE.
    const bool keyed = peer_auth_->list().version > 0;
    std::vector<Member> all;
    if (!own_endpoint_.empty()) {
        all.push_back({options_.self.name, own_endpoint_, keyed ? options_.self.node : NodeKey{}});
    }
    for (const auto& peer : peers_) {
        all.push_back({peer->member.name, peer->member.endpoint, peer->member.key});
    }
    all.insert(all.end(), witnesses_.begin(), witnesses_.end());
    const std::string text = members_text(all);
    for (auto& peer : peers_) {
        const PeerState state = peer->progress->view().state;
        const bool up = state == PeerState::streaming || state == PeerState::syncing;
        const bool told = peer->roster_session == peer->session && peer->roster_told == text;
        if (!up || told) continue;
        peer->roster_session = peer->session;
        peer->roster_told = text;
        send_apart(*peer, Roster{text});
    }
}

}  // namespace tanist
