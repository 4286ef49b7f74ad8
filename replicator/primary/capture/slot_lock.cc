#include "replicator/primary/capture/slot_lock.h"

#include "replicator/os/event.h"

namespace tanist {

Result<bool> poll_for_lock(Instant deadline, const std::function<Result<bool>()>& take) {
    constexpr Nanos kSpinLongest = 50us;  // two small transactions on another core
    constexpr Nanos kPause = 20us;
    for (const Instant began = boot_now();;) {
        Result<bool> taken = take();
        const Instant now = boot_now();
        if (!taken || *taken || now >= deadline) return taken;
        if (now - began > kSpinLongest) pause_for(kPause);
    }
}

Result<bool> SlotLock::take(int first, int count) {
    Status locked = handle_.lock(first, count, true);
    if (locked.ok()) {
        first_ = first;
        count_ = count;
        return true;
    }
    if (locked.error().code == Errc::busy) return false;
    return std::move(locked).error();
}

Result<bool> SlotLock::take_before(Instant deadline, int first, int count) {
    return poll_for_lock(deadline, [&] { return take(first, count); });
}

void SlotLock::release() {
    if (count_ != 0) handle_.unlock(first_, count_, true);
    count_ = 0;
}

Result<bool> PoliteWriteLock::take(int pin_slot) {
    Result<bool> taken = lower_.take(lock_read(0), pin_slot);
    if (!taken || !*taken) return taken;
    const int above = kReadMarks - 1 - pin_slot;
    if (above > 0) taken = upper_.take(lock_read(pin_slot + 1), above);
    if (!taken || !*taken) return taken;
    return write_.take(kLockWrite, 1);
}

}  // namespace tanist
