#include "replicator/primary/recovery/file_fit.h"

#include <unistd.h>

#include <algorithm>

#include "replicator/apply/wal_writer.h"
#include "replicator/group/directory.h"
#include "replicator/log/clean_stop.h"
#include "replicator/os/notes.h"
#include "replicator/sqlite/shared_lock.h"
#include "replicator/sqlite/wal_format.h"

namespace tanist {
namespace {

constexpr uint64_t kImagesMax = 8192;   // a start looks no further back in the log
constexpr uint64_t kRecordsMax = 8192;  // the same

Result<WalHeader> read_wal_header(const File& wal) {
    std::array<uint8_t, kWalHeaderBytes> bytes;
    TANIST_TRY(wal.read_exactly_at(0, bytes));
    return decode_wal_header(bytes);
}

// The last commit before this WAL. not_found: the log does not end in this WAL, or has a gap there.
Result<Lsn> last_commit_before(LogReader& log, Lsn lsn, const WalSalt& salt) {
    for (bool is_logged = false;; lsn = Lsn(lsn.value - 1)) {
        const RecordHeader record = TANIST_TRY(log.header_of(lsn));
        const bool is_of_wal = WalSalt{record.wal.salt1, record.wal.salt2} == salt;
        const bool is_earlier = record.kind == RecordKind::commit && !is_of_wal;
        if (is_earlier && is_logged) return lsn;
        if (is_earlier || record.kind == RecordKind::gap) return Error{Errc::not_found, {}};
        is_logged |= is_of_wal;
    }
}

// Removes the pages that a checkpoint of this WAL may have written or cut off.
Status remove_pages_of(const File& wal, const WalHeader& header, std::set<Pgno>& pages) {
    const uint64_t end = TANIST_TRY(wal.stat()).bytes;
    std::array<uint8_t, kWalFrameHeaderBytes> bytes;
    for (uint64_t at = kWalHeaderBytes; at + bytes.size() <= end && !pages.empty();
         at += bytes.size() + header.page_bytes) {
        TANIST_TRY(wal.read_exactly_at(at, bytes));
        const WalFrameHeader frame = decode_wal_frame_header(bytes);
        if (frame.salt != header.salt && frame.salt != WalSalt{}) continue;
        pages.erase(frame.pgno);
        if (frame.db_pages != 0) pages.erase(pages.upper_bound(Pgno(frame.db_pages)), pages.end());
    }
    return ok_status();
}

// The WAL is read after the file, so it has all that a checkpoint has written meanwhile.
Result<bool> lacks_logged_page(const std::string& db, Log& log) {
    const File wal = TANIST_TRY(File::open_unchecked(db + "-wal", File::Mode::read));
    const WalHeader header = TANIST_TRY(read_wal_header(wal));
    const std::unique_ptr<LogReader> reader = log.reader();
    const Lsn last = TANIST_TRY(last_commit_before(*reader, log.end().position.lsn, header.salt));
    uint64_t images = 0;
    const auto is_recent = [&](const RecordHeader& record) {
        return std::exchange(images, images + record.page_count) < kImagesMax;
    };
    std::set<Pgno> pages = TANIST_TRY(find_other_pages_of_file(db, *reader, last, is_recent));
    TANIST_TRY(remove_pages_of(wal, header, pages));
    return !pages.empty() && TANIST_TRY(read_wal_header(wal)).salt == header.salt &&
           TANIST_TRY(wal.stat()).inode == TANIST_TRY(stat_path(db + "-wal")).inode;
}

// Nothing: the WAL ends before that frame.
Result<std::optional<WalChecksum>> checksum_at(const File& wal, const WalHeader& header,
                                               uint32_t frame) {
    std::optional<WalChecksum> found;
    if (TANIST_TRY(wal.stat()).bytes < wal_frame_offset(frame + 1, header.page_bytes)) return found;
    std::array<uint8_t, kWalFrameHeaderBytes> bytes;
    TANIST_TRY(wal.read_exactly_at(wal_frame_offset(frame, header.page_bytes), bytes));
    const WalFrameHeader stored = decode_wal_frame_header(bytes);
    if (stored.salt == header.salt) found = stored.checksum;
    return found;
}

// Pages beyond the end of the file read as zeros.
Status read_page(const SharedLock& file, const std::string& db, Pgno page, MutableBytes image) {
    std::ranges::fill(image, 0);
    const auto at = static_cast<off_t>(uint64_t{page.value - 1} * image.size());
    if (::pread(file.fd(), image.data(), image.size(), at) >= 0) return ok_status();
    return corrupt("cannot read " + db);  // as at a bad sector
}

// True if the commits that SQLite would recover from the WAL give another database than the file.
Result<bool> does_wal_change_file(const std::string& db) {
    const File wal = TANIST_TRY(File::open_unchecked(db + "-wal", File::Mode::read));
    const WalHeader header = TANIST_TRY(read_wal_header(wal));
    const SharedLock file = TANIST_TRY(SharedLock::open(db));
    const uint64_t file_pages = TANIST_TRY(stat_path(db)).bytes / header.page_bytes;
    const uint64_t end = TANIST_TRY(wal.stat()).bytes;
    Bytes frame(kWalFrameHeaderBytes + header.page_bytes), found(header.page_bytes);
    const ByteView image = ByteView(frame).subspan(kWalFrameHeaderBytes);
    WalChecksum running = header.checksum;
    std::set<Pgno> others;
    bool changes = false;
    for (uint64_t at = kWalHeaderBytes; at + frame.size() <= end; at += frame.size()) {
        TANIST_TRY(wal.read_exactly_at(at, frame));
        const WalFrameHeader stored = decode_wal_frame_header(frame);
        encode_wal_frame_header(stored.pgno, stored.db_pages, header.salt,
                                header.big_endian_checksums, image, running, frame);
        if (stored.salt != header.salt || stored.checksum != running) break;
        TANIST_TRY(read_page(file, db, stored.pgno, found));
        others.erase(stored.pgno);
        if (!std::ranges::equal(found, image)) others.insert(stored.pgno);
        if (stored.db_pages == 0) continue;
        changes = stored.db_pages != file_pages ||
                  (!others.empty() && others.begin()->value <= stored.db_pages);
    }
    return changes;
}

// The last WAL of the log, if it is whole, has no page that the file lacks.
Result<bool> has_earlier_wal(const Layout& layout, Log& log) {
    const auto stop = decode_clean_stop(TANIST_TRY(read_if_there(layout.clean_stop(), 4096)));
    const FileStat file = TANIST_TRY(stat_path(layout.db));
    if (!stop || stop->log_end != log.end() || stop->db_inode != file.inode ||
        stop->db_modified_ns != file.modified_ns)
        return false;
    const File wal = TANIST_TRY(File::open_unchecked(layout.db + "-wal", File::Mode::read));
    const WalHeader header = TANIST_TRY(read_wal_header(wal));
    if (!TANIST_TRY(checksum_at(wal, header, 1))) return false;
    const std::unique_ptr<LogReader> reader = log.reader();
    const uint64_t end = log.end().position.lsn.value;
    bool is_last = true;
    for (uint64_t lsn = end; lsn > 0 && end - lsn < kRecordsMax; --lsn) {
        const std::optional<RecordHeader> record = TANIST_TRY(reader->header_if_there(Lsn(lsn)));
        if (!record) break;
        if (record->kind != RecordKind::gap && !TANIST_TRY(reader->takes_effect(*record))) continue;
        const WalPoint& at = record->wal;
        if (WalSalt{at.salt1, at.salt2} == header.salt) {
            if (!is_last || at.frame == 0) return !is_last;
            // A commit that was held back may have been logged before it had a checksum.
            const WalChecksum logged{at.checksum_a, at.checksum_b};
            const auto stored = TANIST_TRY(checksum_at(wal, header, at.frame));
            return !stored || (logged != WalChecksum{} && logged != *stored);
        }
        is_last = false;
    }
    // A file that was written before it was made is a copy, unless the clock has gone back.
    const FileStamp stamp = TANIST_TRY(stamp_of(wal.path()));
    return stamp.modified_ns < file.modified_ns && file.modified_ns <= stamp.born_ns;
}

constexpr uint64_t kChangeNoteBytes = 16;  // of Layout::changed()

// The last close of any program joins file and WAL, and removes the proof. So the refused file is
// noted by inode, time and birth. Moving the WAL away changes none of them.
Bytes encode_misfit(const Layout& layout, const FileStat& file) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(file.inode, file.modified_ns);
    out.text(birth_of(layout.db));
    return bytes;
}

Status refuse_joined_file(const Layout& layout, const FileStat& file) {
    if (!TANIST_TRY(is_there(layout.misfit()))) return ok_status();
    const Bytes noted = TANIST_TRY(read_if_there(layout.misfit(), 4096));
    ByteReader in(noted);
    const uint64_t inode = in.u64();  // 0: the note is damaged
    const int64_t modified_ns = in.i64();
    // A new file may get the inode of a deleted one. Earlier versions have noted no birth.
    const std::string born = in.left() > 0 ? in.text(noted.size()) : "", now = birth_of(layout.db);
    const bool is_other = inode != file.inode || (!born.empty() && !now.empty() && born != now);
    if (inode != 0 && (is_other || modified_ns == file.modified_ns)) return ok_status();
    return corrupt(
        layout.db +
        " was written after it did not fit its -wal, so it may be damaged; let a replica take "
        "over, or if you moved the -wal away first or restored again, remove " +
        layout.misfit());
}

void note_misfit(const Layout& layout, const FileStat& file) {
    const Status kept = replace_file(layout.misfit(), encode_misfit(layout, file));
    const Result<File> changed = File::open(layout.changed(), File::Mode::create);
    if (kept && changed) return;
    note(NoteLevel::error, "this refusal is not recorded; let no program open the database",
         {{"reason", (kept ? changed.error() : kept.error()).message}});
}

// For a pack without a WAL.
Result<bool> lacks_last_pages(const std::string& pack, Log& log) {
    uint64_t images = 0;
    const auto is_recent = [&](const RecordHeader& record) {
        return std::exchange(images, images + record.page_count) < kImagesMax;
    };
    std::set<Pgno> pages = TANIST_TRY(
        find_other_pages_of_file(pack, *log.reader(), log.end().position.lsn, is_recent));
    pages.erase(Pgno(1));
    return !pages.empty();
}

// Only the daemon writes a pack, so another content is an accident. A sync would spread it.
Status check_pack_fits_log(const Layout& layout, Log& log, const FileStat& file) {
    const auto stop = decode_clean_stop(TANIST_TRY(read_if_there(layout.clean_stop(), 4096)));
    const bool was_written = stop && stop->log_end == log.end() &&
                             (stop->db_inode != file.inode || stop->db_bytes != file.bytes ||
                              stop->db_modified_ns != file.modified_ns);
    const bool has_wal = TANIST_TRY(stat_if_there(layout.db + "-wal")).bytes > kWalHeaderBytes;
    const bool differs = TANIST_TRY(is_proved([&]() -> Result<bool> {
        if (has_wal) return lacks_logged_page(layout.db, log);
        return was_written ? lacks_last_pages(layout.db, log) : false;
    }));
    if (differs) {
        return corrupt(layout.db +
                       " is older than its log, or damaged; let a replica take over, or to go on "
                       "with the databases as they are, move that file away and run tanist init");
    }
    // The packer then compares every database with the pack, and reports a difference.
    return was_written ? replace_file(layout.comparing(), {}) : ok_status();
}

}  // namespace

Result<std::set<Pgno>> find_other_pages(LogReader& log, Lsn last,
                                        const std::function<bool(const RecordHeader&)>& goes_on,
                                        const std::function<Status(Pgno, MutableBytes)>& read) {
    std::set<Pgno> compared, others;
    uint32_t db_pages = UINT32_MAX;
    for (Lsn lsn = last;; lsn = Lsn(lsn.value - 1)) {
        const std::optional<RecordHeader> record = TANIST_TRY(log.header_if_there(lsn));
        if (!record || record->kind == RecordKind::gap) return others;
        if (!TANIST_TRY(log.takes_effect(*record))) continue;
        if (!goes_on(*record)) return others;
        db_pages = std::min(db_pages, record->db_pages);
        const std::vector<Pgno> pages = TANIST_TRY(log.page_list(*record));
        const size_t known = others.size();
        Bytes logged(record->page_bytes), found(record->page_bytes);
        for (uint32_t i = record->page_count; i-- > 0;) {
            if (pages[i].value > db_pages || !compared.insert(pages[i]).second) continue;
            TANIST_TRY(log.read_image(*record, i, logged));
            TANIST_TRY(read(pages[i], found));
            // A change of role writes its mark without a record.
            if (pages[i] == Pgno(1)) set_primary_page_1(logged), set_primary_page_1(found);
            if (found != logged) others.insert(pages[i]);
        }
        if (others.size() > known) TANIST_TRY(log.check_payload(*record));
    }
}

Result<std::set<Pgno>> find_other_pages_of_file(
    const std::string& db, LogReader& log, Lsn last,
    const std::function<bool(const RecordHeader&)>& goes_on) {
    const SharedLock file = TANIST_TRY(SharedLock::open(db));
    const auto read = [&](Pgno page, MutableBytes image) {
        return read_page(file, db, page, image);
    };
    return find_other_pages(log, last, goes_on, read);
}

Result<bool> is_proved(const std::function<Result<bool>()>& compare) {
    Result<bool> found = compare();
    if (!found) found = compare();
    return found || (found.error().code == Errc::io && !found.error().is_bad_read) ? found : false;
}

Status check_file_fits_wal(const Layout& layout, Log& log, const ControlPrimaryFile& seen) {
    const Result<FileStat> file = stat_path(layout.db);
    if (!file && file.error().code != Errc::not_found) return file.error();
    if (!file) return ok_status();
    // The last engine has seen a restored file, too, and only its note says so.
    const FileStat change = TANIST_TRY(stat_if_there(layout.changed()));
    const bool has_lost_note = change.inode != 0 && change.bytes < kChangeNoteBytes;
    if (file->inode == seen.inode && file->modified_ns == seen.modified_ns && !has_lost_note)
        return ok_status();
    if (layout.is_group()) return check_pack_fits_log(layout, log, *file);
    TANIST_TRY(refuse_joined_file(layout, *file));
    // An engine has seen the restore, so the next one sets the WAL aside.
    const Result<Bytes> noted = read_if_there(layout.changed(), 4096);
    if (noted && !has_lost_note && std::ranges::any_of(*noted, std::identity())) return ok_status();
    if (!TANIST_TRY(is_proved([&] { return lacks_logged_page(layout.db, log); })))
        return ok_status();
    note_misfit(layout, *file);
    return corrupt(layout.db +
                   " does not fit its -wal, because it lacks earlier commits; if you restored it, "
                   "end its programs and move that -wal away, otherwise let a replica take over");
}

Status refuse_earlier_wal(const Layout& layout, Log& log) {
    // After a replay or a change of role, the log does not name the last frame of a sound WAL.
    const auto undoes_commits = [&]() -> Result<bool> {
        if (!TANIST_TRY(has_earlier_wal(layout, log))) return false;
        return does_wal_change_file(layout.db);
    };
    if (layout.is_group() || !TANIST_TRY(is_proved(undoes_commits))) return ok_status();
    note_misfit(layout, TANIST_TRY(stat_path(layout.db)));
    return corrupt(
        layout.db +
        "-wal seems to come from an old copy, and would then undo commits; end all programs and "
        "move that -wal away, with any commits that it has got since; if it is right, remove " +
        layout.clean_stop());
}

Status forget_misfit(const Layout& layout) {
    if (!path_exists(layout.misfit())) return ok_status();
    TANIST_TRY(remove_path(layout.misfit()));
    return sync_directory(layout.directory);
}

}  // namespace tanist
