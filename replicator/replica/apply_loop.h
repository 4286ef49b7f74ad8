// The replica's apply thread, which owns the database. It applies committed records from the log.
// In a delta sync it stages and installs pages (apply_loop_sync.cc).
#pragma once

#include <array>
#include <atomic>
#include <thread>

#include "replicator/apply/applier.h"
#include "replicator/base/bad_blocks.h"
#include "replicator/base/rate_limit.h"
#include "replicator/group/unpacker/unpacker.h"
#include "replicator/os/full_disk_pause.h"
#include "replicator/process/progress.h"
#include "replicator/replica/apply_delay.h"
#include "replicator/replica/outside_writes.h"
#include "replicator/replica/replica_state.h"
#include "replicator/sqlite/shared_lock.h"
#include "replicator/sync/sync_sink.h"

namespace tanist {

class ApplyLoop {
  public:
    explicit ApplyLoop(ReplicaShared& shared)
        : shared_(shared), delay_(shared.settings.apply_delay) {}
    ~ApplyLoop() { stop(); }
    // Opens the database, if there is one, and finds its position. Sets `sync_reason` if the log
    // cannot continue from there.
    Status open(std::string* sync_reason);
    LogPoint applied() const;  // zero while a sync is half installed
    bool has_database() const { return has_database_.load(); }  // any thread
    void start() {
        thread_ = std::thread([this] { run(); });
    }
    // First applies what is durable and committed. Abandons a sync that is not installed. After an
    // installed sync, the sync's log replaces the log. Requires: the store thread has stopped.
    void stop();

  private:
    void run();
    void handle(apply_command::Apply& command);
    void handle(receiver_action::SyncBegan& command);
    void handle(receiver_action::SyncGotPages& command);
    void handle(receiver_action::SyncComplete& command);
    void handle(receiver_action::SyncAborted& command);
    void handle(apply_command::SyncLogKept& command);
    void handle(receiver_action::Compare& command);
    bool has_rested();
    void maintain(bool idle);
    void apply_what_is_due();
    void apply_failed(const Error& error, Lsn target);
    Lsn due();
    Nanos patience_for_readers() const;
    bool waits_for_readers();
    bool take_over_wal();
    void ask_more();
    Result<std::string> copy_group();
    Result<std::string> copy_former_state(bool is_delayed);
    void save_former_state();
    bool stop_sync_if_held();
    void try_install();
    void update_files_briefly(Lsn installed);
    void install_failed(const Error& error, bool had_unpacker);
    void sync_failed(const Error& error);
    void end_sync();
    void replace_unreadable_file(const Error& cause);
    void need_sync(const std::string& reason);
    Status open_applier(std::optional<RecentPages> recent = {});
    Result<std::string> open_installed();
    Status compare_with_note(const Intent& last, RecentPages* recent);
    void begin_turn();
    void end_turn();
    void maintain_database(bool idle);
    void give_up_database(const std::string& happened);
    void follow_file(SharedLock next);
    void maintain_former_readers();
    int64_t intent_written_ns() const;
    Status may_replace_file() const;
    Status refuse_foreign_database();
    Status begin_anew(const std::string& happened);
    Result<std::string> why_log_does_not_fit(const LogPoint& at);
    void applied_to(const LogPoint& point);
    void open_files();
    void close_files();
    bool has_lost_place();
    void publish_applied(bool records_wait = false);

    ReplicaShared& shared_;
    ApplyDelay delay_;
    std::unique_ptr<LogReader> reader_;
    IntentFile intent_;
    std::unique_ptr<Applier> applier_;
    std::unique_ptr<Unpacker> unpacker_;     // of a group, while its pack is at a known point
    std::atomic<bool> has_database_{false};  // an applier was opened
    std::unique_ptr<SyncSink> sink_;
    std::string not_ours_;      // why only a sync can continue: the database is another one
    FileStat database_;         // as of the last check
    WalInodes wal_inodes_{};    // of the applier's -wal and -shm
    bool wal_is_lost_ = false;  // they were removed, and no sync has begun since
    SharedLock file_;           // of the applier; it shows readers, and is never taken
    OutsideWrites outside_{shared_.control};
    SharedLock former_file_;  // was replaced, and has readers
    LogPoint rests_at_;
    Instant rests_since_;
    Instant maintained_at_;
    Instant polled_at_;
    RateLimit log_checks_{5s};
    RateLimit repairs_{500ms};   // after a failed fsync or read
    bool compares_all_ = false;  // at the next poll: another program has run a checkpoint
    bool syncing_ = false;
    bool stuck_ = false;                // the net thread was told that a sync is needed
    std::optional<LogPoint> saved_at_;  // by save_former_state()
    bool hold_stopped_sync_ = false;    // the problem says so
    bool retry_ = false;                // the last apply failed, but may succeed later
    FullDiskPause apply_pause_;
    FullDiskPause maintain_pause_;
    bool polls_readers_ = false;    // this turn has left records for waits_for_readers()
    bool maintain_failed_ = false;  // the last maintain() or settle() failed
    bool owes_settle_ = false;      // one of them has failed since the last good settle()
    bool has_lost_place_ = false;
    uint64_t publications_ = 0;  // calls of publish_applied()
    int tries_with_loss_ = 0;    // repairs in a row that missed a frame
    BadBlocks bad_blocks_;
    bool has_bad_block_ = false;  // the next sync replaces the file
    int asks_in_flight_ = 0;
    uint64_t sync_number_ = 0;  // of the last SyncBegan
    std::optional<SyncEnd> end_;
    std::unique_ptr<LogReader> sync_reader_;  // of the sync's log, until it is installed
    std::optional<LogPoint> installed_;       // the sync's log has not replaced the log yet
    std::optional<FileStat> new_file_;        // SyncSink::new_file() of that sync
    Progress progress_;
    std::thread thread_;
};

}  // namespace tanist
