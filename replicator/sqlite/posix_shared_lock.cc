#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <utility>
#include <vector>

#include "replicator/base/rate_limit.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/lock_holder.h"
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
constexpr off_t kEngineByte = kOwnByte + 1;  // SQLite never locks it
// Of -shm. Each connection has a read lock on it while it uses the wal-index (UNIX_SHM_DMS).
constexpr off_t kIndexInUseByte = 128;

struct flock lock_of(short type, off_t first, off_t bytes) {
    struct flock lock {};
    lock.l_type = type;
    lock.l_whence = SEEK_SET;
    lock.l_start = first;
    lock.l_len = bytes;
    return lock;
}

// Whether the process has a mount of a file with the name of `path`, or cannot be seen. The fourth
// field of a line is the mount's source within its file system, with spaces escaped.
bool may_have_mounted(int process, const std::string& path) {
    const auto mounts = read_lines("/proc/" + std::to_string(process) + "/mountinfo");
    const std::string name = path.substr(path.find_last_of("/ ") + 1);
    return !mounts || std::ranges::any_of(*mounts, [&](std::string_view line) {
        for (int field = 1; field < 4; ++field) line.remove_prefix(line.find(' ') + 1);
        return line.substr(0, line.find(' ')).ends_with(name);
    });
}

Error open_error(const std::string& path) {
    return {errno == ENOENT ? Errc::not_found : Errc::io, path + ": " + std::strerror(errno)};
}

// Keeps every connection out, also of this process. A new one locks PENDING first. False: one
// exists, or the descriptor is read-only.
bool lock_out_connections(int fd) {
    struct flock all = lock_of(F_WRLCK, kPending, kOwnByte - kPending);
    return ::fcntl(fd, F_OFD_SETLK, &all) == 0;
}

class KeptDescriptors {
  public:
    // Never destroyed: threads may use it while the process exits.
    static KeptDescriptors& of_process() {
        static auto* instance = new KeptDescriptors;
        [[maybe_unused]] static const int registered =
            ::pthread_atfork([] { instance->mutex_.lock(); }, [] { instance->mutex_.unlock(); },
                             [] { instance->close_in_child(); });
        return *instance;
    }
    // As open(2). The caller gives the descriptor to put().
    int open(const std::string& path, int access) {
        const std::lock_guard lock(mutex_);
        // A program may print to a closed standard stream. above_standard_streams() would close a
        // descriptor of the database, so placeholders take those numbers first.
        std::vector<OwnedFd> placeholders;
        for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) {
            if (::fcntl(stream, F_GETFD) < 0)
                placeholders.emplace_back(::open("/", O_PATH | O_CLOEXEC));
        }
        const int fd = open_after_lease(AT_FDCWD, path.c_str(), access, true);
        if (fd >= 0) all_.push_back(fd);
        return fd;
    }
    // -1: no descriptor of this file is kept.
    int take(const struct stat& file) {
        const std::lock_guard lock(mutex_);
        for (const int fd : fds_) {
            struct stat found {};
            if (::fstat(fd, &found) != 0 || (::fcntl(fd, F_GETFL) & O_RDWR) != 0) continue;
            if (found.st_dev != file.st_dev || found.st_ino != file.st_ino) continue;
            std::erase(fds_, fd);
            return fd;
        }
        return -1;
    }
    void put(int fd) {
        const std::lock_guard lock(mutex_);
        fds_.push_back(fd);
        close_unneeded();
    }
    void poll() {
        const std::lock_guard lock(mutex_);
        if (polls_.allows(boot_now())) close_unneeded();
    }

  private:
    // A child would keep the locks of these descriptors after its parent has ended.
    void close_in_child() {
        for (const int fd : all_) ::close(fd);
        all_.clear();
        fds_.clear();
        mutex_.unlock();
    }
    // A writable descriptor must go soon, because is_open_for_writing() sees it.
    void close_unneeded() {
        std::erase_if(fds_, [this](int kept) {
            struct stat found {};
            const bool is_deleted = ::fstat(kept, &found) == 0 && found.st_nlink == 0;
            struct flock any = lock_of(F_WRLCK, 0, 0);  // connections outlast a removed -shm
            const bool is_unused =
                is_deleted && (::fcntl(kept, F_OFD_GETLK, &any) != 0 || any.l_type == F_UNLCK);
            if (!is_unused && !lock_out_connections(kept)) return false;
            ::close(kept);
            std::erase(all_, kept);
            return true;
        });
    }

    std::mutex mutex_;
    RateLimit polls_{1s};
    std::vector<int> all_;
    std::vector<int> fds_;  // those that no SharedLock uses
};

KeptDescriptors& kept() { return KeptDescriptors::of_process(); }

}  // namespace

Result<SharedLock> SharedLock::open(const std::string& path) {
    SharedLock lock;
    struct stat found {};
    if (::stat(path.c_str(), &found) == 0) lock.fd_ = kept().take(found);
    if (lock.fd_ < 0) lock.fd_ = kept().open(path, O_RDONLY);
    if (lock.fd_ < 0 || ::fstat(lock.fd_, &found) != 0) return open_error(path);
    lock.id_ = {found.st_dev, found.st_ino};
    return lock;
}

void SharedLock::close_deleted() { kept().poll(); }

SharedLock::SharedLock(SharedLock&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)), id_(std::exchange(other.id_, {})) {}

SharedLock& SharedLock::operator=(SharedLock&& other) noexcept {
    std::swap(fd_, other.fd_);
    std::swap(id_, other.id_);
    return *this;
}

SharedLock::~SharedLock() {
    if (fd_ < 0) return;
    struct flock both = lock_of(F_UNLCK, kOwnByte, 2);
    ::fcntl(fd_, F_OFD_SETLK, &both);
    kept().put(fd_);
}

bool SharedLock::others() const {
    struct flock lock = lock_of(F_WRLCK, kSharedFirst, kSharedBytes - 1);
    return ::fcntl(fd_, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

bool SharedLock::is_used() const {
    struct flock lock = lock_of(F_WRLCK, kSharedFirst, kSharedBytes - 1);
    return ::fcntl(fd_, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

std::optional<int> SharedLock::user_by_another_name(const std::string& path) const {
    struct flock user = lock_of(F_WRLCK, kSharedFirst, kSharedBytes - 1);
    if (::fcntl(fd_, F_GETLK, &user) != 0 || user.l_type == F_UNLCK || !is_in_wal_mode()) return {};
    if (const Result<SharedLock> index = open(path + "-shm")) {
        struct flock lock = lock_of(F_WRLCK, kIndexInUseByte, 1);
        if (::fcntl(index->fd_, F_GETLK, &lock) != 0 || lock.l_type != F_UNLCK) return {};
    } else if (index.error().code != Errc::not_found) {
        return {};
    }
    if (!may_have_other_name(path) && !may_have_mounted(user.l_pid, path)) return {};
    return user.l_pid;
}

bool is_index_used_by_others(const std::string& path) {
    const Result<SharedLock> index = SharedLock::open(path + "-shm");
    if (!index) return index.error().code != Errc::not_found;
    struct flock lock = lock_of(F_WRLCK, kIndexInUseByte, 1);
    return ::fcntl(index->fd(), F_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

// SQLite's own holes have no blocks. SQLite's unwritten chunks lie beyond the used pages.
bool may_be_half_restored(int fd) {
    constexpr int64_t kLongestPauseSeconds = 10;
    struct stat facts {};
    DatabaseHeader header{};
    if (::fstat(fd, &facts) != 0 || facts.st_blocks * 512 < facts.st_size ||
        std::abs(file_clock_ns() / 1'000'000'000 - facts.st_ctime) >= kLongestPauseSeconds ||
        ::pread(fd, header.data(), header.size(), 0) < 0)
        return false;
    const std::optional<uint32_t> pages = used_pages_in(header);
    const off_t used = pages ? off_t{*pages} * page_bytes_in(header) : facts.st_size;
    const off_t hole = ::lseek(fd, 0, SEEK_HOLE);
    return hole >= 0 && hole < std::min(used, facts.st_size);
}

void SharedLock::show_engine() {
    struct flock lock = lock_of(F_RDLCK, kEngineByte, 1);
    ::fcntl(fd_, F_OFD_SETLK, &lock);
}

bool may_have_other_name(const std::string& path) {
    struct statx file {};  // all zeros if there is no such file
    ::statx(AT_FDCWD, path.c_str(), 0, STATX_NLINK, &file);
    return file.stx_nlink > 1 || (file.stx_attributes & kStatxMountRoot) != 0;
}

// /proc/locks cannot tell: while other processes release locks, its reader misses lines.
bool is_served_by_another_name(const std::string& path) {
    const auto shows_engine = [](int fd) {
        struct flock lock = lock_of(F_WRLCK, kEngineByte, 1);
        return ::fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK &&
               lock.l_start + lock.l_len == kEngineByte + 1;  // so no lock of the whole file
    };
    return may_have_other_name(path) && find_descriptor(path, shows_engine) >= 0;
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
    SharedLock writable;
    if (!is_used()) {
        writable.fd_ = kept().open(path, O_RDWR | O_NOFOLLOW);
        if (!writable.is_open()) return open_error(path);
    }
    const bool is_alone = writable.is_open() && lock_out_connections(writable.fd_);
    release();
    struct flock last = lock_of(F_WRLCK, kOwnByte, 1);  // another SharedLock may be taken
    if (!is_alone || ::fcntl(writable.fd_, F_OFD_SETLK, &last) != 0) return false;
    TANIST_TRY(work());
    return true;
}

}  // namespace tanist
