// Turns a process into a daemon. Call these functions before the process starts its first thread.
// Implementation: posix_daemonize.cc.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/result.h"

namespace tanist {

// Leaves the caller's working directory and standard streams. Messages go to `log_path`, which is
// appended to, or emptied first if it is large. Closes all descriptors above 2 except `kept`. An
// application that starts its engine may pass on descriptors of the database, which would keep its
// files and locks alive. This suffices if the extension has given the process its own session.
Status leave_caller(const std::string& log_path, int kept);
// The same, and leaves the caller's session. Returns true in the detached process, and false in the
// caller's process, which must exit now.
Result<bool> detach(const std::string& log_path, int kept);

// Restarts this program in the same process with other arguments. Returns only on failure.
void run_instead(const std::vector<std::string>& arguments);

// Returns a descriptor that becomes readable when SIGTERM or SIGINT arrives. Ignores SIGPIPE and
// SIGXFSZ. Resets signals that the parent process blocked or ignored.
Result<int> open_stop_signals();

// True if this process runs in a container or another PID namespace. Process 1 there is often an
// application. It inherits every orphaned process and is notified when that process ends.
bool in_container();

}  // namespace tanist
