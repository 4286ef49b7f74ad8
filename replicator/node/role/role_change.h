// The steps by which one role ends and the next one begins. node.h draws the changes, and says what
// a crash leaves. Thread rule: as RunningRole.
#pragma once

#include <optional>
#include <string>

#include "replicator/base/rate_limit.h"
#include "replicator/election/voter_list.h"
#include "replicator/node/role/running_role.h"
#include "replicator/node/role/site.h"
#include "replicator/peer/local/write_hold.h"

namespace tanist {

// no_space: a change of role might not be able to write its files. Any thread.
Status check_room_for_role(const Layout& layout);

class RoleChange {
  public:
    // Both references must outlive this object.
    RoleChange(const Site& site, RunningRole& role) : site_(site), role_(role) {}

    // Begins the role in the node file, or its successor if another node was promoted meanwhile.
    Status start();
    // Retries the steps that failed earlier.
    void maintain();

    struct Fenced {
        bool already = false;
        std::string still_write = {};  // why stock processes can still write; "": they cannot
        std::string unpacked = {};     // why a group's log lacks earlier commits; "": it has all
    };
    // `who`: the operator who orders it, for the audit log. `awaits_session`: some replica must
    // stream, so that it gets the last commits.
    Result<Fenced> fence(const std::string& who, bool awaits_session = true);
    // `force`: also if a silent member may have been promoted.
    Status unfence(const std::string& who, bool force);
    bool is_fenced() const;              // false: unfence() has nothing to do
    bool is_fenced_by_operator() const;  // and no successor is known
    bool is_superseded() const;          // it must become a replica, and has not yet

    // A node of this cluster has a higher epoch. Becomes a replica.
    void supersede(const Superseded& news);
    // Remembers a voter's successor, also if the node file cannot be written.
    void expect_successor(Epoch epoch) { successor_ = {epoch, "an election"}; }
    // Saves this replica's records that the primary lacks, and drops them from the log.
    void save_diverged(const Divergence& found);

    // Makes the replica the primary of `next`. After a success is_opening() may still be true.
    Status become_primary(Epoch next);
    // This manual primary has its epoch, and could not open its gate yet. maintain() tries again.
    bool is_opening() const;
    // Ships the barrier of `next` in place of the replica (primary/barrier_shipper.h).
    Status ship_barrier(Epoch next);
    // Stops shipping the barrier, if that runs, and restarts the replica. If the restart fails, the
    // daemon ends.
    void end_shipping_barrier();
    // The same node leads again: its engine continues under the new epoch.
    Status remain_primary(Epoch next);
    // On return, all visible commits are in the log and the database is at the log's end. Records
    // that the new primary lacks are found when it connects.
    Status become_replica(std::optional<WriteHold> hold);
    // Becomes a replica because the elections have ended this node's epoch. Repeated by maintain()
    // until it succeeds.
    void give_way(const std::string& why, const std::string& successor = "");
    // Records durably that this node no longer leads. After an error it still leads.
    Status give_up(Epoch successor);

    // Stops new writers until resume() or give_way(). Success: every visible commit is in the log
    // and synced.
    Status drain(Nanos patience);
    void resume();

  private:
    // This node is about to take writes.
    struct Opening {
        Epoch epoch;
        bool needs_answers = false;  // a silent member may be the primary
        Instant checked{0};          // when no higher epoch was known; zero: too long ago
    };
    Status refuse_successor(const Opening& opening);
    // Takes WRITE. A node without a lease then asks the members, if it waited or its check is old.
    Result<WriteHold> hold_to_open(const Opening& opening, Nanos patience);

    void cannot_follow(const std::string& why, const Error& error);
    Fenced mark_fenced(Nanos patience);
    Fenced write_marks(Nanos patience);
    Status demote(const Superseded& news, const Result<bool>& was_set_back = false);
    void forget_unwritten_fence();
    Status finish_opening();
    void continue_opening();
    Status start_promoted_engine(bool database_is_at_log_end, bool holds_epoch);
    Status open_gate(std::optional<WriteHold> hold);
    Status nothing_higher_is_kept(Epoch next);
    Status open_as_primary(const Opening& opening);
    void await_capture();
    Status all_is_captured(WriteHold& hold);
    Result<std::unique_ptr<Log>> open_log() const;
    Status complete_fence();
    Status prepare_demotion(WriteHold& hold, bool hands_over);
    Status save_tail(const Divergence& found, bool& is_saved);

    const Site& site_;
    RunningRole& role_;
    bool mark_pending_ = false;  // fenced, but mark_fenced() has not finished
    // The epoch in which fence() closed the gate, and then could not write the node file.
    std::optional<Epoch> unwritten_fence_;
    RateLimit fence_tries_{std::chrono::milliseconds(200)};
    std::optional<WriteHold> drained_;  // blocks writers while the elections hand the epoch over
    bool demotion_due_ = false;
    Superseded successor_;  // the last known one; it counts while its epoch is the higher one
    std::string demotion_logged_;  // why the demotion is still due
    std::string fence_logged_;     // why the fence of a moved primary stays
};

}  // namespace tanist
