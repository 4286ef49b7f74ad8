// Changes a voter's key. The voter keeps its hard state, its promises and its vote under the new
// key.
//
// The list of voters decides which key a voter votes with. First the member list names both keys
// (members/member_list.h). When every member keeps that member list, the primary replaces the old
// key in the list of voters. A node that finds its new key in the list of voters uses it from then
// on. Two lists that differ only in a key have the same machines. So any two of their majorities
// share a machine, which has one hard state and votes once per epoch.
//
// Crash points of the node whose key changes: the list of voters is written first. If a start finds
// the new key in the list and not the present one, it moves the hard state and the identity.
#include "replicator/config/state/audit.h"
#include "replicator/election/promise_file.h"
#include "replicator/members/identity.h"
#include "replicator/node/role/own_voters.h"
#include "replicator/os/file.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {

Result<std::optional<failover::Config>> rotated_voters(const MemberList& list,
                                                       const failover::Config& now, uint64_t kept) {
    for (failover::Member voter : now.members) {
        const Member* node = list.node_of(voter.node);
        if (node == nullptr || node->old_key != voter.node) continue;
        if (kept < list.version) {
            return Error{Errc::busy,
                         node->name +
                             " has a new key, and not every member knows it; bring them "
                             "up, or remove those that are gone (tanist members remove)"};
        }
        voter.node = node->key;
        return std::optional(with_voter(now, node->old_key, voter));
    }
    return std::optional<failover::Config>();
}

// If another node took over a leader's endpoint, a leader of a later epoch admitted it. The promise
// to the old node was over by then.
Status keep_promise(const Layout& layout, const VoterList& before, const VoterList& after) {
    auto file_of_promise = TANIST_TRY(PromiseFile::open(layout.promise()));
    std::optional<failover::Promise> promise = file_of_promise.read();
    if (!promise || after.find(promise->leader) != nullptr) return ok_status();
    const Member* old = before.find(promise->leader);
    const Member* same = old == nullptr ? nullptr : after.at(old->endpoint);
    if (same == nullptr) return ok_status();
    promise->leader = same->key;
    return file_of_promise.write(*promise);
}

Result<NodeKey> take_voting_key(const Layout& layout, const failover::Config& voters) {
    NodeKey key = TANIST_TRY(Identity::load(layout.identity())).key();
    if (!voters.votes(key) && TANIST_TRY(is_there(layout.next_identity()))) {
        const NodeKey next = TANIST_TRY(Identity::load(layout.next_identity())).key();
        if (!voters.votes(next)) return key;
        TANIST_TRY(amend_hard_state(layout, key, {}, [&](auto& state) { state.node = next; }));
        TANIST_TRY(rename_path(layout.next_identity(), layout.identity()));
        key = next;
        audit_or_warn(layout, {"tanistd", "keys rotate", layout.db,
                               "votes and signs with key " + to_string(key)});
    }
    TANIST_TRY(sync_directory(layout.directory));  // an earlier call may have failed here
    return key;
}

Result<NodeKey> finish_key_change(const Layout& layout) {
    const MemberList list = TANIST_TRY(read_member_list(layout));
    return take_voting_key(layout, TANIST_TRY(config_of(list)));
}

}  // namespace tanist
