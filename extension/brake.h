// max_lag: holds writers back while more data than the bound is on no replica. Off by default.
#pragma once

#include <cstdint>

namespace tanist {

struct DatabaseFile;

// Call before a writer takes WRITE. From half the bound on, the writer is slowed by milliseconds.
// Beyond the bound it waits up to 100 ms and then gets SQLITE_BUSY, which its own busy timeout may
// outwait.
int brake(DatabaseFile& file);
// Call after a commit of `frames` frames. If no engine captures it, nobody else counts it.
// Requires: WRITE, so that the last look of an engine that stops comes later.
void record_commit_for_brake(DatabaseFile& file, uint32_t frames);

}  // namespace tanist
