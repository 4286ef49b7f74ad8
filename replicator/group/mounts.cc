#include "replicator/group/mounts.h"

#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/os/disk.h"

namespace tanist {

std::string command_to_accept(const std::string& path) {
    return (birth_of(path).empty() ? "mkdir -p " + shell_word(path) + "; touch " : "touch ") +
           shell_word(path + kAcceptFile);
}

// Only the identity counts. If a disk is away, a container or systemd mounts the bare directory.
Status check_mounts(const Layout& layout, const std::string& directory) {
    if (directory.empty()) return ok_status();
    const NameSet lines = TANIST_TRY(read_names(layout.mounts()));
    for (const std::string& line : lines) {
        const std::string point = directory_part(line), path = layout.path_of(point);
        if (point.empty())
            return corrupt(layout.mounts() + " is damaged; if all disks are mounted, remove it");
        // An earlier version has recorded no volume.
        if (!directory.starts_with(point) || line == point + birth_of(path)) continue;
        if (line == point + birth_of(path) + TANIST_TRY(volume_of(path))) continue;
        if (path_exists(layout.path_of(directory) + kAcceptFile)) break;
        return invalid(path +
                       " lacks the disk that was mounted there, so its databases wait; mount that "
                       "disk, or to go on without it: " +
                       command_to_accept(layout.path_of(directory)));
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
        if (!TANIST_TRY(is_mount_point(path))) continue;
        lines.insert(point + birth_of(path) + TANIST_TRY(volume_of(path)));
    }
    return lines == before ? ok_status() : write_names(layout.mounts(), lines);
}

}  // namespace tanist
