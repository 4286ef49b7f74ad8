// State that the threads of a replica share, and the events and commands between them.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <variant>

#include "replicator/archive/archiver.h"
#include "replicator/config/node_file.h"
#include "replicator/config/settings.h"
#include "replicator/group/threads/hanging_task.h"
#include "replicator/log/log.h"
#include "replicator/os/layout.h"
#include "replicator/os/mailbox.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/peer/role_host.h"
#include "replicator/replica/receive/receiver.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_api.h"
#include "replicator/sync/staged_form.h"
#include "replicator/sync/sync_log.h"

namespace tanist {

// net -> store: the Receiver's actions that concern the log. Adopt creates the log.
using StoreCommand = std::variant<
    receiver_action::AppendBegin, receiver_action::AppendPart, receiver_action::AppendFinish,
    receiver_action::AppendImages, receiver_action::AppendRun, receiver_action::EndRuns,
    receiver_action::AppendAbandon, receiver_action::BeginSyncLog, receiver_action::DropSyncLog,
    receiver_action::KeepSyncLog, receiver_action::Adopt>;

// net, store -> apply: these two, and the Receiver's actions that concern the database.
namespace apply_command {
struct Apply {};        // more records may be applied
struct SyncLogKept {};  // from store: the installed sync's log is now the log
}  // namespace apply_command
using ApplyCommand =
    std::variant<apply_command::Apply, apply_command::SyncLogKept, receiver_action::SyncBegan,
                 receiver_action::SyncGotPages, receiver_action::SyncComplete,
                 receiver_action::SyncAborted, receiver_action::Compare>;

struct ReplicaShared {
    ReplicaShared(const SqliteApi& sqlite, Layout files, Settings s)
        : api(sqlite), layout(std::move(files)), settings(std::move(s)) {}

    const SqliteApi& api;
    Layout layout;
    Settings settings;
    RoleHost* host = nullptr;
    std::shared_ptr<HangingTasks> hanging_tasks = std::make_shared<HangingTasks>();  // apply thread
    int gives_way = 0;  // nice steps for every thread; set before they start
    NodeFile node;
    NodeKey identity;
    Control control;
    // The log that belongs to the database. Null until adopted. The store thread creates it, and
    // exchanges it for sync_log. The apply thread reads it through a LogReader and has none during
    // the exchange. The net thread reads it only while no exchange is under way or due. Other
    // threads call log_end().
    std::unique_ptr<Log> log;
    std::unique_ptr<Log> sync_log;       // of a delta sync that is not installed; store thread
    std::atomic<bool> lost_sync{false};  // a sync of either log failed; it must be opened again
    StagedForm staged_form;              // of a delta sync's pages; set with the log
    Mailbox<StoreCommand> to_store;
    Mailbox<ApplyCommand> to_apply;
    Mailbox<ReceiverEvent> to_net;
    Status open_log(GroupId group);
    LogPoint log_end() const;                            // any thread, once log_is_open
    Result<LogPoint> point_at(Lsn lsn) const;            // any thread
    Records records_after(const LogPoint& point) const;  // any thread
    // -- store thread, or the thread that has stopped it.
    // The log to which records are appended.
    Log& appended_to() { return sync_log ? *sync_log : *log; }
    SyncLogFiles sync_files() const { return {layout.log(), layout.base()}; }
    Status begin_sync_log(const LogPoint& base);
    Status drop_sync_log();
    // Requires: the database is at a point of the sync's log.
    Status keep_sync_log();

    std::atomic<bool> log_is_open{false};  // for threads outside the replica
    std::atomic<bool> whole{false};    // net writes: the database can be brought to the log's end
    std::atomic<bool> had_all{false};  // net writes: see Replica::had_all
    std::atomic<uint64_t> durable_lsn{0};       // store writes; of the log
    std::atomic<uint64_t> sync_durable_lsn{0};  // store writes; of the sync's log
    std::atomic<uint64_t> committed_lsn{0};     // net writes; during a sync, only apply
    // net writes: when the net thread next polls to_net. Zero: a commit waits, so wake it at once.
    std::atomic<Instant> net_polls_at{};
    std::atomic<Instant> slow_sync_at{};          // store writes: the end of the last slow sync
    std::atomic<uint64_t> keep_from_lsn{0};       // apply writes: the log is needed from here on
    std::atomic<uint64_t> primary_synced_lsn{0};  // net writes: see primary_synced.h
    // apply writes: the database is moving from the log to the sync's log.
    std::atomic<bool> installing{false};
    std::atomic<Epoch> continued_in{};  // net writes: the last epoch whose primary sent a record
    std::atomic<bool> apply_lacks_room{false};  // apply sets it, and store clears it
    std::atomic<bool> fsync_failed{false};      // apply writes: see Intent
    std::atomic<bool> unreadable{false};        // apply writes: the database has a bad block
    std::atomic<bool> damaged{false};           // apply writes: see ReplicaCondition::Data
    std::atomic<uint64_t> replay_lsn{0};  // apply writes: its cover while Applier::waits_for()
    std::atomic<bool> is_elected{false};  // the stop waits for no task that hangs
    std::atomic<bool> promoted{false};    // apply the whole log, settled or not
    std::atomic<bool> differs{false};     // see status/differences.h
    void set_differs(bool found);
    void refresh_differs();                 // repeats a failed write, and follows the files
    std::atomic<bool> held{false};          // apply nothing, by order of an operator
    std::atomic<uint64_t> hold_version{1};  // grows after each change of `held`
    std::atomic<uint64_t> hold_obeyed{0};   // apply writes: the version in force
    // Stores the order, and sets `held`. If the write fails, only a hold takes effect.
    Status set_held(bool ordered);
    void complete_hold();  // after a failed write, makes Layout::hold() agree with `held`
    bool applies_late() const { return held.load() || settings.apply_delay.count() != 0; }

    // apply: the database is about to change in a way that the log does not describe. Waits until
    // the archiver has closed it.
    void leave_database_version();
    std::atomic<uint64_t> database_version{0};
    std::mutex database_in_use;          // held by the archiver while it has the database open
    std::unique_ptr<Archiver> archiver;  // null: no archive; set with the log

  private:
    void note_hold_write(const Status& kept);  // Requires: keeping_hold_.

    mutable std::mutex exchanging_;  // guards the pointer `log` against other threads
    std::mutex keeping_differs_;     // guards the writes of Layout::differs() and of the next field
    std::atomic<bool> differs_is_unwritten_{false};
    std::mutex keeping_hold_;  // guards writes of Layout::hold(), `held` and the next field
    std::atomic<bool> hold_is_unwritten_{false};
};

}  // namespace tanist
