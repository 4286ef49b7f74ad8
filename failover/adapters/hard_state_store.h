// This folder is the election protocol's disk. It may use failover/core.
//
// The files <db>-tanist/ballot and <db>-tanist/token on disk. Format: docs/failover.md.
//
// write() returns when both are durable. It writes the hard state first, into the slot that does
// not hold the newest one, then the token. So a crash in between never leaves a token above the
// promise. Such a token means that the hard state was lost or restored. After an error the content
// of the disk is unknown, and the node must stop voting. One owner; not thread-safe.
#pragma once

#include <optional>
#include <string>

#include "failover/core/values/hard_state.h"
#include "replicator/os/file.h"

namespace tanist::failover {

class HardStateStore {
  public:
    // `directory`: <db>-tanist. open() creates no file; the first write() creates the ballot file.
    // open() syncs the hard state that it finds: a killed process may not have synced it, and a
    // candidate that asks again is answered from it. version: a later Tanist wrote a file, and
    // nothing is changed.
    static Result<HardStateStore> open(const std::string& directory, const NodeKey& self,
                                       bool member_before, Epoch log_epoch);
    const LoadedHardState& found() const { return found_; }
    Status write(const HardState& hard_state, const std::optional<Token>& token);

  private:
    std::string directory_;
    File file_;
    LoadedHardState found_;  // write() keeps its `next_slot` up to date
};

}  // namespace tanist::failover
