#include "replicator/peer/member_list_sender.h"

#include <algorithm>

#include "replicator/config/state/audit.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kSendListEvery = 1s;  // until the member keeps it

}  // namespace

bool MemberListSender::may_keep(const NodeKey& server, const NodeKey& member_key) const {
    const Member* node = peer_auth_.list().node_of(member_key);
    return server == member_key || (node != nullptr && node->holds(server));
}

void MemberListSender::say_list(const MemberLink& member) {
    sent_.erase(member.link);
    send_list(member);
}

void MemberListSender::send_list(const MemberLink& member) {
    const uint64_t version = peer_auth_.list().version;
    if (member.link == 0 || version == 0) return;
    // The link of a removed member stays for a moment. A list without it would take its rights.
    if (std::ranges::count(peer_auth_.list().nodes, member.endpoint, &Member::endpoint) == 0)
        return;
    Sent& sent = sent_[member.link];
    const Member* node = peer_auth_.list().node_of(member.server);
    const bool keeps_old_key = node != nullptr && !node->old_key.is_zero() && !all_keep_list();
    if (sent.version == version && sent.keeps_old_key == keeps_old_key &&
        (sent.kept || boot_now() - sent.at < kSendListEvery))
        return;
    sent = {version, boot_now(), false, keeps_old_key};
    const Envelope envelope{.session = member.session,
                            .epoch = {},
                            .lsn = {},
                            .offset = keeps_old_key ? kKeepOldKey : 0};
    send_message(peer_auth_.link(), member.link,
                 {envelope, MembersList{encode_member_list(peer_auth_.list())}});
}

void MemberListSender::ask(const MemberLink& member) {
    if (host_ == nullptr) return;
    asked_.insert(member.endpoint);
    send_message(peer_auth_.link(), member.link, 0, Epoch{},
                 Voters{peer_auth_.identity().key(), {}});
}

bool MemberListSender::takes(const MemberLink& member, const Envelope& envelope, const Body& body) {
    if (const auto* facts = std::get_if<VotersHave>(&body)) {
        // A voter may have taken its new key from a list of voters that has lost. It then gets no
        // token, and so no session, until that key has a vote.
        end_rotation(member.server);
        if (asked_.erase(member.endpoint) != 0)
            host_->heard({member.endpoint, *facts, envelope.offset});
        return true;
    }
    if (const auto* have = std::get_if<MembersHave>(&body)) {
        kept_[member.endpoint] = have->version;
        sent_[member.link].kept = have->version == sent_[member.link].version;
        return true;
    }
    const auto* announced = std::get_if<NewKey>(&body);
    if (announced == nullptr) return false;
    if (member.server.is_zero()) return true;
    // Each announcement costs syncs on the shipping thread.
    if (++sent_[member.link].new_keys > kNewKeysMax) return true;
    Status entered = enter_new_key(member.server, *announced);
    if (!entered && entered.error().code != Errc::refused) {
        peer_auth_.report("a member's new key is not stored", entered.error().message);
        show_list_write(peer_auth_.layout(), entered);
        sent_[member.link].kept = false;  // the member answers each list with its announcement
        return true;
    }
    if (!entered)
        note(NoteLevel::error, "a member's new key was refused",
             {{"reason", entered.error().message}});
    audit_or_warn(peer_auth_.layout(), {.who = "key " + to_string(member.server),
                                        .what = "keys rotate",
                                        .target = to_string(announced->key),
                                        .result = entered ? "announced" : entered.error().message,
                                        .by_peer = true});
    send_list(member);
    return true;
}

Status MemberListSender::enter_new_key(const NodeKey& old_key, const NewKey& announced) {
    const Bytes statement = new_key_statement(peer_auth_.list().cluster, old_key, announced.key);
    if (!verify(old_key, statement, announced.by_old) ||
        !verify(announced.key, statement, announced.by_new)) {
        return refused("a signature of the announcement is wrong");
    }
    const Member* known = peer_auth_.list().node_of(old_key);
    // The member repeats the announcement because it missed the answer.
    if (known != nullptr && known->key == announced.key) return ok_status();
    return store([&](MemberList& list, const NodeKey&) {
        return begin_rotation(list, old_key, announced.key);
    });
}

Status MemberListSender::store(const ListChange& change) {
    TANIST_TRY(change_member_list(peer_auth_.layout(), change));
    peer_auth_.reload();
    return ok_status();
}

void MemberListSender::end_rotation(const NodeKey& key) {
    const Member* node = peer_auth_.list().node_of(key);
    if (node == nullptr || node->key != key || node->old_key.is_zero()) return;
    const Status stored = store([&](MemberList& list, const NodeKey&) {
        if (Member* own = list.node_of(key); own != nullptr && own->key == key) own->old_key = {};
        return ok_status();
    });
    show_list_write(peer_auth_.layout(), stored);
}

uint64_t MemberListSender::kept_by_all(const std::vector<Member>& members) const {
    // A former primary without an address hears of no new key. It must still reach the members, or
    // it would never learn of its successor.
    for (const Member& node : peer_auth_.list().nodes) {
        const bool is_other = !is_operator(node.rights) && !node.holds(peer_auth_.identity().key());
        if (is_other && !node.plain && node.endpoint.empty()) return 0;
    }
    uint64_t version = peer_auth_.list().version;
    for (const Member& member : members) {
        if (member.plain) continue;
        const auto kept = kept_.find(member.endpoint);
        version = std::min(version, kept == kept_.end() ? 0 : kept->second);
    }
    return version;
}

// As a replica, this node may have made a key that its primary never heard of.
void MemberListSender::begin_own() {
    const Result<Identity> next = Identity::load(peer_auth_.layout().next_identity());
    if (!next || !peer_auth_.keyed() || peer_auth_.list().node_of(next->key()) != nullptr) return;
    const Status stored = store([&](MemberList& list, const NodeKey& self) {
        // `tanist keys rotate` may have had the lock meanwhile.
        const bool is_done = list.node_of(next->key()) != nullptr ||
                             !path_exists(peer_auth_.layout().next_identity());
        return is_done ? ok_status() : begin_rotation(list, self, next->key());
    });
    show_list_write(peer_auth_.layout(), stored);
}

void MemberListSender::finish_own() {
    const NodeKey present = peer_auth_.identity().key();
    const Member* self = peer_auth_.list().node_of(present);
    if (self == nullptr || self->old_key.is_zero()) return;
    if (self->old_key == present) {
        // For a voter the list of voters decides when to switch (node/voter_rotation.cc).
        if (peer_auth_.is_voter() || !all_keep_list()) return;
        if (!peer_auth_.take_next_identity()) return;
    }
    // An earlier process may have switched the identity and ended before it changed the list.
    end_rotation(peer_auth_.identity().key());
}

void MemberListSender::maintain(const std::vector<Member>& members,
                                const std::vector<MemberLink>& links) {
    if (polls_.allows(boot_now())) {
        peer_auth_.reload();
        kept_by_all_ = kept_by_all(members);
        finish_own();
        begin_own();
        for (const MemberLink& member : links) {
            end_rotation(member.server);
            if (host_ != nullptr && host_->seeks_voters()) ask(member);
        }
    }
    std::erase_if(sent_, [&](const auto& entry) {
        return std::none_of(links.begin(), links.end(),
                            [&](const MemberLink& member) { return member.link == entry.first; });
    });
    for (const MemberLink& member : links) send_list(member);
}

}  // namespace tanist
