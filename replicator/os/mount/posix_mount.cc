#include <linux/btrfs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>

#include <cstdio>

#include "replicator/base/hash.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr uint32_t kMountsMagic = 0x544D'4E54;  // "TNMT"
constexpr uint64_t kMountsBytesMax = 512;
constexpr size_t kBootsMax = 12;  // fit into those bytes
constexpr uint64_t kPartitionsBytesMax = 1u << 20;

// One entry of `mounted`. A mount of zero is unknown. The file also counts in a copy of the node,
// which may have been taken from the crashed file system.
struct Mounts {
    BootId boot;
    uint64_t first = 0;  // of that boot
    uint64_t last = 0;
    bool operator==(const Mounts&) const = default;
};

void transfer(auto& io, Is<Mounts> auto& mounts) {
    io.fields(mounts.boot, mounts.first, mounts.last);
    io.checksum();
}

std::string mounts_path(const std::string& directory) { return directory + "/mounted"; }

// In these functions, "" and zero mean that this process cannot tell. Errors are transient.
Result<std::string> btrfs_name(const std::string& directory) {
    const Result<File> opened = File::open_unchecked(directory, File::Mode::read);
    if (!opened && may_be_transient(opened.error())) return opened.error();
    btrfs_ioctl_fs_info_args info{};
    if (!opened || ::ioctl(opened->fd(), BTRFS_IOC_FS_INFO, &info) != 0) return std::string();
    std::string uuid = hex(info.fsid, sizeof info.fsid);
    for (const size_t at : {8u, 13u, 18u, 23u}) uuid.insert(at, "-");
    return uuid;
}

// /sys/dev/block has these names, too, but a container may have it masked.
Result<std::string> device_name(uint64_t device) {
    const Result<Bytes> table = read_unchecked_file("/proc/partitions", kPartitionsBytesMax);
    if (!table && may_be_transient(table.error())) return table.error();
    if (!table) return std::string();
    const std::string text(as_text(*table));
    for (size_t line = text.find('\n'); line != text.npos; line = text.find('\n', line + 1)) {
        unsigned high = 0, low = 0;
        char name[64];
        if (std::sscanf(&text[line], "%u %u %*u %63s", &high, &low, name) == 3 &&
            makedev(high, low) == device)
            return std::string(name);
    }
    return std::string();
}

// Each mount makes a new directory below /sys/fs, and sysfs does not reuse its inodes. All
// containers and bind mounts see the same one, whereas their mount ids differ.
Result<uint64_t> mount_of(const std::string& directory) {
    struct stat found {};
    struct statfs facts {};
    if (::stat(directory.c_str(), &found) != 0 || ::statfs(directory.c_str(), &facts) != 0)
        return uint64_t{0};
    const auto type = static_cast<uint32_t>(facts.f_type);
    const std::string kind = type == EXT4_SUPER_MAGIC    ? "ext4"
                             : type == XFS_SUPER_MAGIC   ? "xfs"
                             : type == F2FS_SUPER_MAGIC  ? "f2fs"
                             : type == BTRFS_SUPER_MAGIC ? "btrfs"
                                                         : "";
    if (kind.empty()) return uint64_t{0};
    const std::string name =
        TANIST_TRY(kind == "btrfs" ? btrfs_name(directory) : device_name(found.st_dev));
    const bool is_there =
        !name.empty() && ::stat(("/sys/fs/" + kind + "/" + name).c_str(), &found) == 0;
    return uint64_t{is_there ? found.st_ino : 0};
}

// The database may be on another disk than the node's directory beside it.
Result<uint64_t> present_mount(const std::string& directory) {
    const uint64_t own = TANIST_TRY(mount_of(directory));
    const std::string outer = directory_of(directory);
    const Result<FileStat> one = stat_path(directory), other = stat_path(outer);
    if (!one || !other || one->device == other->device) return own;
    return own ^ (TANIST_TRY(mount_of(outer)) << 32);
}

struct MountsFile {
    Mounts recorded;  // of this boot
    Mounts present;
    // Newest first. A volume may visit another machine, and return to one that has not booted.
    std::vector<Mounts> other_boots;
};

// A process that cannot tell the mount believes the file.
Result<MountsFile> read_mounts(const std::string& directory) {
    const Bytes bytes = TANIST_TRY(read_if_there(mounts_path(directory), kMountsBytesMax));
    MountsFile file;
    ByteReader in(bytes);
    if (in.u32() != kMountsMagic) in.fail();
    for (Mounts entry; transfer(in, entry), in.ok();)
        (entry.boot == boot_id() ? file.recorded : file.other_boots.emplace_back()) = entry;
    const uint64_t now = TANIST_TRY(present_mount(directory));
    const uint64_t first = file.recorded.first != 0 ? file.recorded.first : now;
    file.present = now == 0 ? file.recorded : Mounts{boot_id(), first, now};
    return file;
}

}  // namespace

BootId boot_id_of(const std::string& directory) {
    const Result<MountsFile> file = read_mounts(directory);
    BootId id = boot_id();
    const uint64_t change = file ? file->present.first ^ file->present.last : random_u64();
    for (size_t i = 0; i < sizeof change; ++i) id.bytes[i] ^= static_cast<uint8_t>(change >> 8 * i);
    return id;
}

Result<Mount> find_mount(const std::string& directory) {
    const MountsFile file = TANIST_TRY(read_mounts(directory));
    if (file.recorded == file.present) return Mount::recorded;
    return file.recorded.last == 0 ? Mount::unrecorded : Mount::repeated;
}

// In place and within one sector, so a full disk does not prevent a later record.
void record_mount(const std::string& directory) {
    Result<MountsFile> found = read_mounts(directory);
    if (!found) return;
    auto& [recorded, present, other_boots] = *found;
    if (recorded == present) return;
    other_boots.resize(std::min(other_boots.size(), kBootsMax - 1));
    Bytes bytes;
    ByteWriter out(bytes);
    out.u32(kMountsMagic);
    transfer(out, present);
    for (const Mounts& entry : other_boots) transfer(out, entry);
    Result<File> file = File::open(mounts_path(directory), File::Mode::create);
    if (file && file->write_at_durably(0, bytes)) static_cast<void>(sync_directory(directory));
}

}  // namespace tanist
