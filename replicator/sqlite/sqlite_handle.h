// This folder has SQLite's file formats, locks and functions. It may use base and os.
//
// An idle SQLite connection. Through its file pointers it uses the unix VFS's own methods for
// shared memory, locks and files. So the engine and the applier work beside SQLite's readers,
// writers and checkpointers like another SQLite process.
//
// Rules that protect POSIX locks (sqlite.org/howtocorrupt.html, section 2.2): Only SQLite opens and
// closes the database and the -shm file. There is one SQLite per process. No SQL runs on this
// connection while it holds a lock slot, because its Wal object shares the lock masks; use a second
// handle for SQL.
//
// Thread rule: one thread at a time. The destructor releases all locks that are still held.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "replicator/base/bytes.h"
#include "replicator/base/result.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/sqlite_api.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {

class SqliteHandle {
  public:
    struct Options {
        bool create = false;         // create the database if it does not exist
        bool switch_to_wal = false;  // switch from rollback-journal mode to WAL
        int busy_timeout_ms = 2000;
        bool checkpoints_at_close = true;  // as the last connection
        // A program that uses the wal-index counts as a connection, even if it has lost its lock on
        // the file. That test keeps a descriptor. False: only the lock on the file counts.
        bool spares_index_users = true;
        // For a connection that is not the file's owner. If there was a WAL, the close leaves it as
        // it is, because it may be of a former file. Otherwise the last close deletes the new one.
        bool leaves_wal_as_found = false;
        // Parsing finds damage, such as another file's WAL. For 200 tables it takes about 8 ms and
        // 1 MB. False: the schema is parsed only if the settings need that.
        bool parses_schema = true;
    };
    // Opens `path` with the "unix" VFS, reads once (which recovers the WAL if needed) and maps
    // region 0. PERSIST_WAL is set, so closing this connection does not delete the -wal file.
    // If the WAL is short, other connections get no SQLITE_BUSY during that recovery. If it
    // stalls for 10 s, they get SQLITE_PROTOCOL.
    // Errors, each with the remedy: corrupt (not a database, or encrypted), invalid (not in WAL
    // mode; EXCLUSIVE mode; an unknown wal-index version), busy, io, not_found.
    static Result<std::unique_ptr<SqliteHandle>> open(const SqliteApi& api, const std::string& path,
                                                      const Options& options);
    ~SqliteHandle();

    const std::string& path() const { return path_; }
    // The journal mode that open() replaced by WAL. "": the database was in WAL mode already, or
    // was empty.
    const std::string& switched_from() const { return switched_from_; }
    sqlite3* connection() const { return db_; }

    // Runs one statement. Requires: this handle holds no lock slot.
    Status run(const std::string& sql);
    Error last_error() const;  // of a call on connection()
    // Clears PERSIST_WAL: the last connection to close deletes the WAL, as usual in SQLite.
    void leave_no_wal();
    void checkpoint_at_close(bool does);  // overrides Options::checkpoints_at_close
    // Like PRAGMA synchronous=OFF, which would parse the schema. It also covers sync_wal() and
    // sync_db(). Long writes begin their write-back early, so no later sync has much to do.
    // Do not combine it with share_exclusive_locks_of(). Requires: this process has no other
    // connection to the file, because the destructor may close a descriptor of its own.
    void skip_syncs();
    // While `flag` is set, a checkpoint fails at its next write, and the WAL stays. That includes
    // the checkpoint of the close. The flag must outlive this handle. Do not combine it with
    // share_exclusive_locks_of().
    void interrupt_checkpoints_at(const std::atomic<bool>& flag);
    // Opens and closes a read transaction. This recovers the WAL if needed.
    Status touch();
    // Runs a passive checkpoint. busy: another checkpoint runs. A failed sync calls
    // forget_backfill().
    struct Checkpointed {
        int wal_frames = 0;
        int backfilled = 0;
    };
    Result<Checkpointed> checkpoint_passive();
    // The next checkpoint copies the WAL from its first frame. SQLite does not sync the file after
    // a partial checkpoint, so a failed sync may have lost the pages of earlier ones, too
    // (findings/partial-checkpoint-is-never-repeated.sh). busy: as above.
    Status forget_backfill();
    // True if the last checkpoint ended because the database file had become shorter: another file
    // was being copied over it.
    // Reports each cut once.
    bool take_cut();

    // Treats slots that `owner` holds exclusively as free on this handle, so that a checkpoint here
    // can run under those locks. `owner` must belong to the same database, and outlive this handle.
    // During a checkpoint, another thread may unlock slots of `owner` that it does not need.
    void share_exclusive_locks_of(const SqliteHandle& owner);

    // Locks slots first..first+count-1. busy: another connection has one.
    Status lock(int first, int count, bool exclusive);
    void unlock(int first, int count, bool exclusive);
    void barrier();
    // Returns the mapping of region `index`; null if it does not exist and !extend.
    Result<volatile void*> region(uint32_t index, bool extend);

    Result<std::optional<WalIndexHeader>> header();  // see read_wal_index_header()
    Result<WalCheckpointInfo> checkpoint_info();
    // The frames that a passive checkpoint would copy now, beside the present readers.
    // Requires: this handle holds no READ slot whose mark is in use.
    Result<uint32_t> frames_to_write_back();
    // True if many frames wait, and a reader lets a checkpoint copy none of them. SQLite would sort
    // them all before it finds that out.
    Result<bool> is_wal_kept_by_reader();

    // The database file. A short read is filled with zeros, as SQLite does; returns the bytes read.
    Result<size_t> read_db(uint64_t offset, MutableBytes out);
    Status write_db(uint64_t offset, ByteView page);  // requires: CHECKPOINT and READ0
    Result<uint64_t> db_bytes();
    // The WAL file.
    Result<size_t> read_wal(uint64_t offset, MutableBytes out);
    Status write_wal(uint64_t offset, ByteView bytes);  // any length; split internally
    // Requires: WRITE. To cut frames that the wal-index has had: also CHECKPOINT and READ1..4, and
    // a restarted wal-index.
    Status truncate_wal(uint64_t bytes = 0);
    Status sync_wal();
    Status sync_db();
    // True if one of these two, or the sync of a checkpoint, has failed since the last call.
    bool take_failed_sync() { return sync_failed_.exchange(false); }

  private:
    struct SharedLocks;
    SqliteHandle();
    Status enter_wal_mode(const Options& options);
    Status configure();
    Status find_files();
    void intercept_writes();
    int intercept_write(const void* data, int bytes, sqlite3_int64 at);
    Result<size_t> read(sqlite3_file* file, uint64_t offset, MutableBytes out);
    Result<uint64_t> file_bytes(sqlite3_file* file);
    const SqliteApi* api_ = nullptr;
    sqlite3* db_ = nullptr;
    // Owned by SQLite. They stay valid while the connection is open: no process can leave WAL mode
    // while a connection exists.
    sqlite3_file* db_file_ = nullptr;
    sqlite3_file* wal_file_ = nullptr;
    std::string path_;
    bool spares_index_users_ = false;
    std::string switched_from_;
    std::atomic<bool> sync_failed_ = false;
    uint32_t held_shared_ = 0;
    std::atomic<uint32_t> held_exclusive_ = 0;
    std::unique_ptr<SharedLocks> shared_locks_;
    struct DatabaseMethods : sqlite3_io_methods {
        decltype(xWrite) real_write = nullptr;
        SqliteHandle* owner = nullptr;
    } db_methods_{};  // for skip_syncs() and interrupt_checkpoints_at()
    const std::atomic<bool>* interrupted_ = nullptr;
    bool skips_syncs_ = false;
    uint64_t checkpointed_bytes_ = 0;  // by the last checkpoint
    File own_descriptor_;              // of the database; closed after the connection
    sqlite3_io_methods wal_methods_{};
};

}  // namespace tanist
