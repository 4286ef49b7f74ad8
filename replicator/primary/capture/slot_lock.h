// An exclusive lock on slots of the wal-index, released at the end of its scope.
#pragma once

#include <functional>

#include "replicator/os/clock.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

// Calls `take` until it succeeds or fails, or until `deadline`, and at least once. SQLite's locks
// wake nobody, so this polls. It spins only for a moment, because the holder may need this core.
Result<bool> poll_for_lock(Instant deadline, const std::function<Result<bool>()>& take);

class SlotLock {
  public:
    // `handle` outlives the lock.
    explicit SlotLock(SqliteHandle& handle) : handle_(handle) {}
    ~SlotLock() { release(); }
    SlotLock(const SlotLock&) = delete;
    SlotLock& operator=(const SlotLock&) = delete;

    bool held() const { return count_ != 0; }
    // False: another process holds one of the slots. Requires: !held().
    Result<bool> take(int first, int count);
    // The same with poll_for_lock().
    Result<bool> take_before(Instant deadline, int first, int count);
    void release();

  private:
    SqliteHandle& handle_;
    int first_ = 0;
    int count_ = 0;
};

// Takes WRITE without causing SQLITE_BUSY: first READ0 to READ4, except the pin's. If one of those
// is taken, SQLite retries by itself. If WRITE is taken, a program without a busy timeout gets an
// error.
class PoliteWriteLock {
  public:
    explicit PoliteWriteLock(SqliteHandle& handle)
        : lower_(handle), upper_(handle), write_(handle) {}
    // False: another connection reads or writes.
    Result<bool> take(int pin_slot);

  private:
    SlotLock lower_;
    SlotLock upper_;
    SlotLock write_;  // released first
};

}  // namespace tanist
