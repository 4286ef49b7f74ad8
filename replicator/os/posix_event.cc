#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstring>

#include "replicator/os/event.h"
#include "replicator/os/owner.h"

namespace tanist {

namespace {

timespec as_timespec(Nanos time) {
    return {.tv_sec = time.count() / 1'000'000'000, .tv_nsec = time.count() % 1'000'000'000};
}

}  // namespace

Event::Event() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

void Event::signal() {
    if (signalled_.exchange(true, std::memory_order_acq_rel)) return;
    const uint64_t one = 1;
    // EAGAIN: the counter is full, so the reader has been woken already.
    TEMP_FAILURE_RETRY(::write(fd(), &one, sizeof one));
}

// The signalling thread may not have written yet. Then signalled_ stays true, and this thread
// drains again when the write wakes it.
void Event::drain() {
    if (!signalled_.load(std::memory_order_acquire)) return;
    uint64_t count = 0;
    const ssize_t got = TEMP_FAILURE_RETRY(::read(fd(), &count, sizeof count));
    if (got > 0) signalled_.exchange(false, std::memory_order_acq_rel);
}

void wait_readable(std::vector<Readable>& fds, Nanos timeout) {
    std::vector<pollfd> polled;
    polled.reserve(fds.size());
    for (const Readable& one : fds) polled.push_back({one.fd, POLLIN, 0});
    const timespec limit = as_timespec(timeout);
    const int some = ::ppoll(polled.data(), polled.size(), &limit, nullptr);
    for (size_t i = 0; i < fds.size(); ++i) fds[i].is = some > 0 && polled[i].revents != 0;
}

Result<WakePipe> WakePipe::make(const std::string& path) {
    if (::mkfifo(path.c_str(), 0600) == 0 || errno == EEXIST) return find(path);
    return Error{Errc::io, path + " cannot be made: " + std::strerror(errno)};
}

// O_RDWR: the open never waits for the other side, and a write without a reader raises no SIGPIPE.
Result<WakePipe> WakePipe::find(const std::string& path) {
    WakePipe found;
    found.fd_ = OwnedFd(above_standard_streams(
        ::open(path.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY)));
    struct stat is {};
    if (!found.fd_ || ::fstat(found.fd(), &is) != 0) {
        const int reason = errno;
        return Error{reason == ENOENT ? Errc::not_found : Errc::io,
                     path + " cannot be opened: " + std::strerror(reason), reason};
    }
    if (!S_ISFIFO(is.st_mode) || !is_trusted_user(is.st_uid))
        return invalid(path + " is no FIFO of ours; remove it");
    return found;
}

void WakePipe::notify() const {
    const char one = 1;
    TEMP_FAILURE_RETRY(::write(fd(), &one, 1));
}

bool WakePipe::drain() const {
    char bytes[256];
    bool notified = false;
    ssize_t got;
    do {
        got = ::read(fd(), bytes, sizeof bytes);
        notified = notified || got > 0;
    } while (got == ssize_t{sizeof bytes} || (got < 0 && errno == EINTR));
    return notified;
}

// No FUTEX_PRIVATE_FLAG: the words are in memory shared between processes.
void futex_wait(const std::atomic<uint32_t>* word, uint32_t expected, Nanos timeout) {
    static_assert(sizeof(std::atomic<uint32_t>) == sizeof(uint32_t));
    if (timeout.count() <= 0) return;
    const timespec limit = as_timespec(timeout);
    ::syscall(SYS_futex, word, FUTEX_WAIT, expected, &limit, nullptr, 0);
}

// This operation takes a point in time. A preloaded library may shift the C library's clock.
void futex_wait_bits(const std::atomic<uint32_t>* word, uint32_t expected, Nanos timeout,
                     uint32_t bits) {
    if (timeout.count() <= 0) return;
    timespec now{};
    if (::syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now) != 0)
        return futex_wait(word, expected, timeout);
    const timespec end =
        as_timespec(std::chrono::seconds(now.tv_sec) + Nanos(now.tv_nsec) + timeout);
    ::syscall(SYS_futex, word, FUTEX_WAIT_BITSET, expected, &end, nullptr, bits);
}

void futex_wake_bits(const std::atomic<uint32_t>* word, uint32_t bits) {
    ::syscall(SYS_futex, word, FUTEX_WAKE_BITSET, INT_MAX, nullptr, nullptr, bits);
}

void futex_wake_one(const std::atomic<uint32_t>* word) {
    ::syscall(SYS_futex, word, FUTEX_WAKE, 1, nullptr, nullptr, 0);
}

void pause_for(Nanos time) {
    const std::atomic<uint32_t> unshared{0};
    futex_wait(&unshared, 0, time);
}

int futex_wake_all(const std::atomic<uint32_t>* word) {
    const long woken = ::syscall(SYS_futex, word, FUTEX_WAKE, INT_MAX, nullptr, nullptr, 0);
    return woken > 0 ? static_cast<int>(woken) : 0;
}

}  // namespace tanist
