#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <cstdlib>
#include <memory>

#include "replicator/sqlite/lock_holder.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

namespace {

// The lock byte of slot 0 in the -shm file (sqlite.org/walformat.html, section 2.1).
constexpr off_t kLockBytesAt = 120;

int find_holder(int fd, int command, int slot) {
    struct flock lock {};
    lock.l_type = F_RDLCK;
    lock.l_whence = SEEK_SET;
    lock.l_start = kLockBytesAt + slot;
    lock.l_len = 1;
    if (fd < 0 || ::fcntl(fd, command, &lock) != 0 || lock.l_type == F_UNLCK) return 0;
    // The kernel reports no id for a process in another PID namespace.
    return lock.l_pid > 0 ? lock.l_pid : -1;
}

}  // namespace

int find_descriptor(const std::string& path, const std::function<bool(int)>& accepts) {
    struct stat wanted {};
    if (::stat(path.c_str(), &wanted) != 0) return -1;
    const std::unique_ptr<DIR, int (*)(DIR*)> all(::opendir("/proc/self/fd"), ::closedir);
    while (const dirent* entry = all ? ::readdir(all.get()) : nullptr) {
        // By name, because the descriptors belong to threads that may close them.
        const auto is_of_file = [&] {
            struct stat found {};
            return ::fstatat(::dirfd(all.get()), entry->d_name, &found, 0) == 0 &&
                   found.st_dev == wanted.st_dev && found.st_ino == wanted.st_ino;
        };
        const int fd = std::atoi(entry->d_name);
        if (is_of_file() && accepts(fd) && is_of_file()) return fd;
    }
    return -1;
}

LockHolder::LockHolder(const std::string& db)
    : fd_(find_descriptor(db + "-shm", [](int) { return true; })) {}

int LockHolder::holder(int slot) const { return find_holder(fd_, F_GETLK, slot); }

bool LockHolder::is_held(int slot) const { return find_holder(fd_, F_OFD_GETLK, slot) != 0; }

std::string LockHolder::describe_writer(const std::string& db) const {
    const int process = holder(kLockWrite);
    return db + (process > 0 ? ": process " + std::to_string(process) : ": a process") +
           " keeps the write lock; end its transaction or checkpoint";
}

}  // namespace tanist
