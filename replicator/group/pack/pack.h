// This folder reads and writes the pack.
//
// The pack: the one SQLite database that a group replicates. It holds the pages of all the group's
// databases. Format: docs/log-format.md, "Pack". Reasons: docs/decisions/0019.
//
// After every transaction, each named file of the pack is a state that its database had. A large
// change is staged in many transactions, where nobody reads it, and published in one.
//
// A small change of a page is stored as a patch. Many patches share a page of the pack, so commits
// to many databases write a few pages of it instead of two each.
//
// A pack may come from another node or from an archive, so its schema, names and sizes are checked.
// All functions but open(), begin_…() and those for the WAL require a transaction.
// One thread at a time.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replicator/apply/last_changes.h"
#include "replicator/base/limits.h"
#include "replicator/config/patterns.h"
#include "replicator/group/threads/background.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_statements.h"

namespace tanist {

// Ascending page numbers.
using PageList = std::vector<uint32_t>;
// Sorts the list, and drops repeated pages and those beyond `last`.
void normalize(PageList& list, uint32_t last);
// Adds the pages after `after`, up to `last`.
void add_range(PageList& list, uint32_t after, uint32_t last);

inline Error interrupted_update() {
    return {Errc::busy, "a stop or a promotion has interrupted the update of a database"};
}

// A passive checkpoint of the database that `owner` has open.
Status write_back_safely(const SqliteApi& api, SqliteHandle& owner);

struct PackedFile {
    int64_t id = 0;
    uint32_t page_bytes = 0;
    uint32_t pages = 0;
    // Random, and new with each change. So equal tags mean equal content, even across failovers.
    int64_t tag = 0;
    int64_t change = 0;    // its last entry in the list of changes
    bool merging = false;  // its staged pages are published, and hide the others
    // Random, and new if the file was replaced or went back. A replica then keeps what it had.
    int64_t life = 0;
    // The primary's reads. Unlike the ledger, these survive a kill and a boot.
    int64_t identity = 0;     // of its FileStamp
    int64_t modified_ns = 0;  // of the file, if only the WAL had some of the commits; else 0
    int64_t wal_end = 0;      // salt-1 << 32 | last frame
    // With `modified_ns`, if commits waited for replicas; else 0. See is_only_wal_removed().
    int64_t changed_ns = 0;
};

// The databases whose changes had waited long for the packer, when it wrote this state of the pack.
struct UnpackedChanges {
    static constexpr size_t kFilesMax = 64;
    std::map<std::string, int64_t> files;  // name, and since when it waits, in Unix nanoseconds
    bool has_more = false;                 // the list is full
    bool operator==(const UnpackedChanges&) const = default;
};

// The patch for a page's new image, from the `base` of Pack::read(). It is valid until fold() or a
// write of that page. Empty: the page must be written whole.
Bytes make_patch(const PackedFile& file, ByteView base, ByteView image);

class Pack {
  public:
    struct Change {
        int64_t number = 0;
        std::string name;
        std::string old_name;      // "": it was not renamed
        bool lists_pages = false;  // false: the file is new, renamed, deleted, or changed vastly
        bool is_small = true;
    };
    // On both nodes, a change of more pages waits in a queue of its own.
    static constexpr size_t kSmallChangePages = 16;

    static Status create(const SqliteApi& api, const std::string& path);
    static Result<std::unique_ptr<Pack>> open(const SqliteApi& api, const std::string& path);
    // Includes begin_read().
    static Result<std::unique_ptr<Pack>> open_to_read(const SqliteApi& api,
                                                      const std::string& path);

    const std::string& path() const { return handle_->path(); }
    Status begin_read();  // version: the database is not a pack of this format
    Status begin_write();
    bool has_changes() const { return transaction_ != 0; }  // of named files, since begin_write()
    Status commit();
    Status sync() { return handle_->sync_wal(); }
    uint64_t wal_generation();  // see shm/failed_wal_sync.h; 0: it is empty, or restarts
    // Begins a passive checkpoint on another thread if the WAL has grown. No commit waits for it.
    // Call it between transactions, and also while nothing commits: a long reader may have ended.
    // A failed sync of the WAL is recorded in `control`, which must outlive this object.
    void write_back_when_due(const Control& control);
    // While `flag` is set, read() fails with busy. The flag must outlive this object.
    void interrupt_at(const std::atomic<bool>& flag) { interrupted_ = &flag; }
    // For long work on one file. From now on, every read() must pass the same PackedFile. The
    // pages keep that state, although the transaction moves on. Other functions may see later
    // commits. Requires: a transaction that only reads.
    void keep_file(std::string name);
    // Moves that transaction on, as each read() does. Call it often during work without reads.
    Status renew_when_due(const PackedFile& file);
    // After keep_file(), this ends the transaction. Otherwise it does nothing.
    void release_file();
    // If this is true, close the pack. That rolls its transaction back.
    bool failed() const { return sql_.failed(); }

    Result<std::string> pattern_lines();
    Result<Patterns> patterns() { return Patterns::parse(TANIST_TRY(pattern_lines())); }
    Result<std::vector<std::string>> names();
    Result<std::vector<std::string>> names_in(const std::string& directory);  // not below it
    Result<std::vector<std::string>> names_with_awaited_wal();  // those with `changed_ns`
    // At least the files that the last `transactions` have changed.
    Result<std::vector<std::string>> names_changed_by(uint64_t transactions);
    // The names that they have deleted, as far as the list of changes reaches back.
    Result<std::vector<std::string>> names_deleted_by(uint64_t transactions);
    Result<std::optional<PackedFile>> find(const std::string& name);
    Result<std::map<int64_t, std::string>> names_of(const std::set<int64_t>& identities);
    // `base` gets the image that a patch of this page builds on. Empty: the page takes no patch.
    Status read(const PackedFile& file, uint32_t pgno, MutableBytes image, Bytes* base = nullptr);
    // The pages in which the file differs from its state `tag`. Nothing: they are not known.
    Result<std::optional<PageList>> changed_since(const PackedFile& file, int64_t tag);
    // True if the file's history passes the change `number` without the state `tag`. The pack has
    // then gone back. False also if the list of changes does not reach that far.
    Result<bool> has_dropped(PackedFile file, int64_t tag, int64_t number);
    // Some of the pages that have changed last. The newest page is the last.
    Result<std::vector<PageHash>> hash_last_changes(const PackedFile& file);
    Result<int64_t> count_changes(const std::string& name);  // of those that are kept
    Result<int64_t> last_change();
    Result<UnpackedChanges> unpacked();  // a file leaves the list with its next publish()
    Result<uint32_t> last_stored_page(const PackedFile& file);  // staged ones count; 0: none
    struct Space {
        uint64_t unused_bytes;     // of the free pages, which a write takes first
        uint64_t unwritten_bytes;  // by which the next checkpoint makes the file longer
    };
    Result<Space> space();
    // The oldest changes are forgotten, so the first number may be higher than `number` + 1.
    Result<std::vector<Change>> changes_after(int64_t number);

    Status set_patterns(const Patterns& patterns);
    Status set_unpacked(const UnpackedChanges& list);
    // A file without a name, which nobody reads.
    Result<PackedFile> add(uint32_t page_bytes);
    // Each write needs publish() in the same transaction.
    Status write(const PackedFile& file, uint32_t pgno, ByteView image);
    Status write_patch(const PackedFile& file, uint32_t pgno, ByteView patch);
    // Stores an image for a later publish(). True: the file is then `merging`. Requires: tidy() has
    // nothing left to do, and is not called until then.
    Result<bool> stage(const PackedFile& file, uint32_t pgno, ByteView image);
    // Stores `file` under the name, in place of any other, and gives it a new tag.
    Status publish(const std::string& name, PackedFile& file, const PageList& changed);
    // Stores only the identity, the times and the end of the WAL. Requires: the primary's file has
    // the packed state.
    Status set_place(const std::string& name, const PackedFile& file);
    // Stores `file.identity`, too.
    Status rename(const PackedFile& file, const std::string& from, const std::string& to);
    Status remove(const std::string& name);

    // The files with staged or surplus pages, and those without a name.
    Result<std::vector<int64_t>> untidy();
    // Merges or deletes up to kTidyBytes of these pages. Returns the work done, in bytes; 0: there
    // was nothing to do.
    Result<int64_t> tidy(int64_t id);
    static constexpr int64_t kTidyBytes = 1 << 20;
    // Writes `count` patches after the key `after` into their pages, whose old bytes then leave the
    // disk. Passes over the files in `busy`. Returns the last key; nothing at the end.
    Result<std::optional<int64_t>> fold(int64_t after, int count, const std::set<int64_t>& busy);

  private:
    // See pack_kept_file.cc.
    struct KeptFile {
        std::string name;
        Instant renewal_due;
        std::optional<PackedFile> newest{};            // in this transaction, after a renewal
        std::unordered_map<uint32_t, Bytes> images{};  // of the kept state; they have changed since
        std::unique_ptr<Pack> spare{};                 // for the next transaction
    };

    Pack(const SqliteApi& api, std::unique_ptr<SqliteHandle> handle, FileId id)
        : api_(api), handle_(std::move(handle)), sql_(api, *handle_), id_(id) {}
    Status check_schema();
    Status checkpoint_in_commits(bool does);
    Error damaged() const;
    Result<int64_t> integer(const char* sql, Statements::Values values = {});
    Status read_stored(const PackedFile& file, uint32_t pgno, MutableBytes image, Bytes* base);
    Status read_kept(const PackedFile& file, uint32_t pgno, MutableBytes image);
    Result<bool> renew_transaction(const PackedFile& file);
    Result<bool> get(int64_t key, MutableBytes image, Bytes* base);
    Result<bool> step_back(PackedFile& file, PageList& pages);
    Status put(int64_t key, ByteView image);
    Result<std::vector<std::string>> select_names(const char* sql, uint64_t transactions);
    Result<int64_t> add_change(const Change& change, const PackedFile& before, ByteView pages);

    const SqliteApi& api_;
    std::unique_ptr<SqliteHandle> handle_;
    Statements sql_;
    const FileId id_;
    const std::atomic<bool>* interrupted_ = nullptr;
    // No file is larger than its pack. SQLite compiles a PRAGMA at each call, so this is kept.
    uint64_t file_bytes_max_ = limits::kLargeFileBytes;
    std::optional<KeptFile> kept_;
    std::future<void> write_back_;
    bool has_long_backlog_ = false;     // of frames; no commit runs a checkpoint then
    uint32_t write_back_began_at_ = 0;  // the length of the WAL then, in frames
    int64_t transaction_ = 0;           // the number of this one; 0: it has made no change yet
    int64_t change_ = 0;                // the number of its last change
};

}  // namespace tanist
