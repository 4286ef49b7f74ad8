// The capture thread: from the wake word to the log. This class only decides when to look. The
// Capturer does the rest.
//
// While no other program has the database open, the database is at rest: everything is written
// back, the WAL is deleted, and the engine has closed its own connections. The database is then one
// file that people may copy, replace or delete, as without replication. capture_rest.cc has this
// half.
//
// Pacing: after a commit the thread polls, at longer intervals for higher commit rates. So a busy
// writer need not wake it, and the log and the replicas get batches. If nothing came, the thread
// arms the wake word and the file watch and sleeps. A lone commit is thus captured at once, and
// many commits in batches of up to 4 ms. Longer intervals would delay the restart of the WAL.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "replicator/base/rate_limit.h"
#include "replicator/config/settings.h"
#include "replicator/os/full_disk_pause.h"
#include "replicator/os/layout.h"
#include "replicator/peer/local/log_syncer.h"
#include "replicator/primary/archive_command/archive_command_loop.h"
#include "replicator/primary/capture/capturer.h"
#include "replicator/primary/pages/file_use.h"
#include "replicator/primary/recovery/wal_floor.h"
#include "replicator/process/file_watch.h"
#include "replicator/sqlite/shared_lock.h"

namespace tanist {

struct CaptureLoopOptions {
    Layout layout;
    Settings settings;
    Epoch epoch;
    bool database_is_at_log_end = false;  // see CaptureOptions
    bool barrier = false;                 // see CaptureOptions
    // Called on the capture thread when CaptureView::failing has become true.
    std::function<void()> in_trouble = {};
    // Null: no archive_command. Must outlive the loop.
    ArchiveCommandLoop* archive = nullptr;
    // The engine runs in the application, whose connections hold locks here (shared_lock.h).
    bool in_application = false;
    // If the settings name an archive: the oldest record that it may lack.
    std::function<Lsn()> archiver_needs = {};
    std::optional<AfterBoot> after_boot = {};
};

// The state that other threads read.
struct CaptureView {
    std::atomic<uint64_t> log_bytes{0};   // running total of record bytes appended
    std::atomic<uint64_t> needed_lsn{0};  // set by the ship thread: retention keeps it; 0: unknown
    std::atomic<uint64_t> verifier_lsn{UINT64_MAX};  // the same for the verifier
    std::atomic<uint64_t> awaited_lsn{UINT64_MAX};   // the same for connected replicas alone
    std::atomic<int64_t> last_commit_ns{0};
    std::atomic<uint64_t> barriers_done{0};
    // At the last barrier, another file was copied over the open database. Its GAP may come later.
    std::atomic<bool> is_restored{false};
    std::atomic<bool> failing{false};    // the disk answers with errors
    std::atomic<bool> lost_sync{false};  // a sync of the log failed: the log must be reopened
};

class CaptureLoop {
  public:
    // `log_grew` is called on the capture thread after each publish.
    CaptureLoop(const SqliteApi& api, CaptureLoopOptions options, Log& log, Control& control,
                std::function<void()> log_grew);
    ~CaptureLoop();
    Status start();  // opens the database and the capturer; then runs the thread
    void stop();     // captures what is visible, writes the clean stop
    // Call instead of start() if the database is read-only. Every barrier then counts as passed.
    void expect_no_commits() { view_.barriers_done.store(UINT64_MAX); }
    const CaptureView& view() const { return view_; }
    // See failover::LogState. Any thread; never waits. Read the log's end afterwards.
    bool log_lacks_commits() const;
    void set_needed(Lsn lsn) { view_.needed_lsn.store(lsn.value, std::memory_order_relaxed); }
    void set_awaited(Lsn lsn) { view_.awaited_lsn.store(lsn.value, std::memory_order_relaxed); }
    // The verifier needs the log from here on, too.
    void set_verifier_needs(Lsn lsn) { view_.verifier_lsn.store(lsn.value); }
    // The log has everything that is visible at this call once barrier_passed(number) is true.
    uint64_t request_barrier();
    // Requests a barrier and calls `pause` until it has passed. Errors: busy, and those of `pause`.
    Status await_barrier(Nanos patience, const std::function<Status(Nanos)>& pause);
    // Appends an EPOCH record of the present epoch as soon as no commit is held back.
    void request_epoch_record();
    bool barrier_passed(uint64_t number) const { return view_.barriers_done.load() >= number; }
    void wake();  // makes the thread look now
    // For commits that wait for replicas. poll_here() captures on the calling thread.
    // sync_from_here() then syncs what was asked for, or leaves that to the sync thread if the disk
    // is slow. If the capture thread is at work, both wake it instead. They also leave long work to
    // it, because the caller must keep its sessions and the lease. `log_grew` is not called for
    // commits found here.
    void poll_here();
    void sync_from_here();
    // Keeps the database open during a change of role, whose write lock would make each close fail
    // slowly. Waits for a close that is under way.
    void keep_open(bool keeps);
    // Captures on the calling thread. Returns the LSN that covers every visible commit, if there is
    // one. `is_awaited`: a commit waits for that LSN.
    std::optional<Lsn> capture_now(bool is_awaited);
    // See Capturer::settle_under_write_lock().
    Status settle_under_write_lock();
    // refused: a new connection would not get the engine's -wal and -shm. A mark that it writes
    // would destroy commits, or miss the programs. busy: the same, until a reader has closed.
    Status check_wal_is_shared();
    // refused: the file was restored under a program, and a commit would join the former WAL to it.
    // Includes check_wal_is_shared().
    Status refuse_former_wal();
    FileWatch& watch() { return watch_; }
    FileUse& file_use() { return file_use_; }

  private:
    enum class Use { none, others, unknown };
    void run();
    void capture_once();
    // capture_rest.cc. All but stay_at_rest() and admit_reader() require poll_mutex_.
    Status attach(SqliteHandle::Options open);
    void detach();
    Use come_to_rest(bool somebody_waits);
    Use release(bool program_closes, bool stays);  // `stays`: only empties the WAL
    bool leave_stale_wal();                        // true: the file was restored
    Use drop_wal();
    Result<bool> remove_wal();
    void doubt_index_if_replaced(const FileStat& file);
    void lock_while_attached();
    // After a restored file, its -wal was copied over the empty one. Requires: attached.
    bool has_copied_wal() const {
        return is_unused_since_attach_ && capturer_->has_unindexed_wal();
    }
    bool others_use_index() const;
    bool has_connections();
    void find_stale_wal_at_rest();
    void end_restore_notice();
    bool is_in_use();
    void publish_attached();
    bool is_used_by_another_name();
    Status refuse_another_name();
    void answer_last_close();
    void stay_at_rest();
    void attach_if_wanted();
    bool is_wanted();
    bool is_asked_for() const;
    Result<uint32_t> admit_reader();  // see FileUse
    bool follow_path();
    bool wal_is_ours() const;
    bool wal_is_of_file();
    bool has_settled(const FileStat& found);
    bool is_unchanged_lately(const FileStat& found);
    void leave_moved_file();
    void publish_problem(const std::string& sentence);
    bool poll();
    void fit_mark();
    void adapt_poll_interval(uint64_t commits);
    bool poll_and_notify();
    void mark_epoch();
    bool poll_with_sync_count();
    void sync_as_asked(bool here = false);
    bool sync_is_over();
    bool begin_sync(bool here = false);
    bool sync_here();
    bool record_sync(const Status& outcome);
    void durable_through(Lsn lsn);  // any thread
    void report_switch();
    void set_failing();
    void rest(bool captured);
    bool is_notified_for() const;
    void sleep_until_woken();
    bool poll_again(Nanos& longest);
    Nanos until_next_poll();
    void maintain();
    void sync_waited_commits(Instant now);
    void sync_now_and_then(Instant now);
    void notify_archive();
    // capture_retention.cc. All require poll_mutex_.
    Status retain();
    void raise_wal_floor();
    Status drop_damage(Lsn needed);
    bool make_wal_durable();
    Lsn needed_here() const;

    const SqliteApi& api_;
    CaptureLoopOptions options_;
    Log& log_;
    Control& control_;
    std::function<void()> log_grew_;
    CaptureView view_;
    FileWatch watch_;
    // Held during each look and what follows from it. Guards the handles, the log's writing end and
    // everything from here to `syncer_`, except the state of the capture thread's own sleep.
    std::mutex poll_mutex_;
    std::unique_ptr<SqliteHandle> handle_;
    std::unique_ptr<SqliteHandle> checkpoints_;
    std::unique_ptr<Capturer> capturer_;  // null: at rest
    SharedLock file_lock_;                // on the file at the path
    SharedLock moved_lock_;               // on the file that was there before
    bool index_may_be_of_former_file_ = false;
    bool is_unused_since_attach_ = false;
    bool owes_mark_ = false;            // the last fit_mark() has failed
    bool mark_waits_for_lock_ = false;  // any other failure may need a rest to end
    SharedLock attached_lock_;          // see lock_while_attached()
    File wal_;                          // the captured WAL; open, so that its inode is not reused
    FileStat left_stat_;                // the database file as the engine left it
    FileSample left_sample_;
    int64_t left_at_ns_ = 0;  // by the file system's clock; zero: the file has changed since
    std::shared_ptr<OverwriteWatch> overwrites_ = std::make_shared<OverwriteWatch>();
    // What programs do that have the file open by another name, as far as is known.
    enum class OtherName { unused, reads, writes } other_name_ = OtherName::unused;
    std::string other_writers_;  // their names, if they write and can be seen
    int other_name_user_ = 0;    // the pid of which `other_name_` speaks
    Instant other_name_seen_;
    bool left_in_use_ = false;  // a program has reopened that file, still unchanged
    FileStat changed_to_;       // a changed file, as last seen...
    Instant changed_at_;        // ...and when it last changed
    Instant unsettled_since_;   // zero: the engine waits for no such file
    Instant rest_not_before_;
    Instant alone_since_;         // zero: another program has or just had the database open
    bool was_read_only_ = false;  // the file's mode, when the connections were opened
    Instant seen_alone_;
    Instant only_visited_since_;  // since then, no program has kept the database open for long
    FileUse file_use_;
    FullDiskPause poll_pause_;
    int readers_waiting_ = 0;
    Instant read_since_;                // file_use_ has had readers since then, if it has any
    std::condition_variable attached_;  // also notified at the stop
    // The last look took every visible commit. False during a look, which may hang.
    std::atomic<bool> caught_up_{false};
    std::atomic<bool> at_rest_{false};
    std::atomic<bool> keeps_open_{false};
    std::atomic<bool> stopping_{false};
    std::atomic<uint64_t> barriers_asked_{0};
    std::atomic<bool> epoch_record_due_{false};
    Lsn reported_doubt_;
    std::atomic<int64_t> notified_ns_{0};  // boot clock; last notification
    uint32_t wake_word_seen_ = 0;          // the wake word before the last look
    static constexpr Nanos kWatchPackEvery = std::chrono::milliseconds(20);
    RateLimit pack_watches_{kWatchPackEvery};
    bool commits_are_rare_ = false;
    Nanos poll_interval_{0};
    int quiet_polls_ = 0;
    Instant begun_{0};  // when a commit was first seen that is written but not visible
    Instant maintained_{0};
    WalFloor wal_floor_;
    uint64_t archivable_ = 0;  // durable_lsn that the archive was last told
    Instant synced_{0};
    uint32_t syncs_asked_ = 0;  // local_sync_asked before the last look
    uint32_t syncs_begun_ = 0;  // local_sync_asked when the last sync for it was begun
    uint64_t synced_wal_ = 0;   // salts of the newest WAL of which the log has a durable record
    bool syncing_ = false;      // the syncer has a task
    Nanos sync_took_{0};        // duration of the last sync
    std::string problem_;
    bool capture_fails_ = false;
    bool lacks_room_ = false;  // capture fails for a full disk
    bool sync_fails_ = false;
    LogSyncer syncer_;
    std::thread thread_;
};

}  // namespace tanist
