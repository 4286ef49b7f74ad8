#include "replicator/primary/capture/capturer.h"

#include "replicator/base/hash.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {

namespace {

// A living writer needs only microseconds from a commit's grant to its end.
constexpr Nanos kGrantedWriterPatience = 1s;
constexpr Nanos kGrantedWriterPoll = 1ms;
constexpr size_t kDbHeaderBytes = 100;
constexpr int kPinTries = 1000;

bool names_wal_point(const RecordHeader& record) {
    switch (record.kind) {
        case RecordKind::commit:
        case RecordKind::gap:
            return true;
        case RecordKind::epoch:
            return record.page_bytes != 0;
        case RecordKind::abort:
            break;
    }
    return false;
}

const char* describe_change(CleanStop left, const CleanStop& present) {
    left.db_changed_ns = present.db_changed_ns;
    return left == present
               ? "the closed database file has another time of change, as after chmod, chown or ln"
               : kWrittenUnseen;
}
}  // namespace

Capturer::Capturer(std::unique_ptr<State> state) : state_(std::move(state)) {}
Capturer::~Capturer() = default;

Result<std::unique_ptr<Capturer>> Capturer::start(SqliteHandle& handle, SqliteHandle& checkpoints,
                                                  Log& log, Control& control,
                                                  const CaptureOptions& options) {
    auto state = std::make_unique<State>(handle, checkpoints, log, control, options);
    volatile void* region = TANIST_TRY(handle.region(0, false));
    if (region == nullptr) return Error{Errc::io, handle.path() + " has no wal-index"};
    state->index = region;
    // A failed call must not make the files look replaced later.
    const auto inode_of = [](const std::string& path) -> Result<uint64_t> {
        const uint64_t inode = TANIST_TRY(stat_if_there(path)).inode;
        return inode == 0 ? kNoInode : inode;
    };
    state->index_inode = TANIST_TRY(inode_of(handle.path() + "-shm"));
    state->db_inode = options.db_inode;
    const std::string birth = birth_of(handle.path() + "-wal");
    state->wal_birth = hash64(view_of(birth.empty() ? options.wal_birth : birth));
    state->wal_inode = TANIST_TRY(inode_of(handle.path() + "-wal"));
    // Readers hold slots only for moments. If all four are taken, maintain_wal() takes the pin
    // later.
    for (int tries = 0; tries < kPinTries && !state->pin.held(); ++tries) {
        Status taken = state->pin.take();
        if (!taken && taken.error().code != Errc::busy) return std::move(taken).error();
    }
    control.set_problem(Topic::checkpoint, "");  // it was about a former WAL
    TANIST_TRY(state->resume());
    return std::unique_ptr<Capturer>(new Capturer(std::move(state)));
}

Result<CaptureProgress> Capturer::poll() { return state_->poll(); }
Status Capturer::maintain_wal() { return state_->maintain_wal(); }
Result<bool> Capturer::append_epoch_record() {
    State& state = *state_;
    if (state.prepared) return false;
    TANIST_TRY(state.append_epoch());
    TANIST_TRY(state.announce());
    state.record_empty_wal();
    return true;
}
Status Capturer::settle_under_write_lock() { return state_->resolve_under_write_lock(); }
Result<std::optional<CleanStop>> Capturer::close_cleanly(bool program_closes) {
    return state_->close_cleanly(program_closes);
}
bool Capturer::is_clean() const { return state_->unchanged_stop && state_->nothing_new(); }
bool Capturer::compares_file() const { return state_->unchanged_stop.has_value(); }
void Capturer::record_use() {
    if (state_->is_file_unchanged()) state_->unchanged_stop.reset();
}
bool Capturer::is_file_unchanged() { return state_->is_file_unchanged(); }
FileChange Capturer::check_file(bool in_use) { return state_->check_file(in_use); }
Lsn Capturer::captured() const { return state_->log.end().position.lsn; }

Lsn Capturer::committed() const {
    return Lsn{state_->control->committed_lsn.load(std::memory_order_acquire)};
}

bool Capturer::is_urgent() const {
    const State& state = *state_;
    return (!state.pin.held() && !state.wal_is_released) || state.others_checkpoint;
}

bool Capturer::needs_polling() const { return is_urgent() || state_->checkpoint_lock.held(); }

bool Capturer::commit_has_begun() {
    State& state = *state_;
    const std::optional<WalIndexHeader> now = read_wal_index_header(state.index);
    if (!now) return true;
    const uint32_t page_bytes = now->page_bytes != 0 ? now->page_bytes : state.known.page_bytes;
    const Result<WalFrameHeader> next = state.frames.read_header(now->max_frame + 1, page_bytes);
    return next.ok() && next->salt == now->salt;
}

bool Capturer::took_visible() const { return state_->caught_up; }

bool Capturer::took_all() const {
    const State& state = *state_;
    return state.caught_up &&
           state.control->prepare.word.load(std::memory_order_acquire) == state.prepare_seen;
}

// -- resuming

Status Capturer::State::resume() {
    std::optional<WalIndexHeader> now;
    for (int polls = 0; !now && polls < kUnsettledPollsMax; ++polls) {
        now = read_wal_index_header(index);
        if (!now) TANIST_TRY(checkpoints.touch());
    }
    if (!now) return Error{Errc::busy, handle.path() + ": the wal-index does not settle"};
    if (now->version != kWalIndexVersion) {
        return invalid(handle.path() + ": the wal-index has version " +
                       std::to_string(now->version) + ", this program knows " +
                       std::to_string(kWalIndexVersion));
    }
    if (const Status resumed = resume_from_records(*now); !resumed) {
        if (resumed.error().code != Errc::corrupt) return resumed;
        static_cast<void>(log.check(log.end().position.lsn, log.end().position.lsn));
        gap_due = "the log cannot be read where it ends: " + resumed.error().message;
    }
    TANIST_TRY(resume_from_change());
    file_checked_ns = file_clock_ns();
    see_file();
    // A program without the extension may have committed since a replay.
    const auto replayed_to = options.after_boot ? options.after_boot->replayed_to : std::nullopt;
    if (replayed_to || (options.database_is_at_log_end && log.end().position.lsn.value != 0)) {
        const RecordHeader here = TANIST_TRY(describe_database(replayed_to.value_or(*now)));
        known = {here.wal, here.page_bytes, !replayed_to};
        gap_due.clear();
    } else {
        TANIST_TRY(resume_from_clean_stop(*now));
    }
    TANIST_TRY(append_epoch_if_newer());
    Status captured = capture_until_caught_up();
    // Start even if the disk is full or a writer is busy: the pin keeps what the log does not have.
    if (!captured.ok() && captured.error().code != Errc::no_space &&
        captured.error().code != Errc::busy) {
        return captured;
    }
    TANIST_TRY(mark_change_when_quiet(boot_now()));
    TANIST_TRY(announce());
    if (replayed_to) TANIST_TRY(log.sync());
    record_empty_wal();
    return ok_status();
}

// Continues at the last record that says where it stood in this database's WAL.
Status Capturer::State::resume_from_records(const WalIndexHeader& now) {
    const std::optional<RecordHeader> last = log.last();
    if (!last) {
        gap_due = "the log begins here";
        return ok_status();
    }
    const std::unique_ptr<LogReader> reader = log.reader();
    settled = last->position();
    resume_prepared(*last);
    const Lsn not_visible = prepared ? last->lsn : last->subject;
    std::optional<RecordHeader> found = TANIST_TRY(visible_record(*reader, *last, not_visible));
    if (!found) {
        gap_due = "no record says where the log stood in the WAL";
        return ok_status();
    }
    const RecordHeader& record = *found;
    known = {record.wal, record.page_bytes, false};
    TANIST_TRY(resume_from_control(*reader, record.lsn, now));
    recall_written_pages(*reader, record.lsn);
    if (record.kind != RecordKind::commit) return ok_status();
    if (record.wal.checksum_a != 0 || record.wal.checksum_b != 0) return ok_status();
    // Logged before SQLite computed its checksum: the content must prove the place instead.
    if (record.lsn <= log.stat().first) return ok_status();
    const RecordHeader before = TANIST_TRY(reader->header_of(Lsn(record.lsn.value - 1)));
    std::optional<RecordHeader> earlier =
        TANIST_TRY(visible_record(*reader, before, before.subject));
    if (!earlier) return ok_status();
    const WalPoint& wal = earlier->wal;
    const bool same_wal = wal.salt1 == record.wal.salt1 && wal.salt2 == record.wal.salt2;
    unsummed = record;
    unsummed_first = same_wal ? wal.frame + 1 : 1;
    return ok_status();
}

// Applies what the control block knows of the time after `known_lsn`, the last record with a place.
Status Capturer::State::resume_from_control(LogReader& reader, Lsn known_lsn,
                                            const WalIndexHeader& now) {
    const CapturedPoint said = control.captured();
    const Lsn lsn = said.position.lsn;
    if (lsn < known_lsn || lsn > log.end().position.lsn) return ok_status();
    const RecordHeader record = TANIST_TRY(reader.header_of(lsn));
    // A power cut removed the end of the log, and another record has this LSN now.
    if (record.position() != said.position) return ok_status();
    ControlNotes notes = read_begun();
    notes.captured = {said.salt1, said.salt2, said.frame, said.change, 0, 0};
    if (prepared && prepared_first == 1) notes.held_first = prepared->wal;
    known = resume_point(known, notes, now);
    return ok_status();
}

ControlNotes Capturer::State::read_begun() const {
    const WalBegun begun = control.begun();
    const WalMoment& after = begun.after;
    ControlNotes notes;
    notes.begun = {begun.salt1, begun.salt2};
    notes.begun_after = {after.salt1, after.salt2, after.frame, after.change, 0, 0};
    return notes;
}

// The newest record, from `record` backwards, that says where the log stood in the WAL when
// everything up to it was visible. Nothing: the log does not reach back far enough.
Result<std::optional<RecordHeader>> Capturer::State::visible_record(LogReader& reader,
                                                                    RecordHeader record,
                                                                    Lsn not_visible) {
    const Lsn first = log.stat().first;
    while (!names_wal_point(record) || record.lsn == not_visible) {
        if (record.lsn <= first) return std::optional<RecordHeader>{};
        record = TANIST_TRY(reader.header_of(Lsn(record.lsn.value - 1)));
        if (prepared && settled.lsn == prepared->lsn) settled = record.position();
        if (record.kind == RecordKind::abort) not_visible = record.subject;
    }
    return std::optional<RecordHeader>{record};
}

Result<CleanStop> Capturer::State::describe_stop(const WalPoint& wal) {
    std::array<uint8_t, kDbHeaderBytes> start{};
    TANIST_TRY(handle.read_db(0, start));
    const FileStat stat = TANIST_TRY(stat_path(handle.path()));
    CleanStop stop;
    stop.log_end = log.end();
    stop.wal = wal;
    stop.page_bytes = known.page_bytes;
    stop.db_bytes = stat.bytes;
    stop.db_inode = stat.inode;
    stop.db_modified_ns = stat.modified_ns;
    stop.db_changed_ns = stat.changed_ns;
    stop.db_header_hash = hash64(start);
    return stop;
}

bool Capturer::State::is_file_unchanged() {
    if (!unchanged_stop) return true;
    Result<CleanStop> present = describe_stop(unchanged_stop->wal);
    return !present || *present == *unchanged_stop;
}

// Each connection counts its own restarts, so another one's TRUNCATE checkpoint does not show.
bool Capturer::State::wal_is_first() {
    uint8_t bytes[kWalHeaderBytes];
    Result<size_t> found = handle.read_wal(0, bytes);
    if (!found || *found < sizeof bytes) return false;
    const Result<WalHeader> header = decode_wal_header(bytes);
    return header && header->checkpoint_sequence == 0;
}

// If a clean stop's note belongs to this end of the log, `known` becomes the point to go on from.
Status Capturer::State::resume_from_clean_stop(const WalIndexHeader& now) {
    if (!gap_due.empty() || options.clean_stop_path.empty()) return ok_status();
    Result<Bytes> bytes = read_file(options.clean_stop_path, kCleanStopBytesMax);
    if (!bytes) return ok_status();
    const std::optional<CleanStop> stop = decode_clean_stop(*bytes);
    if (!stop || stop->log_end != log.end()) return ok_status();
    found_stop = stop;
    Result<CaptureDecision> decision = decide(now);
    // The engine died before it could empty the WAL, so the log has these commits.
    if (decision.ok() && decision->proved) return ok_status();
    // The last engine marked a new wal-index after the stop. The note's iChange is of the earlier
    // one, and would count commits that never happened.
    const bool marked_since = known.wal.frame == 0 && is_marked(known.wal.change) &&
                              now.change - known.wal.change <= now.max_frame &&
                              known.wal.change != stop->wal.change;
    known = {stop->wal, stop->page_bytes, false};
    decision = decide(now);
    const bool leads_on = decision.ok() && decision->action != CaptureDecision::Action::gap;
    if (leads_on && !marked_since && !options.after_boot) return ok_status();
    CleanStop present = TANIST_TRY(describe_stop(stop->wal));
    // Equal salts prove the WAL, but not the file. After a boot nothing else tells of a restore.
    if (leads_on && options.after_boot && present != *stop &&
        (present.db_inode != stop->db_inode || !TANIST_TRY(may_be_checkpointed({now.salt, 0, 0}))))
        gap_due = describe_change(*stop, present);
    if (leads_on && !marked_since) return ok_status();
    // fdatasync does not keep a file's times, so a power cut may hide a checkpoint. If the WAL was
    // truncated afterwards, the file system's journal has kept the times with that.
    const bool has_wal = TANIST_TRY(stat_if_there(handle.path() + "-wal")).bytes != 0;
    const bool may_be_restarted = options.after_boot && has_wal && !wal_is_first();
    if (present != *stop && decision.ok() && !leads_on) gap_due = describe_change(*stop, present);
    if (present != *stop || may_be_restarted) return ok_status();  // a gap; the next look logs it
    if (now.max_frame == 0 && !options.file_was_unchanged) unchanged_stop = *stop;
    // All commits after the stop are in the present WAL, from its first frame on. No WAL was
    // restarted since, because nothing was written back.
    known.wal = {now.salt.salt1, now.salt.salt2, 0, 0, 0, 0};
    known.wal.change = now.change;
    known.live = true;
    if (now.max_frame > 0) {
        TANIST_TRY(scan(1, now));
        known.wal.change = now.change - static_cast<uint32_t>(commits.size());
        rule_out_checkpoint(*stop);
    }
    return ok_status();
}

Status Capturer::State::append_epoch_if_newer() {
    const std::optional<RecordHeader> last = log.last();
    // A replica's log is empty after a delta sync.
    const bool newer = last ? options.epoch > last->epoch : gap_due.empty();
    if (!newer && !options.barrier) return ok_status();
    const Instant give_up = boot_now() + kGrantedWriterPatience;
    for (;;) {
        if (TANIST_TRY(end_prepared())) return append_epoch();
        if (boot_now() >= give_up) break;
        pause_for(kGrantedWriterPoll);
    }
    return Error{Errc::busy, handle.path() +
                                 ": a process stands still in the middle of a commit; let it go "
                                 "on, or end it"};
}

// Requires: no commit is held back.
Status Capturer::State::append_epoch() {
    forget_clean_stop();
    TANIST_TRY(log.begin(0));
    RecordHeader record = blank_record(RecordKind::epoch);
    if (gap_due.empty()) {
        record.wal = known.wal;
        record.page_bytes = known.page_bytes;
    }
    TANIST_TRY(log.finish(record));
    unpublished = true;
    return ok_status();
}

// -- looking

RawHeader Capturer::State::raw_header() const {
    RawHeader raw;
    const auto* words = static_cast<const volatile uint64_t*>(index);
    for (size_t i = 0; i < raw.size(); ++i) raw[i] = __atomic_load_n(words + i, __ATOMIC_RELAXED);
    return raw;
}

bool Capturer::State::nothing_new() const {
    return caught_up && raw_header() == seen &&
           control->prepare.word.load(std::memory_order_acquire) == prepare_seen;
}

void Capturer::State::publish_caught_up(Instant look_began) {
    control->index_inode.store(index_inode, std::memory_order_release);
    control->wal_inode.store(wal_inode, std::memory_order_release);
    control->caught_up_ns.store(look_began.ns, std::memory_order_release);
}

Result<CaptureProgress> Capturer::State::poll() {
    const Instant began = boot_now();
    const bool nothing = nothing_new();
    if (!nothing) TANIST_TRY(capture_once());
    if (caught_up) publish_caught_up(began);
    if (nothing && unreported.commits == 0 && !unreported.found_gap) return CaptureProgress{};
    return std::exchange(unreported, {});
}

Status Capturer::State::capture_once() {
    caught_up = false;
    const RawHeader raw = raw_header();
    const std::optional<WalIndexHeader> now = read_wal_index_header(index);
    if (!now) {
        if (++unsettled_polls < kUnsettledPollsMax) return ok_status();
        unsettled_polls = 0;
        return checkpoints.touch();
    }
    unsettled_polls = 0;
    // The first commit into an empty WAL must belong to the database that was left.
    if (now->max_frame > 0 && gap_due.empty() && !is_file_unchanged()) {
        gap_due = "the database file was replaced";
    }
    Status captured = ok_status();
    if (!gap_due.empty()) {
        captured = append_gap(*now, std::string(gap_due));
    } else {
        Result<bool> done = capture_up_to(*now);
        if (!done) captured = std::move(done).error();
        caught_up = done.ok() && *done && gap_due.empty();
    }
    if (captured.ok() && gap_due.empty()) captured = maintain_prepare();
    // Records that were finished before an error are published too: their commits happened.
    Status announced_all = announce();
    log_is_full = (!captured && captured.error().code == Errc::no_space) ||
                  (!announced_all && announced_all.error().code == Errc::no_space);
    if (caught_up && announced_all.ok()) {
        seen = raw;
    } else {
        caught_up = false;
    }
    if (!captured) return captured;
    return announced_all;
}

Status Capturer::State::capture_until_caught_up() {
    for (int polls = 0; polls < kUnsettledPollsMax; ++polls) {
        const Instant began = boot_now();
        if (!nothing_new()) TANIST_TRY(capture_once());
        // A steady writer may commit during every look.
        if (nothing_new() || (caught_up && raw_header() != seen)) {
            publish_caught_up(began);
            return ok_status();
        }
    }
    return Error{Errc::busy, handle.path() + ": the wal-index does not settle"};
}

// Publishes finished records, then tells the extension how far capture is.
Status Capturer::State::announce() {
    if (unpublished) {
        TANIST_TRY(log.publish());
        unpublished = false;
        forget_clean_stop();
    }
    if (!prepared) settled = log.end().position;
    control->committed_lsn.store(settled.lsn.value, std::memory_order_release);
    // Settle the slot after storing committed_lsn. A process that sees the slot settled then knows
    // that a refused commit is taken back up to that LSN.
    if (settle_due) settle_slot();
    CapturedPoint point;
    point.salt1 = known.wal.salt1;
    point.salt2 = known.wal.salt2;
    point.frame = known.wal.frame;
    point.change = known.wal.change;
    point.position = settled;
    const bool same = point.salt1 == announced.salt1 && point.salt2 == announced.salt2 &&
                      point.frame == announced.frame && point.change == announced.change &&
                      point.position == announced.position;
    if (same) return ok_status();
    control.set_captured(point);
    wake_if_no_ack_is_needed(control);
    announced = point;
    return ok_status();
}

}  // namespace tanist
