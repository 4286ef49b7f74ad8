#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <mutex>
#include <utility>
#include <vector>

#include "replicator/os/file.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/shared_lock.h"

namespace tanist {

namespace {

// From os_unix.c: PENDING_BYTE, RESERVED_BYTE, then SHARED_FIRST and the SHARED_SIZE bytes that
// every reader locks.
constexpr off_t kPending = 0x40000000;
constexpr off_t kSharedFirst = kPending + 2;
constexpr off_t kSharedBytes = 510;

// A lock on one byte is enough to block an exclusive lock on the range. others() checks the
// remaining bytes.
constexpr off_t kOwnByte = kSharedFirst + kSharedBytes - 1;

struct flock lock_of(short type, off_t first, off_t bytes) {
    struct flock lock {};
    lock.l_type = type;
    lock.l_whence = SEEK_SET;
    lock.l_start = first;
    lock.l_len = bytes;
    return lock;
}

class KeptDescriptors {
  public:
    // -1: no descriptor of this file is kept.
    int take(const struct stat& file) {
        const std::lock_guard lock(mutex_);
        for (const int fd : fds_) {
            struct stat found {};
            if (::fstat(fd, &found) != 0) continue;
            if (found.st_dev != file.st_dev || found.st_ino != file.st_ino) continue;
            std::erase(fds_, fd);
            return fd;
        }
        return -1;
    }
    void put(int fd) {
        const std::lock_guard lock(mutex_);
        fds_.push_back(fd);
        std::erase_if(fds_, [](int kept) {
            struct stat found {};
            const bool is_deleted = ::fstat(kept, &found) == 0 && found.st_nlink == 0;
            if (is_deleted) ::close(kept);
            return is_deleted;
        });
    }

  private:
    std::mutex mutex_;
    std::vector<int> fds_;
};

// Never destroyed: threads may use it while the process exits.
KeptDescriptors& kept() {
    static auto* instance = new KeptDescriptors;
    return *instance;
}

}  // namespace

Result<SharedLock> SharedLock::open(const std::string& path) {
    SharedLock lock;
    struct stat found {};
    if (::stat(path.c_str(), &found) == 0) lock.fd_ = kept().take(found);
    if (lock.fd_ < 0) lock.fd_ = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (lock.fd_ < 0 || ::fstat(lock.fd_, &found) != 0) {
        const Errc code = errno == ENOENT ? Errc::not_found : Errc::io;
        return Error{code, path + ": " + std::strerror(errno)};
    }
    lock.inode_ = found.st_ino;
    return lock;
}

SharedLock::SharedLock(SharedLock&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)), inode_(std::exchange(other.inode_, 0)) {}

SharedLock& SharedLock::operator=(SharedLock&& other) noexcept {
    std::swap(fd_, other.fd_);
    std::swap(inode_, other.inode_);
    return *this;
}

SharedLock::~SharedLock() {
    if (fd_ < 0) return;
    release();
    kept().put(fd_);
}

bool SharedLock::others() const {
    struct flock lock = lock_of(F_WRLCK, kSharedFirst, kSharedBytes - 1);
    return ::fcntl(fd_, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

// The kernel grants a read lease only if no process has the file open for writing. A process that
// opens it now waits for the lease to end, and this one gets a signal that it ignores.
bool is_open_for_writing(int read_only_fd) {
    if (::fcntl(read_only_fd, F_SETSIG, SIGURG) != 0) return false;
    if (::fcntl(read_only_fd, F_SETLEASE, F_RDLCK) != 0) return errno == EAGAIN;
    ::fcntl(read_only_fd, F_SETLEASE, F_UNLCK);
    return false;
}

bool SharedLock::is_in_wal_mode() const {
    unsigned char version = 0;
    return ::pread(fd_, &version, 1, kReadVersionAt) == 1 && version == kWalModeVersion;
}

// The lock belongs to the open file description, not to the process. So SQLite's own locks in this
// process neither replace nor release it.
Status SharedLock::take() {
    struct flock lock = lock_of(F_RDLCK, kOwnByte, 1);
    if (::fcntl(fd_, F_OFD_SETLK, &lock) == 0) return ok_status();
    const Errc code = errno == EAGAIN || errno == EACCES ? Errc::busy : Errc::io;
    return Error{code, std::string("the database file cannot be locked: ") + std::strerror(errno)};
}

void SharedLock::release() {
    struct flock lock = lock_of(F_UNLCK, kOwnByte, 1);
    ::fcntl(fd_, F_OFD_SETLK, &lock);
}

Result<bool> SharedLock::while_alone(const std::string& path, const std::function<Status()>& work) {
    auto file = TANIST_TRY(File::open_unchecked(path, File::Mode::write));
    // A new connection locks PENDING first.
    struct flock pending = lock_of(F_WRLCK, kPending, 1);
    if (::fcntl(file.fd(), F_OFD_SETLK, &pending) != 0) return false;
    release();
    struct flock shared = lock_of(F_WRLCK, kSharedFirst, kSharedBytes);
    if (::fcntl(file.fd(), F_OFD_SETLK, &shared) != 0) return false;
    TANIST_TRY(work());
    return true;
}

}  // namespace tanist
