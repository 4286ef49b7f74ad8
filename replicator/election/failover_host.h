// This folder runs failover/core in a daemon. It may use wire, shm, config, members, process,
// status, authority, peer, failover/core and failover/adapters.
//
// Runs the failover::Node of a voting node. One thread owns the clock, the messages and the order
// of the actions. The rules of the protocol are in failover/core.
//
//   net threads  --deliver-->  inbox  --step-->  actions:  hard state keeper  (Persist, in order)
//   node thread  --events-->                               vote link          (Send)
//   hard state keeper  --Persisted-->                      control block      (SetGate)
//                                                          node thread        (roles begin and end)
//
// Every step takes the EpochGuard's mutex and reads the end of the log first. So the log that the
// step sees has every record that a replica acknowledged before.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <thread>
#include <tuple>

#include "replicator/authority/authority_link.h"
#include "replicator/election/hard_state_keeper.h"
#include "replicator/election/promise_file.h"
#include "replicator/election/vote_link.h"
#include "replicator/os/mailbox.h"
#include "replicator/peer/epoch_guard.h"
#include "replicator/shm/control_block.h"

namespace tanist {

struct FailoverStart {
    Layout layout;
    Settings settings;
    VoterList list;
    bool was_primary = false;  // writers wait for the first election instead of failing
    bool was_away = false;     // the daemon has just started
    std::string endpoint;      // where this node listens
    Epoch epoch;               // of the node file
    // The host's thread calls these two. Nothing: a role is ending or beginning, so no decision may
    // be made yet.
    std::function<std::optional<failover::LogState>()> log_state;
    // Takes the actions that concern the role, and returns at once. SetGate comes only when the
    // gate opens, Committed only for the barrier.
    std::function<void(failover::Action)> ordered;
};

class FailoverHost {
  public:
    // `epoch_guard` must outlive the host. `link` is new, or that of a host that has stopped.
    FailoverHost(FailoverStart start, EpochGuard& epoch_guard, std::shared_ptr<VoteLink> link)
        : start_(std::move(start)), epoch_guard_(epoch_guard), link_(std::move(link)) {}
    std::shared_ptr<VoteLink> link() const { return link_; }
    Status start(const std::optional<failover::AuthoritySeries>& series);
    auto series() const { return node_->series(); }  // requires: stop()
    ~FailoverHost() { stop(false); }
    // `for_good`: a leader closes its gate. Otherwise another host continues from here.
    void stop(bool for_good);
    // Limits the write transactions that an open gate lets pass. Lease and shipping go on. With
    // manual failover it has no effect.
    enum class Writers { all, running, none };
    void admit(Writers writers);
    // For the status: why no release follows the application's exit; "": none is withheld.
    void show_unshipped(std::string why);
    // For the status: a change of the voters must begin with an election under the present list.
    void show_list_is_inherited(bool is_inherited) { list_is_inherited_.store(is_inherited); }

    // Any thread.
    void post(failover::Event event) { inbox_.put(std::move(event)); }
    // Manual failover: the node file now records the end of the role, so the release may be sent.
    void stepped_down() {
        steps_down_.store(false);
        post(failover::event::Tick{});
    }
    failover::NodeView view() const;
    // Leader: the voters that have renewed its lease lately and after `since`, this node included.
    std::vector<NodeKey> present_voters(Instant since) const;
    bool manual() const { return start_.list.config.manual(); }
    const VoterList& list() const { return start_.list; }
    NodeKey self() const { return signer_->self(); }
    failover::OperatorCert sign(failover::OperatorCert order) const;

  private:
    void run();
    bool has_heard_of_force(Instant since) const;
    bool takes_as_news_of_force(const failover::event::Received& received);
    void decide_whether_to_stand(Instant now);
    bool is_needless_candidacy(const failover::event::Received& received, Instant now);
    void take_inbox();
    // False: a role is changing, and the event must be repeated.
    bool step(const failover::Event& event);
    void perform(failover::Actions& actions);
    void act(failover::action::Persist& action) { keeper_->put(std::move(action)); }
    void act(failover::action::Send& action);
    void act(failover::action::NotePromise& action);
    void act(failover::action::SetGate& action);  // step() has already set the gate
    void act(failover::action::AppendBarrier&);
    void act(failover::action::Committed&);
    void act(failover::action::StepDown& action);
    void act(failover::action::Follow& action);
    void act(auto& action) { start_.ordered(std::move(action)); }
    void act(failover::action::AskAuthority& action) { authority_->ask(action); }
    void act(failover::action::Report& action);
    void set_gate(const failover::Gate& gate);
    void show_gate(Instant now);
    void publish_policy(const failover::NodeView& view);
    std::vector<NodeKey> following(Instant now) const;
    std::string unshipped() const;
    void publish(Instant now);

    FailoverStart start_;
    EpochGuard& epoch_guard_;
    std::optional<IdentitySigner> signer_;
    Control control_;
    PromiseFile promise_;  // not open with manual failover
    const std::shared_ptr<VoteLink> link_;
    std::unique_ptr<failover::Node> node_;  // stepped under the EpochGuard's mutex
    failover::Actions first_;               // actions from the node's start
    std::unique_ptr<HardStateKeeper> keeper_;
    std::optional<failover::LogState> log_;  // the log state that the node knows
    Mailbox<failover::Event> inbox_;
    std::optional<AuthorityLink> authority_;  // puts its answers into inbox_
    std::deque<failover::Event> deferred_;    // events that wait while a role changes
    bool ticked_ = true;                      // false: the Tick waits for the role change, too
    failover::Gate gate_;
    Writers admitted_ = Writers::all;  // guarded by the EpochGuard's mutex
    std::string unshipped_;            // guarded by the same
    std::atomic<bool> list_is_inherited_{false};
    Instant hopeful_until_{0};  // until then, writers wait although the gate is closed
    Instant asks_until_{0};     // until then, this node waits for the other voters' lists
    bool stands_ = true;        // as the node knows it
    Instant led_ = boot_now();  // when a primary was last known to take writes
    RateLimit ignored_candidacies_{1min};  // their log lines
    const Instant began_ = boot_now();
    Instant published_{0};
    std::tuple<failover::NodeRole, Epoch, failover::GateState, failover::LeaderPhase,
               failover::CandidatePhase, failover::Policy, bool>
        shape_;                         // values that were last published
    failover::event::Greeted greeted_;  // as the node knows it
    std::atomic<bool> steps_down_{false};
    std::atomic<bool> stopping_{false};
    bool for_good_ = false;  // set before stopping_
    std::thread thread_;
};

}  // namespace tanist
