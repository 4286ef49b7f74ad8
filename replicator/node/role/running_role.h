// This folder has the role that runs, and the steps to another one. It may use what node may use.
//
// The role that this node has now: the node file, and the engine, replica or witness that runs.
// RoleChange (role_change.h) decides in which order roles end and begin.
//
// Thread rule: only the node thread calls these functions, unless stated otherwise. Before it runs,
// the thread that starts the node does.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "replicator/config/node_file.h"
#include "replicator/election/witness.h"
#include "replicator/node/role/site.h"
#include "replicator/node/role/stock_connections.h"
#include "replicator/primary/barrier_shipper.h"
#include "replicator/primary/engine.h"
#include "replicator/process/hook_runner.h"
#include "replicator/replica/replica.h"

namespace tanist {

class RunningRole {
  public:
    // All references must outlive this object.
    RunningRole(const Site& site, HookRunner& hooks) : site_(site), hooks_(hooks) {}

    const NodeFile& file() const { return file_; }
    // Writes the node file before other threads can read the new epoch.
    Status write(NodeFile next);
    // For a change that is given up after an error. A write may fail after its rename, so this
    // then puts the former role back. If that fails, replace_older_file() does it later.
    Status write_or_restore(NodeFile next);
    // Shows the role to applications, which obey it at once, and to other threads.
    void show(Role next);
    // A replica's network thread writes new cluster ids and epochs to the node file. After an error
    // file() is unchanged.
    Status read_again();
    // If an older copy has taken the node file's place, writes the running role again.
    void replace_older_file();
    // True if the node file has a promotion that was interrupted in this boot. After a power
    // failure unsynced pages may be lost.
    bool was_cut_short() const;

    Engine* engine() const { return running_.engine.get(); }     // null: no primary runs
    Replica* replica() const { return running_.replica.get(); }  // null: no replica runs
    // Runs in place of the replica.
    BarrierShipper* shipper() const { return running_.shipper.get(); }
    // `database_is_at_log_end`: see EngineOptions. `holds_epoch`: the engine may ship at once;
    // always true for a primary with manual failover.
    Status start_engine(bool database_is_at_log_end, bool holds_epoch,
                        const Furthest& furthest = {});
    Status start_replica();
    Status start_shipper();
    Status start_witness();
    // Applies all records and ends the replica. Keep the returned connection until another one is
    // open: a last close would write the WAL back, and the next open would read all of it.
    Result<std::unique_ptr<SqliteHandle>> finish_replica();
    void stop(Nanos patience);
    // For a step of a node that is elected. It does not wait for a call that hangs in one database
    // of a group. The next role takes that task over.
    void stop_to_lead();
    // Ends the daemon, or only its Node if room is lacking. The next start continues from the state
    // on the disk.
    void end_daemon(const Error& why);
    void end_daemon_without_role(const Error& why);  // only if no role runs

    // invalid: this is a replica, and its group lacks a pattern that its operator has given it.
    Status check_own_patterns() const;
    // Runs the operator's hook with this node's present state.
    void run_hook(HookEvent event, const std::string& primary, const std::string& reason,
                  uint64_t lost_commits);
    // For a service, if the role has changed under an engine, or a kill has interrupted its hooks.
    void run_missed_hooks();
    void owe_hooks();  // for run_missed_hooks() of this start, or of the next service
    // True if the last hook was on_promote. An earlier daemon may have run that.
    bool is_announced() const { return is_announced_; }
    // Until then a replica reports a log that is not writable, so it is no candidate.
    void suspend_candidacy(Instant end) { candidate_from_ns_.store(end.ns); }

    // -- any thread
    void campaign_last(bool is_unfit) { campaigns_last_.store(is_unfit); }
    Role role() const { return role_.load(); }
    Epoch epoch() const { return Epoch{epoch_.load()}; }
    bool has_unfinished_promotion() const;  // also if a fence or a demotion has ended it
    bool belongs_to(const ClusterId& cluster, const GroupId& group) const;
    // Nothing: a role is ending or beginning.
    std::optional<failover::LogState> log_state() const;
    bool finished(std::string* reason) const;  // see Node
    bool may_start_again() const;              // see Node
    StockConnections& stock_connections() { return stock_connections_; }

  private:
    bool is_announced_ = true;
    bool was_replica_ = false;  // at the last start of a role
    bool has_had_engine_ = false;
    bool owes_in_block_ = false;    // owe_hooks() could make no file: see there
    bool may_be_outdated_ = false;  // after an error, the disk may have a newer file than file_
    // At most one is set.
    struct Running {
        std::unique_ptr<Engine> engine = {};
        std::unique_ptr<Replica> replica = {};
        std::unique_ptr<BarrierShipper> shipper = {};
        std::unique_ptr<Witness> witness = {};
    };
    Running replace(Running next);
    void set_file(NodeFile next);

    const Site& site_;
    HookRunner& hooks_;
    StockConnections stock_connections_;
    Patterns late_patterns_;  // `tanist init` has added them after another node took over
    const std::shared_ptr<HangingTasks> hanging_tasks_ = std::make_shared<HangingTasks>();
    std::unique_ptr<Log> finished_log_;  // from finish_replica() until the next role begins
    std::atomic<uint64_t> epoch_{0};
    std::atomic<int64_t> candidate_from_ns_{0};
    std::atomic<bool> campaigns_last_{false};
    std::atomic<Role> role_{Role::unknown};
    mutable std::mutex mutex_;  // guards the fields below; only the node thread changes them
    NodeFile file_;             // equal to the file on the disk
    Running running_;
    std::optional<Error> broken_;  // why no role could be started
};

}  // namespace tanist
