#include "replicator/primary/witness_links.h"

#include <algorithm>

#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr int kListsUnansweredMax = kFirstAnswerPatience / 1s;  // one list leaves each second

}  // namespace

void WitnessLinks::maintain(const std::vector<Member>& witnesses, Instant now) {
    std::erase_if(peers_, [&](const auto& entry) {
        const bool stays = std::ranges::any_of(witnesses, [&](const Member& w) {
            return w.endpoint == entry.first &&
                   (entry.second.link == 0 ||
                    member_list_sender_.may_keep(entry.second.server, w.server_key()));
        });
        if (!stays && entry.second.link != 0) peer_auth_.link().close(entry.second.link);
        return !stays;
    });
    for (const Member& witness : witnesses) {
        Peer& peer = peers_[witness.endpoint];
        if (peer.lists.allows(now)) say(witness, peer);
    }
}

void WitnessLinks::say(const Member& witness, Peer& peer) {
    if (peer.unanswered >= kListsUnansweredMax || peer_auth_.link().is_lost(peer.link)) {
        peer_auth_.link().close(peer.link);
        peer.link = 0;
    }
    peer.unanswered = peer.link == 0 ? 1 : peer.unanswered + 1;
    if (peer.link == 0) {
        peer.server = witness.server_key();
        peer.session = random_u64() | 1;
        auto opened = peer_auth_.connect(witness);
        if (!opened) return;
        peer.link = *opened;
    }
    const MemberLink member{peer.link, peer.session, peer.server, witness.endpoint};
    member_list_sender_.ask(member);
    member_list_sender_.say_list(member);
}

bool WitnessLinks::takes(const Incoming& incoming, const Envelope& envelope) {
    const auto found = std::ranges::find_if(
        peers_, [&](const auto& entry) { return entry.second.link == incoming.from; });
    if (found == peers_.end()) return false;
    Peer& peer = found->second;
    auto body = decode_body(envelope, incoming.body.bytes());
    if (!body) return true;
    peer.unanswered = 0;
    if (!incoming.caller.node.is_zero()) peer.server = incoming.caller.node;
    const MemberLink member{peer.link, peer.session, peer.server, found->first};
    member_list_sender_.takes(member, envelope, *body);
    member_list_sender_.end_rotation(peer.server);
    return true;
}

}  // namespace tanist
