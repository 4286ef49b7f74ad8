// Finds commits that bypass the extension, and with it the ack rule and the lease. Writers with the
// extension record when they write. If a database has changed while none of them wrote, another
// program did it. This needs no view of that program's process. Any thread may call.
//
// A bypass is missed if the extension also wrote between the same two looks of the engine. In a
// group that may be a write to another file, because files share their entries.
#pragma once

#include <optional>
#include <string>

#include "replicator/shm/control_block.h"

namespace tanist {

// The `file` of a single database. In a group, `file` is the inode.
constexpr uint64_t kOnlyFile = 0;

// Call both while holding the file's WRITE lock.
void record_write_begin(const Control& control, uint64_t file);
void record_write_end(const Control& control, uint64_t file);

// True if the extension's last write has ended within `time`, and no other has begun.
bool has_written_within(const Control& control, uint64_t file, Nanos time);

// The engine has found a commit that `path` did not have at `unchanged_at`. Zero: that is unknown.
void check_for_bypass(const Control& control, uint64_t file, Instant unchanged_at,
                      const std::string& path);

// The time since the newest bypass. Nothing: there was none within an hour.
std::optional<Nanos> bypassed_ago(const Control& control);
// A sentence for the status, or "".
std::string describe_bypass(const Control& control);

}  // namespace tanist
