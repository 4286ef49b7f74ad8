// Before a delta sync replaces a replica's log and database, checks whether they have commits that
// the primary does not have. Such commits are discarded by a failover, or by a primary that was
// restored from a backup. They must be saved first (LOSS-KNOWN). Used on the net thread. Pure
// except for reading the log.
#pragma once

#include <optional>

#include "replicator/peer/role_host.h"
#include "replicator/replica/history_search.h"
#include "replicator/replica/receive/receiver.h"

namespace tanist {

class TailCheck {
  public:
    // Call it when a sync wants to begin. True: continue with question(), divergence(), or the
    // sync. False: the log is still storing earlier records (waiting()); call begin() again when it
    // has stored them. `sync_base`: where the sync begins in the primary's log. `database`: the
    // database's point, if the log has lost the records up to it. `led`: see config/state/led.h.
    bool begin(const ReceiverView& view, Lsn sync_base, Log& log,
               const std::optional<LogPoint>& database, Epoch led);
    bool waiting() const { return waiting_; }
    const LogPoint& end() const { return end_; }  // of this node's history
    // Takes an answer of the primary. False: it belongs to an earlier search.
    // Error: this node's record cannot be read just now.
    Result<bool> answered(const History& theirs, Log& log);
    // The LSN to ask the primary for; nothing if the search is over or none was needed.
    std::optional<Lsn> question() const;
    // After the search: the records that would be lost; nothing if there are none.
    std::optional<Divergence> divergence() const;

  private:
    ReceiverView view_;
    bool waiting_ = false;
    LogPoint base_, end_;  // of the search; known even if the log is damaged
    LogPoint log_end_;
    std::optional<HistorySearch> search_;
};

}  // namespace tanist
