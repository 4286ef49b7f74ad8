#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <cstdlib>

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

LockHolder::LockHolder(const std::string& db) {
    struct stat wanted {};
    DIR* descriptors = ::opendir("/proc/self/fd");
    if (descriptors == nullptr) return;
    const bool exists = ::stat((db + "-shm").c_str(), &wanted) == 0;
    while (const dirent* entry = exists && fd_ < 0 ? ::readdir(descriptors) : nullptr) {
        // By name, because the other descriptors belong to threads that may close them.
        struct stat found {};
        if (::fstatat(::dirfd(descriptors), entry->d_name, &found, 0) != 0) continue;
        if (found.st_dev == wanted.st_dev && found.st_ino == wanted.st_ino)
            fd_ = std::atoi(entry->d_name);
    }
    ::closedir(descriptors);
}

int LockHolder::holder(int slot) const { return find_holder(fd_, F_GETLK, slot); }

bool LockHolder::is_held(int slot) const { return find_holder(fd_, F_OFD_GETLK, slot) != 0; }

std::string LockHolder::describe_writer(const std::string& db) const {
    const int process = holder(kLockWrite);
    return db + (process > 0 ? ": process " + std::to_string(process) : ": a process") +
           " keeps the write lock; end its transaction or checkpoint";
}

}  // namespace tanist
