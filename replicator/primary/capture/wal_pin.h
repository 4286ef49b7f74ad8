// The pin: a SHARED lock on a reader slot whose mark is "not used". A restart of the WAL needs all
// reader slots, so nothing overwrites the WAL while the pin is held. Nothing else is held up:
// checkpoints look only at marks below their end, so they write back everything. The pin costs one
// of SQLite's four reader slots.
#pragma once

#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

class WalPin {
  public:
    // `handle` outlives the pin and runs no SQL while it is held.
    explicit WalPin(SqliteHandle& handle) : handle_(handle) {}
    ~WalPin() { release(); }
    WalPin(const WalPin&) = delete;
    WalPin& operator=(const WalPin&) = delete;

    bool held() const { return slot_ != 0; }
    int slot() const { return slot_; }  // 1..4, 0: not held
    // Never waits. busy: readers have all four slots at this moment.
    Status take();
    void release();
    // Replaces the slot by a SHARED lock on READ0, as long as another process needs the slot.
    // Others may then restart the WAL, but write back nothing that was committed after that, so
    // none of it can be overwritten. take() and release() end the guard. False: another process is
    // writing back now. Requires: the WAL is written back whole; the caller checks that afterwards.
    bool guard();
    void end_guard();
    void release_slot();
    // Moves the pin off slot 1, whose mark a restart sets. The WAL stays pinned meanwhile. busy: no
    // other slot is free.
    Status leave_slot_1();

  private:
    Status take_slot(int mark);
    SqliteHandle& handle_;
    int slot_ = 0;
    bool guards_ = false;
};

}  // namespace tanist
