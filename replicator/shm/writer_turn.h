// Lines up writers whose commits wait for replicas after they are visible (pipelined). The line
// spans all processes (control block). SQLite's own way to wait for WRITE is a busy handler that
// sleeps a millisecond or more. But a pipelined commit holds WRITE only for microseconds, and one
// acknowledgement wakes many writers at once. So each writer waits here for the one before it,
// before SQLite takes its snapshot. If a writer waited later, its snapshot would be old and it
// would have to sleep after all.
//
// Other writers take the turn only if they starve: a writer that never pauses has WRITE again long
// before a sleeping one wakes up. All writers wait for such a turn.
//
// In a group, only starving writers take a turn. Files share the turns, so the holder's number
// names its file, and the writers of other files do not wait.
//
// The turn is advice, not a lock. No writer waits longer than a millisecond. A holder that keeps
// the turn longer (in a long transaction, or killed) is passed over.
#pragma once

#include <cstdint>
#include <utility>

#include "replicator/shm/control_block.h"

namespace tanist {

class WriterTurn {
  public:
    static constexpr Nanos kLongest = std::chrono::milliseconds(1);
    static constexpr Nanos kStarvedAfter = std::chrono::milliseconds(50);
    // A change of writers costs little beside a commit that waits for a replica.
    static constexpr Nanos kStarvedAfterIfCommitsWait = std::chrono::milliseconds(8);

    // In a group, the other functions need this turn.
    ControlTurn& in_group(const Control& control, uint64_t inode);
    // Before a READ lock is taken. `pipelined`: the next commit will be pipelined.
    void about_to_read(ControlTurn& turn, bool pipelined);
    // After the READ lock is given back. SQLite also does so a few times before it writes.
    void has_read(ControlTurn& turn);
    // After a reader has asked for WRITE.
    void asked_to_write(ControlTurn& turn, bool got_it);
    // After WRITE is free again.
    void has_written(ControlTurn& turn);
    // After a refusal of WRITE, or of an old snapshot. `change` is the wal-index's iChange.
    void was_refused(uint32_t change, bool commits_wait, Instant now);
    // True once after a refusal, if others have been committing for one of the above times.
    bool take_starving() { return std::exchange(is_starving_, false); }
    // Takes the turn, or keeps it from being passed over.
    void insist(ControlTurn& turn);
    bool is_ours() const { return ours_; }

  private:
    bool is_held_for_file(const ControlTurn& turn) const;
    bool enter(ControlTurn& turn) const;
    void leave(ControlTurn& turn);

    uint32_t file_ = 0;         // the upper bits of `self_`; 0: not in a group
    uint32_t self_ = 0;         // random, not 0
    bool writes_next_ = false;  // guessed from the last transaction
    bool ours_ = false;
    int reads_ = 0;          // reads since the last write
    Instant first_refusal_;  // since the last write
    uint32_t refused_at_change_ = 0;
    bool is_starving_ = false;
};

}  // namespace tanist
