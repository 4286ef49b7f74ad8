// A file system that has crashed, or was detached, loses its page cache without a boot. So for a
// node's files, each new mount counts as a boot. The node's file `mounted` tells the mounts apart.
// That needs ext4, XFS, btrfs or F2FS, and /sys. Otherwise only the kernel's boots count.
// Any thread may call.
#pragma once

#include <string>

#include "replicator/os/file.h"

namespace tanist {

// The id for everything that this node believes without an fsync. It is boot_id() during the first
// mount of a boot. `directory`: the node's. If a read fails, the id is a new one, so nothing is
// believed.
BootId boot_id_of(const std::string& directory);

enum class Mount { recorded, unrecorded, repeated };  // repeated: another one is recorded
Result<Mount> find_mount(const std::string& directory);
// Durable. After a failure the next mount may go unnoticed.
void record_mount(const std::string& directory);

}  // namespace tanist
