// Finds out whether a manual primary was set back, although it has met no replica in a session.
//
// A mere vote makes a primary a replica. If that promotion fails, a log that was set back must not
// count (config/state/suspect.h). The node's thread calls these functions.
#pragma once

#include "replicator/node/role/site.h"
#include "replicator/peer/find_newer_epoch.h"

namespace tanist {

// Durable on return.
Status keep_set_back(const Site& site, Epoch epoch);

// True if the member has records that this node had synced, and lacked at the boot that began
// `epoch`. A power cut takes no such record.
bool has_lost_before_boot(const NodeFile& node, Epoch epoch, const PolledStatus& said);

// True if the member's log ends at the position of `own`, with another history.
bool has_forked(const LogPoint& own, const PolledStatus& said);

// True if a member has records that this primary wrote and lost. Errors: those of reading the log.
// Requires: no role runs.
Result<bool> is_behind(const Site& site, const NodeFile& node, const Furthest& heard);

}  // namespace tanist
