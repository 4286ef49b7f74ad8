// This folder writes the log into a replica's database. It may use sqlite and log.
//
// Applies committed records from the log to the replica's database; merges several into one local
// commit if the replica is behind. Runs on its own thread and does not use the network.
//
// Records are durable in the log before apply() is called, so the database's own WAL is not synced
// per commit. maintain() syncs it from time to time and advances durable(); the log must keep the
// records after that point.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "replicator/apply/intent.h"
#include "replicator/apply/recent_pages.h"
#include "replicator/apply/wal_writer.h"
#include "replicator/apply/write_back_step.h"
#include "replicator/log/log.h"

namespace tanist {

struct ApplyOutcome {
    LogPoint applied;         // the position of the database
    bool needs_sync = false;  // the log alone is not sufficient; sync_reason says why
    std::string sync_reason;
};

// The last commit up to `end`, if only a primary knows its outcome. Every later record settles a
// commit, except an EPOCH that names no place in a WAL: its writer may not have shown the commit
// (primary/barrier_shipper.h).
Result<std::optional<RecordHeader>> unsettled_commit(LogReader& log, Lsn end);

// Returns `outcome`. If a sync of `database` has failed, first sets Intent::fsync_failed.
Status watch_fsync(SqliteHandle& database, IntentFile& intent, Status outcome);

class Applier {
  public:
    // Opens the database (WAL mode) and completes an interrupted commit from the log. not_found:
    // there is no database, or the intent was never written; the first sync creates both. If the
    // log cannot complete the interrupted commit, open() succeeds and apply() returns needs_sync.
    // `recent` describes the database as it is now.
    static Result<std::unique_ptr<Applier>> open(const SqliteApi& api, const std::string& db_path,
                                                 IntentFile& intent, LogReader& log,
                                                 RecentPages recent = {});
    // Applies (applied, up_to] in one or more local commits of about kMergedBytesMax of pages
    // each (a single record may be larger), with passive checkpoints between them. Returns
    // needs_sync before a GAP, a change of the page size, a record that was dropped, or one that
    // does not continue this history. `goes_on` is called between two local commits; false ends the
    // call.
    Result<ApplyOutcome> apply(LogReader& log, Lsn up_to,
                               const std::function<bool()>& goes_on = {});
    // After a power failure: the log's unsettled_commit(). The database may be at that record, so
    // the replay waits until apply() may include it.
    std::optional<RecordHeader> waits_for() const { return waits_for_; }
    // The database may be at this record, so apply() changes nothing if `up_to` is lower.
    Lsn cover() const { return cover_; }
    // For a database that is not at waits_for(): replays all records before that one.
    Status replay_without_last(LogReader& log);
    // For a replica that lags on purpose: from now on a power failure makes open() replay no record
    // that apply() was not told to apply. Costs one fsync for each local commit. Durable on return.
    // While the replay after a power failure is incomplete, this does nothing: call it again.
    Status set_bounded(bool bounded);
    // Writes a delta sync's pages in one local commit that takes the database to `point`; see
    // sync/sync_sink.h. busy: the database is unchanged. After any other error the intent says
    // syncing, and only the same install or another sync can continue.
    Status install(PageSource& pages, const LogPoint& point);
    LogPoint applied() const { return applied_; }
    // The point that survives a power failure. The log keeps its records from here on.
    LogPoint durable() const { return durable_; }
    SqliteHandle& handle() { return *handle_; }
    RecentPages& recent_pages() { return recent_; }
    // Another program has written the database: it has committed, or the file lacked a recent page
    // after a checkpoint. Nothing is applied from then on, until a sync is installed.
    bool file_differs();
    SqliteHandle& checkpoints() { return *checkpoints_; }
    // Runs passive checkpoints, syncs the database and advances durable(). Call it after applying.
    // `briefly`: more and shorter checkpoints, for a database whose writes are scattered.
    Status maintain(bool briefly = false);
    // True: the last checkpoint was one step of a long one (write_back_step.h). Call maintain()
    // soon.
    bool is_writing_back() const { return is_writing_back_; }
    // True: apply() should wait, so that the WAL can restart (restart_wait.h). Ask again soon.
    bool waits_for_readers(Nanos longest);
    // For an idle replica and for an orderly stop. Moves everything into the database file, unless
    // a reader uses the WAL, and makes it durable. `may_step`: a long checkpoint takes one step.
    Status settle(bool may_step = false);
    // Syncs what is applied, and leaves the WAL as it is. After Intent::fsync_failed, this function
    // first writes the WAL again, and clears the flag at the end. maintain() and settle() then call
    // it first. corrupt: the kernel has dropped a frame, so only a sync can continue.
    Status make_durable();

  private:
    struct Batch;
    Applier(IntentFile& intent, std::unique_ptr<SqliteHandle> handle,
            std::unique_ptr<SqliteHandle> checkpoints)
        : intent_(intent),
          handle_(std::move(handle)),
          checkpoints_(std::move(checkpoints)),
          writer_(*handle_, *checkpoints_) {}
    Status recover(LogReader& log, const Intent& last);
    Status replay(LogReader& log);
    void lend_memory(Lsn up_to);
    Status gather(LogReader& log, Lsn up_to, Batch& batch);
    std::string why_not_next(const RecordHeader& record, const LogPoint& after) const;
    Status commit(Batch& batch);
    Status write(PageSource& pages, Synchronous sync, const std::function<Status()>& prepare = {});
    void count_commits();
    // `step_bytes`: see write_back_step(); 0: SQLite does the whole checkpoint.
    Status checkpoint_if_longer_than(uint32_t frames, uint64_t step_bytes = kWriteBackStepBytes);
    Status take_install_back();
    Intent present_intent(const LogPoint& durable) const;
    Status check_sync(SqliteHandle& database, Status outcome);

    IntentFile& intent_;
    std::unique_ptr<SqliteHandle> handle_;
    std::unique_ptr<SqliteHandle> checkpoints_;
    WalWriter writer_;
    RestartWait restart_wait_;
    RecentPages recent_;
    bool file_differs_ = false;
    bool is_writing_back_ = false;
    std::optional<uint32_t> change_;  // iChange of the wal-index, unless another program commits
    Bytes kept_;                      // images of the batch
    uint32_t page_bytes_ = 0;
    LogPoint applied_;
    LogPoint durable_;
    LogPoint settled_;
    bool syncing_ = false;  // only a sync can continue
    Lsn cover_;             // the next commit must reach at least this record
    LogPoint target_;       // of the last commit that began in this boot
    std::optional<RecordHeader> waits_for_;
    Instant synced_at_;
};

}  // namespace tanist
