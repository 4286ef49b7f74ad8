#include "extension/wal_gate.h"

#include <algorithm>
#include <atomic>
#include <bit>
#include <utility>

#include "extension/brake.h"
#include "extension/database_file.h"
#include "extension/host/host.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/random.h"
#include "replicator/os/this_process/shared_by_key.h"
#include "replicator/shm/poll_budget.h"
#include "replicator/shm/prepare_slot.h"
#include "replicator/shm/waited.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {
namespace {

constexpr int kFirstRestartSlot = lock_read(1);
constexpr int kRestartSlots = 4;
constexpr uint32_t kReadSlots = 0x1fu << lock_read(0);
constexpr uint32_t kCheckpointSlot = 1u << kLockCheckpoint;

// Offsets in region 0 of the wal-index (sqlite.org/walformat.html, section 2.1).
constexpr uint32_t kChangeAt = 8;
constexpr uint32_t kPageBytesAt = 12;  // the upper half of this word
constexpr uint32_t kMaxFrameAt = 16;
constexpr uint32_t kSalt1At = 32;  // as in the WAL, big-endian
constexpr uint32_t kSalt2At = 36;
constexpr uint32_t kBackfilledAt = 96;
constexpr uint32_t kReadMarksAt = 100;

// How long a restart waits for the engine. A writer can go on by appending, so it waits only a
// moment. It waits longer for a longer WAL, which slows a writer that outruns its engine. A RESTART
// or TRUNCATE checkpoint waits longest. A refusal is remembered, because SQLite asks again with
// every transaction while the whole WAL is written back.
constexpr int64_t kWriterPatienceNs = 1'000'000;
constexpr int64_t kWriterPatienceLongNs = 5'000'000;      // beyond an eighth of wal_bytes_max
constexpr int64_t kWriterPatienceLongestNs = 30'000'000;  // beyond a quarter
constexpr int64_t kCheckpointPatienceNs = 1'000'000'000;
// How long a checkpoint waits, in its busy handler, for the engine to mark iChange.
constexpr int64_t kMarkPatienceNs = 5'000'000'000;
// If an engine dies while it holds WRITE, `engine_writes` stays set. The wait then ends after this.
constexpr int64_t kEngineWritesPatienceNs = 100'000'000;
// While the WAL is too long: the longest pause after a commit, and how long commits pause in a row.
constexpr int64_t kLongWalPauseNs = 5'000'000;
constexpr int64_t kLongWalPatienceNs = 1'000'000'000;
constexpr int64_t kLongWalPollNs = 200'000;
constexpr int64_t kLeasePatienceNs = 100'000'000;
constexpr int64_t kLeaseFirstPollNs = 100'000;  // a new primary's lease is almost there
constexpr int64_t kLeasePollNs = 1'000'000;
constexpr int64_t kLogSyncPollNs = 20'000'000;
constexpr int64_t kRefusalHoldsNs = 5'000'000;
constexpr int64_t kRefusalHoldsLongestNs = 1'000'000'000;  // if the engine does not answer
// Without an engine the WAL grows to this many times wal_bytes_max. Then it is reused uncaptured.
constexpr uint64_t kOverrunFactor = 4;

constexpr uint32_t big_endian(uint32_t word) {
    return std::endian::native == std::endian::little ? __builtin_bswap32(word) : word;
}

constexpr uint32_t mask_of(int first, int count) { return ((1u << count) - 1) << first; }

int real_lock(sqlite3_file* real, int first, int count, int flags) {
    return real->pMethods->xShmLock(real, first, count, flags);
}

}  // namespace

uint32_t WalGate::word(uint32_t offset) const {
    auto* at = const_cast<uint32_t*>(reinterpret_cast<volatile uint32_t*>(region0_ + offset));
    return std::atomic_ref<uint32_t>(*at).load(std::memory_order_relaxed);
}

// Without WRITE, the words may be of different commits. Zeros without a wal-index.
WalMoment WalGate::moment() const {
    if (region0_ == nullptr) return {};
    return {word(kChangeAt), big_endian(word(kSalt1At)), big_endian(word(kSalt2At)),
            word(kMaxFrameAt)};
}

bool WalGate::reads_old_snapshot() const {
    return (shared_ & kReadSlots) != 0 && region0_ != nullptr && word(kChangeAt) != snapshot_;
}

void WalGate::follow_control_to_read(DatabaseFile& file) const {
    if (!file.active) return file.open_control_to_read();
    if (file.control && (shared_ | exclusive_) == 0) file.follow_control();
}

int WalGate::lock(DatabaseFile& file, sqlite3_file* real, int first, int count, int flags) {
    const uint32_t slots = mask_of(first, count);
    const bool exclusive = (flags & SQLITE_SHM_EXCLUSIVE) != 0;
    const bool alone = !file.in_group();
    const bool reads = !exclusive && (slots & kReadSlots) != 0 && file.control;
    int rc;
    if ((flags & SQLITE_SHM_LOCK) != 0) {
        if (!index_inode_ && region0_ != nullptr) {
            if (has_own_index(file)) return kUnreplicated;
            if (alone) wal_inode_ = inode_at(file.opened_as + "-wal");
            index_inode_ = shared_by_key<uint64_t>(region0_, inode_at(file.opened_as + "-shm"));
        }
        if (!exclusive) follow_control_to_read(file);
        // A replica's daemon deletes and renames files under their readers.
        if (!exclusive && (file.has_lost_name() || has_outdated_schema(file)))
            return SQLITE_READONLY_DBMOVED;
        if (!exclusive && checks_read_ && was_emptied(file, real)) return SQLITE_READONLY_DBMOVED;
        if (!exclusive) drain_.forget_commit();
        if (reads && turn_.take_starving()) wait_for_writer(file, real);
        if (reads) turn_.about_to_read(turn_of(file), alone && file.policy().pipelines());
        if (exclusive && first == kLockWrite) {
            rc = take_write(file, real);
        } else if (exclusive && first == kFirstRestartSlot && count == kRestartSlots) {
            rc = take_restart(file, real);
        } else if (exclusive && first == kLockCheckpoint && count == 1 &&
                   (exclusive_ & mask_of(kLockWrite, 1)) == 0) {
            rc = take_checkpoint(file, real);
        } else {
            rc = real_lock(real, first, count, flags);
        }
        if (rc == SQLITE_OK) (exclusive ? exclusive_ : shared_) |= slots;
        if (rc == SQLITE_OK && !exclusive && region0_ != nullptr) snapshot_ = word(kChangeAt);
        return rc;
    }
    (exclusive ? exclusive_ : shared_) &= ~slots;
    if (exclusive && first == kLockWrite) return unlock_write(file, real);
    if (exclusive && first == kFirstRestartSlot && count == kRestartSlots)
        return unlock_restart(file, real);
    const int given = real_lock(real, first, count, flags);
    if (first == kLockCheckpoint) drain_.end({real, region0_});
    if (reads) turn_.has_read(turn_of(file));
    if (exclusive || exclusive_ != 0) return given;  // no transaction has ended
    has_stale_size_ = false;
    streak_.transaction_ended(has_committed_);
    if (std::exchange(has_committed_, false) && alone) let_engine_catch_up(file, real);
    return given;
}

// Holds the turn until the present writer has ended, so that its next transaction comes after ours.
void WalGate::wait_for_writer(DatabaseFile& file, sqlite3_file* real) {
    const Nanos patience = 10ms + Nanos(random_u64() % 20'000'000);  // random: no fixed period
    constexpr Nanos kPollEvery = std::chrono::microseconds(30);
    if (exclusive_ != 0) return;
    for (const Instant end = boot_now() + patience; boot_now() < end; pause_for(kPollEvery)) {
        turn_.insist(turn_of(file));
        if (!turn_.is_ours() ||
            real_lock(real, kLockWrite, 1, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) != SQLITE_OK)
            continue;
        real_lock(real, kLockWrite, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
        return;
    }
}

// A slow fsync delays the engine, which writes back and restarts a long WAL. So a fast writer waits
// a little after each commit, when it holds no lock that the engine needs. It stops doing so after
// a while, because an engine with a full log never gets to the restart.
void WalGate::let_engine_catch_up(const DatabaseFile& file, sqlite3_file* real) {
    if (region0_ == nullptr || !file.control || file.role() != Role::primary) return;
    // The application may never checkpoint. The engine's checkpoint then needs this drain.
    if (drain_.is_due() && wal_bytes() > file.settings.wal_bytes_max && exclusive_ == 0 &&
        file.engine_answers() && drain_.begin({real, region0_})) {
        file.control.wake_engine(true);
        CommitDrain::await_write_back({real, region0_});
        return drain_.end({real, region0_});
    }
    const uint64_t bound = file.settings.wal_bytes_max + file.settings.wal_bytes_max / 2;
    const auto is_long = [&] { return wal_bytes() > bound; };
    if (!is_long()) wal_is_long_since_ns_ = 0;
    if (!is_long() || !file.engine_answers()) return;
    const Instant now = boot_now();
    if (wal_is_long_since_ns_ == 0) wal_is_long_since_ns_ = now.ns;
    if (now.ns - wal_is_long_since_ns_ > kLongWalPatienceNs) return;
    file.control->held_up_commits.fetch_add(1, std::memory_order_relaxed);
    const Instant deadline = now + Nanos(kLongWalPauseNs);
    while (is_long()) {
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) return;
        pause_for(std::min(left, Nanos(kLongWalPollNs)));
    }
}

int WalGate::may_write(DatabaseFile& file, sqlite3_file* real) {
    file.commits.asked();
    deliver_notes();
    if (has_lost_node(file)) return SQLITE_READONLY_DBMOVED;
    if (!file.active) {  // an attached database is set up at its first write
        if (auto done = activate_files(file); !done.ok()) {
            file.last_error = done.error().message;
            log_line(file, file.last_error);
            return kUnreplicated;
        }
    }
    if (has_stale_size_) {
        file.last_error = "a COMMIT over several files has failed; reset all statements on " +
                          file.opened_as + " before the next write";
        return SQLITE_BUSY_SNAPSHOT;
    }
    file.follow_control();
    if (has_stale_control(file)) return SQLITE_IOERR_SHMOPEN;
    if (!file.role_allows_write()) return kReadOnlyHere;
    if (!file.control && file.may_have_followed) {
        log_line(file,
                 file.opened_as +
                     " may have changed under a connection without a control block; open it again");
        return SQLITE_READONLY_DBMOVED;
    }
    if (!file.in_group() && file.is_replaced(real)) {
        log_line(file, file.why_replaced());
        return SQLITE_READONLY_DBMOVED;
    }
    if (was_emptied(file, real) || has_lost_wal(file)) return SQLITE_READONLY_DBMOVED;
    if (file.daemon_of_open.is_open()) file.ensure_engine();
    if (const int rc = ask_lease(file); rc != SQLITE_OK) return rc;
    if (const int rc = file.commits.may_begin(file, real); rc != SQLITE_OK) return rc;
    return brake(file);
}

// A drain relies on a check that is made under the lock. An exception would leave that lock held.
int WalGate::may_keep_write(DatabaseFile& file, bool writer) noexcept try {
    if (!writer) return engine_must_mark(file) ? SQLITE_BUSY : SQLITE_OK;
    if (!file.control) {
        file.follow_files();
        if (!file.may_commit()) return kReadOnlyHere;
    }
    const bool pauses = file.group_pauses();
    return file.has_lost_name() ? SQLITE_READONLY_DBMOVED : pauses ? SQLITE_BUSY : SQLITE_OK;
} catch (...) {
    return SQLITE_NOMEM;
}

int WalGate::take_write(DatabaseFile& file, sqlite3_file* real) {
    drain_.end({real, region0_});  // a checkpoint or a recovery asks for the lock itself
    const bool writer = (shared_ & kReadSlots) != 0 && (exclusive_ & kCheckpointSlot) == 0;
    if (const int rc = writer ? may_write(file, real) : SQLITE_OK; rc != SQLITE_OK) return rc;
    int rc = real_lock(real, kLockWrite, 1, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
    const bool lines_up = writer && file.control;
    if (rc == SQLITE_BUSY && lines_up && !file.in_group()) rc = wait_for_engine(file, real);
    // With an old snapshot, SQLite gives WRITE back and calls the busy handler, too.
    const bool is_refused = rc == SQLITE_BUSY || reads_old_snapshot();
    if (lines_up) turn_.asked_to_write(turn_of(file), rc == SQLITE_OK && !is_refused);
    const bool tries_again = file.busy_handler != nullptr && file.busy_handler[0] != nullptr;
    if (is_refused && writer && tries_again && region0_ != nullptr)
        turn_.was_refused(word(kChangeAt), file.policy().rule.waits(), boot_now());
    if (rc != SQLITE_OK) return rc;
    if (const int refusal = may_keep_write(file, writer); refusal != SQLITE_OK) {
        real_lock(real, kLockWrite, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
        // Wake the engine only after the unlock. A fast engine would otherwise find WRITE taken,
        // now and at the next wake-up.
        if (!writer) file.control.wake_engine(true);
        return refusal;
    }
    at_lock_ = moment();
    at_lock_is_settled_ = region0_ != nullptr && (writer || (exclusive_ & kCheckpointSlot) != 0);
    if (writer && region0_ != nullptr) file.commits.began(file);
    return rc;
}

// A refused checkpoint keeps WRITE for its whole busy timeout. But an engine that has not marked
// iChange yet needs WRITE before the restart can be granted. So the checkpoint waits in its busy
// handler without WRITE. This has a limit, because a FULL checkpoint asks for no restart.
bool WalGate::engine_must_mark(DatabaseFile& file) {
    const bool checkpointer = (exclusive_ & kCheckpointSlot) != 0 && !file.in_group();
    if (!checkpointer || region0_ == nullptr || !file.active || !file.control) return false;
    if (file.role() != Role::primary || is_marked(word(kChangeAt))) return false;
    if (waits_for_mark_ns_ == 0) waits_for_mark_ns_ = coarse_now_ns();
    const bool is_patient = coarse_now_ns() - waits_for_mark_ns_ <= kMarkPatienceNs;
    const bool comes = is_patient && (file.engine_answers() || file.ensure_engine());
    return comes || may_lack_replay(file);
}

// Between two leases of the same primary, or during a hand-over, writers wait here for a moment.
// Then they get SQLITE_BUSY, as for another writer. Without a lease for longer, they are refused.
int WalGate::ask_lease(DatabaseFile& file) const {
    LeaseGate lease = file.lease();
    if (lease == LeaseGate::open) return SQLITE_OK;
    const Instant deadline = boot_now() + Nanos(kLeasePatienceNs);
    for (Nanos pause(kLeaseFirstPollNs); lease == LeaseGate::wait; pause *= 2) {
        pause = std::min(pause, Nanos(kLeasePollNs));
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) return SQLITE_BUSY;
        file.control ? sleep_until_poll(file.control, pause, left, pause_for) : pause_for(left);
        if (!file.role_allows_write()) return kReadOnlyHere;
        lease = file.lease();
    }
    return lease == LeaseGate::open ? SQLITE_OK : kReadOnlyHere;
}

// The engine takes WRITE now and then, for moments. An application that is the only writer may not
// handle SQLITE_BUSY, so it waits here. It does not wait here for another application's lock.
int WalGate::wait_for_engine(DatabaseFile& file, sqlite3_file* real) {
    constexpr int kTake = SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE;
    const Instant deadline = boot_now() + Nanos(kEngineWritesPatienceNs);
    int rc = SQLITE_BUSY;
    while (rc == SQLITE_BUSY && file.control->engine_writes.load(std::memory_order_seq_cst) != 0) {
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) return rc;
        futex_wait(&file.control->engine_writes, 1, left);
        rc = real_lock(real, kLockWrite, 1, kTake);
    }
    // The engine may have released WRITE between the refusal and the check.
    return rc == SQLITE_BUSY ? real_lock(real, kLockWrite, 1, kTake) : rc;
}

// SQLite holds WRITE until the real unlock, so nobody else can change iChange before that.
int WalGate::unlock_write(DatabaseFile& file, sqlite3_file* real) {
    const WalMoment now = moment();
    const bool committed = now.change != at_lock_.change;
    const bool begun = now.salt1 != at_lock_.salt1 || now.salt2 != at_lock_.salt2;
    if (begun) record_begun(file, now.salt1, now.salt2);
    if (snapshot_ == at_lock_.change) snapshot_ = now.change;  // it includes its own commit
    has_committed_ = committed;
    has_stale_size_ = committed && file.commits.last() == LastCommit::open;
    if (committed) drain_.committed(at_lock_, now);
    if (region0_ != nullptr) file.commits.ending(file, committed);
    // A recovery changes iChange, too, and may find fewer frames.
    const uint32_t frames = now.frame - (begun ? 0 : std::min(at_lock_.frame, now.frame));
    if (committed) record_commit_for_brake(file, frames);
    const int rc = real_lock(real, kLockWrite, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
    if (file.control) turn_.has_written(turn_of(file));
    if (file.in_group()) {
        // The engine learns of the commit from its file watch.
        if (committed && file.control && file.role() == Role::primary &&
            engine_sign(*file.control) != EngineSign::at_work)
            file.engine_after_commit(true);
        return rc;
    }
    if (committed && file.control && file.role() != Role::replica) {
        if (file.commits.was_held_back()) {
            if (!is_next_expected(*file.control, boot_now())) file.call_engine();
            file.engine_after_commit(true);
        } else if (file.commits.urgent()) {
            if (file.commits.completes_batch(file.control)) file.call_engine();
            file.engine_after_commit(true);
        } else {
            file.engine_after_commit(file.control.wake_engine(false));
        }
    }
    return rc;
}

bool WalGate::refused_lately() const {
    return refused_ns_ != 0 && coarse_now_ns() - refused_ns_ < refusal_holds_ns_;
}

// Until the WAL restarts, every commit beyond the application's auto-checkpoint limit runs a
// checkpoint that writes back a handful of frames. That leads to no restart while the engine cannot
// allow one. Among writers that wait, only a drain leads to a restart.
int WalGate::take_checkpoint(DatabaseFile& file, sqlite3_file* real) {
    constexpr int kTake = SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE;
    const bool is_among_writers = drain_.is_among_writers(), is_drain_due = drain_.is_due();
    drain_.forget_commit();
    waits_for_mark_ns_ = 0;
    if (!file.in_group() && file.has_lost_name()) return SQLITE_READONLY_DBMOVED;
    if (region0_ == nullptr || !file.active || file.role() != Role::primary)
        return real_lock(real, kLockCheckpoint, 1, kTake);
    const uint32_t behind = word(kMaxFrameAt) - word(kBackfilledAt);
    const bool is_useful = behind >= CommitDrain::kUsefulFrames || (is_drain_due && behind != 0);
    if (!is_useful && (refused_lately() || (is_among_writers && word(kBackfilledAt) != 0)))
        return SQLITE_BUSY;
    if (!is_drain_due && streak_.skips_checkpoint(boot_now())) return SQLITE_BUSY;
    file.wait_for_packer(PackerWait::checkpoint);
    const int rc = real_lock(real, kLockCheckpoint, 1, kTake);
    if (rc == SQLITE_BUSY) streak_.checkpoint_was_busy(boot_now());
    if (rc != SQLITE_OK) return rc;
    if (is_useful && is_among_writers && shared_ == 0) drain_.begin({real, region0_});
    // The next writer will ask for a restart. The engine can catch up during the checkpoint.
    if (!file.in_group() && file.control && !wal_is_captured(file)) file.control.wake_engine(true);
    return SQLITE_OK;
}

uint64_t WalGate::wal_bytes() const {
    const uint64_t raw = word(kPageBytesAt) >> 16;
    const uint64_t page_bytes = raw == 1 ? 65536 : raw;
    return word(kMaxFrameAt) * (page_bytes + kWalFrameHeaderBytes);
}

int64_t WalGate::writer_patience_ns(const DatabaseFile& file) const {
    const uint64_t bytes = wal_bytes();
    if (bytes > file.settings.wal_bytes_max / 4) return kWriterPatienceLongestNs;
    return bytes > file.settings.wal_bytes_max / 8 ? kWriterPatienceLongNs : kWriterPatienceNs;
}

// True: the log has every frame of the WAL. WRITE is held, so this stays true. A marked iChange
// (primary/capture/capture_rule.h) proves it also to an engine that starts after a crash.
bool WalGate::wal_is_captured(const DatabaseFile& file) const {
    if (region0_ == nullptr) return false;
    const std::optional<WalIndexHeader> now = read_wal_index_header(region0_);
    if (!now || !is_marked(now->change)) return false;
    const CapturedPoint captured = file.control.captured();
    return captured.position.lsn.value != 0 && captured.salt1 == now->salt.salt1 &&
           captured.salt2 == now->salt.salt2 && captured.frame == now->max_frame &&
           captured.change == now->change;
}

bool WalGate::captured_before(const DatabaseFile& file, Instant deadline) const {
    const Control& control = file.control;
    while (true) {
        const uint32_t tick = control->captured_tick.load(std::memory_order_seq_cst);
        if (wal_is_captured(file)) return true;
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) return false;
        control.wake_engine(true);
        control.wait_captured(tick, left);
    }
}

// Shares the slot of the engine's pin. While it is shared, nobody can change its mark "not used".
bool WalGate::share_pin(sqlite3_file* real, int mark) {
    constexpr int kShare = SQLITE_SHM_LOCK | SQLITE_SHM_SHARED;
    constexpr int kGive = SQLITE_SHM_UNLOCK;
    const uint32_t at = kReadMarksAt + 4 * static_cast<uint32_t>(mark);
    if (word(at) != kReadMarkNotUsed) return false;
    const int slot = lock_read(mark);
    if (real_lock(real, slot, 1, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) == SQLITE_OK) {
        real_lock(real, slot, 1, kGive | SQLITE_SHM_EXCLUSIVE);
        return false;  // the slot was free: no pin, no engine
    }
    if (real_lock(real, slot, 1, kShare) != SQLITE_OK) return false;
    real->pMethods->xShmBarrier(real);
    if (word(at) == kReadMarkNotUsed) return true;
    real_lock(real, slot, 1, kGive | SQLITE_SHM_SHARED);
    return false;
}

// A restart sets the mark of READ1 to 0, so it cannot share a pin on READ1.
int WalGate::lock_beside_pin(sqlite3_file* real) {
    constexpr int kTake = SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE;
    constexpr int kGive = SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE;
    for (int mark = kRestartSlots; mark >= 2; --mark) {
        if (!share_pin(real, mark)) continue;
        const int above = kRestartSlots - mark;
        const int below = mark - 1;
        if (real_lock(real, kFirstRestartSlot, below, kTake) == SQLITE_OK) {
            if (above == 0 || real_lock(real, lock_read(mark + 1), above, kTake) == SQLITE_OK) {
                pin_slot_ = mark;
                return SQLITE_OK;
            }
            real_lock(real, kFirstRestartSlot, below, kGive);
        }
        real_lock(real, lock_read(mark), 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED);
    }
    return SQLITE_BUSY;
}

int WalGate::lock_for_restart(DatabaseFile& file, sqlite3_file* real) {
    const bool beside = file.control && wal_is_captured(file);
    if (beside && lock_beside_pin(real) == SQLITE_OK) return SQLITE_OK;
    return real_lock(real, kFirstRestartSlot, kRestartSlots,
                     SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
}

// After a power cut, the WAL tells where the database stands in its log (recovery/local_log.h). A
// TRUNCATE checkpoint leaves no WAL. So if commits wait, the log must be durable first: the power
// cut could also take the log's end.
bool WalGate::log_is_durable(DatabaseFile& file) {
    if (!path_exists(file.layout.waited())) return true;
    const Control& control = file.control;
    const Instant deadline = boot_now() + Nanos(kCheckpointPatienceNs);
    const uint64_t wanted = control.captured().position.lsn.value;
    control->local_sync_asked.fetch_add(1, std::memory_order_seq_cst);
    while (true) {
        const uint32_t tick = control->ack_tick.load(std::memory_order_seq_cst);
        if (control->durable_lsn.load(std::memory_order_acquire) >= wanted) return true;
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) return false;
        if (!control.wake_engine(true)) file.ensure_engine();
        control.wait_acks(tick, std::min(left, Nanos(kLogSyncPollNs)), true);
    }
}

bool WalGate::restart_granted(DatabaseFile& file, bool for_checkpoint) {
    if (wal_is_captured(file)) return !for_checkpoint || log_is_durable(file);
    if (!for_checkpoint && refused_lately()) return false;
    if (!file.ensure_engine()) return false;
    // A stopped process keeps its locks. Only a checkpoint that was asked for may wait for it.
    if (!for_checkpoint && !file.engine_answers()) return false;
    // If iChange is not marked yet, the engine marks it and then restarts the WAL itself.
    if (region0_ == nullptr || !is_marked(word(kChangeAt))) return false;
    const int64_t patience_ns = for_checkpoint ? kCheckpointPatienceNs : writer_patience_ns(file);
    if (!captured_before(file, boot_now() + Nanos(patience_ns))) return false;
    return !for_checkpoint || log_is_durable(file);
}

void WalGate::remember_refusal(bool engine_answers) {
    if (refused_lately()) return;
    refused_ns_ = coarse_now_ns();
    refusal_holds_ns_ =
        engine_answers ? kRefusalHoldsNs
                       : std::clamp(refusal_holds_ns_ * 2, kRefusalHoldsNs, kRefusalHoldsLongestNs);
}

// SQLite holds WRITE, and for a RESTART or TRUNCATE checkpoint also CHECKPOINT. After plain
// SQLITE_BUSY a writer appends to the WAL. Any other error fails its transaction.
int WalGate::take_restart(DatabaseFile& file, sqlite3_file* real) {
    constexpr int kTake = SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE;
    const bool for_checkpoint = (exclusive_ & kCheckpointSlot) != 0;
    // Up to SQLite 3.32 a recovery locks the same slots. It overwrites no frame.
    const bool recovers = (exclusive_ & mask_of(kLockRecover, 1)) != 0;
    if ((exclusive_ & mask_of(kLockWrite, 1)) == 0 || recovers || file.role() == Role::replica) {
        return real_lock(real, kFirstRestartSlot, kRestartSlots, kTake);
    }
    // A writer does not wait: with a small wal_autocheckpoint, each commit restarts the WAL.
    if (for_checkpoint) file.wait_for_packer(PackerWait::restart);
    const bool granted = file.in_group() || (file.control && restart_granted(file, for_checkpoint));
    const bool answers = !granted && file.control && file.engine_answers();
    if (!granted && wal_bytes() <= file.settings.wal_bytes_max * kOverrunFactor) {
        remember_refusal(answers);
        return SQLITE_BUSY;
    }
    // If an engine answers, its pin refuses the restart below, unless the engine released the pin
    // because its log was full for long (primary/capture).
    if (!granted && !answers && !overrun_noted_) {
        log_line(file,
                 file.layout.db +
                     ": no engine answers and the WAL is full, so it is reused before it was "
                     "captured; the replicas will be repaired by a delta sync when one runs again");
        overrun_noted_ = true;
    }
    // Holding CHECKPOINT proves that no checkpointer works on the old WAL. SQLite 3.7.0 to 3.51.2
    // would let it store its progress over the new one and lose commits (the WAL-reset bug).
    if (!for_checkpoint) {
        const int rc = real_lock(real, kLockCheckpoint, 1, kTake);
        if (rc != SQLITE_OK) return SQLITE_BUSY;
        checkpoint_is_ours_ = true;
    }
    const int rc = lock_for_restart(file, real);
    if (rc != SQLITE_OK && checkpoint_is_ours_) {
        real_lock(real, kLockCheckpoint, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
        checkpoint_is_ours_ = false;
    }
    if (rc == SQLITE_OK) {
        refused_ns_ = refusal_holds_ns_ = 0;
    } else if (!granted) {
        remember_refusal(answers);
    }
    return rc;
}

// Records what was committed before a WAL that begins in this transaction, before its first frame
// is written. If the writer is killed in its first commit, a recovery leaves only the salts of the
// WAL. If commits wait, a power cut may do the same.
void WalGate::record_begun(DatabaseFile& file, uint32_t salt1, uint32_t salt2) const {
    if (!file.control || !at_lock_is_settled_ || file.in_group()) return;
    const WalBegun last = file.control.begun();
    if (last.salt1 == salt1 && last.salt2 == salt2) return;
    WalBegun begun{salt1, salt2, at_lock_};
    const bool empty = at_lock_.frame == 0;
    // If nothing was committed in the last WAL, the new WAL has the same predecessor.
    if (empty && last.salt1 == at_lock_.salt1 && last.salt2 == at_lock_.salt2) {
        begun.after = last.after;
    } else if (empty && salt1 == at_lock_.salt1 && salt2 == at_lock_.salt2) {
        // The process that restarted the WAL died before it recorded this. iChange tells the place.
        const CapturedPoint captured = file.control.captured();
        if (!is_marked(at_lock_.change) || captured.change != at_lock_.change) return;
        begun.after = {captured.change, captured.salt1, captured.salt2, captured.frame};
    }
    file.control.set_begun(begun);
    // The commit does not depend on this file. Without it, the engine may refuse to start after a
    // power cut.
    try {
        if (Status noted = record_wal_begun(file.layout, begun); !noted.ok())
            log_line(file, noted.error().message);
    } catch (...) {  // the caller has locks to release
    }
}

// Salts at 16 and 20 of the WAL header (sqlite.org/fileformat2.html, "WAL File Format").
void WalGate::wal_begins(DatabaseFile& file, const void* header) const {
    const auto* at = static_cast<const uint8_t*>(header);
    record_begun(file, load_be32(at + 16), load_be32(at + 20));
}

// Requires: WRITE, so the wal-index still describes the WAL that was restarted.
int WalGate::unlock_restart(DatabaseFile& file, sqlite3_file* real) {
    const WalMoment now = moment();
    if (now.salt1 != at_lock_.salt1 || now.salt2 != at_lock_.salt2)
        record_begun(file, now.salt1, now.salt2);
    constexpr int kGive = SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE;
    int rc = SQLITE_OK;
    if (pin_slot_ == 0) {
        rc = real_lock(real, kFirstRestartSlot, kRestartSlots, kGive);
    } else {
        real_lock(real, kFirstRestartSlot, pin_slot_ - 1, kGive);
        const int above = kRestartSlots - pin_slot_;
        if (above > 0) real_lock(real, lock_read(pin_slot_ + 1), above, kGive);
        real_lock(real, lock_read(pin_slot_), 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED);
        pin_slot_ = 0;
    }
    if (checkpoint_is_ours_) {
        real_lock(real, kLockCheckpoint, 1, kGive);
        checkpoint_is_ours_ = false;
    }
    return rc;
}

}  // namespace tanist
