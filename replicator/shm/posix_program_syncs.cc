// The syncs that programs have under way. From its high bits down, an entry has the second of its
// start, a number for its connection, and the process id. The last two are its owner.
//
// A killed program leaves its entry, and a process id proves nothing in another container. So each
// owner locks the byte of the control file that has its number. Without that lock an entry is void.
#include <fcntl.h>
#include <unistd.h>

#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

constexpr int kProcessBits = 22;  // of Linux's highest pid_max
constexpr int kOwnerBits = 44;    // so an age begins at zero again after 12 days
constexpr uint64_t kOwnerMask = (uint64_t{1} << kOwnerBits) - 1;

uint64_t second_in_entry() {
    return static_cast<uint64_t>(Nanos(boot_now().ns) / 1s) << kOwnerBits;
}

struct flock owner_lock(short type, uint64_t entry) {
    const auto byte = static_cast<off_t>(entry & kOwnerMask);
    return {.l_type = type, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1, .l_pid = 0};
}

}  // namespace

std::atomic<uint64_t>* Control::begin_program_sync() {
    if (sync_owner_ == 0) {
        // The low bit keeps the byte apart from those of the other locks.
        const uint64_t owner =
            static_cast<uint64_t>(boot_now().ns | 1) << kProcessBits | ::getpid();
        struct flock lock = owner_lock(F_RDLCK, owner);
        if (::fcntl(file_.fd(), F_OFD_SETLK, &lock) != 0) return nullptr;
        sync_owner_ = owner & kOwnerMask;
    }
    const uint64_t own = second_in_entry() | sync_owner_;
    for (std::atomic<uint64_t>& entry : block_->program_syncs) {
        if (uint64_t free = 0; entry.compare_exchange_strong(free, own)) return &entry;
    }
    return nullptr;
}

ProgramSync Control::oldest_program_sync() {
    ProgramSync oldest;
    for (std::atomic<uint64_t>& entry : block_->program_syncs) {
        uint64_t word = entry.load();
        const std::chrono::seconds age((second_in_entry() - (word & ~kOwnerMask)) >> kOwnerBits);
        struct flock lock = owner_lock(F_WRLCK, word);
        if (word == 0 || ::fcntl(file_.fd(), F_OFD_GETLK, &lock) != 0) continue;
        if (lock.l_type == F_UNLCK) {
            entry.compare_exchange_strong(word, 0);
        } else if (age > oldest.age && entry.load() == word) {
            oldest = {static_cast<uint32_t>(word % (1u << kProcessBits)), age};
        }
    }
    return oldest;
}

}  // namespace tanist
