#include "replicator/group/file_view.h"

#include <algorithm>
#include <bit>

#include "replicator/base/limits.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/random.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/shared_lock.h"

namespace tanist {
namespace {

// SQLite locks these eight bytes, and never reads or writes them (sqlite.org/walformat.html). The
// first connection truncates the file, which clears them.
constexpr size_t kIndexIdAt = 120;
constexpr size_t kIndexHeadBytes = 136;
constexpr int kIndexReadsMax = 100;
// The recovery of a torn header sets iChange to 0, and may leave no other trace.
constexpr Nanos kCountProvesFor = std::chrono::seconds(1);
constexpr uint8_t kVersionWal = 2;

}  // namespace

Status FileView::open_once(File& file, const std::string& path, File::Mode mode) {
    if (file.is_open()) return ok_status();
    Result<File> opened = File::open_unchecked(path, mode);
    if (opened) file = std::move(*opened);
    return opened || opened.error().code == Errc::not_found ? ok_status() : opened.error();
}

bool FileView::is_connected() const {
    return held_ == Held::wal || lock_on(index_, kConnectedLock) == LockKind::shared;
}

Error FileView::changed() const {
    if (is_wal_mode_) return {Errc::busy, path_ + " is locked, or changes while it is read"};
    return refused(path_ +
                   " has no WAL, and is locked or written without a pause; end its open "
                   "statements, and set PRAGMA journal_mode=WAL");
}

// -- choosing a state

Status FileView::open_files(uint64_t inode) {
    const bool has_locks = connection_ || pinned_ || held_ != Held::nothing;
    if (!has_locks || !file_.is_in_place() || !index_.is_in_place()) {
        if (writes_back()) return changed();
        close();
    }
    TANIST_TRY(open_once(file_, path_, File::Mode::read));
    const Result<FileStat> opened = file_.stat();
    if (!opened || opened->inode != inode) return changed();
    // With relatime, the first read after a commit would change the inode, and may wait for the
    // disk.
    if (!open_once(index_, path_ + "-shm", File::Mode::write_noatime)) let_owner_write_wal(path_);
    TANIST_TRY(open_once(index_, path_ + "-shm", File::Mode::write_noatime));
    if (!index_.is_open()) return ok_status();
    return open_once(wal_, path_ + "-wal", File::Mode::read_noatime);
}

Status FileView::refresh() {
    is_open_ = is_left_over_ = false;
    TANIST_TRY(reader_.refuse_if_overdue());
    if (recovery_.valid()) TANIST_TRY(keep());
    const int64_t clock_ns = file_clock_ns();
    const Result<FileStamp> stamp = stamp_of(path_);
    if (!stamp || stamp->bytes == 0) {
        if (writes_back()) return changed();
        close();
        return stamp ? Error{Errc::not_found, path_ + " is empty"} : stamp.error();
    }
    TANIST_TRY(open_files(stamp->inode));
    place_ = {};
    place_.stamp = *stamp;
    place_.seen = boot_now();
    file_was_read_ = is_written_ = false;
    const LockKind users = lock_on(file_, kDatabaseLocks);
    is_exclusive_ = users == LockKind::exclusive;
    is_open_ = index_.is_open() && is_connected();
    if (is_open_ && users == LockKind::none && held_ != Held::wal) {
        return refused(path_ +
                       " was replaced while a program has it open, or that program has lost its "
                       "lock (docs/files.md); let it close the database");
    }
    if (is_open_) TANIST_TRY(read_wal_state());
    if (place_.wal.max_frame == 0) TANIST_TRY(read_file_state(users));
    place_.in_rollback_mode = !is_wal_mode_;
    if (indexed_.wal != place_.wal) indexed_ = {place_.wal, place_.wal.max_frame, {}};
    if (place_.wal.max_frame != 0) TANIST_TRY(leave_out_unused_pages());
    const Result<FileStamp> after = stamp_of(path_);
    if (!after || after->inode != stamp->inode) return changed();
    place_.stamp_counts = *after == *stamp && !is_recent(*stamp, clock_ns);
    place_.stamp = *after;  // includes every checkpoint that the wal-index has shown as finished
    return is_open_ || place_.stamp_counts || held_ == Held::file ? ok_status() : changed();
}

Status FileView::refresh_steadily() {
    Status viewed = refresh();
    if (is_left_over_) {
        TANIST_TRY(keep());
        viewed = refresh();
    }
    if (!is_open_ || (!viewed && viewed.error().code != Errc::busy)) return viewed;
    TANIST_TRY(pin());
    return refresh();
}

// A program may have cut the wal-index. The error is always busy, because a switchover must wait.
Status FileView::read_in_index(uint64_t at, MutableBytes out, BoundedReader* reader) const {
    const Result<size_t> got = reader ? reader->read_at(index_, at, out) : index_.read_at(at, out);
    if (!got && got.error().is_bad_read) return Error{Errc::busy, got.error().message};
    return got && *got == out.size() ? ok_status() : changed();
}

Status FileView::read_index(FilePlace& place, BoundedReader* reader) const {
    alignas(8) uint8_t head[kIndexHeadBytes], again[kIndexHeadBytes];
    for (int reads = 0; reads < kIndexReadsMax; ++reads) {
        TANIST_TRY(read_in_index(0, head, reader));
        const std::optional<WalIndexHeader> header = read_wal_index_header(head);
        if (!header || header->version != kWalIndexVersion) continue;
        const WalCheckpointInfo info = read_checkpoint_info(head);
        // A read is not atomic. A checkpoint after a later commit skips that commit's pages.
        if (info.backfilled != 0 &&
            (!index_.read_exactly_at(0, again) || read_wal_index_header(again) != header))
            continue;
        place.wal = *header;
        place.index_id = ByteReader(ByteView(head).subspan(kIndexIdAt)).u64();
        place.backfilled = info.backfilled;
        place.backfill_attempted = info.backfill_attempted;
        return ok_status();
    }
    return changed();
}

Status FileView::read_wal(uint64_t at, MutableBytes out) const {
    return TANIST_TRY(reader_.read_at(wal_, at, out)) == out.size() ? ok_status() : changed();
}

Result<WalHeader> FileView::read_wal_header() const {
    uint8_t bytes[kWalHeaderBytes];
    if (const Status read = read_wal(0, bytes); !read)
        return read.error().is_bad_read ? read.error() : changed();
    const Result<WalHeader> header = decode_wal_header(bytes);
    return header && header->salt == place_.wal.salt ? header : changed();
}

Status FileView::read_wal_state() {
    is_wal_mode_ = true;
    is_written_ = lock_on(index_, kWriteLock) != LockKind::none;
    TANIST_TRY(read_index(place_, &reader_));
    if (place_.index_id == 0) {
        Bytes id;
        ByteWriter(id).u64(random_u64());
        TANIST_TRY(reader_.try_to_write(index_, kIndexIdAt, id));
        TANIST_TRY(read_index(place_));
    }
    // The last close writes the WAL back, and the next open begins another wal-index.
    if (!is_connected()) return changed();
    if (place_.wal.max_frame == 0) return ok_status();
    page_bytes_ = TANIST_TRY(read_wal_header()).page_bytes;
    pages_ = place_.wal.db_pages;
    if (const auto identity = identity_of(wal_)) place_.wal_identity = *identity;
    return ok_status();
}

// See used_pages_in(). The file's own header spares most files the search for page 1 in the WAL.
Status FileView::leave_out_unused_pages() {
    DatabaseHeader header{};
    if (bytes() >= place_.stamp.bytes + page_bytes_) return ok_status();
    TANIST_TRY(peek(0, header));
    if (used_pages_in(header).value_or(pages_) >= pages_) return ok_status();
    TANIST_TRY(read_after(place_.backfilled, 1, header));
    pages_ = std::min(pages_, used_pages_in(header).value_or(pages_));
    return ok_status();
}

// The header: https://www.sqlite.org/fileformat2.html#the_database_header
Status FileView::read_file_state(LockKind users) {
    DatabaseHeader header{};
    TANIST_TRY(peek(0, header));
    file_was_read_ = true;
    is_wal_mode_ = header[kReadVersionAt] == kVersionWal;
    page_bytes_ = page_bytes_in(header);
    if (users == LockKind::exclusive) return changed();
    if (!is_open_ && is_wal_mode_ && users == LockKind::shared) {
        // A reader that cannot write the wal-index opens it, and leaves its recovery to others.
        is_left_over_ = index_.is_open() && wal_.is_open() && !may_have_other_name(path_) &&
                        is_open_elsewhere(index_.fd());
        had_passive_reader_ |= is_left_over_;
        if (is_left_over_) return changed();
        return refused(path_ +
                       " is open by another name, as after a rename or by a hard link; let that "
                       "program close the database");
    }
    if (!is_open_ && (is_hot(path_ + "-wal") || is_hot(path_ + "-journal"))) {
        if (lock_on(file_, kDatabaseLocks) != LockKind::none) return changed();
        // A recovery would take the part that has arrived for the whole.
        const bool is_short = uint64_t{load_be32(&header[28])} * page_bytes_ > place_.stamp.bytes;
        if (is_being_written(path_ + "-wal") || is_being_written(path_ + "-journal") ||
            (is_short && awaits_copy_ && is_open_for_writing(file_.fd())) ||
            may_be_half_restored(file_.fd()))
            return refused(path_ +
                           " is still being copied here, or a program writes it without SQLite's "
                           "-shm, as through a FUSE mount");
        is_left_over_ = true;
        return Error{Errc::busy, path_ + " has a WAL or journal that is not recovered yet"};
    }
    if (std::memcmp(header.data(), kDatabaseMagic.data(), kDatabaseMagic.size()) != 0 ||
        page_bytes_ < limits::kPageBytesMin || !std::has_single_bit(page_bytes_))
        return invalid(not_a_database(path_));
    pages_ =
        used_pages_in(header).value_or(static_cast<uint32_t>(place_.stamp.bytes / page_bytes_));
    if (pages_ != 0 && bytes() <= place_.stamp.bytes) return ok_status();
    if (const auto now = stamp_of(path_); is_wal_mode_ && now && now->bytes >= bytes())
        return changed();  // a checkpoint has made it longer
    return corrupt(path_ + " is shorter than its header says; restore or remove it");
}

bool FileView::has_other_users() const {
    return file_.is_open() && is_locked_by_other_process(file_, kDatabaseLocks);
}

bool FileView::has_passive_reader() const {
    return had_passive_reader_ && has_other_users() && !may_have_other_name(path_);
}

bool FileView::has_blocking_checkpoint() const {
    return lock_on(index_, kCheckpointLock) != LockKind::none &&
           lock_on(index_, kWriteLock) != LockKind::none;
}

// -- reading it

Status FileView::index_after(uint32_t frame) {
    if (indexed_.after <= frame) return ok_status();
    std::vector<uint32_t> pgnos(indexed_.after - frame);
    for (uint32_t last = indexed_.after, count = 0; last > frame; last -= count) {
        // The first region's head takes the place of some page numbers.
        const uint32_t slots =
            (last - 1 + kFramesPerRegion - kFramesInFirstRegion) % kFramesPerRegion + 1;
        count = std::min(slots, last - frame);
        const uint64_t at = region_of_frame(last) * kWalIndexRegionBytes + 4 * (slots - count);
        const MutableBytes out(reinterpret_cast<uint8_t*>(&pgnos[last - count - frame]), 4 * count);
        TANIST_TRY(read_in_index(at, out, &reader_));
    }
    if (std::ranges::count(pgnos, 0u) != 0) return changed();
    indexed_.frames.add_earlier(indexed_.after = frame, pgnos);
    return ok_status();
}

std::optional<WalFrameHeader> FileView::frame_header(uint32_t frame) const {
    uint8_t bytes[kWalFrameHeaderBytes];
    if (!read_wal(wal_frame_offset(frame, page_bytes_), bytes)) return {};
    return decode_wal_frame_header(bytes);
}

// Whether the WAL is the known one, and has only grown.
bool FileView::continues(const FilePlace& known) const {
    const WalIndexHeader& then = known.wal;
    if (then.salt == WalSalt{} || then.salt != place_.wal.salt) return false;
    return then.max_frame == 0 ||
           (then.max_frame <= place_.wal.max_frame && has_last_frame_of(then));
}

// Without powersafe overwrite, SQLite repeats a commit's last frame up to the sector's end.
bool FileView::is_padding(uint32_t frame) const {
    constexpr size_t kPageAndSizeBytes = 8;  // the first fields of a frame's header
    const size_t frame_bytes = kWalFrameHeaderBytes + page_bytes_;
    Bytes two(2 * frame_bytes);
    if (!read_wal(wal_frame_offset(frame - 1, page_bytes_), two)) return true;
    const auto repeats = [&](size_t at, size_t bytes) {
        return std::memcmp(&two[at], &two[frame_bytes + at], bytes) == 0;
    };
    return repeats(0, kPageAndSizeBytes) && repeats(kWalFrameHeaderBytes, page_bytes_);
}

// Whether the WAL directly follows the known one. The end of that one stays in the file until it
// is overwritten or cut off, and names its `pages`. If that end may be gone, only iChange proves
// that no commit is missing. A new wal-index counts from 0. After a TRUNCATE checkpoint, a
// connection that has restarted no WAL picks random salts.
bool FileView::restarts(const FilePlace& known, PageList& pages) const {
    const bool is_next = place_.wal.salt.salt1 == known.wal.salt.salt1 + 1;
    const bool is_counted = known.index_id != 0 && known.index_id == place_.index_id &&
                            place_.seen - known.seen <= kCountProvesFor;
    const bool may_follow = is_next || (is_counted && place_.wal.salt != known.wal.salt);
    if (!is_open_ || !may_follow || known.seen.ns == 0) return false;
    uint32_t commits = 0;
    std::vector<uint32_t> repeated;  // frames that may be padding
    WalFrameHeader last;
    const auto count = [&](uint32_t frame, const WalFrameHeader& header) {
        commits += header.db_pages != 0;
        if (frame > 1 && header.db_pages != 0 && last.db_pages != 0 && last.pgno == header.pgno)
            repeated.push_back(frame);
        last = header;
    };
    bool may_be_cut = true;  // by that checkpoint, or by journal_size_limit
    for (uint32_t frame = known.wal.max_frame + 1; is_next; ++frame) {
        const std::optional<WalFrameHeader> header = frame_header(frame);
        may_be_cut = !header;
        if (!header || header->salt != known.wal.salt) break;
        pages.push_back(header->pgno.value);
        count(frame, *header);
    }
    for (uint32_t frame = 1; frame <= place_.wal.max_frame; ++frame) {
        const std::optional<WalFrameHeader> header = frame_header(frame);
        if (header) count(frame, *header);
    }
    // The new WAL overwrites the known frame before any later one, so that frame is read last.
    const bool is_whole = !may_be_cut && has_last_frame_of(known.wal);
    if (commits != place_.wal.change - known.wal.change) return false;
    const auto pads = [&](uint32_t frame) { return is_padding(frame); };
    return is_whole || (is_counted && std::ranges::none_of(repeated, pads));
}

// Whether a checkpoint explains a write to the file. A recovery claims that one has begun, so only
// the known wal-index is believed. `has_later_frames`: the known WAL grew, and was restarted.
bool FileView::is_checkpointed(const FilePlace& known, bool has_later_frames) const {
    if (known.index_id == 0 || known.index_id != place_.index_id) return false;
    const auto shows_one = [&](const FilePlace& now) {
        if (now.wal.salt == known.wal.salt)
            return now.backfilled != known.backfilled ||
                   now.backfill_attempted != known.backfill_attempted;
        return has_later_frames || known.backfilled != known.wal.max_frame ||
               now.backfill_attempted != 0 || now.wal.salt != place_.wal.salt;
    };
    // The stamp is newer than the rest of `place_`. A checkpoint counts its frames before it
    // unlocks.
    FilePlace now;
    return shows_one(place_) ||
           (place_.backfill_attempted != place_.backfilled &&
            (is_exclusive_ || lock_on(index_, kCheckpointLock) != LockKind::none)) ||
           !read_index(now) || shows_one(now);
}

Result<std::optional<PageList>> FileView::changed_since(const FilePlace& known) {
    const std::optional<PageList> unknown;
    if (known.stamp.inode != place_.stamp.inode) return unknown;
    const bool file_has_known = known.stamp_counts && place_.stamp_counts &&
                                known.stamp == place_.stamp &&
                                known.backfilled == known.wal.max_frame;
    PageList pages;
    const bool grew = continues(known);
    if (!grew && !file_has_known && !restarts(known, pages)) return unknown;
    if (known.stamp != place_.stamp && !is_checkpointed(known, !pages.empty())) return unknown;
    // After a recovery, frames that were written back count again. A restored file may lack them.
    const uint32_t after = grew && place_.backfilled >= known.backfilled ? known.wal.max_frame : 0;
    TANIST_TRY(index_after(after));
    pages.reserve(pages.size() + indexed_.frames.by_page().size());
    for (const auto& [pgno, frame] : indexed_.frames.by_page()) {
        if (frame > after) pages.push_back(pgno);
    }
    normalize(pages, pages_);
    return std::optional(std::move(pages));
}

Result<bool> FileView::needs_wal_beyond_page_1() {
    TANIST_TRY(index_after(place_.backfilled));
    const auto is_needed = [&](auto one) { return one.pgno != 1 && one.frame > place_.backfilled; };
    return std::ranges::any_of(indexed_.frames.by_page(), is_needed);
}

Status FileView::read_after(uint32_t frame, uint32_t pgno, MutableBytes image) {
    if (frame_of(pgno) == 0) TANIST_TRY(index_after(0));
    if (const uint32_t found = frame_of(pgno); found > frame)
        return read_wal(wal_frame_offset(found, page_bytes_) + kWalFrameHeaderBytes, image);
    std::ranges::fill(image.subspan(TANIST_TRY(read_in_file(pgno, image))), 0);
    return ok_status();
}

Status FileView::read(uint32_t pgno, MutableBytes image) {
    TANIST_TRY(read_after(place_.backfilled, pgno, image));
    if (pgno == 1 && image[kWriteVersionAt] != kWriteVersionMoved)
        image[kWriteVersionAt] = image[kReadVersionAt] = kVersionWal;
    return ok_status();
}

Result<bool> FileView::is_marked() {
    uint8_t start[kReadVersionAt];
    TANIST_TRY(read_stored(1, start));
    return is_replica_page_1(start) || start[kWriteVersionAt] == kWriteVersionMoved;
}

Result<std::optional<int64_t>> FileView::successor() {
    uint8_t start[kSuccessorAt + sizeof(int64_t)];
    TANIST_TRY(read_stored(1, start));
    if (start[kWriteVersionAt] != kWriteVersionMoved) return std::optional<int64_t>();
    return std::optional<int64_t>(ByteReader(ByteView(start).subspan(kSuccessorAt)).u64());
}

// SQLite changes the salts before it overwrites a frame. It raises nBackfillAttempted before it
// writes a frame back. But every new wal-index has zero salts, and a program in
// locking_mode=EXCLUSIVE leaves the -shm as it is.
Status FileView::check() {
    FilePlace now;
    if (is_open_) TANIST_TRY(read_index(now));
    const bool same_wal = is_open_ && now.wal.salt != WalSalt{} &&
                          now.wal.salt == place_.wal.salt &&
                          now.wal.max_frame >= place_.wal.max_frame;
    if (place_.wal.max_frame > 0 && !(same_wal && read_wal_header())) return changed();
    if (!file_was_read_) return ok_status();
    if (same_wal && now.backfill_attempted <= place_.wal.max_frame && is_connected())
        return ok_status();
    const Result<FileStamp> stamp = stamp_of(path_);
    const bool counts = place_.stamp_counts || held_ == Held::file;
    return counts && stamp && *stamp == place_.stamp ? ok_status() : changed();
}

Status FileView::copy_to(File& out, const PageList& pages,
                         const std::function<Status()>& meanwhile) {
    Bytes image(page_bytes_);
    for (const uint32_t pgno : pages) {
        if (is_interrupted()) return interrupted_update();
        if (meanwhile) TANIST_TRY(meanwhile());
        TANIST_TRY(read(pgno, image));
        const uint64_t offset = uint64_t{pgno - 1} * page_bytes_;
        TANIST_TRY(out.write_at(offset, image));
        if (ends_write_back_step(offset, image.size())) out.begin_write_back();
    }
    TANIST_TRY(out.truncate(bytes()));
    return check();
}

}  // namespace tanist
