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
    reset();
}

void TruncationWatch::reset() { is_marked_ = page_ && copy_byte(&kPrivateMark, page_.get()) == 0; }

bool TruncationWatch::was_truncated() const {
    char found = kPrivateMark;
    return is_marked_ && (copy_byte(page_.get(), &found) == EFAULT || found != kPrivateMark);
}

}  // namespace tanist
