// How far each other voter had synced its log when it last answered this node. These records
// survive a power cut, so a voter that lacks one was restored (node/restored_voter.cc).
//
// The file <db>-tanist/voter-logs has a key and a position for each voter. It is not synced: an
// older content, or none, only detects fewer restores. One owner; not thread-safe.
#pragma once

#include <map>

#include "replicator/base/hash.h"
#include "replicator/base/ids.h"
#include "replicator/election/voter_list.h"
#include "replicator/os/layout.h"

namespace tanist {

// Says in a message whose position it repeats. Another node may have taken the voter's address.
inline uint64_t tag_of(const NodeKey& voter) { return hash64(voter.bytes); }

class VoterLogs {
  public:
    VoterLogs() = default;
    // Reads the file, and forgets the nodes that are no voters.
    VoterLogs(const Layout& layout, const VoterList& list);

    Position of(const NodeKey& voter) const;  // zero: nothing is known
    void keep(const NodeKey& voter, Position synced);

  private:
    std::string path_;
    std::map<NodeKey, Position> synced_;
};

}  // namespace tanist
