// One database of a group on a replica. update() makes it equal to the pack, in one WAL transaction
// beside its readers. Nothing is synced: after a power cut the pack repairs the file.
//
// One thread at a time.
#pragma once

#include "replicator/apply/restart_wait.h"
#include "replicator/apply/wal_writer.h"
#include "replicator/group/ledger.h"
#include "replicator/group/saved_copies.h"
#include "replicator/group/whole_file.h"
#include "replicator/sqlite/overwrite_watch.h"

namespace tanist {

// The results of a file's failed updates. Without them, each try would take more room.
struct EarlierTries {
    std::string saved_as;      // the last copy of the file
    bool did_not_fit = false;  // the last new file has filled the disk
};

class FileCopy {
  public:
    // `layout` must outlive this object. `doubted`: the file may have commits that the pack never
    // had. If it differs, it is saved first. The same holds for any file without the mark.
    FileCopy(const SqliteApi& api, const Layout& layout, const std::string& name, KnownFile known,
             bool doubted);
    ~FileCopy() { close(); }

    // False: that needs more than `bytes_max` of work, and was not done. Saving the former file
    // exceeds limits::kLargeFileBytes.
    Result<bool> update(Pack& pack, uint64_t bytes_max);
    // Whether these pages equal the pack's. Changes nothing.
    Result<bool> has_pages(Pack& pack, const PackedFile& packed, const PageList& pages);
    // If no program has the file open, update() then makes a small change without a connection.
    void avoid_connection() { avoids_connection_ = true; }
    // As FileView::interrupt_at(), for saves and write-backs.
    void interrupt_at(const std::atomic<bool>& flag) { interrupted_ = &flag; }
    // For a primary, whose programs wait with the file open: see FileView::await_no_copy().
    void await_no_copy() { awaits_copy_ = false; }
    void recall(OldChanges changes) { known_.old_changes = std::move(changes); }
    // The tag that the running or last update() aims at. Any thread may call.
    int64_t target() const { return target_.load(); }
    EarlierTries& tries() { return tries_; }  // a new FileCopy of this file should get them
    const std::string& name() const { return name_; }
    const KnownFile& known() const { return known_; }
    // True: update() will likely read the whole file. An open file's stamp is not checked.
    bool needs_comparison() const {
        return known_.tag == tag_of_earlier_boot(known_.tag) ||
               (!handle_ && !is_unchanged(path_, known_.place));
    }
    bool is_doubted() const { return doubted_; }
    bool is_open() const { return handle_ != nullptr; }
    // True: update() should wait, so that the WAL can restart. Ask again soon.
    bool waits_for_readers(Nanos longest, uint64_t bytes_max);
    // The bytes of the WAL that the file lacks. close() writes them back.
    uint64_t wal_backlog_bytes() const;
    // True: the readers allow a write-back of more than `bytes_max`, and none has failed just now.
    bool has_long_write_back(uint64_t bytes_max);
    // False: a reader still needs the WAL, or that is more than `bytes_max` of work.
    bool write_back(uint64_t bytes_max);
    void close();

  private:
    Result<bool> follow(Pack& pack, uint64_t bytes_max);
    Result<bool> repair(Pack& pack, const PackedFile& packed, uint64_t bytes_max);
    Result<bool> is_needless_link(Pack& pack, const PackedFile& packed) const;
    Result<bool> needs_saving(Pack& pack, const PackedFile& packed) const;  // if it differs
    Result<bool> refresh(FileView& view);
    Status close_recovered(FileView& view, Pack& pack, const PackedFile& packed);
    Status save(FileView& view, uint64_t room_after, const std::function<Status()>& meanwhile);
    // `pages` are those that the file lacked when it had the stamp `compared`.
    Status write(Pack& pack, const PackedFile& packed, PageList pages, FileStamp compared,
                 uint64_t bytes_max);
    Result<bool> write_closed(Pack& pack, const PackedFile& packed, const PageList& pages);
    uint64_t bytes_to_write_back();
    void allow_interruption(uint64_t wal_bytes);
    Status record_wal();
    Status record_changes(Pack& pack, const PackedFile& packed, const std::vector<PageHash>& pages);
    void record_state(const PackedFile& packed, const FilePlace& place);
    void check_content(uint32_t page_bytes, const LastChanges::Read& read);
    void check_open_content();
    Status record_closed(const PackedFile& packed);
    Status check_room_for_retry(const PackedFile& packed) const;
    Status create(Pack& pack, const PackedFile& packed);
    Status replace(Pack& pack, const PackedFile& packed, const std::string& folder);
    Result<bool> remove(Pack& pack, uint64_t bytes_max);
    Status set_aside(const std::string& folder, bool is_replaced);
    bool is_untouched() const;

    const SqliteApi& api_;
    const Layout& layout_;
    const std::string name_;
    const std::string path_;
    KnownFile known_;
    std::atomic<int64_t> target_{0};
    bool doubted_;
    EarlierTries tries_;
    bool avoids_connection_ = false;
    bool awaits_copy_ = true;
    const std::atomic<bool>* interrupted_ = nullptr;
    RestartWait restart_wait_;
    Instant write_back_failed_at_;
    Instant awaits_copy_until_;
    std::unique_ptr<SqliteHandle> handle_;
    uint32_t page_bytes_ = 0;     // of the file that `handle_` has open
    WalInodes wal_inodes_{};      // of the -wal and -shm that `handle_` has open
    TruncationWatch truncation_;  // of that file
};

}  // namespace tanist
