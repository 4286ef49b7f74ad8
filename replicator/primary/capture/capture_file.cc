// Detects programs that write the database file without SQLite. SQLite itself writes the file only
// in a checkpoint, and first stores that checkpoint's last frame in the wal-index.
//
// Setting a WAL aside takes commits back, so it needs proof of a restore: see OverwriteWatch.
// Other changes never cost a commit. A commit or a checkpoint after a restore makes one database of
// file and WAL, as it does in plain SQLite.
//
// The file `changed` records a change for the next engine, until a gap is logged for it. The
// control block has the file's last state, because an unbroken WAL proves nothing about the file.
#include <set>

#include "replicator/base/hash.h"
#include "replicator/os/layout.h"
#include "replicator/os/notes.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

constexpr const char* kFileChanged = "another program has written the database file past SQLite";
constexpr uint64_t kRecalledRecords = 16;
constexpr Nanos kQuietBeforeRetry = 250ms;

}  // namespace

// Nothing: a writer is changing the wal-index.
std::optional<WalExtent> Capturer::State::wal_extent() const {
    const std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!header) return std::nullopt;
    return WalExtent{header->salt, header->max_frame, read_checkpoint_info(index).backfilled};
}

// True if no checkpoint has begun since `wal` was read.
bool Capturer::State::file_is_as_of(const WalExtent& wal) const {
    const uint32_t attempted = read_checkpoint_info(index).backfill_attempted;
    const std::optional<WalExtent> now = wal_extent();
    return now && now->same_checkpoint(wal) && attempted == now->backfilled;
}

// A recovery assumes that a checkpoint has begun. An unchanged file proves that none has.
void Capturer::State::rule_out_checkpoint(const CleanStop& stop) {
    SlotLock checkpoint(handle);
    const Result<bool> locked = checkpoint.take(kLockCheckpoint, 1);
    const Result<CleanStop> present = describe_stop(stop.wal);
    if (locked && *locked && present && *present == stop) store_backfill_attempted(index, 0);
}

// An older backup lacks the last commits, also those that an earlier engine has captured. A record
// that cannot be read only makes the sample smaller.
void Capturer::State::recall_written_pages(LogReader& reader, Lsn last) {
    const uint64_t records = std::min(last.value, kRecalledRecords);
    for (Lsn lsn(last.value - records + 1); lsn <= last; lsn = lsn.next()) {
        const Result<RecordHeader> record = reader.header_of(lsn);
        if (!record) continue;
        const Result<std::vector<Pgno>> written = reader.page_list(*record);
        if (!written) continue;
        for (const Pgno page : *written)
            options.overwrites->record_page(page.value, record->page_bytes);
    }
}

// The first commit may give an empty WAL new salts, as a restart does. But the pin allows no
// restart before that commit is captured, so the file is still as it was seen.
void Capturer::State::follow_first_commit(const WalSalt& salt, uint32_t frame_count) {
    if (frame_count == 0 || !pin.held()) return;
    if (file_sampled && file_sampled->wal.frames == 0) {
        file_sampled->wal = {salt, frame_count, 0};
        publish_sample();
    }
    if (file_seen && file_seen->wal.frames == 0) {
        file_seen->wal = {salt, frame_count, 0};
        publish_file();
    }
}

void Capturer::State::see_file() {
    const std::optional<WalExtent> now = wal_extent();
    if (!now) return;
    follow_first_commit(now->salt, now->frames);
    if (!file_sampled || !file_sampled->wal.same_checkpoint(*now)) renew_sample(*now);
    if (file_seen && file_seen->wal.same_checkpoint(*now)) return;
    file_seen.reset();
    if (!file_is_as_of(*now)) return;
    const Result<FileStat> stat = stat_path(handle.path());
    if (stat) file_seen = {*now, *stat, options.overwrites->sample()};
    if (!file_is_as_of(*now)) file_seen.reset();
    publish_file();
}

void Capturer::State::publish_file() const {
    ControlPrimaryFile& shown = control->primary_file;
    shown.modified_ns.store(0);
    shown.wal_birth.store(wal_birth);
    shown.inode.store(db_inode);
    if (!file_seen) return;
    shown.salt1.store(file_seen->wal.salt.salt1);
    shown.salt2.store(file_seen->wal.salt.salt2);
    shown.backfilled.store(file_seen->wal.backfilled);
    shown.counters.store(hash64(file_seen->sample.counters));
    shown.modified_ns.store(file_seen->stat.modified_ns);
}

// A recovery forgets how far checkpoints came. But each that wrote has left a frame in the file.
Result<bool> Capturer::State::may_be_checkpointed(const WalExtent& since) {
    if (file_is_as_of(since)) return false;
    const std::optional<WalIndexHeader> now = read_wal_index_header(index);
    if (!now || now->salt != since.salt || now->max_frame == 0) return true;
    Bytes page(now->page_bytes), frame(kWalFrameHeaderBytes + page.size());
    // After a recovery, a checkpoint begins at the first frame again.
    for (uint32_t number = now->max_frame; number > 0; --number) {
        TANIST_TRY(handle.read_wal(wal_frame_offset(number, now->page_bytes), frame));
        const Pgno pgno = decode_wal_frame_header(frame).pgno;
        TANIST_TRY(handle.read_db(uint64_t{pgno.value - 1} * page.size(), page));
        if (std::ranges::equal(page, ByteView(frame).last(page.size()))) return true;
    }
    return wal_extent() != WalExtent{now->salt, now->max_frame, 0};
}

// True if a page's newest frame counts as written back, and the file has other content. SQLite
// never leaves that state. Commits and checkpoints may go on, so the WAL's end is read after the
// file.
Result<bool> Capturer::State::lacks_written_back(const WalExtent& wal) {
    std::set<Pgno> lacking;
    std::optional<WalIndexHeader> now;
    for (uint32_t number = 1; number <= wal.backfilled || !lacking.empty(); ++number) {
        if (now && number > now->max_frame) now.reset();
        for (int polls = 0; !now && polls < kUnsettledPollsMax; ++polls)
            now = read_wal_index_header(index);
        if (!now) return Error{Errc::busy, handle.path() + ": the wal-index does not settle"};
        if (now->salt != wal.salt) return false;
        if (number > now->max_frame) break;
        Bytes page(now->page_bytes), frame(kWalFrameHeaderBytes + page.size());
        TANIST_TRY(handle.read_wal(wal_frame_offset(number, now->page_bytes), frame));
        const WalFrameHeader header = decode_wal_frame_header(frame);
        TANIST_TRY(handle.read_db(uint64_t{header.pgno.value - 1} * page.size(), page));
        lacking.erase(header.pgno);
        if (number <= wal.backfilled &&
            !std::ranges::equal(page, ByteView(frame).last(page.size())))
            lacking.insert(header.pgno);
        if (header.db_pages != 0)
            lacking.erase(lacking.upper_bound(Pgno(header.db_pages)), lacking.end());
    }
    return !lacking.empty();
}

// The change since the last engine. A change that a checkpoint may explain counts as `none`.
Result<FileChange> Capturer::State::compare_with_published(const WalExtent& wal) {
    const ControlPrimaryFile& shown = control->primary_file;
    if (shown.inode == 0) return FileChange::none;
    const FileStat file = TANIST_TRY(stat_path(handle.path()));
    const bool is_other = file.inode != shown.inode;
    WalExtent then{{shown.salt1, shown.salt2}, 0, shown.backfilled};
    // A first commit gives an empty WAL new salts. If a restart gave them, a gap is due anyway.
    const CapturedPoint end = control.captured();
    if (end.frame == 0 && then.salt == WalSalt{end.salt1, end.salt2}) then.salt = wal.salt;
    if (!is_other) {
        if (file.modified_ns == shown.modified_ns) return FileChange::none;
        // No checkpoint sets the time back, as `cp -p` of a backup does.
        const bool went_back =
            wal.frames > 0 && !options.after_boot && file.modified_ns < shown.modified_ns;
        if (shown.modified_ns == 0 || TANIST_TRY(may_be_checkpointed(then))) {
            const bool differs = went_back || TANIST_TRY(lacks_written_back(wal)) ||
                                 TANIST_TRY(is_overwritten_since_published(wal));
            return differs ? FileChange::unknown : FileChange::none;
        }
    }
    // A WAL that was written or copied since may belong to this file.
    const bool wal_is_older = wal.frames > 0 && wal.frames == end.frame &&
                              wal.salt == WalSalt{end.salt1, end.salt2} &&
                              shown.wal_birth == wal_birth;
    // Another inode alone proves no restore: the file may be a copy that still needs this WAL.
    const bool is_proved =
        shown.modified_ns != 0 && hash64(options.overwrites->sample().counters) != shown.counters;
    return wal_is_older && is_proved ? FileChange::restored : FileChange::unknown;
}

// An error costs a gap, so neither a writer in the wal-index nor one failed read counts. Sets `wal`
// to the extent that was compared.
Result<FileChange> Capturer::State::compare_with_retries(WalExtent& wal) {
    bool has_failed = false;
    for (int polls = 0; polls < kUnsettledPollsMax; ++polls) {
        if (const std::optional<WalExtent> now = wal_extent()) {
            wal = *now;
            Result<FileChange> found = compare_with_published(wal);
            if (found || (found.error().code != Errc::busy && std::exchange(has_failed, true)))
                return found;
        }
        static_cast<void>(checkpoints.touch());  // waits for that writer, or recovers the WAL
    }
    return Error{Errc::busy, handle.path() + ": the wal-index does not settle"};
}

void Capturer::State::record_file_left() {
    const std::optional<WalExtent> wal = wal_extent();
    const Result<FileStat> stat = stat_path(handle.path());
    file_left.reset();
    if (wal && stat) file_left = {*wal, *stat, options.overwrites->sample()};
}

// A try during a restore would hide it. So each write of the file delays the next try, whether it
// came from the last try or from another program.
bool Capturer::State::awaits_quiet_file() const {
    if (!file_left || !unwritten_wal) return false;
    const Result<FileStat> file = stat_path(handle.path());
    return file && std::chrono::abs(Nanos(file_clock_ns() - file->changed_ns)) < kQuietBeforeRetry;
}

void Capturer::allow_last_try() { state_->file_left.reset(); }

// After a failed checkpoint, the wal-index does not show the next one. But no program can
// checkpoint a WAL that only this engine has. Other content alone is no proof: after a failed sync,
// the kernel may drop the written pages.
bool Capturer::State::differs_from_file_left(const FileStat& now) {
    if (!file_left) return false;
    const bool differs = now.modified_ns != file_left->stat.modified_ns &&
                         options.overwrites->differs_from(file_left->sample);
    const bool is_valid =
        wal_extent() == file_left->wal && inode_at(handle.path() + "-wal") != wal_inode;
    // The change may also be the checkpoint of a later program that has its own wal-index.
    if (differs && is_valid) report_lost_frames(file_left->wal);
    if (differs || !is_valid) file_left.reset();
    return differs && is_valid;
}

// The change since the last call. A write sets the file's time before its bytes arrive, so a
// changed file is compared again.
FileChange Capturer::State::compare_file() {
    const bool was_cut = checkpoints.take_cut();
    if (options.overwrites->take_truncation() || was_cut) return FileChange::restored;
    const Result<FileStat> now = stat_path(handle.path());
    if (now && now->inode != db_inode) return FileChange::unknown;
    if (now && differs_from_file_left(*now)) return FileChange::restored;
    if (!file_seen || !now || now->id() != file_seen->stat.id()) return FileChange::none;
    const FileStat before = std::exchange(file_seen->stat, *now);
    const bool is_changed = before.bytes != now->bytes || before.modified_ns != now->modified_ns;
    const bool may_differ =
        is_changed || before.changed_ns != now->changed_ns || file_change != FileChange::none;
    const bool differs = may_differ && options.overwrites->differs_from(file_seen->sample);
    if (const auto end = wal_extent()) follow_first_commit(end->salt, end->frames);
    if (!file_is_as_of(file_seen->wal)) return FileChange::none;
    return differs ? FileChange::restored : is_changed ? FileChange::unknown : FileChange::none;
}

// A later check syncs the note. A program may open a restored file at any moment, so its WAL must
// go first.
void Capturer::State::record_change(FileChange change, const WalExtent& at) {
    file_change = change;
    restored_at = at;
    change_note = ChangeNote::unwritten;
    store_change();
}

// Writes the note, or syncs a written note. After a failure, the next check writes it again.
void Capturer::State::store_change() {
    const std::string path = Layout(handle.path()).changed();
    const auto write = [&]() -> Status {
        Bytes bytes;
        ByteWriter out(bytes);
        const WalExtent& at = restored_at;
        for (const uint32_t word : {at.salt.salt1, at.salt.salt2, at.frames, at.backfilled})
            out.u32(word);
        return TANIST_TRY(File::open(path, File::Mode::create)).write_at(0, bytes);
    };
    const bool is_written = change_note == ChangeNote::written;
    const Status done = is_written ? sync_file_and_name(path) : write();
    change_note = !done        ? ChangeNote::unwritten
                  : is_written ? ChangeNote::synced
                               : ChangeNote::written;
    if (done || !change_reports.allows(boot_now())) return;
    note(NoteLevel::error, "a change of the database file is not recorded; run: tanist verify",
         {{"reason", done.error().message}});
}

// A damaged note matches no WAL, so it causes a gap. One that cannot be read may tell of a restore.
Status Capturer::State::resume_from_change() {
    const std::string path = Layout(handle.path()).changed();
    WalExtent wal;
    const bool compares = !path_exists(path) && !options.database_is_at_log_end;
    const Result<FileChange> compared = compares ? compare_with_retries(wal) : FileChange::none;
    const FileChange found = compared ? *compared : FileChange::unknown;
    // Checkpoints of a WAL that has ended unseen look like another program's writes.
    const bool is_same_wal =
        wal.salt == WalSalt{known.wal.salt1, known.wal.salt2} && known.wal.frame > 0;
    std::string reason = compares && !is_same_wal ? kWrittenUnseen : kFileChanged;
    if (!compared) reason = "the check for a restore has failed: " + compared.error().message;
    if (found != FileChange::none)
        record_change(found, found == FileChange::restored ? wal : WalExtent{});
    publish_file();
    if (!path_exists(path) && file_change == FileChange::none) return ok_status();
    const Result<Bytes> bytes = read_file(path, sizeof(WalExtent));
    if (!bytes && bytes.error().code == Errc::io) return bytes.error();
    ByteReader in(bytes ? ByteView(*bytes) : ByteView());
    restored_at = {{in.u32(), in.u32()}, in.u32(), in.u32()};
    const bool wal_is_stale = restored_at.frames > 0 && wal_extent() == restored_at;
    file_change = wal_is_stale ? FileChange::restored : FileChange::unknown;
    if (wal_is_stale || found == FileChange::restored)
        control.set_notice(Topic::restore, kRestoredInUse);
    if (!wal_is_stale) gap_due = reason;
    return ok_status();
}

// Call after a gap was appended. If this fails, the next start logs another one.
void Capturer::State::forget_change() {
    if (file_change != FileChange::unknown) return;
    // A sync reads a written-back page from the WAL, but SQLite reads it from the file.
    const WalExtent wal{{known.wal.salt1, known.wal.salt2},
                        known.wal.frame,
                        read_checkpoint_info(index).backfilled};
    const Result<bool> lacks = lacks_written_back(wal);
    if (lacks && *lacks) control.set_notice(Topic::restore, kRestoredInUse);
    gap_after_wal.reset();
    if (!lacks || *lacks) gap_after_wal = wal.salt;
    if (gap_after_wal || !log.publish() || !log.sync()) return;
    static_cast<void>(remove_path(Layout(handle.path()).changed()));
    file_change = FileChange::none;
}

FileChange Capturer::State::check_file(bool in_use) {
    const int64_t checked_ns = file_clock_ns();
    const std::optional<WalExtent> before = wal_extent();
    if (!before) return file_change;
    const FileChange found = compare_file();
    // A commit and then a restore may have come since `before`.
    const WalExtent end = wal_extent().value_or(*before);
    if (found == FileChange::restored) {
        const bool is_joined =
            end != file_checked_at && !is_other_file(handle.path() + "-wal", wal_inode) &&
            options.overwrites->wal_is_newer(handle.path(), file_checked_ns, in_use);
        record_change(found, is_joined ? WalExtent{} : end);
        if (end.frames > 0) control.set_notice(Topic::restore, kRestoredInUse);
        file_seen.reset();
        file_sampled.reset();
    } else if (found == FileChange::unknown && file_change == FileChange::none) {
        record_change(found, {});
    }
    see_file();
    // After a recovery or an unfinished checkpoint, compare_file() sees no write in place.
    if (const auto now = wal_extent(); now && !file_is_as_of(*now)) renew_sample(*now);
    if (found != FileChange::none) publish_file();
    const bool is_due =
        change_note == ChangeNote::unwritten ||
        (change_note == ChangeNote::written && in_use && found != FileChange::restored);
    if (is_due && file_change != FileChange::none) store_change();
    file_checked_at = end;
    file_checked_ns = checked_ns;
    const bool needs_gap =
        std::exchange(sample_needs_gap, false) || gap_after_wal.value_or(end.salt) != end.salt;
    if (file_change == FileChange::unknown && needs_gap) {
        gap_due = kFileChanged;
        caught_up = false;
    }
    if (file_change != FileChange::restored) return file_change;
    if (end != restored_at) file_change = FileChange::unknown;
    const bool program_reads_it = in_use && end.frames == 0 && found != FileChange::none;
    if (end != restored_at || program_reads_it) {
        gap_due = kFileChanged;
        caught_up = false;
    }
    return file_change;
}

}  // namespace tanist
