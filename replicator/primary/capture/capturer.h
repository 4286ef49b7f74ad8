// This folder copies commits from SQLite's WAL to the log. It may use sqlite, log and shm.
//
// Capture: from SQLite's wal-index to the log. The wal-index header is the truth about commits, not
// the bytes of the WAL. There is one Capturer per database, on the engine's capture thread. It owns
// the log's writing end while it lives.
//
// A writer may hold a commit back until replicas have it (control_block.h, ControlPrepare). Such a
// commit is logged while it is invisible, and is always the last record. Before anything else is
// appended, the commit has become visible, or an ABORT record takes it back.
//
// If nothing happened, poll() costs one look at shared memory. capture_rule.h (pure) decides; this
// class reads frames, appends records and holds the pin.
#pragma once

#include <memory>
#include <string>

#include "replicator/base/result.h"
#include "replicator/log/clean_stop.h"
#include "replicator/log/log.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/overwrite_watch.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

// For the first capture of a boot, which may follow a power cut.
struct AfterBoot {
    std::optional<WalIndexHeader> replayed_to;  // see replay_local_log()
};

struct CaptureOptions {
    uint64_t wal_bytes_max = 64u << 20;  // beyond it the engine restarts the WAL itself
    Epoch epoch;                         // of this primary
    std::string clean_stop_path;         // Layout::clean_stop()
    // Of the file that the connections have open. Another file may have its path by now.
    uint64_t db_inode = 0;
    // The database is exactly at the log's end: a replica that was just promoted, before anybody
    // may write. The WAL points in its log are another machine's.
    bool database_is_at_log_end = false;
    // When another program opened the database, its file was still the one that close_cleanly()
    // noted. From the start on, a change of the file may be that program's checkpoint.
    bool file_was_unchanged = false;
    // For an elected primary: append the EPOCH record even to an empty log, or after a
    // BarrierShipper's, which names no place in the WAL. Committing this record commits everything
    // before it.
    bool barrier = false;
    // Follows the database file, also between two Capturers.
    std::shared_ptr<OverwriteWatch> overwrites = std::make_shared<OverwriteWatch>();
    std::optional<AfterBoot> after_boot = {};
    bool is_pack = false;        // of a group: only the packer writes it
    std::string wal_birth = {};  // from before the open; it counts if the next birth_of() fails
};

// A change that another program made to the database file without SQLite.
enum class FileChange {
    none,
    unknown,   // its pages may differ from the replicas'; the WAL stays valid
    restored,  // another file was copied over it after the last commit; the WAL is stale
};

// The notice for a restore whose former WAL could not be set aside.
inline constexpr const char* kRestoredInUse =
    "the database file was replaced while its WAL was in use, which may damage it; end its "
    "programs, run PRAGMA integrity_check, and restore again if that fails";

struct CaptureProgress {
    uint64_t commits = 0;  // appended by this call
    uint64_t bytes = 0;
    bool found_gap = false;   // a gap was found: a GAP record was appended
    bool found_mark = false;  // one of the commits has the read-only mark
};

class Capturer {
  public:
    // `handle` holds slots (the pin), `checkpoints` runs SQL. Both have the same database open. The
    // caller owns them, the log and the control block. Continues after the log's last record.
    // Appends EPOCH if options.epoch is newer than the log's, GAP if continuity cannot be proved.
    static Result<std::unique_ptr<Capturer>> start(SqliteHandle& handle, SqliteHandle& checkpoints,
                                                   Log& log, Control& control,
                                                   const CaptureOptions& options);
    ~Capturer();  // releases the pin
    // Captures and publishes every commit that is visible now. no_space: the log is full. The WAL
    // keeps what was not captured, and the next poll() continues there.
    Result<CaptureProgress> poll();
    // Takes the pin if it is not held. Restarts a WAL that is long and checkpointed, or exceeds
    // wal_bytes_max. A failed write-back is no error here: it is repeated, and the status shows it.
    Status maintain_wal();
    // Call before the log drops records of the present WAL. Syncs the WAL, and writes it back as
    // far as readers allow. False: a sync of this WAL has failed, so its records must stay.
    bool make_wal_durable();
    // Writes a WAL back that has lost its name. False: keep it open and call again, because the
    // file lacks frames, or a writer may add some.
    bool finish_removed_wal();
    // Call at a stop, after check_file(). The next write-back of a removed WAL does not wait.
    void allow_last_try();
    // Appends another EPOCH record of this epoch. False: not now, a commit is held back.
    Result<bool> append_epoch_record();
    // Takes back a commit that is in the log and was left invisible. Requires: the caller holds
    // SQLite's WRITE lock, so no living writer holds a commit back.
    Status settle_under_write_lock();
    // Writes the WAL back, empties it and records where the database stands, so that the next start
    // needs no GAP. Nothing: a program is using the database, and the WAL stays as it is. refused:
    // a program that does not share the wal-index writes the WAL. Then no connection of ours may be
    // the last to close. `program_closes`: a program's last close waits for this call.
    Result<std::optional<CleanStop>> close_cleanly(bool program_closes);

    // True if nothing was written since close_cleanly().
    bool is_clean() const;
    // Call when another program has the database open: write-backs then change the file, so it is
    // no longer compared. Does nothing if the file was replaced.
    void record_use();
    // True if the file must still be compared with what close_cleanly() noted.
    bool compares_file() const;
    // False: the database file is not the one that close_cleanly() left, or that start() found
    // unchanged, although no commit was written since.
    bool is_file_unchanged();
    // True if the -shm was removed, and a later program has made another one.
    bool has_former_index() const;
    // True if the wal-index is empty, and the header of the -wal has unknown salts.
    bool has_unindexed_wal() const;
    // Compares the database file with what the last checkpoint left. `in_use`: a program has the
    // database open, or is closing it. If a program has built on a restored file, a gap follows.
    FileChange check_file(bool in_use);

    Lsn captured() const;  // any thread
    // Every record up to here is visible, or taken back by an ABORT up to here. Below captured()
    // while the last record is a held-back commit.
    Lsn committed() const;  // any thread
    // True while the pin is released, or another process may be waiting for it. Call poll() and
    // maintain_wal() again within a millisecond.
    bool is_urgent() const;
    // The same, or a restart is being prepared. That needs calls every few milliseconds.
    bool needs_polling() const;
    // True if a transaction is being written. The engine may get no notice when it becomes visible.
    bool commit_has_begun();
    // True if the next poll() and maintain_wal() may have many bytes to copy, write back or cut.
    bool may_take_long() const;
    // True if everything that the last look found is in the log, also a held-back commit.
    bool took_all() const;
    bool took_visible() const;  // the same for visible commits only

  private:
    struct State;
    explicit Capturer(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace tanist
