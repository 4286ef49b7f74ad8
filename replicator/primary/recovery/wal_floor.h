// How much of its own log a primary must keep in case of a power cut. A power cut may take from the
// database what the present WAL holds, because SQLite need not have synced it. If it also takes the
// present WAL's header, the WAL before it comes back. So retention keeps the records of both WALs,
// and one record by which the database is found in the log (local_log.h), even if no replica needs
// them. Each segment has such a record before any settled position in it (capture_prepare.cc).
//
// Not thread-safe; the capture thread owns it.
#pragma once

#include <algorithm>

#include "replicator/log/log.h"
#include "replicator/shm/control_block.h"

namespace tanist {

class WalFloor {
  public:
    // Reads a few records of an earlier engine's log. Until two WALs have begun, it may keep too
    // much.
    explicit WalFloor(Log& log);
    // Call now and then with capture's present point.
    void saw(const CapturedPoint& captured);
    // Database and log are durable up to this settled record.
    void synced(Lsn lsn) { synced_ = lsn; }
    // The oldest record to keep, also beyond log_bytes_max. Zero: all.
    Lsn needed() const { return std::max(previous_, synced_); }

  private:
    bool known_ = false;
    uint32_t salt1_ = 0;
    uint32_t salt2_ = 0;
    Lsn seen_;      // newest position seen in the present WAL
    Lsn present_;   // the present WAL began here or later
    Lsn previous_;  // the WAL before it began here or later
    Lsn synced_;
};

}  // namespace tanist
