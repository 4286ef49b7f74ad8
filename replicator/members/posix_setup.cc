#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/vfs.h>

#include "replicator/members/setup.h"
#include "replicator/os/disk.h"

namespace tanist {
namespace {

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

}  // namespace tanist
