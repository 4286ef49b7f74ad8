// Changes the primary, and executes operators' other commands about this node's role.
//
// The elections decide, and this class carries out their orders. An operator's command only asks
// the voters, and is answered when they have decided.
//
// Thread rule: only the node thread uses this class.
#pragma once

#include <optional>
#include <string>

#include "replicator/node/elections.h"
#include "replicator/node/node_order.h"
#include "replicator/node/role/role_change.h"
#include "replicator/peer/status_poll.h"

namespace tanist {

struct PromotionPlan;

class Handover {
  public:
    // All references must outlive this object.
    Handover(const Site& site, RunningRole& role, RoleChange& change, Elections& elections)
        : site_(site), role_(role), change_(change), elections_(elections) {}

    void carry_out(node_order::Command& command);
    void carry_out(node_order::Leave& order);
    void carry_out(failover::Action& order);               // requires: a host runs
    bool is_busy() const { return pending_.has_value(); }  // a command waits for the voters
    bool is_leaving() const { return failed_drains_.has_value(); }  // since the first Leave
    void maintain();  // answers that command when it is done or has timed out
    // For the stop of a voter. Requires: an engine runs, and the node thread has ended.
    void ship_last_commits(Instant give_up);

  private:
    using Kind = OperatorCommand::Kind;
    static bool changes_primary(Kind k) { return k == Kind::promote || k == Kind::switchover; }
    struct PendingCommand {
        OperatorCommand asked;
        node_order::Answer answer;
        Json result = success();  // answer if the command succeeds
        std::string target;       // for the audit log
        Epoch before;             // epoch of the newest token when the command began
        NodeKey node;             // promote, switchover: the node that is to become primary
        std::string undrained;    // switchover: why the writers did not come to rest
        bool left = false;        // switchover: this node gave up its epoch
        bool unheard = false;     // promote: members that answered the plan gave no vote
        bool is_forced = false;   // promote: the list without the silent voters is stored
        bool log_counts = false;  // recover: as in failover::OperatorWord
        Instant polls_at{0};      // switchover: when to ask the elected node; zero: not elected yet
        Instant began{0};
        Instant give_up{0};

        // After that list, this node elects itself as soon as it can.
        Status unless_forced(Status outcome) const {
            if (outcome || !is_forced) return outcome;
            return Error{Errc::unknown_outcome,
                         outcome.error().message +
                             "; this node has dropped the silent voters and will lead when it can, "
                             "so do not start them without it"};
        }
        // A refusal that should pass. The sender may repeat the command after `wait`.
        Error not_yet(std::string why, Nanos wait = std::chrono::milliseconds(250)) {
            result["wait_seconds"] = static_cast<double>(wait.count()) / 1e9;
            return refused(std::move(why));
        }
    };

    void on(failover::action::BeginEpoch& order);
    void on(failover::action::Committed& order);
    void on(failover::action::StepDown& order);
    void on(failover::action::Follow& order);
    void on(failover::action::Drain& order);
    void on(failover::action::Resume& order);
    void on(failover::action::AppendBarrier& order);
    void on(failover::action::Report& order);
    void on(failover::action::SetGate&) { opened(); }
    void on(auto&) {}  // the host performs the others
    Status lead(Epoch next);
    void cannot_lead(const Error& why);

    // Each fills `result`. It sets `give_up` if the voters have to decide first.
    Status execute(PendingCommand& begun);  // the commands that need no vote
    Status ask_voters(PendingCommand& begun);
    Status begin_promotion(PendingCommand& begun);
    void await_election(PendingCommand& command);
    Status begin_switchover(PendingCommand& begun);
    Status begin_pause(PendingCommand& begun);
    Status begin_recovery(PendingCommand& begun);
    // Asks `members`, and begins the plan for a node whose log ends at `end`. A node of another
    // group counts as not reached.
    std::vector<PolledStatus> survey(const std::vector<Member>& members, Position end, Json& plan);
    PromotionPlan plan_promotion(const OperatorCommand& asked);
    Epoch ask_members(PromotionPlan& plan);
    void look_for_renewals(PromotionPlan& plan);
    void look_for_heartbeats(PromotionPlan& plan, bool is_forced);
    Status audit_begun(const PendingCommand& begun, const std::string& how) const;
    bool is_being_elected_again() const;
    Status check_own_role() const;
    Result<std::string> check_links(PendingCommand& begun, const Member& target,
                                    const PolledStatus& said);
    Status check_successor(PendingCommand& begun, const Member& target);
    bool is_done() const;
    void await_successor();
    void give_up();
    std::string ask_for_problems();
    void note_failed_change(std::string problem);
    void show_failed_change();
    void opened();
    void watch_lease();
    Error refusal_of_leader(const std::string& why);
    void confirm_resume(const failover::Token& token);
    void elected(Epoch epoch, const NodeKey& leader);
    void finish(const Status& outcome);

    const Site& site_;
    RunningRole& role_;
    RoleChange& change_;
    Elections& elections_;
    std::optional<PendingCommand> pending_;
    std::string failed_change_;  // the problem until this node leads, or hears a primary
    Instant change_failed_at_{0};
    bool awaits_gate_ = false;          // opened() is due when the opening has ended
    std::optional<int> failed_drains_;  // since the stop began; nothing: it has not
    Epoch opened_;                      // the epoch in which the gate was last opened
    // Stops advancing while this node is a primary with a closed gate.
    Instant lease_seen_ = boot_now();
};

}  // namespace tanist
