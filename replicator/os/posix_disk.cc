#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <bit>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <ctime>

#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/event.h"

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

bool is_btrfs(const struct statfs& facts) {
    return static_cast<uint32_t>(facts.f_type) == BTRFS_SUPER_MAGIC;
}

// The kernel grants a read lease only if no process has the file open for writing, and a write
// lease only if none has it open. A process that opens it now waits for the lease to end, and this
// one gets a signal that it ignores. Returns 0 or the errno.
int try_lease(int fd, int type) {
    if (::fcntl(fd, F_SETSIG, SIGURG) != 0 || ::fcntl(fd, F_SETLEASE, type) != 0) return errno;
    ::fcntl(fd, F_SETLEASE, F_UNLCK);
    return 0;
}

bool is_on_btrfs(const File& file) {
    struct statfs facts {};
    return ::fstatfs(file.fd(), &facts) == 0 && is_btrfs(facts);
}

}  // namespace

// A short read does not prove the end of the file.
Cached read_cached(const File& file, uint64_t offset, MutableBytes out) {
    const iovec piece{out.data(), out.size()};
    const ssize_t got = ::preadv2(file.fd(), &piece, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    if (got < 0) return errno == EAGAIN ? Cached::no : Cached::unknown;
    return static_cast<size_t>(got) == out.size() ? Cached::yes : Cached::no;
}

void drop_from_cache(int fd, uint64_t offset, uint64_t bytes) {
    const auto from = static_cast<off_t>(offset), count = static_cast<off_t>(bytes);
    // The first wait may end with an earlier error, before anything is written.
    ::sync_file_range(fd, from, count, SYNC_FILE_RANGE_WAIT_BEFORE);
    ::sync_file_range(fd, from, count, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    ::posix_fadvise(fd, from, count, POSIX_FADV_DONTNEED);
}

// A buffer of huge pages reaches the disk in few requests.
constexpr std::align_val_t kHugePage{2u << 20};

DirectWriter::DirectWriter(File& file, size_t buffer_bytes)
    : file_(file),
      buffer_(static_cast<uint8_t*>(::operator new(buffer_bytes, kHugePage))),
      direct_(::open(("/proc/self/fd/" + std::to_string(file.fd())).c_str(),
                     O_WRONLY | O_DIRECT | O_CLOEXEC)) {
    ::madvise(buffer_, buffer_bytes, MADV_HUGEPAGE);
}

DirectWriter::~DirectWriter() { ::operator delete(buffer_, kHugePage); }

Status DirectWriter::write_at(uint64_t offset, size_t bytes) {
    const ssize_t written = ::pwrite(direct_.get(), buffer_, bytes, static_cast<off_t>(offset));
    if (written == static_cast<ssize_t>(bytes)) return ok_status();
    return file_.write_at(offset, ByteView(buffer_, bytes));
}

bool is_open_for_writing(int read_only_fd) { return try_lease(read_only_fd, F_RDLCK) == EAGAIN; }

bool is_open_elsewhere(int fd) { return try_lease(fd, F_WRLCK) == EAGAIN; }

bool is_unused(const std::string& path) {
    const OwnedFd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
    struct stat facts {};
    return file && ::fstat(file.get(), &facts) == 0 && facts.st_nlink == 1 &&
           try_lease(file.get(), F_WRLCK) == 0;
}

// A health check has the file open only for a moment.
Status remove_empty_database(const std::string& path) {
    constexpr int kTries = 50;
    for (int tries = 0; tries < kTries; ++tries, pause_for(2ms)) {
        const Result<FileStat> found = stat_path(path);
        if (!found) return found.error().code == Errc::not_found ? ok_status() : found.error();
        if (found->bytes != 0) return ok_status();
        const OwnedFd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        if (!is_open_elsewhere(file.get())) return remove_path(path);
    }
    return refused(path +
                   " is empty, and a program has it open; end that program, and start it "
                   "after the restore");
}

// btrfs has no fixed number of inodes, and reports 0.
bool is_out_of_inodes(const std::string& directory) {
    constexpr uint64_t kInodesNeeded = 8;
    struct statvfs facts {};
    return ::statvfs(directory.c_str(), &facts) == 0 && facts.f_files != 0 &&
           facts.f_favail < kInodesNeeded;
}

Result<bool> is_mount_point(const std::string& directory) {
    const FileStat own = TANIST_TRY(stat_if_there(directory));
    if (own.inode == 0) return false;
    if (own.device != TANIST_TRY(stat_path(directory + "/..")).device) return true;
    struct statx found {};
    return ::statx(AT_FDCWD, directory.c_str(), 0, 0, &found) == 0 &&
           (found.stx_attributes & kStatxMountRoot) != 0;
}

Result<bool> is_below(const File& directory, const std::string& name) {
    struct stat found {};
    if (::fstatat(directory.fd(), ("./" + name).c_str(), &found, 0) == 0) return true;
    if (errno == ENOENT) return false;
    return Error{Errc::io, "cannot stat " + directory.path() + name, errno};
}

bool is_mounted_read_only(const std::string& directory) {
    struct statvfs facts {};
    return ::statvfs(directory.c_str(), &facts) == 0 && (facts.f_flag & ST_RDONLY) != 0;
}

std::string file_size_advice() {
    if (rlimit limit{}; ::getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return "";
    return "; process " + std::to_string(::getpid()) +
           " has a ulimit -f, so restart it without one";
}

Status check_room(const std::string& work, uint64_t bytes, const std::string& folder) {
    if (bytes == 0) return ok_status();
    struct statvfs disk {};
    const bool has_size = ::statvfs(folder.c_str(), &disk) == 0 && disk.f_blocks != 0;
    if (!has_size || uint64_t{disk.f_bavail} * disk.f_frsize >= bytes) return ok_status();
    return Error{Errc::no_space,
                 work + " needs " + size_text(bytes) + "; make room on the disk of " + folder};
}

std::string size_text(uint64_t bytes) {
    constexpr uint64_t kTenth = 100'000;  // of a megabyte
    const uint64_t tenths = bytes / kTenth;
    return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " MB";
}

Result<std::string> subvolume_of(const std::string& directory) {
    // Only btrfs needs a descriptor.
    struct statfs facts {};
    if (::statfs(directory.c_str(), &facts) == 0 && !is_btrfs(facts)) return std::string();
    const Result<File> opened = File::open_unchecked(directory, File::Mode::read);
    btrfs_ioctl_ino_lookup_args question{};
    question.objectid = 256;  // the root of a subvolume, for which every user may ask
    if (opened && ::ioctl(opened->fd(), BTRFS_IOC_INO_LOOKUP, &question) == 0)
        return "@" + std::to_string(question.treeid);
    const int code = errno;
    const Error why = opened ? Error{Errc::io, "cannot read the subvolume of " + directory, code}
                             : opened.error();
    if (may_be_transient(why)) return why;
    return std::string();
}

// ext4 derives f_fsid from its UUID. Other file systems may use the device's number, which changes.
Result<std::string> volume_of(const std::string& directory) {
    constexpr uint64_t kExtRootInode = 2;
    const Result<FileStat> found = stat_path(directory);
    struct statfs facts {};
    if (!found || found->inode != kExtRootInode) return subvolume_of(directory);
    if (::statfs(directory.c_str(), &facts) != 0)
        return Error{Errc::io, "cannot read the file system of " + directory, errno};
    if (facts.f_type != EXT4_SUPER_MAGIC) return subvolume_of(directory);
    return "@" + std::to_string(std::bit_cast<uint64_t>(facts.f_fsid));
}

bool is_read_only_by_mode(const std::string& path) {
    const Result<FileStat> found = stat_path(path);
    return found && (found->mode & S_IWUSR) == 0;
}

void let_owner_write(const std::string& path) {
    const Result<FileStat> found = stat_path(path);
    if (found && (found->mode & S_IWUSR) == 0 && link_target(path).empty())
        ::chmod(path.c_str(), found->mode | S_IWUSR);
}

void let_owner_write_wal(const std::string& db) {
    for (const char* suffix : {"-wal", "-shm"}) let_owner_write(db + suffix);
}

Status copy_permissions(const std::string& from, const File& to) {
    const FileStat model = TANIST_TRY(stat_path(from));
    uint32_t mode = model.mode & 0666;
    if (::fchown(to.fd(), static_cast<uid_t>(-1), model.group) != 0) {
        const uint32_t for_all = mode & mode >> 3 & S_IRWXO;
        mode = (mode & S_IRWXU) | for_all << 3 | for_all;
    }
    if (::fchmod(to.fd(), mode) == 0) return ok_status();
    return Error{Errc::io, "cannot set the mode of " + to.path(), errno};
}

void overwrite_in_place(const File& empty) {
    int flags = 0;
    if (!is_on_btrfs(empty) || ::ioctl(empty.fd(), FS_IOC_GETFLAGS, &flags) != 0) return;
    flags = (flags | FS_NOCOW_FL) & ~(FS_COMPR_FL | FS_NOCOMP_FL);
    ::ioctl(empty.fd(), FS_IOC_SETFLAGS, &flags);
}

// The first try asks the holder to give the lease up.
int open_after_lease(int directory, const char* name, int flags, bool waits) {
    constexpr int kTries = 400;
    constexpr timespec kPause{0, 5'000'000};
    for (int tries = 1;; ++tries, ::nanosleep(&kPause, nullptr)) {
        // O_NONBLOCK: if the path is a FIFO that another user placed there, open() must not wait.
        const int fd = static_cast<int>(TEMP_FAILURE_RETRY(
            ::openat(directory, name, flags | O_CLOEXEC | O_NONBLOCK | O_NOCTTY, 0600)));
        if (fd >= 0 || errno != EWOULDBLOCK || !waits || tries == kTries) return fd;
    }
}

bool set_attribute(int fd, const char* name, const std::string& value) {
    return ::fsetxattr(fd, name, value.data(), value.size(), 0) == 0;
}

void set_attribute(const std::string& path, const char* name, const std::string& value) {
    ::setxattr(path.c_str(), name, value.data(), value.size(), 0);
}

Result<std::string> read_attribute(const std::string& path, const char* name) {
    char value[256];
    const ssize_t bytes = ::getxattr(path.c_str(), name, value, sizeof value);
    if (bytes < 0 && (errno == EIO || errno == ENOMEM))
        return Error{Errc::io, "cannot read the attributes of " + path};
    return bytes < 0 ? "" : std::string(value, static_cast<size_t>(bytes));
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
