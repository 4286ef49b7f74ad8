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
    // During a rotation each key first gets a short attempt, which is enough for a near witness.
    const bool is_short = !witness.old_key.is_zero() && peer.attempts <= 2;
    if (peer.link != 0 && peer.unanswered >= (is_short ? 1 : kListsUnansweredMax)) {
        peer_auth_.link().close(peer.link);
        peer.link = 0;
    }
    peer.unanswered = peer.link == 0 ? 1 : peer.unanswered + 1;
    if (peer.link == 0) {
        peer.server = member_list_sender_.key_for(witness.server_key(), peer.attempts++);
        peer.session = random_u64() | 1;
        auto opened = peer_auth_.connect(witness.endpoint, peer.server);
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
    peer.attempts = 0;
    const MemberLink member{peer.link, peer.session, peer.server, found->first};
    member_list_sender_.takes(member, *body);
    member_list_sender_.end_rotation(peer.server);
    return true;
}

}  // namespace tanist
