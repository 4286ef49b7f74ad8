#include "extension/drain/commit_drain.h"

#include <algorithm>
#include <utility>

#include "extension/host/host.h"
#include "replicator/os/event.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {
namespace {

constexpr Nanos kDrainSlack = 20ms;
constexpr Nanos kDrainLongest = 2s;
constexpr Nanos kWriteBackPatience = 200ms;
constexpr Nanos kReaderPatience = 2ms;
constexpr Nanos kCheckpointFollowsWithin = 20ms;
// Large commits, and the packer that reads them, look like a long reader. So a drain is tried
// beside any reader, once in this many frames.
constexpr uint32_t kFramesBetweenTries = 4000;
// Writers must not wait for the write-back of all that a long reader has kept in the WAL.
constexpr uint32_t kBacklogFramesMax = 2 * kFramesBetweenTries;

// SQLite's locks wake nobody.
bool poll_until(Instant deadline, const auto& holds) {
    for (const Instant began = boot_now(); !holds();) {
        const Instant now = boot_now();
        if (now >= deadline) return false;
        pause_for(std::clamp<Nanos>((now - began) / 16, 30us, 500us));
    }
    return true;
}

bool lock_slot(sqlite3_file* real, int slot) {
    return real->pMethods->xShmLock(real, slot, 1, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) ==
           SQLITE_OK;
}

void unlock_slot(sqlite3_file* real, int slot) {
    real->pMethods->xShmLock(real, slot, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

// Whether a slot from `first_mark` on has a snapshot without `frame`. The pin has no snapshot.
bool has_reader_before(const CommitDrain::Wal& wal, uint32_t frame, int first_mark) {
    const WalCheckpointInfo info = read_checkpoint_info(wal.region);
    for (int mark = first_mark; mark < kReadMarks; ++mark) {
        if (info.read_mark[mark] >= frame) continue;
        if (!lock_slot(wal.real, lock_read(mark))) return true;
        unlock_slot(wal.real, lock_read(mark));
    }
    return false;
}

// 0 while a commit is changing the header.
uint32_t frames_of(const CommitDrain::Wal& wal) {
    return read_wal_index_header(wal.region).value_or(WalIndexHeader{}).max_frame;
}

uint32_t frames_behind(const CommitDrain::Wal& wal) {
    const uint32_t frames = frames_of(wal);
    return frames - std::min(frames, read_checkpoint_info(wal.region).backfilled);
}

bool is_written_back(const CommitDrain::Wal& wal) { return frames_behind(wal) == 0; }

// A reader that has stopped the checkpoints for so long is unlikely to end within a drain.
bool has_long_reader(const CommitDrain::Wal& wal) {
    const uint32_t backfilled = read_checkpoint_info(wal.region).backfilled;
    return frames_behind(wal) >= CommitDrain::kUsefulFrames &&
           has_reader_before(wal, backfilled + 1, 0);
}

}  // namespace

void CommitDrain::committed(const WalMoment& before, const WalMoment& after) {
    follows_other_ = own_change_.value_or(before.change) != before.change;
    own_change_ = after.change;
    frames_before_ = before.salt1 == after.salt1 ? before.frame : 0;
}

void CommitDrain::waited(const WalMoment& now, Nanos duration) {
    waited_ = duration;
    frames_after_ = std::max(now.frame, frames_before_);
    if (follows_other_ || now.change != own_change_) returned_at_ = boot_now();
}

bool CommitDrain::is_among_writers() const {
    return returned_at_ && boot_now() - *returned_at_ < kCheckpointFollowsWithin;
}

bool CommitDrain::begin(const Wal& wal) {
    if (!has_passed(kFramesBetweenTries) && has_long_reader(wal)) return false;
    // A commit that has just missed a batch waits twice as long as this connection's commit.
    const Instant deadline = boot_now() + std::min(2 * waited_ + kDrainSlack, kDrainLongest);
    holds_write_ = poll_until(deadline, [&] { return lock_slot(wal.real, kLockWrite); });
    const auto is_drained = [&] {
        return is_written_back(wal) || !has_reader_before(wal, frames_of(wal), 0);
    };
    const uint64_t frames_max = kBacklogFramesMax + 3 * uint64_t{frames_after_ - frames_before_};
    if (holds_write_ && (!poll_until(deadline, is_drained) || frames_behind(wal) > frames_max))
        end(wal);
    return holds_write_;
}

void CommitDrain::await_write_back(const Wal& wal) {
    poll_until(boot_now() + kWriteBackPatience, [&] { return is_written_back(wal); });
}

// The next writer restarts the WAL only if no reader uses it. New readers take READ0 by now.
void CommitDrain::end(const Wal& wal) {
    if (!std::exchange(holds_write_, false)) return;
    const auto is_unused = [&] { return !has_reader_before(wal, kReadMarkNotUsed, 1); };
    if (is_written_back(wal)) poll_until(boot_now() + kReaderPatience, is_unused);
    unlock_slot(wal.real, kLockWrite);
}

}  // namespace tanist
