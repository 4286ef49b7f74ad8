#include "replicator/shm/control_block.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "replicator/base/text/shorten.h"
#include "replicator/os/death_notice.h"
#include "replicator/os/event.h"
#include "replicator/shm/sequence_word.h"

namespace tanist {
namespace {

constexpr Nanos kThreadSilent = std::chrono::seconds(3);

void put_sentence(TextField field, const std::string& sentence) {
    put_text(field, shorten(sentence, field.size() - 1));
}

// Stores before this call (SQLite's commit, in its shared memory) become visible before loads after
// it (wake_mode). The engine does the same in the opposite order.
void store_load_barrier(std::atomic<uint32_t>& word) {
#if defined(__SANITIZE_THREAD__)
    word.fetch_add(0, std::memory_order_seq_cst);
#else
    (void)word;
    std::atomic_thread_fence(std::memory_order_seq_cst);
#endif
}

constexpr size_t kLateHere = limits::kMembersMax;
constexpr uint64_t kFilterBytes = 1u << 20;

uint64_t late_names_at(size_t index) {
    return kControlBytes + index * LateFiles::kNamesMax * sizeof(LateFiles::Hash);
}

// An earlier version stores 8 bytes a name, under the plain hash. If either version believed the
// other's list, it would miss late names.
uint64_t checksum_of_late(ByteView names) { return ~hash64(names); }

// If the names cannot be written, the entry says nothing. Commits then wait for all databases.
void write_late(ControlBlock& block, File& file, size_t index, const LateFiles& late) {
    ControlLateFiles& entry = block.late[index];
    if (late.names.empty() && get(entry.count) == 0) return;
    const ByteView names(reinterpret_cast<const uint8_t*>(late.names.data()),
                         late.names.size() * sizeof(LateFiles::Hash));
    const uint64_t hash = checksum_of_late(names);
    const bool is_stored =
        hash == get(entry.names_hash) ||
        (late.names.size() <= LateFiles::kNamesMax && file.write_at(late_names_at(index), names));
    SequenceWriter writer(entry.sequence);
    put(entry.count, static_cast<uint32_t>(is_stored ? late.names.size() : 0));
    put(entry.others, late.others.value);
    put(entry.names_hash, is_stored ? hash : 0);
}

LateFiles read_late(const ControlBlock& block, const File& file, size_t index) {
    const ControlLateFiles& entry = block.late[index];
    LateFiles late;
    uint64_t hash = 0;
    const auto read = [&] {
        late.others = Lsn(get(entry.others));
        late.names.resize(std::min<size_t>(get(entry.count), LateFiles::kNamesMax));
        hash = get(entry.names_hash);
    };
    if (!read_consistently(entry.sequence, read) || late.names.empty()) return {};
    const MutableBytes names(reinterpret_cast<uint8_t*>(late.names.data()),
                             late.names.size() * sizeof(LateFiles::Hash));
    const bool is_whole =
        file.read_exactly_at(late_names_at(index), names) && checksum_of_late(names) == hash;
    return is_whole ? late : LateFiles();
}

// Each mark is a whole byte, so writers need no lock.
std::array<uint64_t, 4> marks_of_wal(uint64_t generation) {
    std::array<uint64_t, 4> offsets;
    for (uint64_t& offset : offsets) {
        generation = hash64(std::bit_cast<std::array<uint8_t, sizeof generation>>(generation));
        offset = late_names_at(kLateHere + 1) + generation % kFilterBytes;
    }
    return offsets;
}

// The file outlasts a boot, and a read may meet a write. So an entry proves itself by a checksum.
struct KeptAnswer {
    Lsn lsn;
    Instant given;
    uint64_t checksum = 0;
};
using KeptAnswerBytes = std::array<uint8_t, sizeof(KeptAnswer)>;

uint64_t kept_answer_at(uint32_t ticket) {
    constexpr uint32_t kKeptAnswers = 16384;
    return late_names_at(kLateHere + 1) + kFilterBytes + ticket % kKeptAnswers * sizeof(KeptAnswer);
}

uint64_t checksum_of_answer(const ControlBlock& block, uint32_t ticket, const KeptAnswer& answer) {
    Bytes bytes(std::begin(block.boot), std::end(block.boot));
    ByteWriter(bytes).fields(ticket, answer.lsn, answer.given.ns);
    return hash64(bytes);
}

// ControlAck::compared has these fields, and a hash of the endpoint in its upper half.
constexpr uint64_t kWasCompared = 1u << 31;
constexpr uint64_t kIsUntold = 1u << 30;
constexpr uint64_t kDifferingPagesMax = kIsUntold - 1;

uint64_t hash_of_endpoint(const std::string& endpoint) { return hash64(view_of(endpoint)) >> 32; }

}  // namespace

Status Control::keep_answer(uint32_t ticket, Lsn lsn) const {
    KeptAnswer answer{lsn, boot_now()};
    answer.checksum = checksum_of_answer(*block_, ticket, answer);
    TANIST_TRY(check_size_limit(kept_answer_at(ticket) + sizeof answer));
    return file_.write_at(kept_answer_at(ticket), std::bit_cast<KeptAnswerBytes>(answer));
}

std::optional<Lsn> Control::kept_answer(uint32_t ticket, Instant asked) const {
    KeptAnswerBytes bytes = {};
    if (!file_.read_at(kept_answer_at(ticket), bytes)) return {};
    const auto answer = std::bit_cast<KeptAnswer>(bytes);
    if (answer.given < asked || answer.checksum != checksum_of_answer(*block_, ticket, answer))
        return {};
    return answer.lsn;
}

// Only a group has late names, and it keeps no sample. So both use one range.
Status Control::keep_file_sample(const FileSampleBytes& bytes) const {
    TANIST_TRY(check_size_limit(late_names_at(0) + bytes.size()));
    return file_.write_at(late_names_at(0), bytes);
}

Result<Control::FileSampleBytes> Control::kept_file_sample() const {
    FileSampleBytes bytes = {};
    TANIST_TRY(file_.read_at(late_names_at(0), bytes));
    return bytes;
}

Status Control::keep_displaced_wal(uint64_t generation) const {
    constexpr uint8_t kMark[] = {1};
    for (const uint64_t offset : marks_of_wal(generation)) {
        TANIST_TRY(check_size_limit(offset + sizeof kMark));
        TANIST_TRY(file_.write_at(offset, kMark));
    }
    return ok_status();
}

bool Control::may_be_displaced_wal(uint64_t generation) const {
    return std::ranges::all_of(marks_of_wal(generation), [this](uint64_t offset) {
        uint8_t mark[1] = {};
        return !file_.read_at(offset, mark) || mark[0] != 0;
    });
}

CapturedPoint Control::captured() const {
    CapturedPoint point;
    const bool whole = read_consistently(block_->captured_sequence, [&] {
        point.salt1 = get(block_->captured_salt1);
        point.salt2 = get(block_->captured_salt2);
        point.frame = get(block_->captured_frame);
        point.change = get(block_->captured_change);
        point.position = {Epoch{get(block_->captured_epoch)}, Lsn{get(block_->captured_lsn)}};
    });
    return whole ? point : CapturedPoint{};
}

void Control::set_captured(const CapturedPoint& point) {
    {
        SequenceWriter writer(block_->captured_sequence);
        put(block_->captured_salt1, point.salt1);
        put(block_->captured_salt2, point.salt2);
        put(block_->captured_frame, point.frame);
        put(block_->captured_change, point.change);
        put(block_->captured_epoch, point.position.epoch.value);
        put(block_->captured_lsn, point.position.lsn.value);
    }
    block_->captured_tick.fetch_add(1, std::memory_order_seq_cst);
    if (block_->captured_waiters.load(std::memory_order_seq_cst) != 0) {
        futex_wake_all(&block_->captured_tick);
    }
}

void Control::set_begun(const WalBegun& begun) const {
    SequenceWriter writer(block_->begun_sequence);
    put(block_->begun_salt1, begun.salt1);
    put(block_->begun_salt2, begun.salt2);
    put(block_->begun_after_salt1, begun.after.salt1);
    put(block_->begun_after_salt2, begun.after.salt2);
    put(block_->begun_after_frame, begun.after.frame);
    put(block_->begun_after_change, begun.after.change);
}

WalBegun Control::begun() const {
    WalBegun begun;
    const bool whole = read_consistently(block_->begun_sequence, [&] {
        begun.salt1 = get(block_->begun_salt1);
        begun.salt2 = get(block_->begun_salt2);
        begun.after.salt1 = get(block_->begun_after_salt1);
        begun.after.salt2 = get(block_->begun_after_salt2);
        begun.after.frame = get(block_->begun_after_frame);
        begun.after.change = get(block_->begun_after_change);
    });
    return whole ? begun : WalBegun{};
}

void Control::wait_captured(uint32_t seen_tick, Nanos timeout) const {
    // A waiter killed here leaves the count too high. That only costs needless wake-ups.
    block_->captured_waiters.fetch_add(1, std::memory_order_seq_cst);
    futex_wait(&block_->captured_tick, seen_tick, timeout);
    block_->captured_waiters.fetch_sub(1, std::memory_order_seq_cst);
}

void Control::bump_acks(bool durable) const {
    block_->ack_tick.fetch_add(1, std::memory_order_seq_cst);
    const auto& waiters = durable ? block_->ack_waiters : block_->eager_waiters;
    if (waiters.load(std::memory_order_seq_cst) != 0) futex_wake_bits(&block_->ack_tick, kAckBit);
}

// A held-back commit that no replica has yet would only sleep again, and the replica's answer wakes
// it. The tick orders the two: the later one sees the other's LSN.
void Control::bump_local_sync() const {
    block_->ack_tick.fetch_add(1, std::memory_order_seq_cst);
    const ControlPrepare& slot = block_->prepare;
    const uint32_t word = slot.word.load();
    if (block_->ack_waiters.load() == 0) return;
    if (phase_of(word) != PreparePhase::posted || slot.logged_word.load() != word ||
        acks().durable_somewhere() >= Lsn(slot.lsn.load()) || block_->confirmations.load() == 1)
        futex_wake_bits(&block_->ack_tick, kLocalSyncBit);
}

bool Control::await_local_sync(Lsn lsn, Nanos patience, Nanos poll_every) const {
    block_->local_sync_asked.fetch_add(1, std::memory_order_seq_cst);
    for (const Instant give_up = boot_now() + patience;;) {
        const uint32_t tick = block_->ack_tick.load();
        if (Lsn(block_->durable_lsn.load()) >= lsn) return true;
        if (boot_now() >= give_up) return false;
        wake_engine(true);
        wait_acks(tick, poll_every, true);
    }
}

void Control::wait_acks(uint32_t seen_tick, Nanos timeout, bool for_durable, uint32_t bits) const {
    // A waiter killed here leaves the counts too high, as in wait_captured().
    const uint32_t eager = for_durable ? 0 : 1;
    block_->ack_waiters.fetch_add(1, std::memory_order_seq_cst);
    block_->eager_waiters.fetch_add(eager, std::memory_order_seq_cst);
    bits == 0 ? futex_wait(&block_->ack_tick, seen_tick, timeout)
              : futex_wait_bits(&block_->ack_tick, seen_tick, timeout, bits);
    block_->eager_waiters.fetch_sub(eager, std::memory_order_seq_cst);
    block_->ack_waiters.fetch_sub(1, std::memory_order_seq_cst);
}

void Control::set_shown(Lsn all, const LateFiles& late) {
    write_late(*block_, file_, kLateHere, late);
    put(block_->group.shown_lsn, all.value);
}

Lsn Control::shown_by(std::string_view name) const {
    return read_late(*block_, file_, kLateHere).shown_by(name, Lsn(get(block_->group.shown_lsn)));
}

void Control::set_ack(size_t index, const AckPoint& point, const LateFiles& late) {
    write_late(*block_, file_, index, late);
    ControlAck& entry = block_->ack[index];
    put(entry.received_lsn, point.received.value);
    put(entry.durable_lsn, point.durable.value);
    put(entry.applied_lsn, point.applied.value);
}

AckPoints Control::acks(std::string_view name) const {
    AckPoints points;
    points.count = std::min<uint32_t>(get(block_->acks), limits::kMembersMax);
    for (uint32_t i = 0; i < points.count; ++i) {
        const ControlAck& entry = block_->ack[i];
        points.point[i] = {Lsn{get(entry.received_lsn)}, Lsn{get(entry.durable_lsn)},
                           Lsn{get(entry.applied_lsn)}};
        Lsn& applied = points.point[i].applied;
        if (!name.empty()) applied = read_late(*block_, file_, i).shown_by(name, applied);
    }
    return points;
}

Lsn AckPoints::durable_somewhere() const {
    Lsn safest;
    for (const AckPoint& ack : all()) safest = std::max(safest, ack.durable);
    return safest;
}

// The sum of two terms: records of the log that no replica has, and commits that the log lacks.
Nanos Control::ship_stall(Instant now) const {
    const Instant beat{get(block_->ship_beat_ns)};
    const bool runs = beat.ns != 0 && get(block_->ship_pid) == get(block_->engine_pid);
    return runs && now - beat >= kThreadSilent ? now - beat : Nanos(0);
}

bool Control::has_working_packer(Instant now) const {
    const Instant beat{get(block_->group.beat_ns)};
    return beat.ns != 0 && now - beat < kThreadSilent && has_running_engine() &&
           get(block_->problem_topic) != Topic::capture;
}

bool Control::has_running_engine() const {
    return block_->engine_state.load() == static_cast<uint32_t>(EngineState::running) &&
           engine_sign(*block_) != EngineSign::gone;
}

bool Control::counts_uncaptured() const {
    const int64_t since_ns = get(block_->uncaptured.since_ns),
                  packed_ns = get(block_->group.beat_ns);
    // The capture of a pack goes on while its packer hangs.
    if (since_ns > get(block_->caught_up_ns) || (packed_ns != 0 && since_ns > packed_ns))
        return true;
    const Lsn gap(get(block_->uncaptured_gap_lsn));
    return gap > Lsn(get(block_->safe_lsn)) && gap > acks().durable_somewhere();
}

AtRisk Control::at_risk(const std::optional<VisibleWal>& wal, Instant now) const {
    AtRisk risk;
    const auto add = [&](uint64_t commits, uint64_t bytes, int64_t since_ns) {
        risk.commits += commits;
        risk.bytes += bytes;
        if (since_ns != 0) risk.age = std::max(risk.age, now - Instant{since_ns});
    };
    const CapturedPoint point = captured();
    const Lsn safest = std::max(acks().durable_somewhere(), Lsn(get(block_->safe_lsn)));
    if (point.position.lsn > safest) {
        add(point.position.lsn.value - safest.value, get(block_->unsafe_bytes),
            get(block_->unsafe_since_ns));
        risk.age = std::max(risk.age, ship_stall(now));  // that thread sets unsafe_since_ns
    }
    // The extension and the WAL each know a part of the commits that the log lacks.
    uint64_t commits = 0, bytes = 0;
    const ControlUncaptured& counted = block_->uncaptured;
    if (counts_uncaptured() && !has_working_packer(now)) {
        commits = get(counted.commits);
        bytes = get(counted.bytes);
        add(0, 0, get(counted.since_ns));
    }
    const ControlGroup& group = block_->group;
    if (!wal) {
        add(commits, bytes, 0);
        // A database of a group that the pack lacks counts as one commit.
        if (const int64_t since_ns = get(group.pending_since_ns))
            add(get(group.pending), get(block_->unpacked_bytes), since_ns);
        return risk;
    }
    // A pending database of a group must not delay the writers of the others.
    const WalMoment& end = wal->end;
    const bool same_wal = end.salt1 == point.salt1 && end.salt2 == point.salt2;
    const bool is_recovered = same_wal && end.frame == point.frame;
    if (!wal->in_group && end.change != point.change && !is_recovered) {
        // A new wal-index counts from 0, until the engine marks it.
        constexpr uint32_t kJump = 1u << 30;
        const uint32_t since = std::min(end.change - point.change, std::max(end.change, 1u));
        const uint32_t frames = end.frame - (same_wal ? std::min(point.frame, end.frame) : 0);
        if (risk.age.count() == 0 && !wal->engine_answers && end.frame != 0)
            add(0, 0, get(block_->engine_beat_ns));
        commits = std::max<uint64_t>(commits, since < kJump ? since : 1);
        bytes = std::max(bytes, uint64_t{frames} * wal->page_bytes);
    }
    add(commits, bytes, 0);
    return risk;
}

void Control::forget_risk() {
    put(block_->uncaptured_gap_lsn, uint64_t{0});
    put(block_->safe_lsn, uint64_t{0});
    put(block_->unsafe_bytes, uint64_t{0});
    put(block_->unsafe_since_ns, int64_t{0});
}

void Control::set_commit_lsn(const WalMoment& moment, Lsn lsn) {
    ControlCommitLsn& entry = block_->commit_lsn[moment.change % kCommitLsns];
    SequenceWriter writer(entry.sequence);
    put(entry.change, moment.change);
    put(entry.salt1, moment.salt1);
    put(entry.salt2, moment.salt2);
    put(entry.frame, moment.frame);
    put(entry.lsn, lsn.value);
}

std::optional<Lsn> Control::find_commit_lsn(const WalMoment& moment) const {
    const ControlCommitLsn& entry = block_->commit_lsn[moment.change % kCommitLsns];
    WalMoment found;
    Lsn lsn;
    const bool whole = read_consistently(entry.sequence, [&] {
        found = {get(entry.change), get(entry.salt1), get(entry.salt2), get(entry.frame)};
        lsn = Lsn{get(entry.lsn)};
    });
    if (!whole || lsn.value == 0 || found != moment) return std::nullopt;
    return lsn;
}

bool Control::wake_engine(bool urgent) const {
    store_load_barrier(block_->wake_mode);
    uint32_t mode = block_->wake_mode.load(std::memory_order_seq_cst);
    if (!urgent) {
        const auto asleep = static_cast<uint32_t>(WakeMode::asleep);
        if (mode != asleep) return true;
        // Of many concurrent commits, one wakes the engine.
        if (!block_->wake_mode.compare_exchange_strong(mode,
                                                       static_cast<uint32_t>(WakeMode::awake))) {
            return true;
        }
    } else {
        block_->wake_mode.store(static_cast<uint32_t>(WakeMode::awake), std::memory_order_seq_cst);
    }
    block_->wake_word.fetch_add(1, std::memory_order_seq_cst);
    return futex_wake_all(&block_->wake_word) > 0;
}

// Either the committer sees the engine's `complete_at`, or the engine sees the committer's count.
bool Control::count_waiting() const {
    block_->gather.commits.fetch_add(1, std::memory_order_seq_cst);
    if (batch_is_complete()) return true;
    const Instant shipped{block_->gather.shipped_ns.load(std::memory_order_relaxed)};
    return boot_now() - shipped > kGatherLongest;
}

void Control::set_gather(uint32_t complete_at) const {
    block_->gather.complete_at.store(complete_at, std::memory_order_seq_cst);
}

bool Control::batch_is_complete() const {
    const uint32_t commits = block_->gather.commits.load(std::memory_order_seq_cst);
    const uint32_t at = block_->gather.complete_at.load(std::memory_order_seq_cst);
    return static_cast<int32_t>(commits - at) >= 0;
}

void Control::set_commit_rule(const CommitPolicy& policy, const LagBound& max_lag) const {
    block_->max_lag.store(pack(max_lag), std::memory_order_relaxed);
    if (block_->commit_policy.exchange(pack(policy)) != pack(policy)) block_->degraded.store(0);
    block_->rules_published.fetch_add(1, std::memory_order_release);
}

void Control::set_failover(const std::string& json) {
    write_text(block_->failover_sequence, block_->failover, json);
}

std::string Control::problem() const {
    return read_text(block_->problem_sequence, block_->problem);
}
std::string Control::notice() const { return read_text(block_->notice_sequence, block_->notice); }
std::string Control::failover() const {
    return read_text(block_->failover_sequence, block_->failover);
}

void Control::set_archive(ArchiveKind kind, const std::optional<ArchiveReport>& report) {
    ControlArchive& slot = block_->archive[static_cast<size_t>(kind)];
    SequenceWriter writer(slot.sequence);
    put(slot.active, uint32_t{report.has_value()});
    if (!report) return;
    put(slot.through, report->through.value);
    put(slot.base, report->base.value);
    put(slot.files, report->files);
    put(slot.failures, report->failures);
    put(slot.lost, report->lost);
    put(slot.due_ns, report->due.ns);
    put(slot.settings, report->settings);
    put_sentence(slot.failing, report->failing);
}

std::optional<ArchiveReport> Control::archive(ArchiveKind kind) const {
    const ControlArchive& slot = block_->archive[static_cast<size_t>(kind)];
    if (get(slot.active) == 0) return {};
    ArchiveReport report;
    const bool whole = read_patiently(slot.sequence, kWriterRunsWithin, [&] {
        report = {Lsn(get(slot.through)),    Lsn(get(slot.base)), get(slot.files),
                  get(slot.failures),        get(slot.lost),      get_text(slot.failing),
                  Instant{get(slot.due_ns)}, get(slot.settings)};
    });
    return whole ? report : ArchiveReport();
}

void Control::set_unkept_result(const ComparisonResult& result) {
    ControlUnkeptResult& slot = block_->unkept_result;
    const size_t count = std::min(result.replicas.size(), limits::kMembersMax);
    SequenceWriter writer(slot.sequence);
    put(slot.replicas, static_cast<uint32_t>(count));
    put(slot.unix_ns, result.unix_ns);
    put(slot.file_ns, result.file_ns);
    put(slot.epoch, result.at.epoch.value);
    put(slot.lsn, result.at.lsn.value);
    for (size_t i = 0; i < count; ++i) {
        const ComparisonResult::Replica& one = result.replicas[i];
        put(block_->ack[i].compared, hash_of_endpoint(one.endpoint) << 32 |
                                         one.compared * kWasCompared | one.untold * kIsUntold |
                                         std::min(one.differing_pages, kDifferingPagesMax));
    }
}

std::optional<ComparisonResult> Control::unkept_result() const {
    const ControlUnkeptResult& slot = block_->unkept_result;
    if (get(slot.replicas) == 0) return {};
    ComparisonResult result;
    std::vector<uint64_t> words;
    const bool whole = read_patiently(slot.sequence, kWriterRunsWithin, [&] {
        const Position at{Epoch(get(slot.epoch)), Lsn(get(slot.lsn))};
        result = {get(slot.unix_ns), get(slot.file_ns), at, {}};
        words.resize(std::min<size_t>(get(slot.replicas), limits::kMembersMax));
        for (size_t i = 0; i < words.size(); ++i) words[i] = get(block_->ack[i].compared);
    });
    if (!whole || words.empty()) return {};
    for (size_t i = 0; i < std::min<size_t>(get(block_->peers), limits::kMembersMax); ++i) {
        const std::string endpoint = peer(i).endpoint;
        const auto word = std::ranges::find(words, hash_of_endpoint(endpoint),
                                            [](uint64_t one) { return one >> 32; });
        if (word == words.end()) continue;
        result.replicas.push_back({.endpoint = endpoint,
                                   .differing_pages = *word & kDifferingPagesMax,
                                   .compared = (*word & kWasCompared) != 0,
                                   .untold = (*word & kIsUntold) != 0});
    }
    return result;
}

void forget_lease(const Control& control) {
    control->lease_deadline_ns.store(0);
    control->writers_wait.store(0);
    control->confirmations.store(0);
}

LeaseGate lease_gate(const ControlBlock& block, Instant now) {
    const int64_t deadline_ns = block.lease_deadline_ns.load(std::memory_order_acquire);
    if (deadline_ns == 0) return LeaseGate::open;
    if (block.writers_wait.load(std::memory_order_acquire) != 0) return LeaseGate::wait;
    if (now.ns < deadline_ns) return LeaseGate::open;
    return now < Instant{deadline_ns} + kWithoutLeaseBusy ? LeaseGate::wait : LeaseGate::closed;
}

// A draining engine first sets the state and then looks at the WAL a last time. So either that look
// captures a visible commit, or its committer reads the new state.
EngineSign engine_sign(const ControlBlock& block) {
    const auto state = static_cast<EngineState>(block.engine_state.load(std::memory_order_seq_cst));
    if (state != EngineState::starting && state != EngineState::running) return EngineSign::gone;
    switch (life_sign(block.engine_life.load(std::memory_order_seq_cst))) {
        case LifeSign::died:
            return EngineSign::gone;
        case LifeSign::lives:
            return EngineSign::at_work;
        case LifeSign::none:
            break;
    }
    return EngineSign::unknown;
}

void Control::set_peer(size_t index, const PeerReport& report) {
    ControlPeer& entry = block_->peer[index];
    SequenceWriter writer(entry.sequence);
    put(entry.state, static_cast<uint32_t>(report.state));
    put(entry.received_lsn, report.received.value);
    put(entry.durable_lsn, report.durable.value);
    put(entry.applied_lsn, report.applied.value);
    put(entry.lag_bytes, report.lag_bytes);
    put(entry.lag_ns, report.lag_ns);
    put(entry.heard_ns, report.heard_ns);
    put(entry.sync_done_bytes, report.sync_done_bytes);
    put(entry.sync_total_bytes, report.sync_total_bytes);
    put_text(entry.endpoint, report.endpoint);
    put_sentence(entry.reason, report.reason);
    put(block_->peer_is_held[index], uint8_t{report.held});
}

PeerReport Control::peer(size_t index, Nanos patience) const {
    const ControlPeer& entry = block_->peer[index];
    PeerReport report;
    const bool whole = read_patiently(entry.sequence, patience, [&] {
        report.state = static_cast<PeerState>(get(entry.state));
        report.received = Lsn{get(entry.received_lsn)};
        report.durable = Lsn{get(entry.durable_lsn)};
        report.applied = Lsn{get(entry.applied_lsn)};
        report.lag_bytes = get(entry.lag_bytes);
        report.lag_ns = get(entry.lag_ns);
        report.heard_ns = get(entry.heard_ns);
        report.sync_done_bytes = get(entry.sync_done_bytes);
        report.sync_total_bytes = get(entry.sync_total_bytes);
        report.endpoint = get_text(entry.endpoint);
        report.reason = get_text(entry.reason);
        report.held = get(block_->peer_is_held[index]) != 0;
    });
    return whole ? report : PeerReport{};
}

std::optional<PeerReport> Control::peer_at(const std::string& endpoint, Nanos patience) const {
    for (size_t i = 0; i < block_->peers.load() && i < limits::kMembersMax; ++i) {
        PeerReport report = peer(i, patience);
        if (report.endpoint == endpoint) return report;
    }
    return std::nullopt;
}

}  // namespace tanist
