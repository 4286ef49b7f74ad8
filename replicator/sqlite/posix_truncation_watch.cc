#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>

#include "replicator/sqlite/truncation_watch.h"

namespace tanist {
namespace {

constexpr char kPrivateMark = '!';  // a database begins with 'S'

// Returns 0 or errno. If a mapped file is empty, a direct access raises SIGBUS. The kernel's own
// access only fails with EFAULT, so the byte goes through a pipe.
int copy_byte(const void* from, void* to) {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return errno;
    const int reason = ::write(ends[1], from, 1) == 1 && ::read(ends[0], to, 1) == 1 ? 0 : errno;
    for (const int end : ends) ::close(end);
    return reason;
}

}  // namespace

TruncationWatch::TruncationWatch(const SharedLock& file) {
    void* page = ::mmap(nullptr, 1, PROT_READ | PROT_WRITE, MAP_PRIVATE, file.fd(), 0);
    if (page != MAP_FAILED) page_.reset(page, [](void* mapped) { ::munmap(mapped, 1); });
    take();
}

// An empty file takes no mark, so each call tries again.
bool TruncationWatch::take() {
    char found = kPrivateMark;
    const bool is_lost =
        is_marked_ && (copy_byte(page_.get(), &found) == EFAULT || found != kPrivateMark);
    if (is_lost || !is_marked_) is_marked_ = page_ && copy_byte(&kPrivateMark, page_.get()) == 0;
    return is_lost;
}

}  // namespace tanist
