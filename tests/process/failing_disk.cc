// Preloaded. It gives EIO on order, and the disk is fine otherwise.
//   $TANIST_SYNC_FAILS names a file. If it exists, one fdatasync of a log fails and removes it.
//   $TANIST_READS_FAIL and $TANIST_STATS_FAIL name links. While one exists, pread or stat fails for
//   the paths that end like its target, which may have a `*`. Each failure creates `<link>.seen`.
//   $TANIST_RENAMES_STOP is such a link, too. The process stops after a rename to such a path.
//   With $TANIST_SYNCS_STOP it stops before an fdatasync of such a path.
//   With $TANIST_SYNCS_HANG only that thread waits there, until the link is gone.
//   $TANIST_WRITES_HANG and $TANIST_REMOVALS_HANG do the same for pwrite64 and remove.
//   SQLite calls pwrite64. $TANIST_OWN_WRITES_HANG is for pwrite, which Tanist calls.
//   With $TANIST_CLOSES_HANG a close waits. The path of a deleted file ends in " (deleted)".
//   With $TANIST_OWN_WRITES_ARE_SLOW that pwrite takes 200 ms.
//   $TANIST_WRITES_ARE_SLOW does the same for pwrite64.
//   With $TANIST_OWN_READS_HANG a pread waits. With $TANIST_STATS_ARE_SLOW a statx takes 50 ms.
//   With $TANIST_STATS_HANG a statx waits.
//   With $TANIST_READS_TEAR the process stops in a pread, after the headers of a wal-index.
//   With $TANIST_SYNCS_FAIL that fdatasync fails. With $TANIST_SYNCS_ARE_SLOW it takes 300 ms.
//   $TANIST_LOG_SYNCS_HANG names a file. While it exists, no fdatasync of a log begins.
//   $TANIST_BAD_BLOCK names a link to "INODE OFFSET". While it exists, no read of that byte works.
//   $TANIST_CALL_FAILS names a link to "N PATTERN". The Nth call fails whose "NAME:PATH" matches;
//   with 0 each one does. The names are open (EMFILE), read, stat, fsync (EIO), statx (ENOMEM),
//   and room for statvfs (ENOSYS). A new N counts anew.
//   With the name wait, that stat does not fail, but waits until the link is gone.
//   $TANIST_STEP_ENDS names a link to "N stop" or "N fail". A step is a sync that commits do not
//   need. All processes count together, in the size of `<link>.count`. After the Nth step the
//   process stops, or the sync reports EIO. `<link>.seen` then links to the synced path.
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>

namespace {

std::string target_of(const std::string& link) {
    std::array<char, 4096> path;
    const ssize_t length = ::readlink(link.c_str(), path.data(), path.size());
    return {path.data(), length > 0 ? static_cast<size_t>(length) : 0};
}

std::string path_of(int fd) { return target_of("/proc/self/fd/" + std::to_string(fd)); }

bool is_ordered(const char* variable, const std::string& path) {
    const char* order = std::getenv(variable);
    const std::string end = order == nullptr ? "" : target_of(order);
    if (end.empty() || ::fnmatch(("*" + end).c_str(), path.c_str(), 0) != 0) return false;
    ::close(::creat((std::string(order) + ".seen").c_str(), 0600));
    return true;
}

bool has_bad_block(int fd, off_t offset, size_t count) {
    const char* order = std::getenv("TANIST_BAD_BLOCK");
    struct stat file {};
    ino_t inode = 0;
    off_t bad = 0;
    return order != nullptr &&
           std::sscanf(target_of(order).c_str(), "%lu %ld", &inode, &bad) == 2 &&
           ::fstat(fd, &file) == 0 && file.st_ino == inode &&
           static_cast<size_t>(bad - offset) < count;
}

bool is_chosen(const std::string& call) {
    static std::atomic<int> matches = 0, counted_for = 0;
    const char* order = std::getenv("TANIST_CALL_FAILS");
    const std::string target = order == nullptr ? "" : target_of(order);
    if (::fnmatch(target.c_str() + (target.find(' ') + 1), call.c_str(), 0) != 0) return false;
    const int nth = std::stoi(target);
    if (counted_for.exchange(nth) != nth) matches = 0;
    if (nth != 0 && ++matches != nth) return false;
    return ::symlink(call.c_str(), (std::string(order) + ".seen").c_str()) == 0 || errno == EEXIST;
}

// A pattern that begins with `*` orders failures only.
bool orders_wait() {
    const char* order = std::getenv("TANIST_CALL_FAILS");
    return order != nullptr && target_of(order).find(" wait:") != std::string::npos;
}

int fail(int reason = EIO) {
    errno = reason;
    return -1;
}

int end_step(const std::string& path, int result) {
    const char* order = std::getenv("TANIST_STEP_ENDS");
    const std::string target = order == nullptr ? "" : target_of(order);
    if (target.empty() || path.find("-tanist/log/") != std::string::npos ||
        path.ends_with("-wal") || path.ends_with("/canary"))
        return result;
    const std::string link = order;
    const int count = ::open((link + ".count").c_str(), O_WRONLY | O_APPEND | O_CREAT, 0600);
    const bool is_nth =
        ::write(count, ".", 1) == 1 && ::lseek(count, 0, SEEK_CUR) == std::stoi(target);
    ::close(count);
    if (!is_nth || ::symlink(path.c_str(), (link + ".seen").c_str()) != 0) return result;
    return target.ends_with("stop") ? ::raise(SIGSTOP) : fail();
}

template <class Function>
Function* real(Function*, const char* name) {
    return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

}  // namespace

#pragma GCC visibility push(default)

extern "C" int fdatasync(int fd) {
    if (is_ordered("TANIST_SYNCS_STOP", path_of(fd))) ::raise(SIGSTOP);
    while (is_ordered("TANIST_SYNCS_HANG", path_of(fd))) ::usleep(1000);
    if (is_ordered("TANIST_SYNCS_ARE_SLOW", path_of(fd))) ::usleep(300000);
    if (is_ordered("TANIST_SYNCS_FAIL", path_of(fd))) return fail();
    const bool is_log = path_of(fd).find("-tanist/log/") != std::string::npos;
    const char* hangs = std::getenv("TANIST_LOG_SYNCS_HANG");
    while (is_log && hangs != nullptr && ::access(hangs, F_OK) == 0) ::usleep(1000);
    const char* order = std::getenv("TANIST_SYNC_FAILS");
    const bool fails = order != nullptr && is_log && ::unlink(order) == 0;
    return fails ? fail() : end_step(path_of(fd), real(fdatasync, "fdatasync")(fd));
}

extern "C" int fsync(int fd) {
    const std::string path = path_of(fd);
    return is_chosen("fsync:" + path) ? fail() : end_step(path, real(fsync, "fsync")(fd));
}

extern "C" ssize_t pread64(int fd, void* out, size_t count, off_t offset) {
    if (has_bad_block(fd, offset, count)) return fail();
    return real(pread64, "pread64")(fd, out, count, offset);
}

extern "C" ssize_t pread(int fd, void* out, size_t count, off_t offset) {
    const std::string path = path_of(fd);
    while (is_ordered("TANIST_OWN_READS_HANG", path)) ::usleep(1000);
    if (is_ordered("TANIST_READS_FAIL", path) || is_chosen("read:" + path)) return fail();
    constexpr size_t kIndexHeadersBytes = 96;
    if (count <= kIndexHeadersBytes || !is_ordered("TANIST_READS_TEAR", path))
        return pread64(fd, out, count, offset);
    std::array<char, kIndexHeadersBytes> early;
    pread64(fd, early.data(), early.size(), offset);
    ::raise(SIGSTOP);
    const ssize_t bytes = pread64(fd, out, count, offset);
    std::memcpy(out, early.data(), early.size());
    return bytes;
}

// If reads may hang, the other pages count as cached. Otherwise the file system cannot tell, so
// pread follows with its faults.
extern "C" ssize_t preadv2(int fd, const iovec* pieces, int, off_t offset, int) {
    if (std::getenv("TANIST_OWN_READS_HANG") == nullptr) return fail(EOPNOTSUPP);
    if (is_ordered("TANIST_OWN_READS_HANG", path_of(fd))) return fail(EAGAIN);
    return pread64(fd, pieces->iov_base, pieces->iov_len, offset);
}

extern "C" ssize_t pwrite64(int fd, const void* in, size_t count, off_t offset) {
    while (is_ordered("TANIST_WRITES_HANG", path_of(fd))) ::usleep(1000);
    if (is_ordered("TANIST_WRITES_ARE_SLOW", path_of(fd))) ::usleep(200000);
    return real(pwrite64, "pwrite64")(fd, in, count, offset);
}

extern "C" ssize_t pwrite(int fd, const void* in, size_t count, off_t offset) {
    while (is_ordered("TANIST_OWN_WRITES_HANG", path_of(fd))) ::usleep(1000);
    if (is_ordered("TANIST_OWN_WRITES_ARE_SLOW", path_of(fd))) ::usleep(200000);
    return real(pwrite, "pwrite")(fd, in, count, offset);
}

extern "C" int close(int fd) {
    while (std::getenv("TANIST_CLOSES_HANG") != nullptr &&
           is_ordered("TANIST_CLOSES_HANG", path_of(fd)))
        ::usleep(1000);
    return real(close, "close")(fd);
}

extern "C" int remove(const char* path) noexcept {
    while (is_ordered("TANIST_REMOVALS_HANG", path)) ::usleep(1000);
    return real(remove, "remove")(path);
}

extern "C" int openat(int directory, const char* name, int flags, ...) {
    va_list more;
    va_start(more, flags);
    const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(more, mode_t) : 0;
    va_end(more);
    const std::string above = directory == AT_FDCWD ? "" : path_of(directory) + "/";
    if (is_chosen("open:" + above + name)) return fail(EMFILE);
    return real(openat, "openat")(directory, name, flags, mode);
}

extern "C" int stat(const char* path, struct stat* out) noexcept {
    if (is_chosen(std::string("stat:") + path)) return fail();
    if (orders_wait() && is_chosen(std::string("wait:") + path))
        while (orders_wait()) ::usleep(1000);
    return is_ordered("TANIST_STATS_FAIL", path) ? fail() : real(stat, "stat")(path, out);
}

extern "C" int statvfs(const char* path, struct statvfs* out) noexcept {
    if (is_chosen(std::string("room:") + path)) return fail(ENOSYS);
    return real(statvfs, "statvfs")(path, out);
}

extern "C" int statx(int directory, const char* path, int flags, unsigned mask,
                     struct statx* out) noexcept {
    while (is_ordered("TANIST_STATS_HANG", path)) ::usleep(1000);
    if (is_ordered("TANIST_STATS_ARE_SLOW", path)) ::usleep(50000);
    if (is_chosen(std::string("statx:") + path)) return fail(ENOMEM);
    return real(statx, "statx")(directory, path, flags, mask, out);
}

extern "C" int renameat2(int from_fd, const char* from, int to_fd, const char* to,
                         unsigned flags) noexcept {
    const int result = real(renameat2, "renameat2")(from_fd, from, to_fd, to, flags);
    if (result == 0 && is_ordered("TANIST_RENAMES_STOP", to)) ::raise(SIGSTOP);
    return result;
}

extern "C" int rename(const char* from, const char* to) noexcept {
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}
