// Writes commits into the WAL of a SQLite database, beside stock readers and checkpointers. Uses
// SQLite's locks and wal-index (https://sqlite.org/walformat.html). 1.5 to 2 times as fast as the
// stock pager for the same pages.
//
// Holds no lock between calls. Page 1 gets write version 3 (byte 18), so that stock SQLite refuses
// every write to a replica, even if no daemon runs.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <vector>

#include "replicator/apply/restart_wait.h"
#include "replicator/os/clock.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

// Set or test the write version (byte 18) in page 1 of a plain database; encrypted pages are left
// alone. A replica differs from the primary only in this byte.
void set_replica_page_1(MutableBytes page);
void set_primary_page_1(MutableBytes page);
bool is_replica_page_1(ByteView page);

// Of -wal and -shm; 0: missing. If they change under a connection, no new reader sees its commits.
using WalInodes = std::array<uint64_t, 2>;
Result<WalInodes> wal_inodes(const std::string& db);

// The pages of one local commit: each page once, none beyond db_pages.
class PageSource {
  public:
    virtual ~PageSource() = default;
    virtual uint32_t page_count() const = 0;
    virtual uint32_t page_bytes() const = 0;
    virtual uint32_t db_pages() const = 0;
    // True: page 1 is written unchanged, instead of with a replica's write version.
    virtual bool keeps_write_version() const { return false; }
    // The page number and image of entry `index`. commit() calls it once per entry, in order.
    virtual Result<Pgno> page(uint32_t index, MutableBytes image) = 0;
};

// A commit that writes page 1 exactly as given.
class FirstPages final : public PageSource {
  public:
    FirstPages(Bytes images, uint32_t page_bytes, uint32_t db_pages)
        : images_(std::move(images)), page_bytes_(page_bytes), db_pages_(db_pages) {}
    uint32_t page_count() const override {
        return static_cast<uint32_t>(images_.size() / page_bytes_);
    }
    uint32_t page_bytes() const override { return page_bytes_; }
    uint32_t db_pages() const override { return db_pages_; }
    bool keeps_write_version() const override { return true; }
    Result<Pgno> page(uint32_t index, MutableBytes image) override {
        std::copy_n(&images_[size_t{index} * page_bytes_], page_bytes_, image.begin());
        return Pgno(index + 1);
    }

  private:
    Bytes images_;
    uint32_t page_bytes_;
    uint32_t db_pages_;
};

// The syncs of a commit, as with SQLite's PRAGMA synchronous.
enum class Synchronous {
    off,     // a power cut may damage the database
    normal,  // a power cut may take the commit back
    full,    // the commit is durable
};

class WalWriter {
  public:
    // `handle` takes the WAL locks; `checkpoints` runs passive checkpoints. Both have the replica's
    // database open.
    WalWriter(SqliteHandle& handle, SqliteHandle& checkpoints);
    // For a primary's database: page 1 is written unchanged. If the wal-index header is no longer
    // `expected`, commit() returns busy. The WAL is not restarted: its salts show what the file
    // lacks.
    void as_primary(const WalIndexHeader& expected) { primary_at_ = expected; }
    // That header, or the one that commit() has written since.
    const std::optional<WalIndexHeader>& primary_at() const { return primary_at_; }
    // If another connection holds the write lock, waits up to `patience`. After an error nothing is
    // visible, and the same commit may be tried again. invalid: the page size differs.
    // `prepare` runs under the lock, before anything is written.
    Status commit(PageSource& pages, Synchronous sync, Nanos patience,
                  const std::function<Status()>& prepare = {});
    // False: the last commit has failed before all its frames were written. Otherwise a recovery
    // may show that commit, even after an error.
    bool has_written_frames() const { return has_written_frames_; }
    // As commit(), for a caller whose `handle` holds the write lock. The lock stays held.
    Status commit_under_lock(PageSource& pages, Synchronous sync);
    // Runs a passive checkpoint if the WAL has at least `frames` frames to write back.
    Status checkpoint_if_longer_than(uint32_t frames);
    // One step of `wait`, with the owner's passive `checkpoint`. True: the next commit should wait.
    // If `checkpoint` returns false, the wait ends. A lasting error returns at a later commit.
    bool waits_for_readers(RestartWait& wait, Nanos longest,
                           const std::function<bool()>& checkpoint);
    // If all of the WAL is written back and no reader uses it, truncates it to zero bytes. The
    // database file alone is then the database.
    Status empty_wal(Nanos patience);
    // Frees the room of the frames that a failed commit has left.
    Status cut_unused_frames();
    // After a failed sync of the WAL or the file. Writes the WAL again as it is, and has the next
    // checkpoint copy all of it. Syncs nothing, and waits for no reader. corrupt: a frame is lost.
    Status write_again(Nanos patience);
    // Replaces the cached pages whose write has failed: see File::write_again(). Call it when the
    // disk has synced what write_again() wrote, and then repeat both.
    Status renew_cache(Nanos patience);
    // The page size of the database, from the wal-index; from the file's header if the WAL is
    // empty.
    Result<uint32_t> page_bytes();

  private:
    Result<WalIndexHeader> lock_for_write(Instant deadline);
    Status commit_locked(PageSource& pages, WalIndexHeader header, Synchronous sync);
    Result<WalIndexHeader> restart_if_written_back(const WalIndexHeader& header);
    Status start_wal(WalIndexHeader& header);
    Status write_frames(PageSource& pages, WalIndexHeader& header);
    Status enter_frames(uint32_t first, const std::vector<Pgno>& entered);
    Result<bool> can_restart();
    void refresh_read_mark(uint32_t frame);

    SqliteHandle& handle_;
    SqliteHandle& checkpoints_;
    std::optional<WalIndexHeader> primary_at_;
    std::vector<Pgno> written_;
    bool has_written_frames_ = false;
    Bytes chunk_;  // frames to be written to the WAL
};

}  // namespace tanist
