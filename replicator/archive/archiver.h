// The threads that write a node's history to its archive. No commit waits for them.
//
// On a primary one thread archives the log. A second one makes bases and removes expired files. On
// a replica only the second one runs, and it only makes bases. Failed work is retried without limit
// and shown in the status.
//
// The position of the archive is not stored here. After a start and after each failure, the archive
// is listed, and archiving goes on after the newest whole file whose end this node's log has.
#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "replicator/archive/base_file.h"
#include "replicator/archive/retention.h"
#include "replicator/base/bad_blocks.h"
#include "replicator/log/log.h"
#include "replicator/os/event.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// The archiver uses these parts of a primary. The functions are called on its threads.
struct ArchivedLog {
    Log& log;
    uint64_t file_bytes;                       // this many new bytes are archived without delay
    std::function<uint64_t()> bytes_appended;  // a running total
    std::function<void()> append_record;       // appends a record without pages soon
    std::function<std::string()> doubt;  // why the archive may be better than the database, or ""
};

struct ArchiverOptions {
    std::string db;
    ArchiveSettings settings;  // has a location
    uint64_t settings_hash;    // for ArchiveReport
    GroupId group;
    ArchiveKeys keys;           // one, or none
    bool is_key_named = false;  // by encrypt_at_rest_key, so the operator knows it
    std::unique_ptr<LiveDatabase> database;
    std::optional<ArchivedLog> primary;  // nothing: this node is a replica
};

// Any thread may call the methods.
class Archiver {
  public:
    // `control` and the objects that `options` refers to must outlive stop().
    Archiver(ArchiverOptions options, Control& control);
    ~Archiver() { stop(); }
    void start();
    // Waits until everything that is committed in the log now can be restored. A failure is tried
    // again.
    void drain(Nanos patience);
    void stop();  // cancels the work in progress
    // The oldest record that is not known to be archived. Retention of the log keeps it.
    Lsn needs() const { return Lsn(through_.load() + 1); }
    bool at_rest() const;  // everything is archived, and no base is due

  private:
    using Lock = std::unique_lock<std::mutex>;
    Lsn committed() const { return Lsn(control_->committed_lsn.load(std::memory_order_acquire)); }
    Status pause(Nanos time);                                  // busy: the archiver stops
    void report(std::string& failure, const Status& outcome);  // requires mutex_
    void publish();                                            // requires mutex_

    // -- archiver.cc: the log thread
    void run_log();
    Status archive_log();
    static bool has_bad_block(const ArchivedFile& file, const Result<bool>& read, BadBlocks& known);
    static bool is_denied(const Result<bool>& read);
    Status repeat_keep();
    void report_keep(const Status& written);
    Status ensure_origin(const Catalog& catalog);
    void take_keep(const Origin& origin);
    Status resume(LogReader& reader);
    Status skip_to_end(LogReader& reader, Lsn archived);
    bool is_of_copy(const ArchivedFile& file) const;  // any thread

    // -- archiver_bases.cc: the base thread
    void run_bases();
    Status maintain_bases();
    Result<Survey> survey_and_publish();
    Status survey_if_due();
    Status make_base();
    Status outlast_outage(const std::function<Status()>& put);
    Status assist_primary(const Survey& found);
    Result<bool> judge_offer(const Catalog& catalog, const ArchivedFile& offer);
    Pause yielding_to_commits();
    bool log_fails() const;
    uint64_t count_gaps() const;
    Result<LogPoint> end_of_reading();

    Status maintain_histories(const Survey& found, bool expires);
    Nanos patience_for_replicas() const;

    const ArchiverOptions options_;
    Control& control_;
    const uint64_t commits_at_start_ = control_->commits_captured;
    Event stop_;
    const std::unique_ptr<Store> store_;
    // Each thread takes its folder anew for each round. So no round mixes two directories, and an
    // archive that was removed or replaced is used again.
    HistoryFolder history_;                 // of the thread that makes bases
    HistoryFolder log_history_ = history_;  // of the thread that writes log files
    std::atomic<uint64_t> through_{0};      // the last archived LSN; changed under mutex_
    std::atomic<uint64_t> inherited_{
        UINT64_MAX};  // the highest sequence before this archiver wrote
    std::atomic<bool> base_is_due_{true};
    // The `keep` in force. The log thread sets it before it writes a file, so before any expires.
    std::atomic<std::chrono::milliseconds> keep_{options_.settings.keep};

    // Log thread only.
    std::optional<Position> after_;  // the next file begins here; nothing: ask the archive
    uint64_t sequence_ = 0;          // of the last file
    BadBlocks bad_logs_;
    bool branches_ = false;        // the next file branches off before the archive's end
    Lsn skipped_;                  // the end of the last gap that was reported
    Instant keep_due_{INT64_MAX};  // of repeat_keep()
    Nanos keep_pause_{0};
    // Base thread only.
    BaseSchedule schedule_;
    RetentionClock clock_;
    Instant survey_due_;    // during a base or a comparison
    int surveys_ = 0;       // since the last retention
    size_t histories_ = 1;  // their number at the last check without a conflict
    DamagedBases damaged_;
    BadBlocks bad_bases_;
    uint64_t whole_base_ = 0;  // the id of the last base that was found not to be torn
    Lsn awaited_;  // replica: its primary should have archived this record at `awaited_by_`
    Instant awaited_by_;
    bool has_written_ = false;  // replica: its last write to the archive has worked

    mutable std::mutex mutex_;  // guards the members below
    std::condition_variable changed_;
    bool stopping_ = false;
    bool drains_ = false;               // try now, even if the last try has just failed
    Lsn urgent_;                        // archive the log through here without waiting
    bool resume_due_ = false;           // the archive lacks a file that was written
    uint64_t written_ = 0;              // the sequence of the file that ends at through_
    uint64_t breaks_ = 0;               // how often the log files resumed, or began with a gap
    uint64_t surveyed_ = 0;             // breaks_ before the last survey
    std::optional<ArchivedFile> base_;  // leads to the end of the history
    std::string conflict_;              // with another primary or cluster
    bool has_met_copy_ = false;
    std::string log_failure_;  // "": the last try succeeded
    std::string base_failure_;
    std::string survey_failure_;  // of the last survey during a base
    std::string read_failure_;    // of base_
    Instant due_since_;           // see ArchiveReport::due
    uint64_t files_ = 0;
    uint64_t failures_ = 0;
    uint64_t lost_ = 0;  // records that left the log before they were archived

    std::thread log_thread_;
    std::thread base_thread_;
};

}  // namespace tanist
