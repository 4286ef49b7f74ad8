// Changes a voter's key. The voter keeps its hard state, its promises and its vote under the new
// key.
//
// The list of voters decides which key a voter votes with. First the member list names both keys
// (members/key_rotation.h). When every member keeps that member list, the primary replaces the old
// key in the list of voters. A node that finds its new key in the list of voters uses it from then
// on. Two lists that differ only in a key have the same machines. So any two of their majorities
// share a machine, which has one hard state and votes once per epoch.
//
// Crash points of the node whose key changes: the list of voters is written first. If a start finds
// the new key in the list and not the present one, it moves the hard state and the identity.
#include "failover/adapters/hard_state_store.h"
#include "replicator/config/audit.h"
#include "replicator/election/promise_file.h"
#include "replicator/members/identity.h"
#include "replicator/node/own_voters.h"
#include "replicator/os/file.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {
namespace {

// Stores the hard state under the new key; promises and vote are unchanged. A lost hard state stays
// lost.
Status move_hard_state(const std::string& directory, const NodeKey& old_key,
                       const NodeKey& new_key) {
    using failover::HardStateCondition;
    using failover::HardStateStore;
    auto moved = HardStateStore::open(directory, new_key, true, Epoch(0));
    if (!moved) return std::move(moved).error();
    if (moved->found().hard_state.condition == HardStateCondition::good) return ok_status();
    auto store = HardStateStore::open(directory, old_key, true, Epoch(0));
    if (!store) return std::move(store).error();
    if (store->found().hard_state.condition != HardStateCondition::good) return ok_status();
    failover::HardState hard_state = *store->found().hard_state.hard_state;
    ++hard_state.serial;
    hard_state.node = new_key;
    return store->write(hard_state, std::nullopt);
}

}  // namespace

Result<std::optional<VoterList>> rotated_voters(const MemberList& list, const VoterList& now,
                                                uint64_t kept) {
    for (const VoterAddress& address : now.addresses) {
        const Member* node = list.node_of(address.node);
        if (node == nullptr || node->old_key != address.node) continue;
        if (kept < list.version) {
            return Error{Errc::busy,
                         node->name +
                             " has a new key, and not every member knows it; bring them "
                             "up, or remove those that are gone (tanist members remove)"};
        }
        VoterList next = now;
        replace_voter(next, node->old_key, node->key);
        return std::optional<VoterList>(next);
    }
    return std::optional<VoterList>();
}

// If another node took over a leader's endpoint, a leader of a later epoch admitted it. The promise
// to the old node was over by then.
Status keep_promise(const Layout& layout, const VoterList& before, const VoterList& after) {
    auto file_of_promise = PromiseFile::open(layout.promise());
    if (!file_of_promise) return std::move(file_of_promise).error();
    std::optional<failover::Promise> promise = file_of_promise->read();
    if (!promise || after.find(promise->leader) != nullptr) return ok_status();
    const VoterAddress* old = before.find(promise->leader);
    const VoterAddress* same = old == nullptr ? nullptr : after.at(old->endpoint);
    if (same == nullptr) return ok_status();
    promise->leader = same->node;
    return file_of_promise->write(*promise);
}

Result<bool> take_voting_key(const Layout& layout, const VoterList& list, NodeKey& self) {
    if (!path_exists(layout.next_identity())) return false;
    auto present = Identity::load(layout.identity());
    if (!present) return std::move(present).error();
    auto next = Identity::load(layout.next_identity());
    if (!next) return std::move(next).error();
    if (list.find(present->key()) != nullptr || list.find(next->key()) == nullptr) return false;
    TANIST_TRY(move_hard_state(layout.directory, present->key(), next->key()));
    TANIST_TRY(rename_path(layout.next_identity(), layout.identity()));
    TANIST_TRY(sync_directory(layout.directory));
    self = next->key();
    TANIST_TRY(audit(layout, {"tanistd", "keys rotate", layout.db,
                              "votes and signs with key " + to_string(self)}));
    return true;
}

Status finish_key_change(const Layout& layout) {
    const Result<MemberList> list = read_member_list(layout);
    const Result<failover::Config> config = list ? config_of(*list) : list.error();
    if (!config) return config.error();
    NodeKey self;
    auto taken = take_voting_key(layout, voters_of(*config, *list), self);
    return taken ? ok_status() : Status(std::move(taken).error());
}

}  // namespace tanist
