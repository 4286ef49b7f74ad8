// max_lag: holds writers back while more data than the bound is on no replica. Off by default.
#pragma once

#include "replicator/base/ack_rule.h"

namespace tanist {

struct DatabaseFile;

// The commits that would be lost with this node now. They are computed from the control block and
// the wal-index, so they are known even if the engine does not answer.
AtRisk at_risk(const DatabaseFile& file);

// Call before a writer takes WRITE. From half the bound on, the writer is slowed by milliseconds.
// Beyond the bound it waits up to 100 ms and then gets SQLITE_BUSY, which its own busy timeout may
// outwait.
int brake(DatabaseFile& file);

}  // namespace tanist
