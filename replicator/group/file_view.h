// One committed state of a database that other programs use, read without SQLite and without a
// lock. So those programs checkpoint, close, rename and delete the file as if nobody looked.
//
// refresh() chooses the state that the wal-index shows. The results of read() and changed_since()
// count only if check() succeeds afterwards. If a file changes faster than it can be read, pin()
// stops its checkpoints, except that of the last close. Only keep() and hold() stop that one. They
// are the last resort: the WAL outlives the program's close, and damages a file that is put there.
//
// Closing a descriptor drops all POSIX locks of the process on that file. So this process must have
// no other connection to the file while a view exists. One thread at a time.
//
// Errors: not_found (absent or empty), invalid (no database), corrupt (cut short, as during a
// copy), busy (try again; keep() and pin() help), refused (try again; a connection would do harm).
#pragma once

#include <memory>
#include <optional>

#include "replicator/base/instant.h"
#include "replicator/group/directory.h"
#include "replicator/group/pack/pack.h"
#include "replicator/group/threads/bounded_reader.h"

namespace tanist {

// Two fields of page 1. A mark may raise them, and a connection in WAL mode does not need them.
inline constexpr size_t kChangeCountersAt[] = {24, 92};

// Identifies a state of a database on this machine, in this boot.
struct FilePlace {
    FileStamp stamp;
    bool stamp_counts = false;  // every later write to the file changes its stamp
    WalIndexHeader wal;         // zeros: there is none
    uint32_t backfilled = 0;
    uint32_t backfill_attempted = 0;
    Instant seen;
    uint64_t index_id = 0;          // random, for each life of the wal-index; 0: unknown
    int64_t wal_identity = 0;       // of the -wal, if it has commits; 0: unknown
    bool in_rollback_mode = false;  // false also if that is not known
};

// A connection that never waits. SQLite's open of a FIFO beside the database would.
// A WAL is `known` if a program uses it, or if this node has written or compared its state.
enum class WalOrigin { unknown, known };
Result<std::unique_ptr<SqliteHandle>> connect_to(const SqliteApi& api, const std::string& path,
                                                 WalOrigin wal = WalOrigin::unknown);

// Makes a database empty and read-only for good: see moved_database(). Requires: WRITE.
Status commit_moved(SqliteHandle& database, const Bytes& image, int64_t successor, ByteView views);

class FileView {
  public:
    FileView(const SqliteApi& api, std::string path) : api_(api), path_(std::move(path)) {}
    FileView(const FileView&) = delete;
    ~FileView() { close(); }

    // While `flag` is set, copy_to() and close() do no work above limits::kHugeWorkBytes. The copy
    // is then busy, and the WAL stays as after a kill. The flag must outlive this object.
    void interrupt_at(const std::atomic<bool>& flag) { interrupted_ = &flag; }
    bool is_interrupted() const {
        return interrupted_ != nullptr && interrupted_->load() && bytes() > limits::kHugeWorkBytes;
    }
    // After an unfinished checkpoint, a file is shorter than its header says. If a program has it
    // open without a lock, that looks like a running copy. This call allows a recovery then.
    void await_no_copy() { awaits_copy_ = false; }

    Status refresh();
    // Also pins an open file, and recovers what a killed program left.
    Status refresh_steadily();
    const std::string& path() const { return path_; }
    // Reads the file and its WAL. While a read is overdue, refresh() and hold() fail, too.
    BoundedReader& reader() const { return reader_; }
    const FilePlace& place() const { return place_; }
    // The wal-index as it is now, which may be ahead of place(). Nothing: it is not open, or slow.
    std::optional<WalIndexHeader> newest_wal() const {
        FilePlace now;
        if (!index_.is_open() || reader_.is_reading() || !read_index(now)) return {};
        return now.wal;
    }
    uint32_t page_bytes() const { return page_bytes_; }
    uint32_t pages() const { return pages_; }
    uint64_t bytes() const { return uint64_t{pages_} * page_bytes_; }
    bool is_open() const { return is_open_; }        // a connection uses its WAL
    bool is_written() const { return is_written_; }  // a commit may follow without another write
    bool is_wal_mode() const { return is_wal_mode_; }
    bool is_left_over() const { return is_left_over_; }  // refresh() needs keep()
    // At refresh(), a program had locking_mode=EXCLUSIVE or was in its last close. In that mode
    // SQLite takes no lock of the wal-index, so is_written() proves nothing.
    bool is_exclusive() const { return is_exclusive_; }
    bool is_closing() const { return lock_on(file_, kDatabaseLocks) == LockKind::exclusive; }
    bool has_other_users() const;
    // A user cannot write the wal-index. After each close() the file would need keep() again.
    bool has_passive_reader() const;
    // Others hold WRITE and CHECKPOINT. For a moment, a writer beside a passive checkpoint does,
    // too.
    bool has_blocking_checkpoint() const;

    // At least the pages that were written since. Nothing: any page may differ.
    Result<std::optional<PageList>> changed_since(const FilePlace& known);
    Result<bool> needs_wal_beyond_page_1();  // the file lacks a frame of another page
    // Like SQLite, this ignores the frames that were written back.
    // Page 1 is that of a writable database in WAL mode, whatever the file says.
    Status read(uint32_t pgno, MutableBytes image);
    // After a read of this page: the frame that read_stored() takes. 0: it takes the file's page.
    uint32_t frame_of(uint32_t pgno) const { return indexed_.frames.frame_of(pgno); }
    // Also takes a frame that was written back. Page 1 keeps its versions.
    Status read_stored(uint32_t pgno, MutableBytes image) { return read_after(0, pgno, image); }
    // Ignores the WAL. Returns the number of bytes that the file has.
    Result<size_t> read_in_file(uint32_t pgno, MutableBytes image) {
        file_was_read_ = true;
        return peek(uint64_t{pgno - 1} * page_bytes_, image);
    }
    // The same, but check() does not cover it. So the bytes may be of a later state.
    Result<size_t> peek(uint64_t at, MutableBytes out) { return reader_.read_at(file_, at, out); }
    Result<bool> is_marked();  // read-only for SQLite, as a replica is
    // As given to commit_moved(); 0 from an earlier version. Nothing: the database was not moved.
    Result<std::optional<int64_t>> successor();
    Status check();
    // Includes check(). Calls `meanwhile` before each page, and ends if that fails.
    Status copy_to(File& out, const PageList& pages, const std::function<Status()>& meanwhile = {});

    // Recovers what a killed program left. While the connection lasts, SQLite deletes no WAL.
    Status keep();
    bool is_kept() const { return connection_ != nullptr || recovery_.valid() || writes_back(); }
    bool is_large() const;  // the file or its WAL; requires keep()
    // True: the close of this view would drop the locks of the other's connection.
    bool would_unlock(const FileView& other) const {
        if (!other.is_kept() || !file_.is_open()) return false;
        const Result<FileStat> mine = file_.stat();
        const Result<FileStat> theirs =
            other.file_.is_open() ? other.file_.stat() : other.closed_file_;
        return path_ == other.path_ || !mine || !theirs || mine->id() == theirs->id();
    }
    bool is_slow_to_recover();  // looks again: what a killed program left is large
    // Begins keep() on another thread; refresh() and close() wait for it. False: it has not begun.
    bool begin_recovery();
    bool recovers() const { return is_running(recovery_); }
    Status pin();  // requires is_open(); refresh() again
    void unpin();
    // A passive checkpoint on another thread. Meanwhile pin() is busy, and refresh() and reading go
    // on. Other calls wait for it. Requires: keep().
    void begin_write_back();
    bool writes_back() const { return is_running(write_back_); }  // or closes: see begin_close()
    // Stops writers until release() or close(), and looks. If no connection uses a WAL, this stops
    // readers, too.
    Status hold();
    bool is_held() const { return held_ != Held::nothing; }
    void release();
    // Includes hold() and release(). `known` still describes the same pages afterwards, if it did
    // before.
    Status set_mark(bool marked, FilePlace& known);
    // Makes the database empty and read-only for good. Requires: keep() and hold().
    Status commit_moved(int64_t successor, ByteView views);
    // Repeats page 1 in a durable commit. That overwrites a commit which a killed program has
    // written and not published, and which a recovery would accept. Requires: keep() and hold().
    Status commit_again();
    void close();
    // True: close() would wait for another thread, write a large file back, or free its pages.
    bool is_slow_to_close() const;
    // Runs close() on another thread, or else here. That counts as a write-back.
    void begin_close();
    // True: a file of this view has left its path, or the work of begin_close() still runs.
    bool needs_close() const;

  private:
    // SQLite's locks (os_unix.c). All but the first are on the wal-index.
    static constexpr ByteRange kSharedLock{0x40000002, 510};
    static constexpr ByteRange kBackfillLock{123, 1};  // READ(0)
    static constexpr ByteRange kRestartLock{127, 1};   // READ(4)
    static constexpr ByteRange kWriteLock{120, 1};
    static constexpr ByteRange kCheckpointLock{121, 1};
    static constexpr ByteRange kConnectedLock{128, 1};

    static Status open_once(File& file, const std::string& path, File::Mode mode);
    Status open_files(uint64_t inode);
    Status read_wal(uint64_t at, MutableBytes out) const;
    Result<WalHeader> read_wal_header() const;  // busy: it is not that of `place_`
    Status read_wal_state();
    Status leave_out_unused_pages();
    Status read_file_state(LockKind users);
    // A look reads the wal-index through reader() first. Its later reads find it in the cache.
    Status read_index(FilePlace& place, BoundedReader* reader = nullptr) const;
    Status read_in_index(uint64_t at, MutableBytes out, BoundedReader* reader) const;
    Status index_after(uint32_t frame);
    Status read_after(uint32_t frame, uint32_t pgno, MutableBytes image);  // or else the file
    std::optional<WalFrameHeader> frame_header(uint32_t frame) const;
    bool continues(const FilePlace& known) const;
    bool is_padding(uint32_t frame) const;
    bool has_last_frame_of(const WalIndexHeader& wal) const {
        const auto last = wal.max_frame == 0 ? std::nullopt : frame_header(wal.max_frame);
        return last && last->checksum == wal.frame_checksum;
    }
    bool restarts(const FilePlace& known, PageList& pages) const;
    bool is_checkpointed(const FilePlace& known, bool has_later_frames) const;
    bool is_connected() const;
    Status lock_wal();
    Status commit_mark(bool marked);
    Status write_mark(bool marked, FilePlace& known);
    Error changed() const;
    Status open_before_connection();
    bool index_describes_wal() const;

    const SqliteApi& api_;
    const std::string path_;
    File file_;
    File wal_;
    File index_;
    mutable BoundedReader reader_;  // ends before the files
    std::unique_ptr<SqliteHandle> connection_;
    std::future<Result<std::unique_ptr<SqliteHandle>>> recovery_;
    std::future<void> write_back_;
    Result<FileStat> closed_file_ = FileStat{};  // by begin_close()
    const std::atomic<bool>* interrupted_ = nullptr;
    bool awaits_copy_ = true;
    bool pinned_ = false;
    enum class Held { nothing, wal, file } held_ = Held::nothing;

    FilePlace place_;
    uint32_t page_bytes_ = 0;
    uint32_t pages_ = 0;
    bool is_wal_mode_ = true;
    bool is_open_ = false;
    bool is_left_over_ = false;
    bool had_passive_reader_ = false;
    bool is_written_ = false;
    bool is_exclusive_ = false;
    bool file_was_read_ = false;
    struct {
        WalIndexHeader wal;
        uint32_t after = 0;  // `frames` covers the later frames of that state
        NewestFrames frames;
    } indexed_;
};

}  // namespace tanist
