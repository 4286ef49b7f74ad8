#include "replicator/primary/recovery/local_log.h"

#include <algorithm>

#include "replicator/apply/intent.h"
#include "replicator/apply/log_pages.h"
#include "replicator/apply/wal_writer.h"
#include "replicator/log/clean_stop.h"
#include "replicator/os/notes.h"
#include "replicator/primary/recovery/file_fit.h"
#include "replicator/shm/waited.h"
#include "replicator/sqlite/sqlite_handle.h"
#include "replicator/sync/page_reader.h"

namespace tanist {
namespace {

constexpr int kWalsMax = 3;
// How many restarts of the WAL may have left nothing durable in the log. A WAL that was removed and
// created anew has a random salt.
constexpr uint32_t kRestartsMax = 4096;
constexpr uint32_t kPaddingFramesMax = 128;  // a sector has at most 64 KiB
constexpr Nanos kCapturedWithin = 10s;       // a record has the time of its capture
constexpr auto kReplayLockPatience = std::chrono::seconds(10);

bool same_wal(const RecordHeader& record, const WalEnd& wal) {
    return record.wal.salt1 == wal.salt1 && record.wal.salt2 == wal.salt2;
}

// Without powersafe overwrite, SQLite repeats a commit's last frame up to the sector's end. A
// record may name any of those frames, and a power cut may leave any number of them.
Result<bool> differs_only_by_padding(const RecordHeader& record, const WalEnd& wal) {
    const auto [first, last] = std::minmax(record.wal.frame, wal.frame);
    if (first == 0 || last - first > kPaddingFramesMax || !wal.sum_of_padding) return false;
    const WalChecksum sum = TANIST_TRY(wal.sum_of_padding(first, last - first));
    if (sum == WalChecksum{}) return false;
    if (last == record.wal.frame)
        return sum == WalChecksum{record.wal.checksum_a, record.wal.checksum_b};
    return sum == WalChecksum{wal.checksum_a, wal.checksum_b} ? wal.passes_through(record) : false;
}

// A held-back commit was logged before SQLite computed its checksums, so compare its pages.
Result<bool> ends_at(const RecordHeader& record, const WalEnd& wal, const ShowsCommit& shows) {
    if (!same_wal(record, wal)) return false;
    if (record.wal.frame != wal.frame) return differs_only_by_padding(record, wal);
    if (wal.frame == 0) return record.kind != RecordKind::commit;
    const bool summed = record.wal.checksum_a != 0 || record.wal.checksum_b != 0;
    if (!summed && record.kind == RecordKind::commit) return shows(record);
    return summed && record.wal.checksum_a == wal.checksum_a &&
           record.wal.checksum_b == wal.checksum_b;
}

// A WAL may follow its own empty state. That says nothing about its commits.
bool is_noted_to_follow(const RecordHeader& record, const WalEnd& wal) {
    return wal.after && wal.after->frame != 0 && wal.after->salt1 == record.wal.salt1 &&
           wal.after->salt2 == record.wal.salt2;
}

// The WAL is neither the record's nor one from which restarts have led to it.
bool may_follow(const RecordHeader& record, const WalEnd& wal) {
    return record.wal.salt1 - wal.salt1 > kRestartsMax;
}

// The frames of an old WAL that was put back would hide later pages of the file.
Result<bool> may_be_stale(Log& log, const RecordHeader& newest, const WalEnd& wal) {
    if (wal.frame == 0) return false;
    if (wal.modified_ns < newest.commit_time_ns - kCapturedWithin.count()) return true;
    const std::unique_ptr<LogReader> reader = log.reader();
    const Lsn base = log.base().position.lsn;
    for (Lsn lsn = log.end().position.lsn; lsn > base; lsn = Lsn(lsn.value - 1)) {
        if (same_wal(TANIST_TRY(reader->header_of(lsn)), wal)) return true;
    }
    return false;
}

// Whether the database file alone has everything up to the log's newest record with a place.
Result<bool> is_written_back(const RecordHeader& newest, const WalEnd& wal,
                             const ShowsCommit& shows) {
    // The WAL was empty then.
    if (newest.wal.frame == 0) return true;
    // Or it was restarted since. Each restart adds one to the salt. But a restart after the boot
    // has written back only the frames that the power cut had left.
    const uint32_t restarts = wal.salt1 - newest.wal.salt1;
    const bool may_be_later = wal.is_written_early && !wal.after && newest.kind != RecordKind::gap;
    if (restarts >= 1 && restarts <= kRestartsMax && !may_be_later) return true;
    // Or the WAL has a random salt, and the note says that it follows this one.
    if (is_noted_to_follow(newest, wal)) return true;
    // Or the note says that it follows an empty one, or none. Each attempt at a WAL's first commit
    // may draw other salts.
    if (may_follow(newest, wal) && !wal.header_is_torn && wal.after && wal.after->frame == 0)
        return true;
    if (wal.salt1 != 0 || wal.salt2 != 0) return false;
    // It may also be so if the next WAL has no header yet, and after a TRUNCATE checkpoint.
    const bool can_tell = newest.kind == RecordKind::commit ||
                          (newest.kind == RecordKind::gap && !wal.header_is_torn);
    return can_tell ? shows(newest) : false;
}

Result<WalFrameHeader> read_frame_header(SqliteHandle& handle, uint32_t frame,
                                         uint32_t page_bytes) {
    uint8_t bytes[kWalFrameHeaderBytes] = {};
    TANIST_TRY(handle.read_wal(wal_frame_offset(frame, page_bytes), bytes));
    return decode_wal_frame_header(bytes);
}

// The frames may be those of a writer that was killed before, or of a program that wrote after the
// power cut. Without a checksum, the last frame's page is compared.
Result<bool> passes_through(SqliteHandle& handle, Log& log, const RecordHeader& record) {
    if (record.wal.frame == 0) return true;
    Bytes frame(kWalFrameHeaderBytes + record.page_bytes), logged(record.page_bytes);
    TANIST_TRY(handle.read_wal(wal_frame_offset(record.wal.frame, record.page_bytes), frame));
    const WalFrameHeader header = decode_wal_frame_header(frame);
    const WalChecksum sum{record.wal.checksum_a, record.wal.checksum_b};
    if (sum != WalChecksum{}) return header.checksum == sum;
    if (record.kind != RecordKind::commit) return header.db_pages != 0;
    if (header.db_pages != record.db_pages || record.lsn > log.end().position.lsn) return false;
    const std::unique_ptr<LogReader> reader = log.reader();
    const std::vector<Pgno> pages = TANIST_TRY(reader->page_list(record));
    const auto page = std::ranges::find(pages, header.pgno);
    if (page == pages.end()) return false;
    TANIST_TRY(reader->read_image(record, static_cast<uint32_t>(page - pages.begin()), logged));
    return std::ranges::equal(logged, ByteView(frame).subspan(kWalFrameHeaderBytes));
}

Result<WalChecksum> sum_of_padding(SqliteHandle& handle, const WalIndexHeader& wal, uint32_t number,
                                   uint32_t copies) {
    Bytes frame(kWalFrameHeaderBytes + wal.page_bytes);
    TANIST_TRY(handle.read_wal(wal_frame_offset(number, wal.page_bytes), frame));
    WalFrameHeader header = decode_wal_frame_header(frame);
    if (header.db_pages == 0) return WalChecksum{};
    for (uint32_t copy = 0; copy < copies; ++copy) {
        encode_wal_frame_header(header.pgno, header.db_pages, wal.salt, wal.big_endian_checksums,
                                ByteView(frame).subspan(kWalFrameHeaderBytes), header.checksum,
                                MutableBytes(frame).first(kWalFrameHeaderBytes));
    }
    return header.checksum;
}

// SQLite reads the header of a WAL only if a frame follows it.
Result<WalEnd> read_wal_end(SqliteHandle& handle, Log& log, const WalIndexHeader& now) {
    WalEnd end{now.salt.salt1, now.salt.salt2, now.max_frame, now.frame_checksum.a,
               now.frame_checksum.b};
    end.passes_through = [&](const RecordHeader& record) {
        return passes_through(handle, log, record);
    };
    end.sum_of_padding = [&handle, now](uint32_t frame, uint32_t copies) {
        return sum_of_padding(handle, now, frame, copies);
    };
    if (end.frame != 0) return end;
    uint8_t bytes[kWalHeaderBytes];
    const size_t found = TANIST_TRY(handle.read_wal(0, bytes));
    end.salt1 = end.salt2 = 0;
    if (found < sizeof bytes) return end;
    const Result<WalHeader> header = decode_wal_header(bytes);
    end.header_is_torn = !header.ok();
    if (header.ok()) {
        end.salt1 = header->salt.salt1;
        end.salt2 = header->salt.salt2;
    }
    return end;
}

Result<WalEnd> end_of_wal(SqliteHandle& handle, Log& log, const WalIndexHeader& now,
                          const std::optional<WalBegun>& begun) {
    Result<WalEnd> end = read_wal_end(handle, log, now);
    if (!end || !begun) return end;
    const bool noted = begun->salt1 == end->salt1 && begun->salt2 == end->salt2;
    if (noted || end->header_is_torn) end->after = begun->after;
    return end;
}

// The commit's own pages prove nothing: it may have given them the content that they had before
// earlier commits, as a queue does. So all commits of its WAL are compared. The frames of another
// WAL do not count.
Result<bool> shows_commit(SqliteHandle& handle, LogReader& log, const WalEnd& wal,
                          const RecordHeader& record) {
    PageReader reader = TANIST_TRY(PageReader::open(handle));
    if (reader.page_bytes() != record.page_bytes) return false;
    const auto read = [&](Pgno page, MutableBytes image) -> Status {
        if (same_wal(record, wal)) return reader.read(page.value, image);
        TANIST_TRY(handle.read_db(uint64_t{page.value - 1} * image.size(), image));
        return ok_status();
    };
    const auto is_of_wal = [&](const RecordHeader& earlier) {
        return same_wal(earlier, {record.wal.salt1, record.wal.salt2});
    };
    return TANIST_TRY(find_other_pages(log, record.lsn, is_of_wal, read)).empty();
}

Result<bool> shows_payload(SqliteHandle& handle, const RecordHeader& record, ByteView payload) {
    const std::vector<Pgno> pages = TANIST_TRY(decode_page_list(record, payload));
    PageReader reader = TANIST_TRY(PageReader::open(handle));
    if (reader.page_bytes() != record.page_bytes) return false;
    Bytes shown(record.page_bytes);
    for (uint32_t i = 0; i < pages.size(); ++i) {
        TANIST_TRY(reader.read(pages[i].value, shown));
        const uint64_t at = page_image_offset(record.page_count, record.page_bytes, i);
        if (!std::ranges::equal(shown, payload.subspan(at, shown.size()))) return false;
    }
    return true;
}

// True: a clean stop or this node's replica has synced the database at the log's end. Capture finds
// out what others changed since. A replica's records name the WAL of another node, so no search
// could find the database among them.
Result<bool> was_left_at_log_end(const Layout& layout, const Log& log) {
    const Bytes bytes = TANIST_TRY(read_if_there(layout.clean_stop(), 4096));
    const auto stop = decode_clean_stop(bytes);
    if (stop && stop->log_end == log.end()) return true;
    if (!path_exists(layout.intent())) return false;
    const std::optional<Intent> intent = TANIST_TRY(read_intent(layout.intent()));
    return intent && !intent->syncing && intent->durable == log.end();
}

// Adds the commits after `from`, and returns their number.
Result<uint64_t> add_commits(LogReader& log, Lsn from, Lsn end, LogPages& pages) {
    uint64_t commits = 0;
    for (Lsn lsn = from.next(); lsn <= end; lsn = lsn.next()) {
        const RecordHeader record = TANIST_TRY(log.header_of(lsn));
        if (record.kind != RecordKind::commit || TANIST_TRY(log.is_aborted(record))) continue;
        TANIST_TRY(pages.add(record));
        ++commits;
    }
    pages.finish();
    return commits;
}

// No record names the place after a replay until a later one is durable. So an earlier replay is
// known by its content: the WAL's last commit has exactly the pages that the commit before lacks.
Result<bool> ends_with_replay(SqliteHandle& handle, Log& log, WalEnd wal, uint32_t page_bytes) {
    const uint32_t end = wal.frame;
    if (end == 0) return false;
    while (--wal.frame != 0) {
        const WalFrameHeader frame = TANIST_TRY(read_frame_header(handle, wal.frame, page_bytes));
        wal.checksum_a = frame.checksum.a;
        wal.checksum_b = frame.checksum.b;
        if (frame.db_pages != 0) break;
    }
    // The replay hides the pages of earlier commits.
    const OwnPlace place = TANIST_TRY(
        find_own_place(log, wal, [](const RecordHeader&) { return Result<bool>(true); }));
    if (place.kind != OwnPlace::Kind::behind) return false;
    const std::unique_ptr<LogReader> reader = log.reader();
    LogPages pages(*reader, {});
    TANIST_TRY(add_commits(*reader, place.from.position.lsn, log.end().position.lsn, pages));
    if (pages.page_count() != end - wal.frame || pages.page_bytes() != page_bytes) return false;
    Bytes logged(page_bytes), frame(kWalFrameHeaderBytes + page_bytes);
    for (uint32_t i = 0; i < pages.page_count(); ++i) {
        const Pgno pgno = TANIST_TRY(pages.page(i, logged));
        TANIST_TRY(handle.read_wal(wal_frame_offset(wal.frame + 1 + i, page_bytes), frame));
        if (decode_wal_frame_header(frame).pgno != pgno ||
            !std::ranges::equal(logged, ByteView(frame).subspan(kWalFrameHeaderBytes)))
            return false;
    }
    return true;
}

// The last GAP or visible commit up to `lsn`. not_found: the log has none.
Result<RecordHeader> find_last_change(LogReader& log, Lsn lsn) {
    for (;;) {
        const RecordHeader record = TANIST_TRY(log.header_of(lsn));
        if (record.kind == RecordKind::commit || record.kind == RecordKind::gap) return record;
        lsn = Lsn((record.kind == RecordKind::abort ? record.subject : lsn).value - 1);
    }
}

// An engine may die before it sees that a held-back commit has become visible. Zero: unknown.
Lsn last_settled(const Log& log, const ControlBlock& control) {
    const Lsn committed(control.committed_lsn.load());
    const std::optional<RecordHeader> last = log.last();
    if (committed == Lsn(0) || !last || last->lsn != committed.next()) return committed;
    const bool is_held = last->wal.change == control.prepare.change.load() &&
                         phase_of(control.prepare.word.load()) != PreparePhase::published;
    return is_held ? committed : last->lsn;
}

// True if the last engine has seen this state of the file, and has logged every commit in it.
Result<bool> is_as_last_seen(const Layout& layout, const FileStat& file, const Control& control) {
    const ControlPrimaryFile& seen = control->primary_file;
    const CapturedPoint end = control.captured();
    return file.inode == seen.inode && file.modified_ns == seen.modified_ns &&
           seen.salt1 == end.salt1 && seen.salt2 == end.salt2 && seen.backfilled <= end.frame &&
           !TANIST_TRY(is_there(layout.changed()));
}

// If the clock has gone back since the commit, a file with a past time may be a new one.
// A restored pack is refused, too. So for a pack, a chown or a copy that keeps the time is no
// change.
bool is_unchanged_since(const Layout& layout, const FileStat& file, const RecordHeader& commit) {
    const int64_t changed_ns = layout.is_group() ? file.modified_ns : file.changed_ns;
    const int64_t now_ns = unix_now_ns();
    if (changed_ns <= now_ns && now_ns < commit.commit_time_ns) return false;
    return commit.commit_time_ns - changed_ns >= kFileClockLagNs;
}

// True if the -wal is none of these WALs, and no restart has made it from one of them.
Result<bool> has_other_wal(const Layout& layout, std::initializer_list<uint32_t> first_salts) {
    uint8_t bytes[kWalHeaderBytes];
    const File wal = TANIST_TRY(File::open_unchecked(layout.db + "-wal", File::Mode::read));
    TANIST_TRY(wal.read_exactly_at(0, bytes));
    const Result<WalHeader> header = decode_wal_header(bytes);
    return header && std::ranges::none_of(first_salts, [&](uint32_t salt1) {
               return header->salt.salt1 - salt1 <= kRestartsMax;
           });
}

// A checkpoint and a restore both change the file. The engine may not have seen the file since the
// last checkpoint, so the time of the commit is a second test.
Result<bool> has_lost_commits(const Layout& layout, Log& log, const Control& control) {
    if (TANIST_TRY(was_left_at_log_end(layout, log))) return false;
    const std::unique_ptr<LogReader> reader = log.reader();
    // A pack holds no commit back, so its log tells this after a boot, too.
    const Lsn end = layout.is_group() ? log.end().position.lsn : last_settled(log, *control);
    const RecordHeader last = TANIST_TRY(find_last_change(*reader, end));
    if (last.kind != RecordKind::commit) return false;
    const FileStat file = TANIST_TRY(stat_path(layout.db));
    const bool is_seen = TANIST_TRY(is_as_last_seen(layout, file, control));
    const bool must_have_all =
        TANIST_TRY(stat_if_there(layout.db + "-wal")).bytes <= 1
            ? is_seen || is_unchanged_since(layout, file, last)
            : is_seen &&
                  TANIST_TRY(has_other_wal(layout, {control.captured().salt1, last.wal.salt1}));
    if (!must_have_all) return false;
    const auto is_of_wal = [&](const RecordHeader& record) {
        return same_wal(record, {last.wal.salt1, last.wal.salt2});
    };
    const auto lacking =
        TANIST_TRY(find_other_pages_of_file(layout.db, *reader, last.lsn, is_of_wal));
    // A program may have made a checkpoint meanwhile.
    return !lacking.empty() && TANIST_TRY(stat_path(layout.db)).changed_ns == file.changed_ns;
}

// A GAP has no pages to compare. Its WAL was synced, so no power cut takes the frames before it.
// They are lost only with a -wal that was removed, and then no checkpoint has written the file.
Result<bool> was_written_after(const std::string& db_path, const RecordHeader& gap) {
    return TANIST_TRY(stat_path(db_path)).modified_ns > gap.commit_time_ns;
}

// A recovery sets iChange to zero, and uses no read mark of an empty WAL. A restart sets the first.
Result<bool> is_written_since_recovery(SqliteHandle& handle, const WalIndexHeader& now) {
    if (is_marked(now.change)) return false;  // by an engine, so its replay came first
    if (now.change != 0 || now.max_frame != 0) return now.change != 0;
    const volatile void* index = TANIST_TRY(handle.region(0, false));
    return index != nullptr && read_checkpoint_info(index).read_mark[1] == 0;
}

// The next recovery erases that evidence. So a refusal keeps it, for as long as the log ends here.
Result<bool> was_refused(const Layout& layout, const Log& log) {
    const Bytes noted = TANIST_TRY(read_if_there(layout.written_early(), 4096));
    return as_text(noted) == to_string(log.end().position);
}

void note_refusal(const Layout& layout, const Log& log) {
    const std::string end = to_string(log.end().position);
    if (const Status kept = replace_file(layout.written_early(), view_of(end)); !kept) {
        note(NoteLevel::error,
             "this refusal is not recorded; kill no program that has the database open",
             {{"reason", kept.error().message}});
    }
}

using Replayed = std::optional<WalIndexHeader>;

Result<Replayed> replay(const SqliteApi& api, const Layout& layout, Log& log,
                        const std::optional<WalBegun>& begun, Control& control) {
    const std::string& db_path = layout.db;
    auto handle = TANIST_TRY(SqliteHandle::open(api, db_path, {}));
    const auto header = TANIST_TRY(handle->header());
    if (!header) return Replayed();
    WalEnd wal = TANIST_TRY(end_of_wal(*handle, log, *header, begun));
    const bool is_written = TANIST_TRY(is_written_since_recovery(*handle, *header));
    wal.is_written_early = TANIST_TRY(was_refused(layout, log)) || is_written;
    wal.modified_ns = TANIST_TRY(stat_if_there(db_path + "-wal")).modified_ns;
    const std::unique_ptr<LogReader> reader = log.reader();
    const auto shows = [&](const RecordHeader& record) {
        if (record.kind == RecordKind::gap) return was_written_after(db_path, record);
        return shows_commit(*handle, *reader, wal, record);
    };
    const OwnPlace place = TANIST_TRY(find_own_place(log, wal, shows));
    if (place.kind == OwnPlace::Kind::covered) return Replayed();
    if (place.kind == OwnPlace::Kind::unknown) {
        if (!TANIST_TRY(ends_with_replay(*handle, log, wal, header->page_bytes))) {
            if (is_written) note_refusal(layout, log);
            return corrupt(
                db_path + " cannot be found in its own log, which ends at " +
                to_string(log.end().position) +
                ": its WAL has other commits, or was written back or removed before an engine ran");
        }
        TANIST_TRY(handle->sync_wal());
        return header;
    }
    LogPages pages(*reader, {});
    const uint64_t commits =
        TANIST_TRY(add_commits(*reader, place.from.position.lsn, log.end().position.lsn, pages));
    if (commits == 0) return Replayed();
    if (!layout.is_group()) control->owes_replay.store(1);  // no program writes a pack
    WalWriter writer(*handle, *handle);
    writer.as_primary(*header);
    TANIST_TRY(writer.commit(pages, Synchronous::full, kReplayLockPatience));
    note(NoteLevel::warning, "the database lacked commits of its own log and has them again",
         {{"database", db_path},
          {"after", to_string(place.from.position)},
          {"commits", std::to_string(commits)}});
    return writer.primary_at();
}

Result<Replayed> replay_or_give_up(const SqliteApi& api, const Layout& layout, Log& log,
                                   Control& control) {
    if (!log.last() || TANIST_TRY(was_left_at_log_end(layout, log))) return Replayed();
    const std::optional<WalBegun> begun = TANIST_TRY(read_wal_begun(layout));
    Result<Replayed> replayed = replay(api, layout, log, begun, control);
    if (replayed) return replayed;
    // The start would log a gap, and the replicas would give up commits that can be replayed.
    Error error = std::move(replayed).error();
    if (error.code == Errc::no_space || (may_be_transient(error) && !error.is_bad_read))
        return error;
    if (path_exists(layout.waited())) {
        if (error.code == Errc::corrupt) {
            error.message +=
                "; it may lack commits that replicas confirmed, so let a replica take over, or to "
                "give those commits up on all nodes remove " +
                layout.waited();
        }
        return error;
    }
    note(NoteLevel::warning, "the database was not compared with its log",
         {{"database", layout.db}, {"reason", error.message}});
    return Replayed();
}

}  // namespace

// Walks back to the record at which the WAL ends. For an empty WAL, walks back to the record before
// the first one that the WAL held. A few WALs are enough: a power cut loses only one restart,
// because SQLite syncs the header of the new WAL.
Result<OwnPlace> find_own_place(Log& log, const WalEnd& wal, const ShowsCommit& shows,
                                std::span<const RecordHeader> more) {
    using Kind = OwnPlace::Kind;
    const LogStat stat = log.stat();
    const LogPoint end = more.empty() ? stat.end : more.back().point();
    const std::unique_ptr<LogReader> reader = log.reader();
    bool met = false;  // met a record of this WAL beyond its present end
    std::optional<RecordHeader> newest;
    Lsn aborted;
    bool has_begun = false;
    uint32_t salt = 0;
    int wals = 0;
    for (Lsn lsn = end.position.lsn; lsn > stat.base.position.lsn; lsn = Lsn(lsn.value - 1)) {
        const RecordHeader record = lsn > stat.end.position.lsn
                                        ? more[lsn.value - more.front().lsn.value]
                                        : TANIST_TRY(reader->header_of(lsn));
        if (record.kind == RecordKind::abort) aborted = record.subject;
        // An aborted commit is no place of the database. It only shows that its WAL had begun.
        if (lsn == aborted) {
            has_begun = has_begun || same_wal(record, wal);
            continue;
        }
        const bool is_gap = record.kind == RecordKind::gap;
        // An EPOCH after a replay says where in the WAL the replayed commits ended.
        // If that WAL is gone, only the commits before the EPOCH can be compared with the file.
        const bool is_gone =
            wal.salt1 == 0 && wal.salt2 == 0 && !wal.header_is_torn && record.wal.frame != 0;
        const bool is_epoch =
            record.kind == RecordKind::epoch && record.page_bytes != 0 && !is_gone;
        if (record.kind != RecordKind::commit && !is_gap && !is_epoch) continue;
        const LogPoint here{record.position(), record.chain};
        if (!newest) {
            newest = record;
            // This GAP is the log's first and last record, so no replica ever confirmed a commit.
            if (is_gap && lsn == Lsn(1)) return OwnPlace{};
            if (has_begun && !same_wal(record, wal)) return OwnPlace{};
            if (TANIST_TRY(is_written_back(record, wal, shows))) return OwnPlace{};
        }
        if (wals == 0 || salt != record.wal.salt2) wals += 1;
        salt = record.wal.salt2;
        if (wals > kWalsMax) break;
        if (TANIST_TRY(ends_at(record, wal, shows))) {
            if (here == end) return OwnPlace{};
            // Without a WAL the place is unknown: the program that removed the WAL may have written
            // more than the log knows.
            const bool nowhere = wal.salt1 == 0 && wal.salt2 == 0;
            return OwnPlace{nowhere ? Kind::unknown : Kind::behind, here};
        }
        const bool of_wal = same_wal(record, wal);
        if (of_wal && record.wal.frame < wal.frame) {
            const bool covers = !met && TANIST_TRY(wal.passes_through(record));
            return OwnPlace{covers ? Kind::covered : Kind::unknown, {}};
        }
        const bool is_before = met || (record.wal.frame != 0 && is_noted_to_follow(record, wal));
        if (wal.frame == 0 && !of_wal && is_before) return OwnPlace{Kind::behind, here};
        met = met || of_wal;
        if (is_gap) break;
    }
    if (!newest) return OwnPlace{};
    // A program without the extension notes no salts. The file's own pages decide then.
    const bool can_tell = !met && newest->kind == RecordKind::commit && may_follow(*newest, wal) &&
                          !TANIST_TRY(may_be_stale(log, *newest, wal));
    return OwnPlace{can_tell && TANIST_TRY(shows(*newest)) ? Kind::covered : Kind::unknown, {}};
}

Result<bool> can_catch_up(const SqliteApi& api, const std::string& db_path, Log& log,
                          std::span<const RecordHeader> more, std::span<const Bytes> payloads) {
    const RecordHeader* last = nullptr;
    for (const RecordHeader& record : more) {
        if (record.kind == RecordKind::commit) last = &record;
        if (record.kind == RecordKind::gap) return false;
    }
    if (last == nullptr) return true;
    auto handle = TANIST_TRY(SqliteHandle::open(api, db_path, {}));
    const auto header = TANIST_TRY(handle->header());
    const WalEnd wal = header ? TANIST_TRY(read_wal_end(*handle, log, *header)) : WalEnd{};
    if (!same_wal(*last, wal)) return false;
    if (last->wal.frame < wal.frame) return wal.passes_through(*last);
    const auto shows = [&](const RecordHeader& record) {
        if (record.lsn < more.front().lsn) return shows_commit(*handle, *log.reader(), wal, record);
        return shows_payload(*handle, record, payloads[record.lsn.value - more.front().lsn.value]);
    };
    return TANIST_TRY(find_own_place(log, wal, shows, more)).kind != OwnPlace::Kind::unknown;
}

Status refuse_removed_wal(const Layout& layout, Log& log, const Control& control) {
    if (!layout.is_group() && !path_exists(layout.waited())) return ok_status();
    if (!TANIST_TRY(is_proved([&] { return has_lost_commits(layout, log, control); })))
        return ok_status();
    if (layout.is_group()) {
        return corrupt(layout.db +
                       " has lost commits with its -wal, and the databases may have lost them, "
                       "too; let a replica take over, or to go on with the databases as they are, "
                       "move that file away and run tanist init");
    }
    return corrupt(layout.db +
                   " has lost commits with its -wal, which replicas may have confirmed; let a "
                   "replica take over, or to give those commits up on all nodes remove " +
                   layout.waited());
}

Status refuse_older_node_file(const Layout& layout, Epoch of_file, const Log& log) {
    if (log.end().position.epoch <= of_file) return ok_status();
    return corrupt(layout.node() +
                   " is older than the log, so this node's role is unknown; put the latest one "
                   "back, or move " +
                   layout.directory +
                   " away, and set the node up again: as a replica, if another member can lead");
}

Result<Replayed> replay_local_log(const SqliteApi& api, const Layout& layout, Log& log,
                                  Control& control) {
    Result<Replayed> replayed = replay_or_give_up(api, layout, log, control);
    if (replayed) control->owes_replay.store(0);
    return replayed;
}

}  // namespace tanist
