// The state of a database on this machine as JSON, from the node file, the control block and the
// engine's lock. The PRAGMA, the daemon and `tanist status` use the same text.
#pragma once

#include <string>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// Never fails: an unreadable value is null or zero, and "problem" has the reason.
std::string status_json(const Layout& layout);
// Returns "" or a warning if the engine or replica daemon holds its lock but does nothing. A signal
// or a debugger may have stopped it, or it hangs.
std::string why_silent(const Control& control, Role role);

// JSON: {"database", "members": [...], "operators": [...]}. The primary comes first. On the primary
// each member has the state that the engine last saw.
Result<std::string> membership_json(const Layout& layout);

// The files of a group that are not up to date, as its daemon last said. A name that begins with a
// dot stands for more than one database.
struct GroupProblem {
    std::string name;
    std::string sentence;
};
std::vector<GroupProblem> read_group_problems(const Layout& layout);

// Adds the state of one database to the status of its group. `bytes`: its size in the pack.
std::string status_with_database(const std::string& status, const Layout& layout,
                                 const std::string& name, const Result<uint64_t>& bytes);

}  // namespace tanist
