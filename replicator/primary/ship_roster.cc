// What the ship thread tells the members about this node and about each other.
#include <algorithm>
#include <utility>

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
    const bool due = std::exchange(roster_looked_, members_looked_) != members_looked_;
    // A replica that streams may be promoted at any moment, so it does not wait for the next turn.
    const auto wants = [&](const std::unique_ptr<Peer>& peer) {
        if (!due && peer->roster_session == peer->session) return false;
        const PeerState state = peer->progress->view().state;
        return state == PeerState::streaming || (due && state == PeerState::syncing);
    };
    if (std::none_of(peers_.begin(), peers_.end(), wants)) return;
    // Without a signed member list connections are plain, and a key would ask for CURVE.
    const bool keyed = peer_auth_->list().version > 0;
    std::vector<Member> all;
    if (!own_endpoint_.empty()) {
        all.push_back({options_.self.name, own_endpoint_, keyed ? options_.self.node : NodeKey{}});
    }
    uint64_t place = all.size();
    for (const auto& peer : peers_) {
        all.push_back({peer->member.name, peer->member.endpoint, peer->member.key});
    }
    all.insert(all.end(), witnesses_.begin(), witnesses_.end());
    const std::string text = members_text(all);
    for (auto& peer : peers_) {
        ++place;
        const bool told = peer->roster_session == peer->session && peer->roster_told == text;
        if (!wants(peer) || told) continue;
        peer->roster_session = peer->session;
        peer->roster_told = text;
        const Envelope to{
            .session = peer->session, .epoch = options_.self.epoch, .lsn = {}, .offset = place};
        Bytes envelope;
        Bytes body;
        encode(Message{to, Roster{text}}, envelope, body);
        if (!link_->send(peer->main, envelope, std::move(body)))
            step(*peer, replica_progress_event::LinkFailed{"the connection takes nothing"});
    }
}

}  // namespace tanist
