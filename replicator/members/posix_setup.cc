#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/vfs.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "replicator/members/setup.h"
#include "replicator/os/disk.h"

namespace tanist {
namespace {

struct FileSystemKind {
    uint32_t magic;
    const char* name;
};

// On these file systems, locks and shared mappings may differ between processes. Neither SQLite's
// WAL nor the control block is safe there.
constexpr std::array<FileSystemKind, 15> kUnsafe = {{
    {0x6969, "NFS"},
    {0x517B, "SMB"},
    {0xFF534D42, "CIFS"},
    {0xFE534D42, "SMB2"},
    {0x01021997, "9p"},
    {0x65735546, "FUSE"},
    {0x5346414F, "AFS"},
    {0x6B414653, "AFS"},
    {0x73757245, "Coda"},
    {0x00C36400, "Ceph"},
    {0x786F4256, "VirtualBox shared folder"},
    {0x7461636F, "OCFS2"},
    {0x01161970, "GFS2"},
    {0x0BD00BD0, "Lustre"},
    {0x47504653, "GPFS"},
}};

Status copy_from_image(const std::string& db) {
    for (const char* suffix : {"-wal", "-shm", ""}) {
        const Result<File> copied = File::open_unchecked(db + suffix, File::Mode::write);
        if (!copied && may_be_transient(copied.error())) return copied.error();
        if (!copied || !is_open_elsewhere(copied->fd())) continue;
        return refused(db +
                       " may be part of an image (overlayfs), and a program that has it open "
                       "would not see its commits; start tanistd before that program, or keep "
                       "the replica on a volume");
    }
    return ok_status();
}

}  // namespace

// The file `layer` contains its own birth time. A copy from an image has another birth time.
Status leave_image_layer(const Layout& layout, Role role, const ListFiles& list) {
    struct statfs facts;
    const bool known = ::statfs(directory_of(layout.db).c_str(), &facts) == 0;
    if (!known || facts.f_type != OVERLAYFS_SUPER_MAGIC) return ok_status();
    File layer = TANIST_TRY(File::open(layout.layer(), File::Mode::create));
    const std::string birth = birth_of(layout.layer());
    const Result<Bytes> noted = read_all(layer, birth.size());
    if (noted && std::string(noted->begin(), noted->end()) == birth) return ok_status();
    if (role == Role::replica) {  // on a primary, Tanist adds no risk
        TANIST_TRY(copy_from_image(layout.db));
        const std::vector<std::string> names =
            TANIST_TRY(layout.is_group() ? list(layout) : std::vector<std::string>());
        for (const std::string& name : names) {
            // A reader that comes too early makes an empty file.
            if (!is_missing_or_empty(layout.path_of(name)))
                TANIST_TRY(copy_from_image(layout.path_of(name)));
        }
    }
    TANIST_TRY(layer.truncate(0));
    return layer.write_at_durably(0, view_of(birth));
}

std::string why_file_system_is_unsafe(const std::string& path) {
    struct statfs facts;
    std::string asked = path;
    if (::statfs(asked.c_str(), &facts) != 0) {
        // The database may not exist yet: check its directory.
        asked = directory_of(path);
        if (::statfs(asked.c_str(), &facts) != 0) {
            return asked + " cannot be examined: " + std::strerror(errno);
        }
    }
    const std::string kind = unsafe_file_system(static_cast<uint32_t>(facts.f_type));
    if (kind.empty()) return "";
    return asked + " is on a " + kind +
           " file system, where SQLite's WAL mode is not safe; move the database to a local file "
           "system";
}

std::string unsafe_file_system(uint32_t magic) {
    for (const FileSystemKind& kind : kUnsafe) {
        if (magic == kind.magic) return kind.name;
    }
    return "";
}

}  // namespace tanist
