// For max_lag: the databases of a group whose commits the packer cannot take at once. Their own
// writers count those commits, and the writers of the other databases go on.
//
// The list is in Layout::unpacked(), which is never synced. The control block has its hash, so a
// writer reads it only after a change.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

struct UnpackedFile {
    uint64_t name_hash = 0;  // hash64() of its name in the group
    Instant since;           // of the oldest reported change that the pack lacks
    bool is_seen = false;    // false: the pack may have any part of the WAL, so only the age counts
    WalMoment seen;          // the packer's last look at its wal-index
    uint64_t bytes = 0;      // that the pack lacks before `seen`
};

// What the pack lacks of this file, if its wal-index shows `wal` now.
AtRisk at_risk_in(const UnpackedFile& file, const VisibleWal& wal, Instant now);

// Call after each round of the packer. After an error the list counts as empty.
Status publish_unpacked(const Layout& group, const Control& control,
                        const std::vector<UnpackedFile>& files);

// One connection's entry of the list.
class UnpackedEntry {
  public:
    // What the pack lacks of the database `name`, whose wal-index shows `wal`. Requires: a working
    // packer.
    AtRisk at_risk(const Layout& group, const Control& control, const std::string& name,
                   const VisibleWal& wal, Instant now);

  private:
    void read(const Layout& group, const Control& control, const std::string& name);

    uint64_t list_hash_ = 0;
    uint32_t written_by_ = 0;
    std::optional<UnpackedFile> entry_;
};

}  // namespace tanist
