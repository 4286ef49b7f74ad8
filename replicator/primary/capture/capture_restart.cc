// Restarts the WAL, beside programs without the extension and beside fast writers with it. A
// program with the extension can restart the WAL itself (extension/wal_gate.h) without harm to
// capture. That is best if commits come slowly or wait for replicas. For a fast writer the engine
// does most of the write-back: it would cost the writer more than everything else that replication
// does.
//
// A program without the extension checkpoints after its commits once the WAL has a certain length
// (1000 frames by default). It expects that its next transaction then begins a new WAL. The pin
// forbids that, so the program would checkpoint after every commit, with two fsyncs each. Therefore
// the engine takes the CHECKPOINT lock before the WAL is that long. The program's own checkpoints
// find the lock taken and give up at once, as beside any other checkpointer. The engine writes back
// instead, which costs the program nothing.
//
// Usually the engine then finds the WAL written back whole, and restarts it within microseconds. A
// writer that never pauses also commits during the engine's fsyncs. That writer waits once for the
// small rest, as it would for a checkpoint of its own. Readers wait with it, so that wait has a
// limit that does not depend on the disk.
#include <algorithm>
#include <future>
#include <system_error>
#include <thread>

#include "replicator/os/file.h"
#include "replicator/os/layout.h"
#include "replicator/os/random.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/primary/capture/engine_writes.h"

namespace tanist {

namespace {

constexpr uint32_t kLongFrames = 4000;
constexpr uint32_t kFewFrames = 256;
// If a pack's write-back leaves more frames, the disk is slow. A restart would stall the packer.
constexpr uint32_t kFewFramesOfPack = 64;
// The packer gives a backlog of this length to a thread (group/pack/pack_write_back.cc).
constexpr uint32_t kBacklogFramesOfPack = 12000;
constexpr Nanos kLeaveToPackerFor = 3s;
constexpr int kPassesMax = 3;
// A disk that takes longer gets only one pass, because nothing is captured meanwhile. Writers wait
// for such a disk only if the WAL has half of its bound.
constexpr Nanos kQuickWriteBack = 20ms;
// With a slower disk, a WAL far beyond its bound is restarted under the WRITE lock: readers must
// not wait that long. A writer without a busy timeout is refused then.
constexpr Nanos kSlowWriteBack = 200ms;
// After a checkpoint the next transaction begins the new WAL. The pin stays released for this long.
constexpr Nanos kNextWriterPatience = 50ms;
constexpr Nanos kFilePollEvery = 1s;
constexpr Nanos kOthersPollEvery = 10s;
constexpr auto kExtensionIsActiveFor = 2s;
constexpr auto kPresenceEvery = 100ms;
constexpr auto kLeaveToExtensionFor = 5ms;
// A writer is fast if it writes kHoldFrames frames within this time.
constexpr Nanos kFastWithin = 100ms;
constexpr Nanos kWaitersAreAboutFor = 2s;
// How long other programs are kept from checkpointing. kHoldForLong: until a fast writer has made
// the WAL long enough to be worth a restart. kHoldLongest: if restarts fail.
constexpr Nanos kHoldForLong = 30ms;
constexpr Nanos kHoldLongest = 100ms;
// For a lock that is taken only for moments. Once the WAL exceeds its bound, waiting is worth more.
constexpr Nanos kLockPatience = 1ms;
constexpr Nanos kCheckpointerPatience = 5ms;
constexpr Nanos kLockPatienceBeyondBound = 5ms;
constexpr Nanos kRestartBackoffMin = 2ms;
constexpr Nanos kRestartBackoffMax = 50ms;
constexpr Nanos kRestartBackoffBeyondBound = 20ms;

// Slots READ1 to READ4, except the pin's. The holder of all of them is alone: nobody reads from the
// WAL, and a writer needs a READ slot before it asks for WRITE. Meanwhile SQLite retries by itself
// to begin a transaction, and never reports SQLITE_BUSY.
class ReaderSlots {
  public:
    ReaderSlots(SqliteHandle& handle, int pin_slot)
        : below_(handle), above_(handle), pin_slot_(pin_slot) {}

    Result<bool> take_before(Instant deadline) {
        return poll_for_lock(deadline, [this] { return take(); });
    }

    // Runs a checkpoint up to `frame`. If that takes longer than `limit`, another thread releases
    // the slots, and the answer is false. The marks are set first, as the checkpoint would set
    // them, so that it needs none of the slots.
    Result<bool> hold_for(Nanos limit, volatile void* index, uint32_t frame,
                          const std::function<Result<bool>()>& checkpoint) {
        for (int mark = 1; mark < kReadMarks; ++mark)
            if (mark != pin_slot_)
                store_read_mark(index, mark, mark == 1 ? frame : kReadMarkNotUsed);
        std::jthread timer;
        std::promise<void> ended;
        try {
            timer = std::jthread([&, end = ended.get_future()] {
                if (end.wait_for(limit) == std::future_status::ready) return;
                below_.release();
                above_.release();
            });
        } catch (const std::system_error&) {
            return false;
        }
        Result<bool> done = checkpoint();
        ended.set_value();
        timer.join();
        return done && !below_.held() ? Result<bool>(false) : done;
    }

  private:
    Result<bool> take() {
        Result<bool> taken = below_.take(lock_read(1), pin_slot_ - 1);
        if (!taken || !*taken) return taken;
        const int left = kReadMarks - 1 - pin_slot_;
        if (left > 0) taken = above_.take(lock_read(pin_slot_ + 1), left);
        if (!taken || !*taken) below_.release();
        return taken;
    }

    SlotLock below_;
    SlotLock above_;
    int pin_slot_;
};

}  // namespace

void Capturer::State::record_pace(Instant now) {
    if (known.wal.salt2 != paced_salt2) {
        paced_salt2 = known.wal.salt2;
        wal_began_at = now;
        wal_was_long_at = {};
        first_beyond_bytes = 0;
    }
    if (first_beyond_bytes == 0 && wal_bytes() > options.wal_bytes_max)
        first_beyond_bytes = wal_bytes();
    if (wal_was_long_at.ns == 0 && known.wal.frame >= kHoldFrames) wal_was_long_at = now;
    const uint32_t waited = control->gather.commits.load(std::memory_order_relaxed);
    if (std::exchange(waited_commits, waited) != waited || prepared) waiters_seen_at = now;
}

// Only then may a restart refuse a writer. One large commit is no reason for that.
bool Capturer::State::wal_keeps_growing() const {
    return first_beyond_bytes != 0 && wal_bytes() > first_beyond_bytes + options.wal_bytes_max;
}

// Requires: the WAL is long.
bool Capturer::State::writer_is_fast(Instant now) const {
    if (waiters_seen_at.ns != 0 && now - waiters_seen_at < kWaitersAreAboutFor) return false;
    return wal_was_long_at - wal_began_at < kFastWithin;
}

// Whether to leave the write-back to the writer: the extension, or a group's packer.
bool Capturer::State::writer_writes_back(Instant now) {
    if (handle.path().ends_with(Layout::kPack)) return true;
    if (writer_is_fast(now)) return false;
    if (extension_restarted_at.ns != 0 && now - extension_restarted_at < kExtensionIsActiveFor)
        return true;
    if (now - presence_polled_at > kPresenceEvery) {
        presence_polled_at = now;
        extension_is_present = !control.nobody_present();
    }
    return extension_is_present && known.wal.frame < kLongFrames;
}

Result<bool> Capturer::State::restart_is_due(Instant now) {
    const WalCheckpointInfo info = read_checkpoint_info(index);
    const uint32_t max_frame = known.wal.frame;
    if (info.backfilled > max_frame) {
        // Seen only during SQLite's WAL-reset bug, or for a moment at another program's restart.
        return false;
    }
    if (wal_bytes() > options.wal_bytes_max || must_restart) return true;
    const uint32_t left = max_frame - info.backfilled;
    // A busy writer soon restarts the WAL, which makes the cut cheap. An idle one never does.
    if (wal_file_is_too_long && (writer_is_idle || max_frame < kHoldFrames)) return true;
    if (!writer_writes_back(now)) return hold_checkpoint(now, info);
    // With many concurrent writers the WAL is never quite written back.
    const uint32_t few = handle.path().ends_with(Layout::kPack) ? kFewFramesOfPack : kFewFrames;
    if (left <= few && max_frame >= kLongFrames) return true;
    if (left != 0) {
        restartable_since = {};
        return false;
    }
    if (restartable_since.ns == 0) restartable_since = now;
    return now - restartable_since > kLeaveToExtensionFor;
}

// Keeps other programs from checkpointing, once one was seen to checkpoint. Otherwise the WAL is
// left alone: an application may have its reasons never to checkpoint. True: the WAL is long
// enough, or was held long enough.
Result<bool> Capturer::State::hold_checkpoint(Instant now, const WalCheckpointInfo& info) {
    const bool begun = info.backfilled != 0 || info.backfill_attempted != 0;
    others_write_back |= begun;
    if (!others_write_back) return false;
    if (!checkpoint_lock.held()) {
        // The last restart failed at this length. A retry can wait until more is written.
        if (known.wal.frame == gave_up_at_frame) return false;
        const Instant deadline = begun ? now + kCheckpointerPatience : now;
        Result<bool> taken = checkpoint_lock.take_before(deadline, kLockCheckpoint, 1);
        if (!taken || !*taken) return taken;
        checkpoint_held_since = now;
    }
    return known.wal.frame >= kLongFrames || now - checkpoint_held_since > kHoldForLong ||
           known.wal.frame - info.backfilled <= kFewFrames;
}

Status Capturer::State::restart_when_due(Instant now) {
    if (now < restart_not_before) return ok_status();
    if (!TANIST_TRY(restart_is_due(now))) return ok_status();
    const bool beyond = wal_bytes() > options.wal_bytes_max;
    const bool kept_others_away = checkpoint_lock.held();
    Result<bool> restarted = restart(beyond ? kLockPatienceBeyondBound : kLockPatience);
    const bool again = kept_others_away && restarted.ok() && !*restarted &&
                       now - checkpoint_held_since < kHoldLongest;
    if (!again) {
        checkpoint_lock.release();
        gave_up_at_frame = known.wal.frame;
    }
    if (!restarted && !unwritten_wal) return std::move(restarted).error();
    if (!restarted) restarted = false;  // the status has the cause
    restartable_since = {};
    const Nanos longest = beyond ? kRestartBackoffBeyondBound : kRestartBackoffMax;
    restart_backoff =
        *restarted ? Nanos{0} : std::clamp(restart_backoff * 2, kRestartBackoffMin, longest);
    restart_not_before = now + restart_backoff;
    return ok_status();
}

// Nothing is captured during the engine's write-back, so all databases of a group would wait for
// it. If the packer's thread fails, the engine tries later, and reports the cause.
bool Capturer::State::leaves_backlog_to_packer() const {
    return handle.path().ends_with(Layout::kPack) &&
           boot_now() - wal_was_kept_at < kLeaveToPackerFor &&
           known.wal.frame >
               uint64_t{read_checkpoint_info(index).backfilled} + kBacklogFramesOfPack;
}

// False: another process was in the way. Nothing changed except what is written back.
Result<bool> Capturer::State::restart(Nanos patience) {
    if (file_change == FileChange::restored) return false;
    Status moved = pin.leave_slot_1();
    if (!moved && moved.error().code != Errc::busy) return std::move(moved).error();
    if (!moved || !pin.held()) return false;
    if (!checkpoint_lock.held()) {
        const Instant now = boot_now();
        Result<bool> taken = checkpoint_lock.take_before(now + patience, kLockCheckpoint, 1);
        if (!taken || !*taken) return taken;
        checkpoint_held_since = now;
    }
    if (TANIST_TRY(handle.is_wal_kept_by_reader())) {
        wal_was_kept_at = boot_now();
        return false;
    }
    if (leaves_backlog_to_packer()) return false;
    // If the file has another program's WAL, its frames would be written back as ours.
    Result<bool> ready = wal_file_is_known();
    if (!ready || !*ready) return ready;
    ready = write_back_all();
    if (!ready) return ready;
    if (!*ready) wal_file_is_too_long = false;  // a cut file would be as long again at once
    Result<bool> cut = wal_file_is_too_long ? may_cut() : false;
    if (!cut) return cut;
    if (!*cut && known.wal.frame == 0) return false;
    if (write_back_took > kSlowWriteBack && wal_keeps_growing())
        return restart_under_write_lock(*cut, patience);
    return restart_between_transactions(*cut, patience);
}

// Writers wait as long as the disk takes, within their busy timeout, as for any program's RESTART
// checkpoint. Readers go on.
Result<bool> Capturer::State::restart_under_write_lock(bool cut, Nanos patience) {
    EngineWrites shown(control);
    SlotLock write(handle);
    Result<bool> locked = write.take_before(boot_now() + patience, kLockWrite, 1);
    if (!locked || !*locked) return locked;
    TANIST_TRY(capture_until_caught_up());
    Result<bool> done = write_back(known.wal.frame);
    if (!done || !*done) return done;
    ReaderSlots readers(handle, pin.slot());
    locked = readers.take_before(boot_now() + patience);
    if (!locked || !*locked) return locked;
    return begin_wal(cut);
}

// Requires: checkpoint_lock. Readers and writers go on. False: a reader needs the old pages, or
// writers are faster than the write-back.
Result<bool> Capturer::State::write_back_all() {
    int passes = kPassesMax;
    for (;;) {
        TANIST_TRY(capture_once());
        const uint32_t end = known.wal.frame;
        if (!caught_up || read_checkpoint_info(index).backfilled >= end) return caught_up;
        if (passes-- == 0) return false;
        Result<bool> done = write_back(end);
        if (!done) return done;
        if (write_back_took > kQuickWriteBack) passes = 0;
    }
}

// False: a checkpoint runs, or a reader needs the old pages of some frame up to `target`.
Result<bool> Capturer::State::write_back(uint32_t target) {
    const uint32_t before = read_checkpoint_info(index).backfilled;
    if (before >= target) return true;
    if (check_file(true) == FileChange::restored || awaits_quiet_file()) return false;
    const EngineWritesBack shown(control);
    const Instant begun = boot_now();
    Result<SqliteHandle::Checkpointed> done = write_back_pause.run([&] {
        Result<SqliteHandle::Checkpointed> tried = checkpoints.checkpoint_passive();
        // A restored file may have another page size. A connection learns that only by a read.
        if (!tried && tried.error().code == Errc::corrupt && checkpoints.touch() &&
            check_file(true) != FileChange::restored)
            tried = checkpoints.checkpoint_passive();
        if (file_left) record_file_left();
        return tried;
    });
    if (!done && done.error().code != Errc::busy) {
        report_failed_write_back(done.error());
        return std::move(done).error();
    }
    review_failed_write_back();
    const uint32_t after = read_checkpoint_info(index).backfilled;
    if (after > before) write_back_took = boot_now() - begun;  // otherwise nothing was synced
    return after >= target;
}

// Requires: the pin. Leaves the frames that readers need, and gives way to another checkpoint.
Status Capturer::State::try_write_back() {
    if (!TANIST_TRY(wal_file_is_known())) return ok_status();
    const bool was_held = checkpoint_lock.held();
    if (!was_held && !TANIST_TRY(checkpoint_lock.take(kLockCheckpoint, 1))) return ok_status();
    const Result<bool> done = write_back(known.wal.frame);
    if (!was_held) checkpoint_lock.release();
    return done ? ok_status() : done.error();
}

// Takes READ1 to READ4 first, then READ0, so that no transaction can begin, and only then WRITE. So
// a program that has begun a transaction is never refused WRITE.
Result<bool> Capturer::State::restart_between_transactions(bool cut, Nanos patience) {
    ReaderSlots readers(handle, pin.slot());
    Result<bool> locked = readers.take_before(boot_now() + patience);
    if (!locked || !*locked) return locked;
    // A reader on slot 0 loses nothing by a restart. But if it then wants to write, it gets
    // SQLITE_BUSY_SNAPSHOT. Avoid that unless the WAL keeps growing.
    const bool spare = !wal_keeps_growing();
    SlotLock reader_0(handle);
    locked = reader_0.take_before(boot_now() + kLockPatience, lock_read(0), 1);
    if (!locked) return locked;
    if (!*locked && spare) return false;
    TANIST_TRY(capture_until_caught_up());
    // Writers that never pause keep the disk busy, and may add most of the bound until the next
    // try.
    const Nanos bearable =
        wal_bytes() <= options.wal_bytes_max / 2 ? kQuickWriteBack : kSlowWriteBack;
    if (const uint32_t end = known.wal.frame; read_checkpoint_info(index).backfilled < end) {
        if (write_back_took > bearable && spare) return false;
        // Writers have added these frames during the write-back.
        locked = readers.hold_for(bearable, index, end, [&] { return write_back(end); });
        if (!locked || !*locked) return locked;
    }
    EngineWrites shown(control);
    SlotLock write(handle);
    locked = write.take_before(boot_now() + kLockPatience, kLockWrite, 1);
    if (!locked || !*locked) return locked;
    return begin_wal(cut);
}

// Requires: WRITE, and READ1 to READ4 except the pin's. Because CHECKPOINT is held, no checkpointer
// can store an nBackfill of the old WAL into the new one (SQLite's WAL-reset bug). False: something
// was committed, or is not written back.
Result<bool> Capturer::State::begin_wal(bool cut) {
    const std::optional<WalIndexHeader> now = read_wal_index_header(index);
    if (!now || !caught_up || raw_header() != seen) return false;
    if (read_checkpoint_info(index).backfilled != now->max_frame) return false;
    Result<bool> ends = wal_ends_here(*now);
    if (!ends || !*ends) return ends;
    // Mark before the restart, not with it: an engine that dies in between has announced the mark.
    if (!is_marked(now->change)) TANIST_TRY(mark_now(*now));
    WalIndexHeader before = *now;
    before.change = known.wal.change;
    // Announced before the WAL begins: if the engine is killed in between, the beginning is known.
    const auto salt2 = static_cast<uint32_t>(random_u64());
    const WalSalt next = restarted_salt(before.salt, salt2);
    const WalMoment end{before.change, before.salt.salt1, before.salt.salt2, before.max_frame};
    control.set_begun({next.salt1, next.salt2, end});
    const WalIndexHeader fresh = restart_wal_index(index, before, salt2);
    known.wal = {fresh.salt.salt1, fresh.salt.salt2, 0, fresh.change, 0, 0};
    known.live = true;
    if (cut) TANIST_TRY(handle.truncate_wal());
    if (cut) wal_file_is_too_long = false;
    TANIST_TRY(announce());
    return true;
}

Result<bool> Capturer::State::may_cut() {
    const Instant now = boot_now();
    if (now - others_polled_at > kOthersPollEvery) {
        TANIST_TRY(refuse_cut_beside_others());
        others_polled_at = now;
    }
    return log_is_durable();
}

// Without a WAL, nothing says where the database stands in a log that a power cut shortens. So the
// log must be durable first. False: not yet.
bool Capturer::State::log_is_durable() {
    const uint64_t end = log.end().position.lsn.value;
    if (control->durable_lsn.load(std::memory_order_acquire) >= end) return true;
    control->local_sync_asked.fetch_add(1, std::memory_order_seq_cst);
    return false;
}

// SQLite never shortens the WAL file by itself, so the space of one large transaction stays taken.
void Capturer::State::record_wal_file(Instant now) {
    if (now < file_poll_not_before) return;
    file_poll_not_before = now + kFilePollEvery;
    Result<FileStat> file = stat_path(handle.path() + "-wal");
    wal_file_is_too_long = file.ok() && file->bytes > options.wal_bytes_max;
    writer_is_idle = std::exchange(change_at_file_poll, known.wal.change) == known.wal.change;
    if (writer_is_idle) record_empty_wal();
}

// True: another process holds CHECKPOINT and WRITE.
bool Capturer::State::poll_blocking_checkpoint() {
    const int checkpointer = locks.holder(kLockCheckpoint);
    others_checkpoint = checkpointer != 0;
    return others_checkpoint && locks.holder(kLockWrite) == checkpointer;
}

// A RESTART or TRUNCATE checkpoint of another program keeps writers waiting until it has the pin's
// slot. The pin protects nothing while the log has everything and nobody commits, so it is
// released. The guard protects later commits, however late this process gets the processor again.
Status Capturer::State::make_way_for_checkpoint(Instant now) {
    if (!poll_blocking_checkpoint()) return ok_status();
    TANIST_TRY(capture_once());
    if (!caught_up || prepared) return ok_status();
    // Commits that waited for replicas must be found after a power cut, too.
    if (path_exists(Layout(handle.path()).waited()) && !log_is_durable()) return ok_status();
    if (!guard_wal()) return ok_status();  // the checkpoint still writes back
    pin.release_slot();
    made_way_until = now + kNextWriterPatience;
    return ok_status();
}

// Requires: the pin.
bool Capturer::State::guard_wal() {
    if (!pin.guard()) return false;
    handle.barrier();
    if (raw_header() == seen && read_checkpoint_info(index).backfilled == known.wal.frame) {
        return true;
    }
    pin.end_guard();
    return false;
}

// Whether the pin stays released: nothing was committed since, and others may still want its slot.
// A checkpoint without WRITE wants no slot. It may be waiting for the mark, which needs the pin.
bool Capturer::State::makes_way(Instant now) {
    if (raw_header() != seen) return false;
    if (read_checkpoint_info(index).backfilled != known.wal.frame) return false;
    if (poll_blocking_checkpoint()) made_way_until = now + kNextWriterPatience;
    return now < made_way_until;
}

}  // namespace tanist
