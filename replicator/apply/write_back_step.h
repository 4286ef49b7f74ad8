// Writes a long WAL back in short steps, so that a replica applies commits in between.
//
// SQLite's checkpoint cannot stop halfway. A read mark would bound its writes, but each call would
// still merge the page numbers of the whole WAL.
#pragma once

#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

inline constexpr uint64_t kWriteBackStepBytes = 8u << 20;
// SQLite does the whole checkpoint if at most this many bytes would remain after one step.
inline constexpr uint64_t kShortCheckpointBytes = 32u << 20;

// Does the first part of a passive checkpoint: copies `step_bytes` of the oldest pages, and syncs
// them. The step may end within a commit. False: it has done nothing, because the checkpoint is
// short or another one runs. After an error, no further frame counts as written back.
Result<bool> write_back_step(SqliteHandle& database, uint64_t step_bytes);

}  // namespace tanist
