#include <algorithm>

#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/random.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/primary/capture/engine_writes.h"
#include "replicator/shm/failed_wal_sync.h"

namespace tanist {

namespace {

constexpr auto kMarkAgainAfter = 100ms;
constexpr Nanos kLockPatienceAtStop = 100ms;
constexpr uint64_t kLetGoFactor = 4;
// Longer than any kernel's tick. The engine does not wait for a clock that was set back.
constexpr Nanos kFileClockTick = 20ms;
constexpr Nanos kClockPoll = 500us;
constexpr uint64_t kLongCaptureBytes = 1u << 20;
constexpr uint64_t kLongWriteBackBytes = 32u << 20;

// Commits may wait for the capture thread, and a program may have synced none of its checkpoints.
// Linux writes such pages back after about 30 s.
bool is_quick_to_sync(const CleanStop& file) {
    constexpr uint64_t kSmallBytes = 16u << 20;
    return file.db_bytes <= kSmallBytes ||
           std::chrono::abs(Nanos(file_clock_ns() - file.db_changed_ns)) > 60s;
}

}  // namespace

uint64_t Capturer::State::wal_bytes() const {
    if (known.wal.frame == 0) return 0;
    return wal_frame_offset(known.wal.frame + 1, known.page_bytes);
}

// A header that cannot be read is just getting a commit of unknown size.
bool Capturer::may_take_long() const {
    const State& state = *state_;
    const std::optional<WalIndexHeader> now = read_wal_index_header(state.index);
    if (!now || state.wal_file_is_too_long) return true;
    const ControlPrepare& slot = state.control->prepare;
    const bool is_held = phase_of(slot.word.load()) == PreparePhase::posted;
    const uint64_t end = is_held ? wal_frame_offset(slot.last_frame + 1, slot.page_bytes)
                                 : wal_frame_offset(now->max_frame + 1, now->page_bytes);
    const bool is_same_wal = now->salt == WalSalt{state.known.wal.salt1, state.known.wal.salt2};
    const uint64_t captured = is_same_wal ? state.wal_bytes() : 0;
    return end > captured + kLongCaptureBytes || end > kLongWriteBackBytes;
}

// True if any process has failed to sync the present WAL. Records this engine's failures first.
bool Capturer::State::has_lost_write() {
    const WalSalt salt = read_wal_index_header(index).value_or(WalIndexHeader{}).salt;
    const uint64_t wal = salt != WalSalt{} ? wal_generation(salt.salt1, salt.salt2)
                                           : wal_generation(known.wal.salt1, known.wal.salt2);
    // A checkpoint syncs both files. Each descriptor of the WAL learns of the WAL's error.
    if (checkpoints.take_failed_sync()) static_cast<void>(handle.sync_wal());
    if (handle.take_failed_sync()) record_failed_sync(control, wal);
    return has_failed_sync(control, wal);
}

// Without the records, nothing would notice a removed -wal. So the file gets the commits, too.
bool Capturer::make_wal_durable() {
    State& state = *state_;
    if (!state.has_lost_write() && state.handle.sync_wal() && state.pin.held())
        static_cast<void>(state.try_write_back());
    return !state.has_lost_write();
}

// True if a later program has put frames into another WAL, so that no write-back can succeed.
bool Capturer::State::has_later_wal(uint32_t frame_count) {
    if (!is_missing_or_empty(handle.path() + "-wal")) return true;
    if (frame_count == 0) return false;
    const Result<bool> is_known = wal_file_is_known();
    uint8_t last[1];
    const Result<size_t> has_last =
        handle.read_wal(wal_frame_offset(frame_count + 1, known.page_bytes) - 1, last);
    return (is_known && !*is_known) || (has_last && *has_last == 0);
}

// The problem of a failed write-back ends with this Capturer, but its consequence stays.
void Capturer::State::report_lost_frames(const std::optional<WalExtent>& wal) {
    if (!wal || wal->salt != WalSalt{known.wal.salt1, known.wal.salt2} ||
        wal->backfilled >= known.wal.frame)
        return;
    const std::string sentence =
        "a removed -wal could not be written back, so the database may lack commits or be damaged; "
        "run PRAGMA integrity_check";
    note(NoteLevel::error, sentence, {{"database", handle.path()}});
    control.set_notice(Topic::loss, sentence);
}

bool Capturer::finish_removed_wal() {
    State& state = *state_;
    const std::optional<WalExtent> wal = state.wal_extent();
    if (state.has_later_wal(wal ? wal->frames : 0)) {
        state.report_lost_frames(wal);
        return true;
    }
    if (!wal) return false;
    if (!state.file_left) state.record_file_left();
    const Result<bool> written = state.write_back(wal->frames);
    if (!written || !*written) return false;
    // Another connection may keep the wal-index, which must name no frames that the next WAL lacks.
    if (wal->frames != 0) static_cast<void>(state.restart(kLockPatienceAtStop));
    state.checkpoint_lock.release();
    SlotLock write(state.handle);
    const Result<bool> locked = write.take(kLockWrite, 1);
    const std::optional<WalExtent> end = state.wal_extent();
    return locked && *locked && end && end->backfilled == end->frames;
}

// Capture goes on meanwhile, so this problem has another topic.
void Capturer::State::report_failed_write_back(Error error) {
    if (inode_at(handle.path() + "-wal") != wal_inode)
        error.message += "; the -wal was removed, so a stop of this engine loses its commits";
    control.set_problem(Topic::checkpoint, error.message);
    if (!std::exchange(unwritten_wal, WalSalt{known.wal.salt1, known.wal.salt2}))
        note(NoteLevel::error, "the WAL is not written back", {{"reason", error.message}});
}

// Only a whole checkpoint syncs the file. Any program may have run it.
void Capturer::State::review_failed_write_back() {
    const std::optional<WalExtent> wal = unwritten_wal ? wal_extent() : std::nullopt;
    if (!wal) return;
    const bool is_written = wal->salt != *unwritten_wal || wal->backfilled == wal->frames;
    if (!is_written && file_change != FileChange::restored) return;
    unwritten_wal.reset();
    control.set_problem(Topic::checkpoint, "");
}

Status Capturer::State::maintain_wal() {
    const Instant now = boot_now();
    review_failed_write_back();
    // Only the kernel's cache may have some frames, so the sooner they are written back the better.
    must_restart = (has_lost_write() || unwritten_wal) && known.wal.frame != 0;
    see_file();
    TANIST_TRY(resolve_abandoned(now));
    record_pace(now);
    if (Status alone = poll_foreign_commits(now); !alone.ok()) {
        checkpoint_lock.release();
        return alone;
    }
    record_wal_file(now);
    const bool long_wal = known.wal.frame >= kHoldFrames || wal_bytes() > options.wal_bytes_max ||
                          wal_file_is_too_long || must_restart;
    if (!long_wal || prepared || log_is_full) checkpoint_lock.release();
    if (pin.held() && !prepared) TANIST_TRY(make_way_for_checkpoint(now));
    const bool unmarked = !is_marked(known.wal.change);
    if (pin.held() && !long_wal && !unmarked && !log_is_full) return ok_status();
    if (!pin.held() && !wal_is_released && !makes_way(now)) TANIST_TRY(take_pin_again());
    // While a commit is held back, its place in the WAL must not change.
    if (prepared) return ok_status();
    if (log_is_full) {
        release_wal_when_log_is_full();
        return ok_status();
    }
    if (!pin.held() || !caught_up) return ok_status();
    if (long_wal) TANIST_TRY(restart_when_due(now));
    if (unmarked) TANIST_TRY(mark_change_when_quiet(now));
    return ok_status();
}

Status Capturer::State::take_pin_again() {
    Status taken = pin.take();
    if (!taken && taken.error().code == Errc::busy) return ok_status();
    TANIST_TRY(std::move(taken));
    if (file_seen && file_seen->wal.frames == 0) file_seen.reset();  // see follow_first_commit()
    if (file_sampled && file_sampled->wal.frames == 0) file_sampled.reset();
    // Commits made without the pin are safe from now on. capture_once() finds out whether all are
    // there.
    caught_up = false;
    return capture_once();
}

// If the log is full, the WAL must not fill the application's disk.
void Capturer::State::release_wal_when_log_is_full() {
    const std::optional<WalIndexHeader> now = read_wal_index_header(index);
    if (!now || wal_is_released || now->max_frame == 0) return;
    if (wal_frame_offset(now->max_frame + 1, now->page_bytes) <=
        kLetGoFactor * options.wal_bytes_max) {
        return;
    }
    pin.release();
    wal_is_released = true;
    gap_due = "the log had no space for so long that the WAL outgrew its bound";
    note(NoteLevel::error, "capture is suspended",
         {{"database", handle.path()}, {"reason", gap_due}});
}

// Moves iChange to a value that counting from a recovery never reaches (capture_rule.h). To SQLite
// this looks like an empty commit, so a reader that wants to write would have to begin anew.
// Therefore it is done only at a moment without readers and writers.
Status Capturer::State::mark_change_when_quiet(Instant now) {
    if (is_marked(known.wal.change) || !caught_up || !pin.held() || now < mark_not_before) {
        return ok_status();
    }
    mark_not_before = now + kMarkAgainAfter;
    PoliteWriteLock write(handle);
    if (!TANIST_TRY(write.take(pin.slot()))) return ok_status();
    std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!header || raw_header() != seen) return ok_status();
    return mark_now(*header);
}

// Requires: WRITE, and that everything is captured. Until the next commit only the control block
// has the mark, not the log (resume_from_control).
Status Capturer::State::mark_now(WalIndexHeader header) {
    header.change = mark_change(static_cast<uint32_t>(random_u64()));
    write_wal_index_header(index, header);
    known.wal.change = header.change;
    seen = raw_header();
    return announce();
}

Result<CleanStop> Capturer::State::record_stop(Result<CleanStop> stop) {
    if (!stop) return stop;
    // After programs that only read, the note is still true of file and log. So their last close
    // need not wait for two syncs.
    if (found_stop) found_stop->wal = stop->wal;
    if (found_stop == *stop && path_exists(options.clean_stop_path)) return stop;
    found_stop.reset();
    // A write within the same tick of the file system's clock would not show in the file's time.
    const Instant give_up = boot_now() + kFileClockTick;
    while (boot_now() < give_up && file_clock_ns() <= stop->db_modified_ns) pause_for(kClockPoll);
    TANIST_TRY(replace_file(options.clean_stop_path, encode_clean_stop(*stop)));
    clean_stop_exists = true;
    clean_stop_at = stop->log_end.position.lsn;
    return stop;
}

// An empty WAL file has no salts, so after a kill only the note of a stop shows that nothing was
// committed. Each end of the log gets one try. Without the note, a kill merely causes a gap.
void Capturer::State::record_empty_wal() {
    const LogPoint end = log.end();
    const bool is_settled = known.wal.frame == 0 && is_marked(known.wal.change) && caught_up &&
                            !prepared && pin.held() && file_change == FileChange::none;
    const bool has_had_try =
        empty_wal_tried_at == end || (found_stop && found_stop->log_end == end);
    if (!is_settled || has_had_try || options.clean_stop_path.empty()) return;
    const Result<CleanStop> stop = describe_stop(known.wal);
    if (!stop || !is_quick_to_sync(*stop)) return;
    // A restore or the checkpoint of a later commit must not pass for the log's state.
    const bool is_checked =
        options.is_pack || (file_seen && file_seen->stat.modified_ns == stop->db_modified_ns);
    if (!is_checked || raw_header() != seen || !is_missing_or_empty(handle.path() + "-wal")) return;
    empty_wal_tried_at = end;
    const EngineWritesBack shown(control);
    if (handle.sync_db() && log.sync()) static_cast<void>(record_stop(stop));
}

Result<std::optional<CleanStop>> Capturer::State::close_cleanly(bool program_closes) {
    const std::optional<CleanStop> nothing;
    // SQLite itself deletes the WAL at a last close, beside any idle program. The search for such
    // programs would delay each close by 10 us for every descriptor on the machine.
    TANIST_TRY(program_closes ? refuse_unknown_frames() : refuse_cut_beside_others());
    if (unchanged_stop && clean_stop_exists && nothing_new()) return unchanged_stop;
    if (program_closes) made_way_until = {};  // no next writer needs the pin's slot
    TANIST_TRY(capture_until_caught_up());
    if (prepared) return nothing;
    if (!program_closes) write_back_pause = {};  // a stop has no later try
    wal_file_is_too_long = false;                // cut at the end of this function
    Result<bool> emptied = known.wal.frame == 0 ? Result<bool>(true) : restart(kLockPatienceAtStop);
    checkpoint_lock.release();
    if (!emptied) return std::move(emptied).error();
    // Readers or writers are at work. The next start compares the WAL with the log instead.
    if (!*emptied && known.wal.frame != 0) return nothing;
    if (!pin.held()) return nothing;
    TANIST_TRY(capture_until_caught_up());
    if (known.wal.frame != 0) return nothing;
    see_file();
    // Without a WAL, nothing says where the database stands in a log that a power cut shortens.
    TANIST_TRY(log.sync());
    if (!program_closes) found_stop.reset();  // the wal-index may stay, so the note needs its mark
    CleanStop stop = TANIST_TRY(record_stop(describe_stop(known.wal)));
    // All syncs come before this lock, so a program that opens the database now waits for no disk.
    EngineWrites shown(control);
    PoliteWriteLock write(handle);
    if (!TANIST_TRY(write.take(pin.slot()))) return nothing;
    TANIST_TRY(capture_until_caught_up());
    CleanStop present = TANIST_TRY(describe_stop(known.wal));
    if (known.wal.frame != 0 || present != stop) return nothing;
    // If the WAL is empty, readers take the database's size from the wal-index, or from the file if
    // the wal-index has none. The file may be replaced from now on, so the wal-index must have
    // none.
    std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!header) return nothing;
    header->db_pages = 0;
    write_wal_index_header(index, *header);
    seen = raw_header();
    unchanged_stop = stop;
    // Cut the WAL only after writing the note. Then one of them always tells the next engine where
    // the database stands. A commit that the wal-index does not know stays.
    if (TANIST_TRY(wal_ends_here(*header))) TANIST_TRY(handle.truncate_wal());
    return unchanged_stop;
}

}  // namespace tanist
