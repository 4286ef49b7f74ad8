// This folder is one daemon: roles begin and end here. It may use all of replicator and failover
// but http, sync, store, cli and the subfolders of the roles.
//
// The part of a daemon that serves one database: the engine of a primary, or a replica, and the
// change between these roles while the process runs. The Node owns what outlives a role: the flock
// on ship.lock, the bound endpoints, the admin socket, and the node file.
//
//   primary ── fence ──> fenced ── unfence ──> primary
//   primary, fenced ── a higher epoch is found ──> replica; its own records are kept
//   replica ── promote ──> primary
//   replica ── its log has records that the new primary lacks ──> replica; they are saved
//
// Threads: those of the role, the admin thread, and the node thread. Only the node thread starts
// and stops roles. A role change is durable in the node file before the database serves the new
// role. After a crash the next start completes the change.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "replicator/node/role/site.h"

namespace tanist {

class Node {
  public:
    // Takes the flock, binds the endpoints, and starts the role in the node file. refused: another
    // process serves this database.
    static Result<std::unique_ptr<Node>> start(const SqliteApi& api, NodeOptions options);
    ~Node();
    // For a planned stop. If this node is the primary and a replica can take over, that
    // replica does. Returns when this is decided, or after `patience`.
    void hand_over(Nanos patience);
    void stop(Nanos patience);  // ships or applies the records received so far; idempotent
    // True if the node has ended: idle (leave_when_idle), or by an error. `reason` says which.
    bool finished(std::string* reason) const;
    // True if the node's directory was moved, replaced or deleted. Nothing may be written at its
    // old path. The process must end as if it were killed.
    bool lost_its_directory() const;
    // The current path of the moved directory's database; "" if there is none.
    std::string new_place() const;
    // True if the node has ended because a sync of its log failed. A new Node can continue from the
    // state on the disk.
    bool lost_sync() const;
    void wait_finished(int wake_fd);  // returns when finished or wake_fd is readable
    Role role() const;
    const std::vector<std::string>& endpoints() const;  // as bound
    // tanist:// addresses with an open invitation, if this node waits to be added to a cluster.
    std::vector<std::string> invitations() const;

  private:
    struct Parts;
    explicit Node(std::unique_ptr<Parts> parts);
    std::unique_ptr<Parts> parts_;
};

// Node::start() for a daemon whose disk is full; `tanist status` shows the reason meanwhile. If a
// node `served_before` in this process, this also waits for a failing disk, and for an engine that
// took its place. Returns null if `stop_fd` became readable.
Result<std::unique_ptr<Node>> start_when_disk_allows(const SqliteApi& api,
                                                     const NodeOptions& options, bool served_before,
                                                     int stop_fd);

}  // namespace tanist
