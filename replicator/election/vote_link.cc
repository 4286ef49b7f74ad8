#include "replicator/election/vote_link.h"

#include <algorithm>

#include "failover/core/values/epoch_parts.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

constexpr Nanos kSilentAtLeast = 1s;
// A link that takes no messages is opened anew, but at most once in this time.
constexpr Nanos kReopenEvery = 100ms;
constexpr Nanos kHandEvery = 500ms;
// Voters that have the list are asked again, because they may have lost it.
constexpr Nanos kAskEvery = 2s;
// How long a witness waits for the list while a data member lacks it. The wait is limited: that
// data member may be down, and the witness may be needed for a majority.
constexpr Nanos kDataFirst = 2s;

}  // namespace

Status VoteLink::open(const VoterList& list) {
    std::map<NodeKey, Peer> before = std::exchange(peers_, {});
    // A connection proves the key with which it was opened.
    const Identity present = TANIST_TRY(Identity::load(peer_auth_.layout().identity()));
    if (before.empty() || present.key() != identity().key()) {
        before.clear();
        TANIST_TRY(peer_auth_.open());
    } else {
        const MemberList members = TANIST_TRY(read_member_list(peer_auth_.layout()));
        TANIST_TRY(peer_auth_.take_list(members));
    }
    first_maintained_ = Instant{0};
    list_id_ = list.config.id;
    // A follower's message is answered only by the leader's next heartbeat.
    silent_after_ = std::max(kSilentAtLeast, list.config.timing.heartbeat * 5 / 2);
    // A profile is meant for round trips of up to half its heartbeat.
    connects_within_ =
        std::max(kSilentAtLeast, first_answer_within(list.config.timing.heartbeat / 2));
    for (const Member& address : list.addresses) {
        if (address.key == identity().key() || failover::is_authority(address.key)) continue;
        Peer& peer = peers_[address.key];
        peer.address = address;
        peer.patience = connects_within_;
        const failover::Member* member = list.config.find(address.key);
        peer.witness = member != nullptr && member->witness;
        Peer& old = before[address.key];
        if (old.address.endpoint == address.endpoint && old.address.plain == address.plain) {
            std::swap(peer.link, old.link);
            peer.opened = old.opened;
        }
    }
    for (const auto& [key, old] : before) peer_auth_.link().close(old.link);
    const Bytes logs =
        TANIST_TRY(read_if_there(peer_auth_.layout().voter_logs(), kMemberListBytesMax));
    for (ByteReader in(logs); in.ok() && in.left() > 0;) {
        NodeKey voter;
        Position synced;
        in.fields(voter, synced);
        if (in.ok() && peers_.contains(voter)) peers_[voter].synced = synced;
    }
    return ok_status();
}

// The file is overwritten in place, so that a crash does not leave it empty.
Status VoteLink::write_voter_logs() const {
    Bytes bytes;
    for (const auto& [key, peer] : peers_) ByteWriter(bytes).fields(key, peer.synced);
    File file = TANIST_TRY(File::open(peer_auth_.layout().voter_logs(), File::Mode::create));
    TANIST_TRY(file.write_at(0, bytes));
    return file.truncate(bytes.size());
}

void VoteLink::reopen(Peer& peer, Instant now) {
    if (peer.link != 0) peer_auth_.link().close(peer.link);
    peer.link = 0;
    peer.opened = now;
    peer.asked = Instant{0};
    peer.used = false;
    peer_auth_.reload();  // a new key of the voter may be the reason
    auto link = peer_auth_.connect(peer.address);
    if (link) peer.link = *link;
}

// A message that cannot be sent is lost, as on any network.
bool VoteLink::put(Peer& peer, Body body, Instant now) {
    if (peer.link == 0) {
        if (peer.opened.ns != 0 && now - peer.opened < kReopenEvery) return false;
        reopen(peer, now);
        if (peer.link == 0) return false;
    }
    const Envelope envelope{
        .epoch = peer.synced.epoch, .lsn = peer.synced.lsn, .offset = tag_of(peer.address.key)};
    if (send_message(peer_auth_.link(), peer.link, {envelope, std::move(body)})) {
        if (peer.asked.ns == 0) peer.asked = now;
        if (!std::exchange(peer.used, true)) peer.opened = now;
        return true;
    }
    peer_auth_.link().close(peer.link);
    peer.link = 0;
    return false;
}

void VoteLink::send(const NodeKey& to, const failover::Message& message, Instant now) {
    auto peer = peers_.find(to);
    if (peer == peers_.end()) return;
    put(peer->second, Vote{identity().key(), failover::encode(message)}, now);
}

void VoteLink::heard(const NodeKey& from, Instant now) {
    auto peer = peers_.find(from);
    if (peer == peers_.end()) return;
    peer->second.heard = now;
    peer->second.asked = Instant{0};
}

Instant VoteLink::heard_at(const NodeKey& voter) const {
    auto peer = peers_.find(voter);
    return peer == peers_.end() ? Instant{0} : peer->second.heard;
}

bool VoteLink::may_lead(const Peer& peer) const {
    return !peer.witness && peer_auth_.may_lead(peer.address.key);
}

bool VoteLink::all_sent_their_lists() const {
    return std::all_of(peers_.begin(), peers_.end(), [this](const auto& entry) {
        return entry.second.sent_list || !may_lead(entry.second);
    });
}

bool VoteLink::is_outranked(Instant since) const {
    const uint16_t own = failover::parts_of(list_id_.epoch).generation;
    return std::any_of(peers_.begin(), peers_.end(), [&](const auto& entry) {
        const Peer& peer = entry.second;
        return failover::parts_of(peer.has.epoch).generation > own && peer.heard >= since &&
               may_lead(peer);
    });
}

// If a connection is not established in time, the next attempt gets twice as long.
bool VoteLink::is_dead(Peer& peer, Instant now) const {
    if (peer_auth_.link().holds(peer.link)) {
        peer.asked = now;  // its messages have not left yet
        if (now - peer.opened < peer.patience) return false;
        peer.patience = std::min(2 * peer.patience, kFirstAnswerPatience);
        return true;
    }
    if (peer.used) peer.patience = connects_within_;
    return (peer.asked.ns != 0 && now - peer.asked >= silent_after_) ||
           peer_auth_.link().is_lost(peer.link);
}

void VoteLink::maintain(Instant now) {
    if (first_maintained_.ns == 0) first_maintained_ = now;
    receive_all(now);
    if (key_polls_.allows(now)) peer_auth_.reload();
    for (auto& [node, peer] : peers_) {
        if (is_dead(peer, now)) reopen(peer, now);
        const Nanos every = peer.has < list_id_ ? kHandEvery : kAskEvery;
        if (list_id_ != failover::ConfigId{} && now - peer.handed >= every) hand_list(peer, now);
    }
}

void VoteLink::receive_all(Instant now) {
    while (auto incoming = peer_auth_.link().receive()) {
        auto envelope = decode_envelope(incoming->envelope);
        if (!envelope || envelope->type != MessageType::voters_have) continue;
        auto body = decode_body(*envelope, incoming->body.bytes());
        if (!body) continue;
        const VotersHave& have = std::get<VotersHave>(*body);
        for (auto& [node, peer] : peers_) {
            if (peer.link != incoming->from || have.node != node) continue;
            peer.has = {have.epoch, have.version};
            peer.sent_list = true;
            heard(node, now);
            // The position may fall: the voter has compared the earlier one with its log.
            const Position synced{envelope->epoch, envelope->lsn};
            if (synced.epoch == Epoch(0) || std::exchange(peer.synced, synced) == synced) continue;
            if (const Status written = write_voter_logs(); !written)
                peer_auth_.report("voter-logs is not written", written.error().message);
        }
    }
}

void VoteLink::hand_list(Peer& peer, Instant now) {
    if (!peer_auth_.may_lead(identity().key())) return;
    peer.handed = now;
    const bool wants = peer.has < list_id_ && !(peer.witness && data_lacks_list(now));
    put(peer, Voters{identity().key(), wants ? encode_member_list(peer_auth_.list()) : Bytes{}},
        now);
}

bool VoteLink::data_lacks_list(Instant now) const {
    if (now - first_maintained_ >= kDataFirst) return false;
    return std::any_of(peers_.begin(), peers_.end(), [this](const auto& entry) {
        return !entry.second.witness && entry.second.has < list_id_;
    });
}

}  // namespace tanist
