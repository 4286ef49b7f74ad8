// The files of a voter: the member list, the hard state, the promise and the
// identity. They may disagree after a crash, or if one comes from a backup.
#pragma once

#include <optional>
#include <string>

#include "failover/core/values/hard_state.h"
#include "replicator/base/result.h"
#include "replicator/election/voter_list.h"
#include "replicator/os/layout.h"

namespace tanist {

struct OwnVoters {
    bool votes = false;          // this node votes, or has voted
    failover::ConfigId id = {};  // of the list; if that is missing, no older one is accepted
    std::string missing = {};    // why a node that has voted has no list; "": it has one
};
// `self` is this node's key.
Result<OwnVoters> find_own_voters(const Layout& layout, const NodeKey& self);

// Makes the next version of the member list, with these voters.
Status store_voters(const Layout& layout, const failover::Config& config);
// Manual failover: returns the epoch that this node has promised. Removes a hard state that is lost
// or belongs to an earlier key. That is safe: the node file has the epoch of the newest primary
// that this node followed.
Result<Epoch> manual_promise(const Layout& layout, const NodeKey& self);
// Stores a change of the hard state. False: the hard state is lost, and stays so. Requires: no host
// runs.
Result<bool> amend_hard_state(const Layout& layout, const NodeKey& self, Epoch log_epoch,
                              const std::function<void(failover::HardState&)>& amend);
Status remove_hard_state(const Layout& layout);
// Fails if this node could not store a vote just now. Changes no file.
Status check_voter_files(const Layout& layout);
// Converts a member list of format 1. A plain node sets a damaged list aside, if others will send
// it theirs. A node with keys would then admit nobody, so its operator must act.
Status prepare_member_list(const Layout& layout, const Settings& settings, Role role);

// -- key rotation; voter_rotation.cc

// For the primary: the list of voters with the first new key; nothing if no key changes. `kept`:
// the version of the member list that all members keep. busy: it does not have that key yet.
Result<std::optional<failover::Config>> rotated_voters(const MemberList& list,
                                                       const failover::Config& now, uint64_t kept);
// A promise to a leader whose key changed now counts for its new key.
Status keep_promise(const Layout& layout, const VoterList& before, const VoterList& after);
// If `voters` has this node's announced key instead of the present one, uses the new key from now
// on. Returns the key in use; the caller must tell the network thread of a new one. After a failure
// the next call goes on. Requires: `voters` is on the disk.
Result<NodeKey> take_voting_key(const Layout& layout, const failover::Config& voters);
// The same for the stored voters, before anything is bound or opened.
Result<NodeKey> finish_key_change(const Layout& layout);

}  // namespace tanist
