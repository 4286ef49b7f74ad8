// Brings one file of the pack to the state that a view shows, in steps of bounded size. The pack
// may commit between two steps. A job that is dropped leaves the published state as it was.
#pragma once

#include "replicator/group/ledger.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {

// At `place`, a file differs from its packed state `tag` in these pages at most.
struct Suspects {
    int64_t tag = 0;  // 0: nothing is known
    FilePlace place;
    PageList pages;
};

// True if the file lacks packed commits that only its WAL had. Any write to the file hides that.
bool has_lost_wal(const PackedFile& packed, const FilePlace& now);
// True if the WAL with the last packed commits is gone, and nobody has written the database at
// `path` since. A restore by `cp -p` or `mv` changes the time of the inode. `users` keeps
// a search for the next call.
bool is_only_wal_removed(const PackedFile& packed, const std::string& path,
                         std::optional<UsersOfRemovedWals>& users);

// Long work leaves this much of the disk for the log's next segment, and for the pack's WAL.
inline constexpr uint64_t kPackSpareBytes = 32u << 20;

// A long job has found no room. Until a later one has stored pages, it asks for more.
struct RoomRefusal {
    uint64_t pages = 0;  // at least so many differed at `place`; 0: no job was refused
    FilePlace place;
    Instant counts_until;  // even for another place, because a count may read the whole file
    bool counts_for(const FilePlace& now) const {
        return now.seen < counts_until || (now.stamp == place.stamp && now.wal == place.wal);
    }
};

class PackJob {
  public:
    // Requires: view.refresh() has succeeded, and the view stays at that state until the last step.
    // Pack::fold() must spare the file until then. `earlier`: of a job that was dropped.
    static Result<PackJob> begin(Pack& pack, FileView& view, std::string name,
                                 const KnownFile& known, const Suspects& earlier);
    // A new file takes the row that a dropped job has left without a name. All pages are written
    // again, but SQLite logs only those that differ. Call before the first step.
    void reuse(const PackedFile& unfinished) {
        if (is_new_ && unfinished.page_bytes == file_.page_bytes) file_.id = unfinished.id;
    }
    // True: the pack has the view's state. After an overdue read of the view the job may go on.
    // no_space: a long job would fill the disk, on which the other databases commit. That sets
    // `refusal`. Pass it to the file's next jobs, which clear it.
    Result<bool> step(Pack& pack, FileView& view, RoomRefusal& refusal);
    // After a promotion, an unchanged file may need a WAL that the pack does not know. The loss of
    // that WAL would pass for a commit. Call after the last step.
    Status record_other_wal(Pack& pack, FileView& view);

    const PackedFile& file() const { return file_; }
    const PageList& suspects() const { return suspects_; }
    int64_t replaced() const { return replaced_; }  // the id of a file of another page size, or 0
    // The file has lost its WAL, or has changed without a write. The packed state may be the only
    // sound one. No step both finds this out and publishes.
    bool is_damaged() const { return is_damaged_; }
    // The file lacks a packed change, although a checkpoint explains its stamp.
    bool is_overwritten() const { return is_overwritten_; }
    const LastChanges& last_changes() const { return last_changes_; }  // after the last step
    void spare_no_room() { spare_bytes_max_ = 0; }  // for a new pack, which has no log yet
    void take_for_other() { is_other_ = true; }
    void take_for_awaited() { is_awaited_ = true; }  // replicas may confirm the view's commits
    bool is_new() const { return is_new_; }
    // The view is not known to continue the packed state.
    bool is_other() const { return is_other_; }
    bool may_be_other() const { return is_other_ || is_touched_; }  // before the first step
    // The view mixes the packed state's WAL with the pages of another file.
    bool has_former_wal() const { return is_other_ && differs_beneath_wal_; }
    // The pack lacks the state that the ledger names, as after a failed commit of the pack.
    bool is_repeated() const { return is_repeated_; }
    bool is_small() const { return suspects_.size() <= Pack::kSmallChangePages; }
    bool is_long() const;  // more than one step is left
    // A lower bound. If the job compares all pages, only the differences so far count.
    uint64_t unpacked_bytes(const FileView& view) const {
        if (is_new_) return 0;
        return (suspects_.size() < view.pages() ? suspects_ : changed_).size() * file_.page_bytes;
    }
    size_t steps() const { return steps_; }
    size_t image_bytes() const { return images_.size() * file_.page_bytes; }  // not staged
    bool has_changed() const { return !changed_.empty(); }
    // A mark changes only page 1.
    bool has_changed_data() const { return has_changed() && changed_.back() != 1; }
    bool has_small_change() const {
        return has_changed_data() && changed_.size() <= Pack::kSmallChangePages;
    }
    // Whether it compares each page of a file that has one of these lives.
    bool reads_all_of(const std::set<int64_t>& lives) const {
        return lives.contains(file_.life) && suspects_.size() >= file_.pages;
    }
    bool reads_page_1() const { return !suspects_.empty() && suspects_.front() == 1; }

  private:
    Status check_content(Pack& pack, FileView& view, const KnownFile& known);
    Status check_room_for(Pack& pack, uint64_t pages, bool was_refused) const;
    Result<bool> has_room(Pack& pack, FileView& view, RoomRefusal& refusal);
    Status compare(Pack& pack, FileView& view);
    void keep(uint32_t pgno, ByteView base, const Bytes& image);
    Status compare_schemas(Pack& pack, FileView& view);
    Result<bool> tidy(Pack& pack);
    Status stage(Pack& pack);
    void record_place(const FilePlace& place);
    Status publish(Pack& pack, const FileView& view);

    std::string name_;
    PackedFile file_;
    int64_t replaced_ = 0;
    bool is_new_ = false;
    bool is_damaged_ = false;
    bool is_overwritten_ = false;
    bool is_unwritten_ = false;
    bool is_touched_ = false;  // beside its WAL: by a foreign write, a checkpoint, chmod or touch
    bool is_other_ = false;
    bool differs_beneath_wal_ = false;
    bool is_repeated_ = false;
    bool is_awaited_ = false;
    bool is_tidy_ = false;
    bool has_stored_ = false;  // stage() has run...
    bool has_staged_ = false;  // ...for a page that the packed state has, too
    PageList suspects_;
    size_t steps_ = 0;
    size_t compared_ = 0;
    size_t counted_ = 0, counted_equal_ = 0;  // of `suspects_`; see has_room()
    PageList changed_;
    LastChanges last_changes_;
    // The changed pages that are not stored yet, by number.
    std::vector<std::pair<uint32_t, Bytes>> images_;
    std::vector<std::pair<uint32_t, Bytes>> patches_;
    size_t patch_bytes_ = 0;
    uint64_t spare_bytes_max_ = kPackSpareBytes;
};

}  // namespace tanist
