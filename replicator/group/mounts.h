// A group's subdirectories may be disks of their own. If such a disk is not mounted, the daemon
// must not fill its mount point: the disk would return with older files, and hide the newer ones.
//
// Layout::mounts() names each mount point that was seen. `directory` is one of
// Patterns::directories(). Any thread may check; one thread records.
#pragma once

#include <string>

#include "replicator/base/result.h"
#include "replicator/os/layout.h"

namespace tanist {

// An operator makes this file in a directory to accept that directory as it is.
inline constexpr const char* kAcceptFile = ".group-accept";
std::string command_to_accept(const std::string& path);  // `path` ends with a slash

// invalid: `directory` or one above it lacks the disk that was mounted there, and is not accepted.
// corrupt: the record is damaged.
Status check_mounts(const Layout& layout, const std::string& directory);
// Requires: check_mounts() has passed.
Status record_mounts(const Layout& layout, const std::string& directory);

}  // namespace tanist
