#include "replicator/group/mounts.h"

#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/os/disk.h"

namespace tanist {
namespace {

// A line is the mount point, its birth_of(), and one of these.
constexpr const char* kSameDisk = " bind";
constexpr const char* kOtherDisk = " disk";

}  // namespace

std::string command_to_accept(const std::string& path) {
    return (birth_of(path).empty() ? "mkdir -p " + shell_word(path) + "; touch " : "touch ") +
           shell_word(path + kAcceptFile);
}

Status check_mounts(const Layout& layout, const std::string& directory) {
    if (directory.empty()) return ok_status();
    const NameSet lines = TANIST_TRY(read_names(layout.mounts()));
    for (const std::string& line : lines) {
        const std::string point = directory_part(line), path = layout.path_of(point);
        // A container or systemd may have mounted the directory on itself.
        if (!directory.starts_with(point) || line.starts_with(point + birth_of(path) + " "))
            continue;
        // They mount the bare directory, too, if its disk is away.
        const Mounted before =
            line.ends_with(kOtherDisk) ? Mounted::other_disk : Mounted::same_disk;
        if (TANIST_TRY(mounted_at(path)) >= before) continue;
        if (path_exists(layout.path_of(directory) + kAcceptFile)) break;
        return invalid(path + " is no longer mounted, so its databases wait; mount it, or to do " +
                       "without that disk: " + command_to_accept(layout.path_of(directory)));
    }
    return ok_status();
}

Status record_mounts(const Layout& layout, const std::string& directory) {
    if (directory.empty()) return ok_status();
    const NameSet before = TANIST_TRY(read_names(layout.mounts()));
    NameSet lines = before;
    std::erase_if(lines,
                  [&](const auto& one) { return directory.starts_with(directory_part(one)); });
    for (size_t end = 0; (end = directory.find('/', end + 1)) != std::string::npos;) {
        const std::string point = directory.substr(0, end + 1), path = layout.path_of(point);
        const Mounted mounted = TANIST_TRY(mounted_at(path));
        if (mounted == Mounted::nothing) continue;
        lines.insert(point + birth_of(path) +
                     (mounted == Mounted::other_disk ? kOtherDisk : kSameDisk));
    }
    return lines == before ? ok_status() : write_names(layout.mounts(), lines);
}

}  // namespace tanist
