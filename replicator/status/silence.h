// Sentences for a daemon that holds its lock, but does not do its work. A signal or a debugger may
// have stopped it, or one of its threads hangs in a system call. "": it works. Any thread.
#pragma once

#include <string>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// `process`: 0 if it is not known.
std::string why_starting(uint32_t process);
// A thread that publishes the status is silent, so the status may be out of date.
std::string why_silent(const Control& control, const Layout& layout, Role role);
// A replica answers, but its log or its database does not advance. A primary knows that only of a
// replica that does not install its delta sync.
std::string why_stalled(const Control& control, Role role);
// For so long a replica has applied nothing to its database, or has worked on one of its group.
Nanos apply_stall(const Control& control, Instant now);
// Sets or ends the problem of a sync that does not return, in this process or in a program. It ends
// no lease, because a large sync looks the same. Requires: ship.lock.
void report_long_sync(Control& control, const Layout& layout);
// The replica of a single database may be unable to restart its WAL (apply/restart_wait.h).
std::string describe_long_wal(const Layout& layout);

}  // namespace tanist
