// How long the leader of an epoch may count on this voter, in <db>-tanist/promise. The promise
// holds in the boot in which it was written, even if this process ends. After a reboot it means
// nothing, so the file is not synced. Format: docs/failover.md.
#pragma once

#include <optional>
#include <string>

#include "failover/core/voter.h"
#include "replicator/os/file.h"

namespace tanist {

class PromiseFile {
  public:
    static Result<PromiseFile> open(const std::string& path);
    // Nothing: there is no promise of this boot.
    std::optional<failover::Promise> read() const;
    Status write(const failover::Promise& promise);
    // After a failed write(), a restarted voter would believe the older promise. This empties the
    // file then, so that voter waits for a whole lease. False: the older promise is still there.
    bool drop_stale();

  private:
    File file_;
    BootId boot_;
    bool is_stale_ = false;
};

}  // namespace tanist
