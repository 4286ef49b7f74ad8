#include "replicator/group/file_copy.h"

#include <algorithm>
#include <filesystem>

#include "replicator/group/mounts.h"
#include "replicator/group/packed_pages.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/shm/outdated_schemas.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sync/cached_schema.h"
#include "replicator/sync/page_reader.h"

namespace tanist {
namespace {

// Without a sync a checkpoint is cheap, and thousands of long WALs are not. Each file adds up to
// as many again, so that files with the same load do not all checkpoint at once.
constexpr uint32_t kWriteBackFrames = 8;
constexpr uint64_t kClosedWriteBytesMax = 256u << 10;  // new readers wait meanwhile
constexpr uint32_t kWholeWriteBytesMax = 4096;  // no kill divides a write within one page of memory

// A saved copy is synced, and thousands of databases may be deleted or replaced at once.
bool may_save(const std::string& path, uint64_t bytes_max) {
    if (bytes_max <= limits::kLargeFileBytes) return false;
    const Result<FileStat> file = stat_path(path);
    return !file || file->bytes <= bytes_max;
}

bool is_no_database(const Error& error) {
    return error.code == Errc::invalid || error.code == Errc::corrupt;
}

// A power cut may keep the size of a new file, and lose its bytes.
bool has_lost_header(const std::string& path) {
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    DatabaseHeader header;
    return file && file->read_exactly_at(0, header) && header == DatabaseHeader{};
}

bool is_locked_by_program(const std::string& path) {
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    return file && lock_on(*file, kDatabaseLocks) != LockKind::none;
}

// The first look at such a file reads its whole WAL, and writes it back.
bool has_left_over_wal(const std::string& path, uint64_t bytes_min) {
    const Result<FileStat> wal = stat_path(path + "-wal");
    return wal && wal->bytes > bytes_min && !is_locked_by_program(path);
}

Error written_by_other(const std::string& path) {
    return {Errc::busy, path + " is written by another program; end that program"};
}

Result<bool> outdates_schemas(FileView& view, Pack& pack, const PackedFile& packed) {
    const auto present = [&](uint32_t pgno, MutableBytes out) { return view.read(pgno, out); };
    const auto next = [&](uint32_t pgno, MutableBytes out) { return pack.read(packed, pgno, out); };
    const bool outdates = TANIST_TRY(
        may_overlook_schema(packed.page_bytes, {view.pages(), present}, {packed.pages, next}));
    TANIST_TRY(view.check());
    return outdates;
}

// An operator may have removed or changed the copy at `path`.
bool is_saved_as(FileView& view, const std::string& path) {
    const Result<File> copy = File::open_unchecked(path, File::Mode::read);
    if (!copy || path_exists(path + "-wal")) return false;
    Bytes image(view.page_bytes()), saved(view.page_bytes());
    for (uint32_t pgno = 1; pgno <= view.pages(); ++pgno) {
        if (view.is_interrupted() || !view.read(pgno, image) ||
            !copy->read_exactly_at(uint64_t{pgno - 1} * saved.size(), saved) ||
            !is_same_page(pgno, image, saved))
            return false;
    }
    return view.check().ok();
}

// A long commit that does not fit would leave its frames on the disk of the other databases. A
// reader may keep the WAL from restarting, so the commit begins after its `live_frames`.
Result<uint64_t> room_to_commit(const std::string& path, const PackedFile& packed, size_t pages,
                                uint32_t live_frames) {
    if (pages * packed.page_bytes <= limits::kLargeFileBytes) return uint64_t{0};
    const auto growth = [](const FileStat& file, uint64_t to) {
        return to - std::min(to, file.bytes);
    };
    const uint64_t wal_bytes = (live_frames + pages) * (kWalFrameHeaderBytes + packed.page_bytes);
    const uint64_t of_wal = growth(TANIST_TRY(stat_if_there(path + "-wal")), wal_bytes);
    const uint64_t of_file =
        growth(TANIST_TRY(stat_path(path)), uint64_t{packed.pages} * packed.page_bytes);
    return of_wal + of_file == 0 ? 0 : of_wal + of_file + limits::kLargeFileBytes;
}

}  // namespace

FileCopy::FileCopy(const SqliteApi& api, const Layout& layout, const std::string& name,
                   KnownFile known, bool doubted)
    : api_(api),
      layout_(layout),
      name_(name),
      path_(layout.path_of(name)),
      known_(std::move(known)),
      doubted_(doubted) {}

bool FileCopy::is_untouched() const {
    if (!handle_) return known_.marked && is_at_rest(path_, known_.place);
    const Result<FileStamp> stamp = stamp_of(path_);
    const auto wal = handle_->header();
    return stamp && *stamp == known_.place.stamp && wal && *wal == known_.place.wal;
}

Result<bool> FileCopy::update(Pack& pack, uint64_t bytes_max) {
    const Result<bool> done = follow(pack, bytes_max);
    if (done && *done) {
        doubted_ = false;
        tries_.saved_as.clear();
        known_.old_changes = {};
    }
    return done;
}

Result<bool> FileCopy::follow(Pack& pack, uint64_t bytes_max) {
    // No new reader would see a commit to a removed WAL.
    if (handle_ && wal_inodes_ != TANIST_TRY(wal_inodes(path_))) close();
    const auto found = TANIST_TRY(pack.find(name_));
    target_.store(found ? found->tag : 0);
    if (found && known_.tag != 0 && known_.life == found->life && is_untouched()) {
        const PackedFile& packed = *found;
        if (packed.tag == known_.tag) return true;
        auto pages = TANIST_TRY(changed_in_pack(pack, packed, known_));
        if (pages) {
            if (pages->size() > bytes_max / packed.page_bytes) return false;
            if (!TANIST_TRY(write_closed(pack, packed, *pages)))
                TANIST_TRY(write(pack, packed, std::move(*pages), known_.place.stamp, bytes_max));
            return true;
        }
    }
    if (wal_backlog_bytes() > bytes_max) return false;
    close();
    if (has_left_over_wal(path_, bytes_max)) return false;
    // The stamp of the repair could cover the rest of a copy.
    if (boot_now() < awaits_copy_until_ && is_being_written(path_)) return written_by_other(path_);
    if (!found && !refuse_inner_group(layout_.root(), name_)) return true;  // it is that group's
    TANIST_TRY(check_mounts(layout_, directory_part(name_)));
    TANIST_TRY(make_parents(layout_.root(), name_));
    if (const Status alone = refuse_own_node(path_); !alone)
        return found ? alone.error() : Result<bool>(true);
    if (!found) return remove(pack, bytes_max);
    if (!TANIST_TRY(is_needless_link(pack, *found))) return repair(pack, *found, bytes_max);
    if (found->pages > bytes_max / found->page_bytes) return false;
    TANIST_TRY(check_room(path_, uint64_t{found->pages} * found->page_bytes, directory_of(path_)));
    TANIST_TRY(create(pack, *found));
    note(NoteLevel::warning, "a hard link was replaced by a copy", {{"name", name_}});
    return true;
}

// The close of a view would drop the locks of the connection.
Result<bool> FileCopy::has_pages(Pack& pack, const PackedFile& packed, const PageList& pages) {
    if (!handle_) {
        FileView view(api_, path_);
        TANIST_TRY(view.refresh());
        return view.page_bytes() == packed.page_bytes &&
               TANIST_TRY(differing_pages(view, pack, packed, pages)).empty();
    }
    PageReader reader = TANIST_TRY(PageReader::open(*handle_));
    if (reader.page_bytes() != packed.page_bytes) return false;
    Bytes image(packed.page_bytes), wanted(packed.page_bytes);
    for (const uint32_t pgno : pages) {
        TANIST_TRY(reader.read_as_stored(pgno, image));
        if (!TANIST_TRY(reader.is_stored(pgno, image))) return false;
        if (pgno == 1) set_primary_page_1(image);
        TANIST_TRY(pack.read(packed, pgno, wanted));
        if (!is_same_page(pgno, image, wanted)) return false;
    }
    return true;
}

// A file that this node has not written is about to get the primary's data. True: a link lies in
// the place of ours, as after a tool that removes duplicates, and its replacement loses nothing.
Result<bool> FileCopy::is_needless_link(Pack& pack, const PackedFile& packed) const {
    const Result<FileStamp> stamp = stamp_of(path_);
    if (known_.tag != 0 && stamp && stamp->identity() == known_.place.stamp.identity())
        return false;
    std::error_code absent;
    const auto kind = std::filesystem::symlink_status(path_, absent);
    if (is_directory(kind)) return invalid(path_ + " is a directory; move it away");
    if (!is_regular_file(kind) || std::filesystem::hard_link_count(path_, absent) <= 1)
        return false;
    if (known_.tag == 0 || !known_.marked || !has_no_later_wal(path_, known_.place) ||
        TANIST_TRY(needs_saving(pack, packed)))
        return invalid(path_ + " has a second name (a hard link); move it away");
    return true;
}

Result<bool> FileCopy::needs_saving(Pack& pack, const PackedFile& packed) const {
    if (doubted_ || known_.life != packed.life) return true;
    return is_taken_back(layout_, pack, packed, known_);
}

// Returns whether the file has the mark. It gets the mark only after it was saved, so that a crash
// in between does not end the doubt.
Result<bool> FileCopy::refresh(FileView& view) {
    if (interrupted_ != nullptr) view.interrupt_at(*interrupted_);
    if (!awaits_copy_) view.await_no_copy();
    Status viewed = view.refresh();
    if (viewed && is_write_protected(path_)) {
        let_owner_write(path_);
        let_owner_write_wal(path_);
        viewed = view.refresh();
    }
    if (!viewed) viewed = view.hold();
    const Result<bool> marked = viewed ? view.is_marked() : viewed.error();
    if (!marked || *marked) return marked;
    doubted_ = true;
    TANIST_TRY(view.hold());
    return false;
}

Result<bool> FileCopy::repair(Pack& pack, const PackedFile& packed, uint64_t bytes_max) {
    FileView view(api_, path_);
    const Result<bool> viewed = refresh(view);
    if (!viewed || view.page_bytes() != packed.page_bytes) {
        const bool is_absent = !viewed && viewed.error().code == Errc::not_found;
        if (!viewed && !is_absent && !is_no_database(viewed.error())) return viewed.error();
        if (packed.pages > bytes_max / packed.page_bytes ||
            (!is_absent && !may_save(path_, bytes_max)))
            return false;
        view.close();
        const bool was_ours =
            !doubted_ && (viewed || has_lost_header(path_) ||
                          (known_.tag != 0 && viewed.error().code == Errc::corrupt));
        const std::string folder = was_ours ? layout_.removed() : layout_.diverged_files();
        if (!viewed && !is_absent) TANIST_TRY(set_aside(folder, true));
        TANIST_TRY(viewed ? replace(pack, packed, folder) : create(pack, packed));
        return true;
    }
    // After a checkpoint or a recovery, the wal-index cannot show that the file was restored, too.
    const bool was_written = known_.place.stamp != view.place().stamp;
    if (was_written) known_.last_changes = {};
    const PageList suspects = TANIST_TRY(
        suspect_pages(view, pack, packed, was_written ? KnownFile{} : known_, packed.pages));
    const bool saves = TANIST_TRY(needs_saving(pack, packed));
    if (suspects.size() > bytes_max / packed.page_bytes || (saves && view.bytes() > bytes_max))
        return false;
    PageList differing = TANIST_TRY(differing_pages(view, pack, packed, suspects));
    const bool is_equal = differing.empty() && view.pages() == packed.pages;
    if (std::ranges::count(differing, 1u) == 0 && TANIST_TRY(has_lower_counter(view, pack, packed)))
        differing.insert(differing.begin(), 1);
    if (saves && !is_equal && !may_save(path_, bytes_max)) return false;
    const bool outdates = !is_equal && TANIST_TRY(outdates_schemas(view, pack, packed));
    // If one of the next steps failed after save(), each retry would save again.
    if (!*viewed && view.is_open()) TANIST_TRY(view.keep());  // the mark needs a connection
    // Another database or a seed lay here, whose mode says nothing about this one.
    const bool is_seed = known_.life == 0 && !*viewed;
    for (const char* end : {"", "-wal", "-shm"}) {
        if (known_.life != packed.life && (!is_equal || is_seed) && path_exists(path_ + end))
            TANIST_TRY(make_private(path_ + end));
    }
    const uint64_t room =
        TANIST_TRY(room_to_commit(path_, packed, differing.size(), view.place().wal.max_frame));
    if (saves && !is_equal)
        TANIST_TRY(save(view, room, [&] { return pack.renew_when_due(packed); }));
    // The close of the view's connection changes the stamp, too.
    const bool renews_stamp = view.is_kept() && TANIST_TRY(stamp_of(path_)) == view.place().stamp;
    known_.life = packed.life;
    FilePlace place = view.place();
    if (!*viewed) TANIST_TRY(view.set_mark(true, place));
    if (is_equal && differing.empty()) {
        record_state(packed, place);
        if (renews_stamp) TANIST_TRY(close_recovered(view, pack, packed));
        return true;
    }
    if (known_.tag == packed.tag && !is_equal) {
        note(NoteLevel::warning, "a database differed from the pack and is repaired",
             {{"name", name_}});
    }
    const bool is_locked = outdates && view.has_other_users();
    view.close();
    if (outdates)
        TANIST_TRY(outdate_schemas(layout_, path_, is_locked || is_open_by_program(path_)));
    if (renews_stamp) place.stamp = TANIST_TRY(stamp_of(path_));
    TANIST_TRY(write(pack, packed, std::move(differing), place.stamp, bytes_max));
    if (outdates) TANIST_TRY(outdate_schemas(layout_, path_, false));
    return true;
}

// The close writes the WAL back. With the earlier stamp, the next update would compare every page.
Status FileCopy::close_recovered(FileView& view, Pack& pack, const PackedFile& packed) {
    const Result<File> file = File::open_unchecked(path_, File::Mode::read);
    if (!file) return ok_status();
    truncation_ = TruncationWatch(file->fd());
    view.close();
    const Result<FileStamp> stamp = stamp_of(path_);
    if (stamp && stamp->identity() == known_.place.stamp.identity() &&
        !path_exists(path_ + "-wal")) {
        known_.last_changes = {};
        TANIST_TRY(record_changes(pack, packed, {}));
        TANIST_TRY(record_closed(packed));
        check_content(packed.page_bytes, [&](auto... page) { return file->read_at(page...); });
    }
    truncation_ = {};
    return ok_status();
}

Status FileCopy::save(FileView& view, uint64_t room_after,
                      const std::function<Status()>& meanwhile) {
    const std::string folder = doubted_ ? layout_.diverged_files() : layout_.removed();
    // An update may fail after its save again and again, as on a full disk below the group.
    if (directory_of(tries_.saved_as) != folder || !is_saved_as(view, tries_.saved_as)) {
        const std::string path = TANIST_TRY(dated_path(folder, name_));
        TANIST_TRY(check_room("saving " + path_, view.bytes() + room_after, layout_.directory));
        PageList all;
        add_range(all, 0, view.pages());
        TANIST_TRY(write_new_file(path, true,
                                  [&](File& out) { return view.copy_to(out, all, meanwhile); }));
        tries_.saved_as = path;
        note(NoteLevel::warning, "a database was saved before it is overwritten", {{"as", path}});
    }
    doubted_ = false;
    known_.change = 0;  // so that a repeated write makes no second copy
    return ok_status();
}

// Does what a connection would do from its open to its last close, but needs no wal-index. After a
// kill or an error, the next connection finds the WAL and recovers it. False: nothing was written.
Result<bool> FileCopy::write_closed(Pack& pack, const PackedFile& packed, const PageList& pages) {
    if (!avoids_connection_ || handle_ || pages.empty() ||
        pages.size() > kClosedWriteBytesMax / packed.page_bytes)
        return false;
    Result<File> file = File::open_unchecked(path_, File::Mode::write);
    if (!file) return false;
    const auto read = [&](auto... page) { return file->read_at(page...); };
    PackedPages source(pack, packed, pages, read);
    const Bytes frames = TANIST_TRY(source.make_wal());
    if (!try_lock(*file, kDatabaseLocks, LockKind::exclusive) || !is_untouched()) return false;
    const uint64_t bytes = uint64_t{packed.pages} * packed.page_bytes;
    const bool resizes = bytes != known_.place.stamp.bytes;
    const bool needs_wal = resizes || pages.size() > 1 || packed.page_bytes > kWholeWriteBytesMax;
    if (needs_wal) {
        File wal = TANIST_TRY(File::open_unchecked(path_ + "-wal", File::Mode::create_new));
        TANIST_TRY(copy_permissions(path_, wal));
        TANIST_TRY(wal.write_at(0, frames));
    }
    for (uint32_t i = 0; i < pages.size(); ++i) {
        const uint64_t at = wal_frame_offset(i + 1, packed.page_bytes) + kWalFrameHeaderBytes;
        TANIST_TRY(file->write_at(uint64_t{pages[i] - 1} * packed.page_bytes,
                                  ByteView(frames).subspan(at, packed.page_bytes)));
    }
    if (resizes) TANIST_TRY(file->truncate(bytes));
    if (needs_wal) TANIST_TRY(remove_path(path_ + "-wal"));
    TANIST_TRY(record_closed(packed));
    TANIST_TRY(record_changes(pack, packed, source.hashes()));
    check_content(packed.page_bytes, read);
    return true;
}

// The file has the pack's state, and no WAL.
Status FileCopy::record_closed(const PackedFile& packed) {
    FilePlace place;
    place.stamp = TANIST_TRY(age(path_));
    place.stamp_counts = true;
    record_state(packed, place);
    return ok_status();
}

void FileCopy::record_state(const PackedFile& packed, const FilePlace& place) {
    known_.tag = packed.tag;
    known_.change = packed.change;
    known_.place = place;
    known_.marked = true;
    known_.life = packed.life;
}

// The pages of a repair may be old, so the pack's last changes follow them.
Status FileCopy::record_changes(Pack& pack, const PackedFile& packed,
                                const std::vector<PageHash>& pages) {
    LastChanges& last = known_.last_changes;
    const bool recalls = last.empty();
    last.record(pages, packed.pages);
    if (recalls) last.record(TANIST_TRY(pack.hash_last_changes(packed)), packed.pages);
    return ok_status();
}

Status FileCopy::write(Pack& pack, const PackedFile& packed, PageList pages, FileStamp compared,
                       uint64_t bytes_max) {
    if (!handle_) {
        TANIST_TRY(refuse_readers_of_lost_wal(path_));
        // After the connect, the close of this descriptor would drop SQLite's locks.
        TruncationWatch truncation;
        if (const auto file = File::open_unchecked(path_, File::Mode::read))
            truncation = TruncationWatch(file->fd());
        auto opened = connect_to(api_, path_, WalOrigin::known);
        if (!opened) return is_no_database(opened.error()) ? create(pack, packed) : opened.error();
        (*opened)->skip_syncs();
        TANIST_TRY((*opened)->run("PRAGMA shrink_memory"));  // a cache begins with 20 pages
        const FileStamp stamp = TANIST_TRY(stamp_of(path_));
        if (stamp != compared) return written_by_other(path_);
        wal_inodes_ = TANIST_TRY(wal_inodes(path_));
        handle_ = std::move(*opened);
        page_bytes_ = packed.page_bytes;
        truncation_ = std::move(truncation);
        if (stamp != known_.place.stamp)
            record_state({.tag = tag_of_earlier_boot(known_.tag), .life = packed.life}, {});
        known_.place.stamp = stamp;
    }
    if (pages.empty()) pages = {1};  // only a frame can change the size
    const uint32_t live_frames = TANIST_TRY(handle_->header()).value_or(WalIndexHeader{}).max_frame;
    allow_interruption(uint64_t{live_frames} * packed.page_bytes);
    const uint64_t room = TANIST_TRY(room_to_commit(path_, packed, pages.size(), live_frames));
    TANIST_TRY(check_room(path_, room, directory_of(path_)));
    PackedPages source(pack, packed, std::move(pages),
                       [&](auto... page) { return handle_->read_db(page...); });
    TANIST_TRY(WalWriter(*handle_, *handle_).commit(source, Synchronous::off, Nanos(0)));
    known_.tag = packed.tag;
    known_.change = packed.change;
    known_.marked = known_.place.stamp_counts = true;
    TANIST_TRY(record_wal());
    TANIST_TRY(record_changes(pack, packed, source.hashes()));
    pack.release_file();
    if (known_.has_other_writer || known_.place.wal.max_frame >= known_.place.backfilled +
                                                                     kWriteBackFrames +
                                                                     packed.id % kWriteBackFrames)
        write_back(bytes_max);
    return ok_status();
}

Status FileCopy::record_wal() {
    const auto header = handle_->header();
    const Result<WalCheckpointInfo> info = handle_->checkpoint_info();
    if (!header || !*header || !info) {
        known_.tag = tag_of_earlier_boot(known_.tag);
        return Error{Errc::busy, path_ + ": the wal-index does not settle"};
    }
    known_.place.wal = **header;
    known_.place.backfilled = info->backfilled;
    known_.place.backfill_attempted = info->backfill_attempted;
    return ok_status();
}

// The first try is not checked: a file system may compress, or report no size.
Status FileCopy::check_room_for_retry(const PackedFile& packed) const {
    if (!tries_.did_not_fit) return ok_status();
    return check_room(path_, uint64_t{packed.pages} * packed.page_bytes, directory_of(path_));
}

Status FileCopy::create(Pack& pack, const PackedFile& packed) {
    known_ = {.place = {}, .life = packed.life};
    TANIST_TRY(check_room_for_retry(packed));
    Status filled = ok_status();
    // A reader that came too early has made an empty file. If that were replaced, the reader would
    // delete the new file's WAL, as SQLite does beside an empty database.
    const auto is_empty = [&] {
        const Result<FileStamp> found = stamp_of(path_);
        return found && found->bytes == 0;
    };
    // The close of a link to another database would drop the locks of that one.
    auto early = is_empty() ? File::open_unchecked(path_, File::Mode::write) : File();
    if (early && early->is_open() && is_empty() && early->check_trusted()) {
        if (!try_lock(*early, kDatabaseLocks, LockKind::exclusive) || !is_empty())
            return Error{Errc::busy, path_ + " is empty and locked; let its program close it"};
        TANIST_TRY(remove_wal_of(path_));
        TANIST_TRY(make_private(path_));
        filled = fill_from_pack(pack, packed, true, *early);
        if (!filled) TANIST_TRY(early->truncate(0));
    } else {
        filled = extract(pack, packed, {.path = path_, .marked = true});
    }
    tries_.did_not_fit = !filled && filled.error().code == Errc::no_space;
    TANIST_TRY(filled);
    return record_closed(packed);
}

// Readers find the former file until the new one is complete.
Status FileCopy::replace(Pack& pack, const PackedFile& packed, const std::string& folder) {
    TANIST_TRY(check_room_for_retry(packed));
    const Status written = write_new_file(path_, false, [&](File& file) {
        const Status filled = fill_from_pack(pack, packed, true, file);
        return filled ? set_aside(folder, true) : filled;
    });
    tries_.did_not_fit = !written && written.error().code == Errc::no_space;
    TANIST_TRY(written);
    known_ = {};
    return record_closed(packed);
}

// A file that is no database, or unknown and unreadable, never came from the pack, and stays.
Result<bool> FileCopy::remove(Pack& pack, uint64_t bytes_max) {
    FileView view(api_, path_);
    const Result<bool> marked = refresh(view);
    if (marked && !may_save(path_, bytes_max)) return false;
    view.close();
    const bool is_headless = !marked && is_no_database(marked.error()) && has_lost_header(path_);
    // A user's copy of a database has the mark, too. The count reads all changes, so it comes last.
    const bool was_ours =
        (marked || is_headless) && (known_.tag != 0 || TANIST_TRY(pack.count_changes(name_)) != 0);
    if (marked || was_ours) {
        TANIST_TRY(
            set_aside(doubted_ || !was_ours ? layout_.diverged_files() : layout_.removed(), false));
    } else if (marked.error().code != Errc::not_found && !is_no_database(marked.error()) &&
               !(marked.error().code == Errc::io && known_.tag == 0)) {
        return marked.error();
    }
    known_ = {};
    TANIST_TRY(remove_path(unfinished_path(path_)));
    return true;
}

// SQLite does not notice that a reader's file was replaced.
Status FileCopy::set_aside(const std::string& folder, bool is_replaced) {
    const std::string to = TANIST_TRY(dated_path(folder, name_));
    // The pack cannot repair this copy after a power cut. A file that cannot be synced must go,
    // too.
    static_cast<void>(sync_database(path_));
    const bool is_locked = is_locked_by_program(path_);
    const bool is_idle = !is_locked && is_open_by_program(path_);
    if (!is_idle || !is_being_written(path_) || !move_from_idle_writers(path_, to))
        TANIST_TRY(move_with_wal(path_, to));
    // A file that did not come from the pack may lack the mark, so its program can still write.
    if (is_idle || (is_locked && (is_replaced || doubted_)))
        report_former_file(layout_, name_ + (is_replaced ? " is a new file" : " was set aside"));
    note(folder == layout_.removed() ? NoteLevel::info : NoteLevel::warning, "database set aside",
         {{"name", name_}, {"as", to}});
    return remove_wal_of(path_);
}

}  // namespace tanist
