// Held-back commits: logs them before they are visible, and records how they ended.
#include <utility>

#include "replicator/base/hash.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/primary/capture/engine_writes.h"
#include "replicator/shm/prepare_slot.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {

namespace {

// The writer of a held-back commit holds WRITE, so the engine tries for this lock only rarely.
constexpr Nanos kResolveEvery = 20ms;

uint32_t get(const std::atomic<uint32_t>& field) { return field.load(std::memory_order_relaxed); }

}  // namespace

// The slot that an earlier engine has left may describe the log's last record. A writer changes the
// description only after that commit was published or settled, so the word is read first.
void Capturer::State::resume_prepared(const RecordHeader& last) {
    const ControlPrepare& slot = control->prepare;
    const uint32_t word = slot.word.load();
    if (phase_of(word) == PreparePhase::settled || phase_of(word) == PreparePhase::published)
        return;
    prepared_word = word;
    prepared_first = slot.first_frame.load();
    if (last.kind == RecordKind::commit && last.wal.salt1 == get(slot.salt1) &&
        last.wal.salt2 == get(slot.salt2) && last.wal.frame == get(slot.last_frame) &&
        last.wal.change == get(slot.change) && last.db_pages == get(slot.db_pages))
        prepared = last;
}

PreparePhase Capturer::State::prepared_phase() const {
    return phase_of_attempt(prepared_word, control->prepare.word.load(std::memory_order_acquire));
}

// Follows the slot's phase after each look that met no error.
Status Capturer::State::maintain_prepare() {
    ControlPrepare& slot = control->prepare;
    const uint32_t word = slot.word.load(std::memory_order_acquire);
    prepare_seen = word;
    if (prepared && phase_of_attempt(prepared_word, word) == PreparePhase::published) {
        prepare_seen = word + kPrepareAttempt;  // the next look finds the commit in the wal-index
        return ok_status();
    }
    switch (phase_of(word)) {
        case PreparePhase::settled:
            // The control block was created anew. The old one's state of this commit is lost.
            if (prepared) TANIST_TRY(abort_prepared());
            return ok_status();
        case PreparePhase::posted:
            // Until the commit is logged, every look tries again.
            if (!prepared) prepare_seen = word + kPrepareAttempt;
            if (!caught_up) return ok_status();
            if (!prepared) {
                TANIST_TRY(append_prepared(word));
                if (prepared) prepare_seen = word;
            } else if (slot.logged_word.load(std::memory_order_relaxed) != word) {
                // An earlier engine logged this commit.
                slot.lsn.store(prepared->lsn.value, std::memory_order_relaxed);
                slot.logged_word.store(word, std::memory_order_release);
                control.bump_acks(true);
            }
            return ok_status();
        case PreparePhase::granted:
            return ok_status();
        case PreparePhase::published:
            settle_due = word;
            return ok_status();
        case PreparePhase::refused:
            return settle_refused(word);
    }
    return ok_status();
}

// A refused commit has no place in the WAL. But retention may leave only one segment, and a start
// needs such a place (recovery/local_log.h). So a segment that begins here gets an EPOCH record.
Status Capturer::State::settle_refused(uint32_t word) {
    const Lsn refused = prepared ? prepared->lsn : Lsn(UINT64_MAX);
    TANIST_TRY(abort_prepared());
    settle_due = word;
    return log.last_segment_first() >= refused ? append_epoch() : ok_status();
}

// The writer waits under WRITE, so frames and wal-index do not change while the word says posted.
Status Capturer::State::append_prepared(uint32_t word) {
    ControlPrepare& slot = control->prepare;
    const uint32_t first = get(slot.first_frame);
    const uint32_t last = get(slot.last_frame);
    WalIndexHeader frames_end;
    frames_end.page_bytes = get(slot.page_bytes);
    frames_end.max_frame = last;
    // If these frames do not follow the log's place, the writer gives up by itself.
    if (known.wal.frame + 1 != first || last < first || frames_end.page_bytes == 0) {
        return ok_status();
    }
    frames.forget();
    Status scanned = scan(first, frames_end);
    if (!scanned && scanned.error().code == Errc::busy) return ok_status();
    TANIST_TRY(std::move(scanned));
    pgnos.back() = get(slot.pgno);
    RecordHeader record = blank_record(RecordKind::commit);
    record.page_bytes = frames_end.page_bytes;
    record.db_pages = get(slot.db_pages);
    select_pages(first, pgnos.data(), pgnos.size(), record.db_pages, pages);
    record.page_count = static_cast<uint32_t>(pages.size());
    record.wal = {get(slot.salt1),  get(slot.salt2),      last,
                  get(slot.change), get(slot.checksum_a), get(slot.checksum_b)};
    // This includes a record that is not published yet.
    const std::optional<RecordHeader> last_before = log.last();
    Result<bool> appended = append_pages(record, [&]() -> Result<bool> {
        return slot.word.load(std::memory_order_acquire) == word;
    });
    if (!appended) return std::move(appended).error();
    if (!*appended) return ok_status();
    settled = last_before ? last_before->position() : log.end().position;
    prepared = log.last();
    prepared_word = word;
    prepared_first = first;
    slot.lsn.store(prepared->lsn.value, std::memory_order_relaxed);
    slot.logged_word.store(word, std::memory_order_release);
    wake_if_no_ack_is_needed(control);
    return ok_status();
}

Result<bool> Capturer::State::adopt_prepared(uint32_t first, const CommitMark& mark,
                                             uint32_t change, const WalIndexHeader& now) {
    Result<bool> same = is_prepared(first, mark, now);
    if (!same) return same;
    if (!*same) {
        TANIST_TRY(abort_prepared());
        return false;
    }
    record_visible(mark, change, now);
    return true;
}

// The log has the pages already, so only the last frame's checksum is read.
Result<bool> Capturer::State::take_published(const WalIndexHeader& now) {
    const Result<WalFrameHeader> last = frames.read_header(now.max_frame, now.page_bytes);
    if (!last) return last.error().code == Errc::busy ? Result<bool>(false) : last.error();
    if (!TANIST_TRY(still_there(now))) return false;
    record_visible({now.max_frame, last->db_pages, last->checksum}, now.change, now);
    return true;
}

void Capturer::State::record_visible(const CommitMark& mark, uint32_t change,
                                     const WalIndexHeader& now) {
    const WalPoint wal = {now.salt.salt1, now.salt.salt2,  mark.last_frame,
                          change,         mark.checksum.a, mark.checksum.b};
    captured_commit(wal, prepared->lsn);
    prepared.reset();
    settle_due = prepared_word;
}

// The phase `published`, set under WRITE, is proof. Without it, a process that does not know the
// slot may have written other frames in the same place.
bool Capturer::State::is_published(uint32_t first, uint32_t last) const {
    return prepared && prepared_phase() == PreparePhase::published && first == prepared_first &&
           last == prepared->wal.frame;
}

Result<bool> Capturer::State::is_prepared(uint32_t first, const CommitMark& mark,
                                          const WalIndexHeader& now) {
    if (is_published(first, mark.last_frame)) return true;
    if (mark.db_pages != prepared->db_pages || now.page_bytes != prepared->page_bytes) return false;
    return has_content(*prepared, first, mark.last_frame);
}

// Requires: the range of the last scan() includes these frames.
Result<bool> Capturer::State::has_content(const RecordHeader& record, uint32_t first,
                                          uint32_t last) {
    select_pages(first, pgnos.data() + (first - scan_first), last - first + 1, record.db_pages,
                 pages);
    if (pages.size() != record.page_count) return false;
    Hasher128 hasher;
    TANIST_TRY(write_pages(record.page_bytes, [&](ByteView part) {
        hasher.update(part);
        return ok_status();
    }));
    return hasher.digest() == record.payload_hash;
}

// A transaction that rewrites its own frames is logged before SQLite computes their checksums. If
// the WAL still has the logged content, the checksum found there now is the commit's.
Status Capturer::State::sum_up_known(const WalIndexHeader& now, const WalChecksum& found) {
    const RecordHeader record = *std::exchange(unsummed, std::nullopt);
    if (known.wal != record.wal || now.max_frame < record.wal.frame) return ok_status();
    if (unsummed_first > record.wal.frame || now.page_bytes != record.page_bytes) {
        return ok_status();
    }
    WalIndexHeader its_end = now;
    its_end.max_frame = record.wal.frame;
    TANIST_TRY(scan(unsummed_first, its_end));
    if (commits.size() != 1 || commits.back().last_frame != record.wal.frame) return ok_status();
    if (!TANIST_TRY(has_content(record, unsummed_first, record.wal.frame))) return ok_status();
    known.wal.checksum_a = found.a;
    known.wal.checksum_b = found.b;
    return ok_status();
}

// Only the writer knows whether a granted commit will become visible. No commit may be taken back
// after a client was told that it happened. So the log waits as long as the writer holds WRITE.
Result<bool> Capturer::State::end_prepared() {
    ControlPrepare& slot = control->prepare;
    while (prepared) {
        const uint32_t word = slot.word.load(std::memory_order_acquire);
        const PreparePhase phase = phase_of_attempt(prepared_word, word);
        if (phase == PreparePhase::published) {
            prepared.reset();
            settle_due = prepared_word;
        } else if (phase == PreparePhase::posted) {
            if (decide_commit(slot, word, PreparePhase::refused)) TANIST_TRY(abort_prepared());
        } else if (phase == PreparePhase::granted) {
            Result<bool> ended = refuse_granted();
            if (!ended || !*ended) return ended;
        } else {
            TANIST_TRY(abort_prepared());
        }
    }
    return true;
}

// False: WRITE is taken, or the wal-index does not settle.
Result<bool> Capturer::State::refuse_granted() {
    EngineWrites shown(control);
    SlotLock write(handle);
    Result<bool> locked = write.take(kLockWrite, 1);
    if (!locked || !*locked) return locked;
    const uint32_t word = control->prepare.word.load(std::memory_order_acquire);
    const std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!header) return false;
    if (!is_same_attempt(word, prepared_word)) return true;  // its writer has gone on
    TANIST_TRY(take_header_back(*header));
    if (phase_of(word) == PreparePhase::granted) refuse_leftover(control->prepare, word);
    return true;
}

// Erases the header of a granted commit that never became visible, so that no recovery finds the
// commit. Requires: WRITE, and that the commit's writer is gone.
Status Capturer::State::take_header_back(const WalIndexHeader& visible) {
    const ControlPrepare& slot = control->prepare;
    if (phase_of(slot.word.load(std::memory_order_acquire)) != PreparePhase::granted) {
        return ok_status();
    }
    const WalMoment now{visible.change, visible.salt.salt1, visible.salt.salt2, visible.max_frame};
    if (!is_invisible(slot, now)) return ok_status();
    const std::array<uint8_t, kWalFrameHeaderBytes> zeros{};
    TANIST_TRY(
        handle.write_wal(wal_frame_offset(get(slot.last_frame), get(slot.page_bytes)), zeros));
    return handle.sync_wal();  // the disk may have the header
}

Status Capturer::State::abort_prepared() {
    if (!prepared) return ok_status();
    ControlPrepare& slot = control->prepare;
    slot.logged_word.store(0, std::memory_order_release);
    RecordHeader record = blank_record(RecordKind::abort);
    // An ABORT belongs to the epoch that prepared the commit. The next epoch begins with its EPOCH.
    record.epoch = prepared->epoch;
    record.subject = prepared->lsn;
    TANIST_TRY(log.begin(0));
    const RecordHeader sealed = TANIST_TRY(log.finish(record));
    unpublished = true;
    prepared.reset();
    // A killed writer asks for no sync. Without this record, a power cut leaves the commit in
    // doubt.
    control->local_sync_asked.fetch_add(1);
    unreported.bytes += sealed.record_bytes();
    note(NoteLevel::warning, "a commit that was held back has been taken back",
         {{"database", handle.path()},
          {"position", to_string(Position{record.epoch, record.subject})}});
    return ok_status();
}

// Requires: the log says how the commit ended, also for a reader after a crash.
void Capturer::State::settle_slot() {
    const uint32_t due = *std::exchange(settle_due, std::nullopt);
    ControlPrepare& slot = control->prepare;
    uint32_t word = slot.word.load(std::memory_order_acquire);
    while (is_same_attempt(word, due) && phase_of(word) != PreparePhase::posted) {
        const uint32_t settled_word = with_phase(word, PreparePhase::settled);
        if (!slot.word.compare_exchange_weak(word, settled_word)) continue;
        prepare_seen = settled_word;
        futex_wake_all(&slot.word);
        return;
    }
}

// A killed writer leaves the slot as it was. WRITE is then free.
Status Capturer::State::resolve_abandoned(Instant now) {
    const PreparePhase phase = phase_of(control->prepare.word.load(std::memory_order_acquire));
    if (phase != PreparePhase::posted && phase != PreparePhase::granted) return ok_status();
    if (now < resolve_not_before) return ok_status();
    resolve_not_before = now + kResolveEvery;
    EngineWrites shown(control);
    SlotLock write(handle);
    const bool locked = TANIST_TRY(write.take(kLockWrite, 1));
    return locked ? resolve_under_write_lock() : ok_status();
}

Status Capturer::State::resolve_under_write_lock() {
    // If the commit became visible, capture_once() records that.
    const std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!header) return ok_status();
    TANIST_TRY(capture_once());
    ControlPrepare& slot = control->prepare;
    uint32_t word = slot.word.load(std::memory_order_acquire);
    const PreparePhase phase = phase_of(word);
    if (phase != PreparePhase::posted && phase != PreparePhase::granted) return ok_status();
    if (!caught_up) return ok_status();
    TANIST_TRY(take_header_back(*header));
    if (slot.word.compare_exchange_strong(word, with_phase(word, PreparePhase::refused))) {
        TANIST_TRY(capture_once());
    }
    return ok_status();
}

}  // namespace tanist
