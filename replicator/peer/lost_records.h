// The primary ships records before it syncs them. So after a power cut a replica may have records
// that the primary's log has lost. The primary takes them back before its new epoch begins. Its log
// is then as if the power cut had spared them (primary/local_log.h).
#pragma once

#include <functional>
#include <span>

#include "replicator/log/log.h"
#include "replicator/peer/find_newer_epoch.h"

namespace tanist {

// Whether the database has the commits of these records, or can get them.
using CanCatchUp = std::function<Result<bool>(std::span<const RecordHeader> headers,
                                              std::span<const Bytes> payloads)>;

// Appends the records up to `from.end`, durably. Takes none if the member does not hand all of them
// over, or if the database cannot catch up. Errors: those of writing the log.
Status take_lost_records(const Layout& layout, const Furthest& from, Log& log,
                         const CanCatchUp& can_catch_up);

}  // namespace tanist
