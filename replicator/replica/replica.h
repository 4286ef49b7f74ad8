// This folder joins receive, log and apply. It may use its subfolder, peer, what peer may use,
// status, archive and group.
//
// A replica: receives, logs, applies and syncs, and serves one endpoint.
//
// Threads: net (owns the link and the Receiver), store (appends and group fdatasync), apply (owns
// the database; also installs a sync). The credit window bounds the queues between them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "failover/core/node_context.h"
#include "replicator/config/settings.h"
#include "replicator/group/threads/hanging_task.h"
#include "replicator/log/log.h"
#include "replicator/peer/role_host.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

struct ReplicaOptions {
    std::string db_path;
    Settings settings;
    bool replace = false;      // overwrite a database that is not a replica
    bool keeps_role = false;   // this daemon's last role was a replica, too
    RoleHost* host = nullptr;  // lends its link and flock; must outlive the replica
    std::shared_ptr<HangingTasks> hanging_tasks = std::make_shared<HangingTasks>();
};

// The steps for give_way(). A replica that only this machine can reach shares it with the
// application. A group's replica keeps its priority: the kernel's write-back of its many files
// would starve it.
int replica_gives_way(const Layout& layout, const Settings& settings);

// Renames a damaged log, so that the next replica begins a new one. Requires: no replica runs.
Status set_log_aside(const Layout& layout);

class Replica {
  public:
    static Result<std::unique_ptr<Replica>> start(const SqliteApi& api, ReplicaOptions options);
    ~Replica();
    // Stops after applying everything that was received, even if the primary did not report it as
    // committed. refused: the log does not lead the database to the log's end; nothing is lost.
    // Returns the open log. Includes stop_to_lead().
    Result<std::unique_ptr<Log>> finish();
    // Stops applying, or goes on. Lasts until the opposite order, also across restarts. Returns the
    // last record that readers see. busy: a commit is still being applied; nothing follows it.
    Result<Lsn> hold(bool held);
    // The state of the log, for elections. Any thread, until the replica is stopped.
    failover::LogState log_state() const;
    // The log's record or base with this LSN. not_found: there is none. Any thread.
    Result<LogPoint> point_at(Lsn lsn) const;
    // True if the log has records that can be applied and that readers have not seen.
    bool hides_records() const;
    // At some time since the start, the log durably had everything that the primary's log had.
    // Records that it may have lacked before are no longer missing. Any thread.
    bool had_all() const;
    // If the primary has closed its connection, the session ends in a moment. Any thread.
    void probe_session();
    bool lost_sync() const;  // a sync of the log failed; it must be opened again; any thread
    void stop();             // applies what is logged, acknowledges, ends the session
    void stop_to_lead();     // the same, but tasks that hang go to ReplicaOptions::hanging_tasks

  private:
    struct State;
    explicit Replica(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace tanist
