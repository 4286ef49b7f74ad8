#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/os/notes.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/shm/bypass.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {

Result<CaptureDecision> Capturer::State::decide(const WalIndexHeader& now) {
    CaptureDecision decision = decide_capture(known, now, std::nullopt);
    if (decision.action == CaptureDecision::Action::gap) {
        // A writer died in the first commit of a new WAL, and SQLite recovered that WAL.
        const auto begun = begun_point(known, read_begun(), now);
        if (begun) known = *begun;
        if (begun) decision = decide_capture(known, now, std::nullopt);
    }
    if (decision.action != CaptureDecision::Action::need_checksum) return decision;
    WalFrameHeader frame = TANIST_TRY(frames.read_header(known.wal.frame, now.page_bytes));
    if (unsummed) TANIST_TRY(sum_up_known(now, frame.checksum));
    return decide_capture(known, now, frame.checksum);
}

Result<bool> Capturer::State::capture_up_to(const WalIndexHeader& now) {
    follow_first_commit(now.salt, now.max_frame);
    Result<CaptureDecision> decision = decide(now);
    if (!decision) {
        if (decision.error().code == Errc::busy) return false;
        return std::move(decision).error();
    }
    if (decision->action == CaptureDecision::Action::gap) {
        TANIST_TRY(append_gap(now, decision->reason));
        return true;
    }
    // While the pin is held, only the extension restarts the WAL (extension/wal_gate.h).
    if (decision->restarted && pin.held() && known.wal.frame > 0) {
        extension_restarted_at = boot_now();
        others_write_back = true;
    }
    if (decision->first_frame <= now.max_frame) return take_range(now, *decision);
    const std::string wrong = why_count_is_wrong(known, now, *decision, 0);
    if (!wrong.empty()) {
        TANIST_TRY(append_gap(now, wrong));
        return true;
    }
    if (decision->restarted) known.wal = WalPoint{};
    known.wal.salt1 = now.salt.salt1;
    known.wal.salt2 = now.salt.salt2;
    known.wal.change = now.change;
    known.live = true;
    return true;
}

// Frames up to now.max_frame cannot change while the pin is held. Without the pin, or if a program
// breaks SQLite's rules, the header shows the change.
Result<bool> Capturer::State::still_there(const WalIndexHeader& taken) {
    handle.barrier();
    const std::optional<WalIndexHeader> now = read_wal_index_header(index);
    // A writer is changing the header. It only appends, which does no harm.
    if (!now) return pin.held();
    return now->salt == taken.salt && now->max_frame >= taken.max_frame;
}

Result<bool> Capturer::State::take_range(const WalIndexHeader& now,
                                         const CaptureDecision& decision) {
    if (is_published(decision.first_frame, now.max_frame) &&
        why_count_is_wrong(known, now, decision, 1).empty())
        return take_published(now);
    Status scanned = scan(decision.first_frame, now);
    if (!scanned && scanned.error().code == Errc::busy) return false;
    TANIST_TRY(std::move(scanned));
    Result<bool> there = still_there(now);
    if (!there || !*there) return there;
    if (commits.empty() || commits.back().last_frame != now.max_frame) {
        TANIST_TRY(append_gap(now, "the last frame of the WAL ends no transaction"));
        return true;
    }
    std::string wrong = why_count_is_wrong(known, now, decision, commits.size());
    // If the WAL was restarted without an engine, padding may make up for missing commits.
    if (!wrong.empty() || (decision.restarted && !known.live)) {
        TANIST_TRY(merge_padding(now.page_bytes));
        wrong = why_count_is_wrong(known, now, decision, commits.size());
    }
    if (!wrong.empty()) {
        TANIST_TRY(append_gap(now, wrong));
        return true;
    }
    uint32_t first = decision.first_frame;
    uint32_t change = now.change - static_cast<uint32_t>(commits.size());
    for (const CommitMark& mark : commits) {
        ++change;
        if (prepared) {
            Result<bool> adopted = adopt_prepared(first, mark, change, now);
            if (!adopted && adopted.error().code == Errc::busy) return false;
            if (!adopted) return adopted;
            if (*adopted) {
                first = mark.last_frame + 1;
                continue;
            }
        }
        Result<bool> appended = append_commit(first, mark, change, now);
        if (!appended || !*appended) return appended;
        first = mark.last_frame + 1;
    }
    return true;
}

// Reads the headers of frames first..now.max_frame. A range that fits into one load stays loaded.
Status Capturer::State::scan(uint32_t first, const WalIndexHeader& now) {
    scan_first = first;
    pgnos.clear();
    commits.clear();
    const uint32_t step = frames.frames_max(now.page_bytes);
    for (uint32_t at = first; at <= now.max_frame;) {
        const uint32_t count = std::min(step, now.max_frame - at + 1);
        TANIST_TRY(frames.load(at, count, now.page_bytes));
        for (uint32_t frame = at; frame < at + count; ++frame) {
            const WalFrameHeader header = frames.header(frame);
            pgnos.push_back(header.pgno.value);
            if (header.db_pages != 0) commits.push_back({frame, header.db_pages, header.checksum});
        }
        at += count;
    }
    return ok_status();
}

// If the VFS has no powersafe overwrite, SQLite repeats the commit frame up to the sector's end.
// Such copies are one commit.
Status Capturer::State::merge_padding(uint32_t page_bytes) {
    std::vector<CommitMark> merged;
    uint64_t previous_hash = 0;
    for (const CommitMark& mark : commits) {
        TANIST_TRY(frames.load(mark.last_frame, 1, page_bytes));
        const uint64_t hash = hash64(frames.image(mark.last_frame));
        const auto page_of = [&](const CommitMark& m) { return pgnos[m.last_frame - scan_first]; };
        const bool copy = !merged.empty() && merged.back().last_frame + 1 == mark.last_frame &&
                          merged.back().db_pages == mark.db_pages &&
                          page_of(merged.back()) == page_of(mark) && previous_hash == hash;
        if (copy) {
            merged.back() = mark;
        } else {
            merged.push_back(mark);
        }
        previous_hash = hash;
    }
    commits = std::move(merged);
    return ok_status();
}

RecordHeader Capturer::State::blank_record(RecordKind kind) const {
    RecordHeader record;
    record.kind = kind;
    record.group = log.group();
    record.epoch = options.epoch;
    record.commit_time_ns = unix_now_ns();
    return record;
}

Result<bool> Capturer::State::append_commit(uint32_t first, const CommitMark& mark, uint32_t change,
                                            const WalIndexHeader& now) {
    select_pages(first, pgnos.data() + (first - scan_first), mark.last_frame - first + 1,
                 mark.db_pages, pages);
    RecordHeader record = blank_record(RecordKind::commit);
    record.page_bytes = now.page_bytes;
    record.db_pages = mark.db_pages;
    record.page_count = static_cast<uint32_t>(pages.size());
    record.wal = {now.salt.salt1, now.salt.salt2,  mark.last_frame,
                  change,         mark.checksum.a, mark.checksum.b};
    const bool in_memory = frames.has(first) && frames.has(mark.last_frame);
    if (!in_memory) {
        Status ahead = load_ahead(first, mark.last_frame, now.page_bytes);
        if (!ahead && ahead.error().code == Errc::busy) return false;
        TANIST_TRY(std::move(ahead));
    }
    Result<bool> appended = append_pages(record, [&]() -> Result<bool> {
        if (in_memory) return true;
        return still_there(now);
    });
    if (!appended || !*appended) return appended;
    captured_commit(record.wal, log.last()->lsn);
    // Tanist itself commits page 1 alone, to set or clear the read-only mark.
    if (!options.is_pack && !pages.empty() && pages.back().pgno != 1)
        check_for_bypass(control, kOnlyFile, {control->caught_up_ns.load()}, handle.path());
    return true;
}

Result<bool> Capturer::State::append_pages(RecordHeader record,
                                           const std::function<Result<bool>()>& still_valid) {
    TANIST_TRY(log.begin(raw_payload_bytes(record.page_count, record.page_bytes)));
    Status written = write_pages(record.page_bytes, [&](ByteView part) { return log.write(part); });
    if (!written) {
        log.abandon();
        if (written.error().code == Errc::busy) return false;
        return std::move(written).error();
    }
    Result<bool> valid = still_valid();
    if (!valid || !*valid) {
        log.abandon();
        return valid;
    }
    const RecordHeader sealed = TANIST_TRY(log.finish(record));
    unpublished = true;
    unreported.bytes += sealed.record_bytes();
    control->bytes_captured.fetch_add(sealed.record_bytes(), std::memory_order_relaxed);
    return true;
}

// If capture is behind by more than one load, read as many commits at once as one load holds, not
// each one alone. write_pages() itself reads a commit that is larger than a load.
Status Capturer::State::load_ahead(uint32_t first, uint32_t last, uint32_t page_bytes) {
    const uint32_t window = frames.frames_max(page_bytes);
    if (last - first >= window) return ok_status();
    const auto scanned = static_cast<uint32_t>(pgnos.size());
    return frames.load(first, std::min(window, scan_first + scanned - first), page_bytes);
}

// Notes a visible commit, which record `lsn` of the log holds.
void Capturer::State::captured_commit(const WalPoint& wal, Lsn lsn) {
    known = {wal, log.last()->page_bytes, true};
    unreported.commits += 1;
    unreported.found_mark |= pages_have_mark;
    control->commits_captured.fetch_add(1, std::memory_order_relaxed);
    control.set_commit_lsn({wal.change, wal.salt1, wal.salt2, wal.frame}, lsn);
}

// Writes page numbers, then images. Images that lie close together in the WAL are read together.
Status Capturer::State::write_pages(uint32_t page_bytes,
                                    const std::function<Status(ByteView)>& sink) {
    numbers.clear();
    pages_have_mark = false;
    ByteWriter out(numbers);
    for (const FrameOfPage& page : pages) {
        out.u32(page.pgno);
        options.overwrites->record_page(page.pgno, page_bytes);
    }
    numbers.resize(page_image_offset(static_cast<uint32_t>(pages.size()), page_bytes, 0));
    TANIST_TRY(sink(numbers));
    const uint32_t window = frames.frames_max(page_bytes);
    for (size_t i = 0; i < pages.size(); ++i) {
        const uint32_t frame = pages[i].frame;
        if (!frames.has(frame)) {
            uint32_t last = frame;
            for (size_t next = i + 1; next < pages.size(); ++next) {
                const uint32_t ahead = pages[next].frame;
                // Reading a hole of more than a few frames costs more than another call.
                if (ahead <= last || ahead - last > 4 || ahead - frame >= window) break;
                last = ahead;
            }
            TANIST_TRY(frames.load(frame, last - frame + 1, page_bytes));
        }
        if (pages[i].pgno == 1)
            pages_have_mark = frames.image(frame)[kWriteVersionAt] > kWalModeVersion;
        TANIST_TRY(sink(frames.image(frame)));
    }
    return ok_status();
}

// Page size, size and place in the WAL of the database as `now` shows it.
Result<RecordHeader> Capturer::State::describe_database(const WalIndexHeader& now) {
    RecordHeader record = blank_record(RecordKind::gap);
    record.wal = {now.salt.salt1, now.salt.salt2, now.max_frame, now.change, 0, 0};
    if (now.max_frame > 0) {
        record.page_bytes = now.page_bytes;
        record.db_pages = now.db_pages;
        WalFrameHeader frame = TANIST_TRY(frames.read_header(now.max_frame, now.page_bytes));
        record.wal.checksum_a = frame.checksum.a;
        record.wal.checksum_b = frame.checksum.b;
        return record;
    }
    // The wal-index of an empty WAL may have no page size.
    DatabaseHeader start;
    TANIST_TRY(handle.read_db(0, start));
    record.page_bytes = page_bytes_in(start);
    if (record.page_bytes < limits::kPageBytesMin) {
        return invalid(handle.path() + " has no page size in its header");
    }
    const uint64_t bytes = TANIST_TRY(handle.db_bytes());
    record.db_pages = static_cast<uint32_t>(bytes / record.page_bytes);
    return record;
}

Status Capturer::State::append_gap(const WalIndexHeader& now, const std::string& reason) {
    gap_due = reason;
    // The replicas will compare all pages, which include every visible commit. But a held-back
    // commit must not be taken back if its writer has said that it is visible.
    Result<bool> ended = end_prepared();
    if (!ended || !*ended) return ended ? ok_status() : std::move(ended).error();
    const std::string places = describe_places(now);
    // From here on the WAL must not lose the place that the record names.
    if (!pin.held()) {
        Status taken = pin.take();
        if (!taken && taken.error().code != Errc::busy) return taken;
        wal_is_released = false;
    }
    const RecordHeader record = TANIST_TRY(describe_database(now));
    // After a power cut the log can lead the database on only from this place (local_log.h).
    if (now.max_frame > 0) TANIST_TRY(handle.sync_wal());
    // `cp` and `mv` sync nothing. As in SQLite, a directory that cannot be synced is no error.
    TANIST_TRY(handle.sync_db());
    static_cast<void>(sync_directory(directory_of(handle.path())));
    TANIST_TRY(log.begin(0));
    const RecordHeader sealed = TANIST_TRY(log.finish(record));
    known = {record.wal, record.page_bytes, true};
    unpublished = true;
    gap_due.clear();
    forget_change();
    unreported.found_gap = true;
    unreported.bytes += sealed.record_bytes();
    control->gaps.fetch_add(1, std::memory_order_relaxed);
    if (control.counts_uncaptured()) control->uncaptured_gap_lsn.store(sealed.lsn.value);
    const bool begins_log = sealed.lsn == Lsn(1);
    note(begins_log ? NoteLevel::info : NoteLevel::warning,
         "replicas must compare the database anew",
         {{"database", handle.path()},
          {"reason", reason},
          {"position", to_string(sealed.position())},
          {"places", places}});
    return ok_status();
}

// The places by which continuity was judged, each as salts/frame/iChange: where the log stands,
// where the WAL is, what was announced last, and which WAL was begun last, after which place.
std::string Capturer::State::describe_places(const WalIndexHeader& now) const {
    const auto place = [](uint32_t salt1, uint32_t salt2, uint32_t frame, uint32_t change) {
        return std::to_string(salt1) + ":" + std::to_string(salt2) + "/" + std::to_string(frame) +
               "/" + std::to_string(change);
    };
    const CapturedPoint said = control.captured();
    const WalBegun begun = control.begun();
    const WalMoment& after = begun.after;
    return "log " + place(known.wal.salt1, known.wal.salt2, known.wal.frame, known.wal.change) +
           ", WAL " + place(now.salt.salt1, now.salt.salt2, now.max_frame, now.change) +
           ", announced " + place(said.salt1, said.salt2, said.frame, said.change) + ", begun " +
           place(begun.salt1, begun.salt2, 0, 0) + " after " +
           place(after.salt1, after.salt2, after.frame, after.change);
}

void Capturer::State::forget_clean_stop() {
    unchanged_stop.reset();
    // Until a later record is durable, a power cut may take the log back to the note.
    if (!clean_stop_exists || Lsn(control->durable_lsn.load()) <= clean_stop_at) return;
    // The note names its log end, so the next record voids it even if it cannot be removed.
    if (remove_path(options.clean_stop_path).ok()) clean_stop_exists = false;
}

}  // namespace tanist
