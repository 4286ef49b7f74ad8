#include <dirent.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <system_error>

#include "replicator/base/text/printable.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/os/running_sync.h"

namespace tanist {
namespace {

Error os_error(const char* doing, const std::string& path, int reason) {
    Errc code = Errc::io;
    if (reason == ENOSPC || reason == EDQUOT) code = Errc::no_space;
    if (reason == ENOENT) code = Errc::not_found;
    std::string why = std::generic_category().message(reason);
    if (reason == EFBIG) why += file_size_advice();
    return {code, std::string("cannot ") + doing + " " + path + ": " + why, reason};
}

// ext4 and xfs report their own failed checksums as EBADMSG or EUCLEAN.
Error read_error(const std::string& path, int reason) {
    Error error = os_error("read", path, reason);
    error.is_bad_read = reason == EIO || reason == EBADMSG || reason == EUCLEAN;
    return error;
}

int open_flags(File::Mode mode) {
    switch (mode) {
        case File::Mode::read:
            return O_RDONLY;
        case File::Mode::read_noatime:
            return O_RDONLY | O_NOATIME;
        case File::Mode::write:
            return O_RDWR | O_NOFOLLOW;
        case File::Mode::write_noatime:
            return O_RDWR | O_NOFOLLOW | O_NOATIME;
        case File::Mode::create:
            return O_RDWR | O_CREAT | O_NOFOLLOW;
        case File::Mode::create_new:
            return O_RDWR | O_CREAT | O_EXCL;
        case File::Mode::append:
            return O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW;
    }
    return O_RDONLY;
}

FileStat from_system(const struct stat& got) {
    auto ns = [](const timespec& t) { return int64_t{t.tv_sec} * 1'000'000'000 + t.tv_nsec; };
    return {.bytes = static_cast<uint64_t>(got.st_size),
            .device = got.st_dev,
            .inode = got.st_ino,
            .modified_ns = known_time(ns(got.st_mtim)),
            .changed_ns = ns(got.st_ctim),
            .mode = got.st_mode,
            .owner = got.st_uid,
            .group = got.st_gid};
}

}  // namespace

std::string directory_of(const std::string& path) {
    size_t slash = path.rfind('/');
    if (slash == std::string::npos) return ".";
    return slash == 0 ? "/" : path.substr(0, slash);
}

std::string base_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

std::string link_target(const std::string& path) {
    std::array<char, PATH_MAX> target;
    const ssize_t length = ::readlink(path.c_str(), target.data(), target.size());
    return length > 0 ? std::string(target.data(), static_cast<size_t>(length)) : "";
}

int above_standard_streams(int fd) {
    if (fd < 0 || fd > STDERR_FILENO) return fd;
    const OwnedFd low(fd);
    return ::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
}

Result<File> File::open_at(int directory, const std::string& name, int flags,
                           const std::string& path, bool waits) {
    const int fd = above_standard_streams(open_after_lease(directory, name.c_str(), flags, waits));
    if (fd < 0 && errno == EPERM && (flags & O_NOATIME) != 0)
        return open_at(directory, name, flags & ~O_NOATIME, path, waits);
    if (fd < 0) return os_error("open", path, errno);
    return File(fd, path);
}

// One database of a group must not delay the others, so this waits for no lease.
Result<File> File::open_unchecked(const std::string& path, Mode mode) {
    return open_at(AT_FDCWD, path, open_flags(mode), path, false);
}

// A link's owner chooses its target, so the owner must be trusted. Both are read from one
// descriptor.
Result<File> File::open_directory(const std::string& path) {
    std::string next = path;
    for (int links = 0; links < MAXSYMLINKS; ++links) {
        while (next.size() > 1 && next.ends_with('/')) next.pop_back();
        Result<File> file = open_at(AT_FDCWD, next, O_PATH | O_NOFOLLOW, path);
        const FileStat found = TANIST_TRY(file ? file->stat() : file.error());
        if (S_ISDIR(found.mode)) return file;
        if (!S_ISLNK(found.mode)) return refused(path + " is no directory; move that file away");
        if (!is_trusted_user(found.owner)) {
            return refused(next + " is a link that user " + std::to_string(found.owner) +
                           " made, who could lead it to the files of another database; remove it");
        }
        std::array<char, PATH_MAX + 1> target{};
        if (::readlinkat(file->fd(), "", target.data(), PATH_MAX) < 0)
            return os_error("read", next, errno);
        next = (target[0] == '/' ? "" : directory_of(next) + "/") + target.data();
    }
    return os_error("open", path, ELOOP);
}

// Callers interpret `refused` as "another process holds the file".
Result<File> File::open(const std::string& path, Mode mode) {
    Result<File> file = open_trusted(path, mode);
    if (file || file.error().code != Errc::refused) return file;
    return Error{Errc::io, file.error().message};
}

Result<File> File::open_trusted(const std::string& path, Mode mode) {
    if (mode == Mode::create_new) return open_unchecked(path, mode);
    const Result<File> directory = open_directory(directory_of(path));
    if (!directory && directory.error().code == Errc::not_found)
        return os_error("open", path, ENOENT);
    if (!directory) return directory.error();
    TANIST_TRY(directory->check_trusted());
    Result<File> file = open_at(directory->fd(), base_name(path), open_flags(mode), path);
    if (file && mode != Mode::append) TANIST_TRY(file->check_trusted());
    // A user's own programs keep working after `cp -al`. Root never writes a hard-linked file.
    struct stat found {};
    const bool writes = (open_flags(mode) & O_ACCMODE) != O_RDONLY;
    if (file && writes && has_left_root() && ::fstat(file->fd(), &found) == 0 &&
        found.st_nlink > 1) {
        return refused(
            path + " has a second name (a hard link); remove that one, or run this as the owner");
    }
    return file;
}

Status File::check_trusted() const {
    const FileStat found = TANIST_TRY(stat());
    if (!S_ISREG(found.mode) && !S_ISDIR(found.mode))
        return refused(path_ + " is no regular file; remove it");
    const std::string all = path_.ends_with("-tanist") ? "-R " : "";  // never a shared directory
    if (!is_trusted_user(found.owner)) {
        const std::string user = std::to_string(acting_user());
        return refused(path_ + " belongs to user " + std::to_string(found.owner) +
                       ", and this program runs as user " + user +
                       "; run it as the owner, or, if that user runs nothing here: chown " + all +
                       user + " " + shell_word(path_));
    }
    if ((found.mode & (S_IWGRP | S_IWOTH)) == 0) return ok_status();
    return refused(path_ + " can be written by others; run: chmod " + all + "go-w " +
                   shell_word(path_));
}

void OwnedFd::close() {
    if (fd_ >= 0 && locked_by_ != 0 && locked_by_ == ::getpid()) ::flock(fd_, LOCK_UN);
    // Linux has released the descriptor even after EINTR. A second close() could close another
    // thread's file.
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

Result<size_t> File::read_at(uint64_t offset, MutableBytes out) const {
    size_t done = 0;
    while (done < out.size()) {
        ssize_t got =
            ::pread(fd(), out.data() + done, out.size() - done, static_cast<off_t>(offset + done));
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return read_error(path_, errno);
        if (got == 0) break;
        done += static_cast<size_t>(got);
    }
    return done;
}

Status File::read_exactly_at(uint64_t offset, MutableBytes out) const {
    const size_t got = TANIST_TRY(read_at(offset, out));
    if (got == out.size()) return ok_status();
    return corrupt(path_ + " ends at byte " + std::to_string(offset + got) + "; " +
                   std::to_string(out.size()) + " bytes were expected at " +
                   std::to_string(offset));
}

Status File::write_at(uint64_t offset, ByteView bytes) {
    size_t done = 0;
    while (done < bytes.size()) {
        ssize_t put = ::pwrite(fd(), bytes.data() + done, bytes.size() - done,
                               static_cast<off_t>(offset + done));
        if (put < 0 && errno == EINTR) continue;
        if (put < 0) return os_error("write", path_, errno);
        if (put == 0) return os_error("write", path_, EIO);
        done += static_cast<size_t>(put);
    }
    return ok_status();
}

Status File::write_at_durably(uint64_t offset, ByteView bytes) {
    const RunningSync running(path_);
    iovec piece{const_cast<uint8_t*>(bytes.data()), bytes.size()};
    const ssize_t put =
        TEMP_FAILURE_RETRY(::pwritev2(fd(), &piece, 1, static_cast<off_t>(offset), RWF_DSYNC));
    if (put >= 0 && static_cast<size_t>(put) == bytes.size()) return ok_status();
    if (put < 0 && errno != EOPNOTSUPP && errno != ENOSYS) return os_error("write", path_, errno);
    TANIST_TRY(write_at(offset, bytes));
    return sync_data();
}

Status File::truncate(uint64_t bytes) {
    if (TEMP_FAILURE_RETRY(::ftruncate(fd(), static_cast<off_t>(bytes))) == 0) return ok_status();
    return os_error("truncate", path_, errno);
}

Status File::allocate(uint64_t bytes) {
    // If the file system has no fallocate, posix_fallocate writes to every block.
    int reason;
    do {
        reason = ::posix_fallocate(fd(), 0, static_cast<off_t>(bytes));
    } while (reason == EINTR);
    if (reason == 0) return ok_status();
    Error error = os_error("reserve space for", path_, reason);
    struct stat got {};
    const Result<uint64_t> room = free_bytes(directory_of(path_));
    if (error.code == Errc::no_space && room.ok() && ::fstat(fd(), &got) == 0) {
        // Some file systems keep the blocks that they allocated before space ran out.
        const uint64_t own = uint64_t(got.st_blocks) * 512;
        return std::move(error).in(size_text(bytes) + " are needed and " + size_text(*room + own) +
                                   " are free");
    }
    return error;
}

Status File::sync_data() {
    const RunningSync running(path_);
    if (TEMP_FAILURE_RETRY(::fdatasync(fd())) == 0) return ok_status();
    return os_error("sync", path_, errno);
}

Status File::sync_with_times() {
    const RunningSync running(path_);
    if (TEMP_FAILURE_RETRY(::fsync(fd())) == 0) return ok_status();
    return os_error("sync", path_, errno);
}

// A write into the cached page is not enough: findings/ext4-loses-a-repeated-write.sh. Only whole
// folios leave the cache, and none is larger than a part.
Status File::write_again(uint64_t bytes) {
    constexpr uint64_t kPartBytes = 2u << 20;
    // Its own descriptor, so that this one still learns of every new error.
    const File other =
        TANIST_TRY(open_unchecked("/proc/self/fd/" + std::to_string(fd()), Mode::read));
    Bytes part(kPartBytes);
    for (uint64_t at = 0; at < bytes; at += kPartBytes) {
        const size_t got = TANIST_TRY(read_at(at, part));
        if (got == 0) break;
        drop_from_cache(other.fd(), at, kPartBytes);
        TANIST_TRY(write_at(at, ByteView(part).first(got)));
    }
    return ok_status();
}

void File::begin_write_back() { ::sync_file_range(fd(), 0, 0, SYNC_FILE_RANGE_WRITE); }

Result<File> File::duplicate() const {
    const int copy = ::fcntl(fd(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (copy < 0) return os_error("duplicate", path_, errno);
    return File(copy, path_);
}

Result<FileStat> File::stat() const {
    struct stat got {};
    if (::fstat(fd(), &got) != 0) return os_error("stat", path_, errno);
    return from_system(got);
}

bool File::is_in_place() const {
    if (!is_open()) return true;
    auto held = stat();
    auto found = stat_path(path());
    const bool is_gone = !found && found.error().code == Errc::not_found;
    return !is_gone && (!held || !found || held->id() == found->id());
}

Result<bool> File::try_lock(bool exclusive) {
    if (TEMP_FAILURE_RETRY(::flock(fd(), (exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB)) != 0)
        return errno == EWOULDBLOCK ? Result<bool>(false) : os_error("lock", path_, errno);
    fd_.locked_by_ = ::getpid();
    return true;
}

void File::unlock() { ::flock(fd(), LOCK_UN); }

uint64_t inode_at(const std::string& path) {
    const Result<FileStat> found = stat_path(path);
    return found ? found->inode : kNoInode;
}

Result<FileStat> stat_path(const std::string& path) {
    struct stat got {};
    if (::stat(path.c_str(), &got) != 0) return os_error("stat", path, errno);
    return from_system(got);
}

// Inode numbers are used again and can be predicted, so the number alone is the last resort.
std::string birth_of(const std::string& path) {
    struct statx found {};
    const unsigned wanted = STATX_INO | STATX_BTIME;
    if (::statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, wanted, &found) != 0) return "";
    const std::string inode = std::to_string(found.stx_ino);
    if ((found.stx_mask & STATX_BTIME) != 0) {
        return inode + "." + std::to_string(found.stx_btime.tv_sec) + "." +
               std::to_string(found.stx_btime.tv_nsec);
    }
    long generation = 0;
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    if (!file && may_be_transient(file.error())) return "";
    if (!file || ::ioctl(file->fd(), FS_IOC_GETVERSION, &generation) != 0) return inode;
    return inode + "." + std::to_string(generation);
}

Result<FileStat> stat_if_there(const std::string& path) {
    Result<FileStat> found = stat_path(path);
    return found || found.error().code != Errc::not_found ? found : FileStat();
}

Result<bool> is_there(const std::string& path) {
    const Result<FileStat> found = stat_path(path);
    return found || found.error().code == Errc::not_found ? Result<bool>(found.ok())
                                                          : found.error();
}

bool lacks_descriptors(const Error& error) {
    return error.os_code == EMFILE || error.os_code == ENFILE;
}

bool may_be_transient(const Error& error) {
    return lacks_descriptors(error) || error.os_code == EIO || error.os_code == ENOMEM ||
           error.os_code == EWOULDBLOCK;
}

// If permission is missing, returns true. Opening the file then fails with the reason.
bool path_exists(const std::string& path) {
    // access() would check the real user, which differs in a set-user-ID program.
    struct stat found {};
    if (::stat(path.c_str(), &found) == 0) return true;
    return errno != ENOENT && errno != ENOTDIR && errno != ENAMETOOLONG;
}

// On a frozen file system mkdir() waits even if the directory exists, so stat() comes first.
Status make_directory(const std::string& path) {
    struct stat got {};
    const auto is_there = [&] { return ::stat(path.c_str(), &got) == 0 && S_ISDIR(got.st_mode); };
    if (is_there()) return ok_status();
    const int reason = ::mkdir(path.c_str(), 0700) == 0 ? 0 : errno;
    if (!is_there()) return os_error("make the directory", path, reason == 0 ? errno : reason);
    if (reason != 0) return ok_status();
    if ((got.st_mode & S_IRWXU) != S_IRWXU) ::chmod(path.c_str(), 0700);  // an application's umask
    return sync_directory(directory_of(path));
}

Status sync_directory(const std::string& path) {
    const RunningSync running(path);
    const OwnedFd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory) return os_error("open", path, errno);
    // Some file systems cannot sync a directory and return EINVAL.
    if (::fsync(directory.get()) == 0 || errno == EINVAL) return ok_status();
    return os_error("sync", path, errno);
}

Status sync_file_and_name(const std::string& path) {
    Result<File> file = File::open_unchecked(path, File::Mode::read);
    if (file.ok()) {
        TANIST_TRY(file->sync_data());
    } else if (file.error().code != Errc::not_found) {
        return std::move(file).error();
    }
    return sync_directory(directory_of(path));
}

Result<std::vector<std::string>> list_directory(const std::string& path) {
    DIR* directory = ::opendir(path.c_str());
    if (directory == nullptr) return os_error("list", path, errno);
    std::vector<std::string> names;
    errno = 0;
    while (const dirent* entry = ::readdir(directory)) {
        std::string name = entry->d_name;
        if (name != "." && name != "..") names.push_back(std::move(name));
        errno = 0;
    }
    int reason = errno;
    ::closedir(directory);
    if (reason != 0) return os_error("list", path, reason);
    std::ranges::sort(names);
    return names;
}

std::vector<std::string> process_directories() {
    std::vector<std::string> found;
    const Result<std::vector<std::string>> names = list_directory("/proc");
    for (const std::string& name : names ? *names : std::vector<std::string>())
        if (name.find_first_not_of("0123456789") == name.npos) found.push_back("/proc/" + name);
    return found;
}

bool is_missing_or_empty(const std::string& path) {
    const Result<FileStat> file = stat_if_there(path);
    return file && is_empty(*file);
}

Status rename_path(const std::string& from, const std::string& to) {
    if (::rename(from.c_str(), to.c_str()) == 0) return ok_status();
    return os_error("rename", from + " to " + to, errno);
}

Status rename_to_new(const std::string& from, const std::string& to) {
    int reason = ::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0
                     ? 0
                     : errno;
    if (reason == EINVAL || reason == ENOSYS) {  // the file system does not know the flag
        reason = ::link(from.c_str(), to.c_str()) == 0 ? 0 : errno;
        if (reason == 0) ::unlink(from.c_str());
    }
    if (reason == 0) return ok_status();
    if (reason == EEXIST) return refused(to + " exists already");
    return os_error("rename", from + " to " + to, reason);
}

Result<bool> can_rename_between(const std::string& from, const std::string& to) {
    const std::string name = "/.tanist-probe-" + std::to_string(::getpid());
    TANIST_TRY(File::open(from + name, File::Mode::create));
    const int reason = ::rename((from + name).c_str(), (to + name).c_str()) == 0 ? 0 : errno;
    ::unlink((reason == 0 ? to + name : from + name).c_str());
    if (reason == 0 || reason == EXDEV) return reason == 0;
    return os_error("rename", from + name + " to " + to + name, reason);
}

Status remove_path(const std::string& path) {
    if (::remove(path.c_str()) == 0 || errno == ENOENT) return ok_status();
    return os_error("remove", path, errno);
}

Status make_private(const std::string& path) {
    // Closing an O_PATH descriptor leaves SQLite's locks on the file.
    const OwnedFd file(::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (!file) return os_error("restrict", path, errno);
    struct stat found {};
    if (::fstat(file.get(), &found) != 0 || S_ISLNK(found.st_mode) ||
        !is_trusted_user(found.st_uid))
        return refused(path + " is a link, or a file of another user; remove it");
    if ((found.st_mode & 07777) == 0600) return ok_status();  // a chmod would change the stamp
    if (::chmod(("/proc/self/fd/" + std::to_string(file.get())).c_str(), 0600) == 0)
        return ok_status();
    return os_error("restrict", path, errno);
}

Result<uint64_t> free_bytes(const std::string& path) {
    struct statvfs got {};
    if (::statvfs(path.c_str(), &got) != 0) return os_error("measure", path, errno);
    return uint64_t{got.f_bavail} * got.f_frsize;
}

Result<Bytes> read_file(const std::string& path, uint64_t bytes_max) {
    File file = TANIST_TRY(File::open_trusted(path, File::Mode::read));
    return read_all(file, bytes_max);
}

Result<Bytes> read_if_there(const std::string& path, uint64_t bytes_max) {
    Result<Bytes> bytes = read_file(path, bytes_max);
    return bytes || bytes.error().code != Errc::not_found ? bytes : Bytes();
}

Result<Bytes> read_unchecked_file(const std::string& path, uint64_t bytes_max) {
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    return file ? read_all(*file, bytes_max) : file.error();
}

Result<Bytes> read_all(const File& file, uint64_t bytes_max) {
    // Reads to the end to find the size: files in /proc report a size of 0.
    Bytes content;
    std::array<uint8_t, 16384> part;
    for (;;) {
        const size_t got = TANIST_TRY(file.read_at(content.size(), part));
        content.insert(content.end(), part.begin(), part.begin() + static_cast<ptrdiff_t>(got));
        if (content.size() > bytes_max) {
            return invalid(file.path() + " is larger than " + std::to_string(bytes_max) + " bytes");
        }
        if (got < part.size()) return content;
    }
}

Result<std::vector<std::string>> read_lines(const std::string& path) {
    const Bytes text = TANIST_TRY(read_unchecked_file(path, UINT64_MAX));
    std::vector<std::string> lines;
    for (auto begin = text.begin(); begin != text.end();) {
        const auto end = std::find(begin, text.end(), '\n');
        lines.emplace_back(begin, end);
        begin = end == text.end() ? end : end + 1;
    }
    return lines;
}

int64_t file_clock_ns() {
    timespec now{};
    ::clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

Status replace_file(const std::string& path, ByteView content) {
    // The thread's id in the name separates two threads that replace the same file. A crash may
    // leave the new file behind, and another user may have put a link there.
    const std::string fresh = path + ".new-" + std::to_string(::syscall(SYS_gettid));
    ::unlink(fresh.c_str());
    auto write = [&]() -> Status {
        File file = TANIST_TRY(File::open(fresh, File::Mode::create_new));
        TANIST_TRY(file.write_at(0, content));
        TANIST_TRY(file.sync_data());
        return rename_path(fresh, path);
    };
    Status written = write();
    if (!written.ok()) {
        ::unlink(fresh.c_str());
        return written;
    }
    Status synced = sync_directory(directory_of(path));
    if (synced) return synced;
    return Error{Errc::unknown_outcome,
                 path + " is changed, but a power cut may undo that: " + synced.error().message,
                 synced.error().os_code};
}

std::string real_path(const std::string& path) {
    std::array<char, PATH_MAX> resolved;
    if (::realpath(path.c_str(), resolved.data()) != nullptr) return resolved.data();
    if (::realpath(directory_of(path).c_str(), resolved.data()) == nullptr) return path;
    const std::string directory = resolved.data();
    return (directory == "/" ? "" : directory) + "/" + base_name(path);
}

namespace {

// A later read may fail for want of a descriptor. No lock, because fork() may come at any moment.
Result<BootId> read_boot_id() {
    static std::atomic<const BootId*> known{nullptr};
    if (const BootId* id = known.load()) return *id;
    const Bytes text = TANIST_TRY(read_unchecked_file("/proc/sys/kernel/random/boot_id", 4096));
    std::string digits(as_text(text));
    std::erase_if(digits, [](char c) { return c == '-' || c == '\n'; });
    const std::optional<BootId> id = from_hex<BootId>(digits);
    if (!id) return corrupt("the kernel's boot id is malformed");
    const BootId* const mine = new BootId(*id);
    if (const BootId* none = nullptr; !known.compare_exchange_strong(none, mine)) delete mine;
    return *id;
}

}  // namespace

Status check_boot_id() {
    const Result<BootId> id = read_boot_id();
    if (id) return ok_status();
    return refused(id.error().message +
                   "; without it a power cut would go unnoticed, so mount all of /proc "
                   "(systemd: no ProcSubset=pid)");
}

BootId boot_id() {
    const Result<BootId> id = read_boot_id();
    return id ? *id : BootId();
}

}  // namespace tanist
