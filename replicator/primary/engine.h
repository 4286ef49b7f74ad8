// This folder is the engine of a primary. It may use its subfolders, peer, what peer may use,
// status, archive and group.
//
// The primary's engine: capture, log and shipping together. There is one per database, the holder
// of the flock on ship.lock. It runs in tanistd or, with ship=thread, in a thread of the
// application.
//
// Threads: capture (owns the SqliteHandles, the Capturer and the log's writing end), ship (owns
// every socket and ReplicaProgress), sync (reads pages for delta syncs). They share only the log,
// one small mailbox each, and the control block.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "failover/core/node_context.h"
#include "replicator/base/result.h"
#include "replicator/config/patterns.h"
#include "replicator/config/settings.h"
#include "replicator/group/threads/hanging_task.h"
#include "replicator/log/log.h"
#include "replicator/peer/find_newer_epoch.h"
#include "replicator/peer/role_host.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

class Verifier;

struct EngineOptions {
    std::string db_path;
    Settings settings;
    Patterns configured_patterns = {};  // see Packer
    bool stands_in = false;             // no service: the extension or a command has started it
    bool leave_when_idle = false;       // it stands in, and has no vote
    bool is_first_of_process = true;    // otherwise `settings` may be outdated
    // The host lends its link and flock; null: the engine has its own. Must outlive the engine.
    RoleHost* host = nullptr;
    // Just promoted: see CaptureOptions. The engine then leaves the role in the control block as it
    // is. The caller allows writes there when the engine runs.
    bool database_is_at_log_end = false;
    // The database is not behind its log, even if the log knows nothing of its WAL. It was a
    // replica's database until a promotion that was cut short.
    bool database_has_log = false;
    // Voters elect the primary. Only a token begins an epoch; an engine without one ships nothing.
    // Requires a host.
    bool elected = false;
    bool holds_epoch = true;
    Furthest furthest = {};              // if the host has asked
    std::shared_ptr<Log> log = nullptr;  // just promoted: still open from the replica
    std::shared_ptr<HangingTasks> hanging_tasks = std::make_shared<HangingTasks>();
};

class Engine {
  public:
    // Takes the flock, unless the engine has a host. busy: another engine serves this database (its
    // pid is in the message).
    static Result<std::unique_ptr<Engine>> start(const SqliteApi& api, EngineOptions options);
    ~Engine();
    // Packs, archives and ships the commits, for at most `patience` in all, and stops. Warns if
    // commits are left. Idempotent.
    // Unless this node `leads_on`, it waits for EngineOptions::hanging_tasks.
    void stop(Nanos patience, bool leads_on = false);
    // True if the engine should leave: idle long enough (leave_when_idle), superseded, or
    // lost_sync().
    bool finished(std::string* reason) const;
    void wait_finished(int wake_fd);  // returns when finished or wake_fd is readable
    // Only without a host: the engine heard of a higher epoch. From then on the control block and
    // the node file refuse writes here. This node becomes a replica only when a tanistd is started.
    bool superseded() const;
    bool lost_sync() const;         // the log must be reopened
    uint64_t members_kept() const;  // see ShipLoop
    LogPoint log_end() const;
    failover::LogState log_state() const;  // for elections; any thread
    Status sync_log();                     // syncs everything in the log now
    // Waits until each streaming replica has the commits from before this call on its disk.
    // unreachable: none of them got that far.
    Status await_replicas(Nanos patience);
    // The same for the archive. If it still lacks commits, the daemon's log has a warning.
    void await_archive(Nanos patience);
    void keep_open(bool keeps);        // see CaptureLoop
    Status check_wal_is_shared();      // see CaptureLoop
    Status refuse_former_wal();        // see CaptureLoop
    Status settle_under_write_lock();  // see Capturer
    void append_barrier();             // appends an EPOCH record of this epoch soon
    // For the databases of a group, which the pack's lock and mark do not cover; see Packer.
    Status may_drain_files();
    Status drain_files(Nanos patience);
    // Makes writers with the extension wait, and packs what it can in this time. It locks no file.
    void pause_files(Nanos patience);
    void resume_files();
    Status set_files_writable(bool writable);
    Status close_gate_of_files(Nanos patience);
    Verifier& verifier();  // any thread

  private:
    struct State;
    explicit Engine(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace tanist
