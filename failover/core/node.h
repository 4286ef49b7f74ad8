// This folder is the election protocol, without clock, disk or network. It may use base.
//
// The failover logic of one node: voter, candidate and leader behind one step(event, now) ->
// actions. Pure: no clock, random source, thread, file or socket. The simulator runs the same code.
//
// The adapter reads hard state, token and promise file, and starts the node. It gives the node
// every message with its authenticated sender, every change of the log, and a Tick no later than
// deadline(). It performs the actions in order. The data plane asks admit() before it takes
// records, and may_ack() at the moment an ack leaves. It reports the acks that it receives as the
// leader.
//
// Not thread-safe: one loop owns the node. `now` never decreases.
#pragma once

#include <memory>
#include <string>
#include <variant>

#include "failover/core/authority_voter.h"

namespace tanist::failover {

namespace event {
struct Tick {};
struct Received {
    NodeKey from;  // authenticated
    Message message;
};
struct Persisted {
    uint64_t serial = 0;
};
// The hard state could not be written. This node must not vote or lead again before a restart.
struct PersistFailed {
    std::string reason;
};
// The local log or its watermark moved. A leader gets this event, too.
struct LogMoved {
    LogState log;
};
// The log's disk finished a sync or a canary write.
struct Progress {};
using Acknowledged = Acknowledgement;
struct BarrierAppended {
    LogPoint at;
};
// False: this node's config may have been replaced by force, so the node begins no election by
// itself.
struct MayStand {
    bool may = true;
};
// A voter that may lead has a config or an epoch of a later generation.
struct Outranked {};
// Manual failover: a node that may lead ships in this epoch. It shows no token: the founder has
// none, and after a reboot a leader increments its epoch.
struct Greeted {
    Epoch epoch;
    NodeKey leader;
    bool operator==(const Greeted&) const = default;
};
using AuthorityAnswered = AuthorityAnswer;
struct Drained {};
struct AppGone {};    // the application or its engine is gone for good, the machine lives
struct CleanStop {};  // the process ends
// The leader of `epoch` wants to make a list of voters. Requires: may_change_list() in that epoch.
struct AnnounceList {
    Epoch epoch;
    // Not zero, and new each time. So a view from before a queued WithdrawList confirms nothing.
    uint64_t attempt = 0;
};
// No attempt so far will make a list. A Node ends before its list is written, so none has made one.
struct WithdrawList {};
// Orders of an operator. If an order cannot begin, a Report says why.
struct SwitchOver {
    NodeKey to;
};
struct Promote {
    OperatorCert order;  // its target is this node
};
struct Pause {
    bool paused = true;
};
struct Recover {
    OperatorWord word;
};
}  // namespace event
using Event = std::variant<event::Tick, event::Received, event::Persisted, event::PersistFailed,
                           event::LogMoved, event::Progress, event::Acknowledged,
                           event::BarrierAppended, event::MayStand, event::Greeted, event::Drained,
                           event::AppGone, event::CleanStop, event::SwitchOver, event::Promote,
                           event::Pause, event::Recover, event::AuthorityAnswered,
                           event::AnnounceList, event::WithdrawList, event::Outranked>;

enum class NodeRole : uint8_t { replica, candidate, primary, witness, stopped };
const char* to_string(NodeRole role);

// For status and the gate.
struct NodeView {
    NodeRole role = NodeRole::replica;
    Epoch promised;
    std::optional<Token> token;  // the newest known
    Gate gate;
    LeaderPhase leader = LeaderPhase::none;
    CandidatePhase candidate = CandidatePhase::idle;
    Policy policy;       // leader: in force; else the newest stored
    Position watermark;  // of a witness: the newest commit that it has heard of
    Instant lease_until{0};
    Instant promise_until{0};
    Instant withholds_until{0};
    Nanos order_patience{0};  // how long an event::Promote would be tried
    bool withholds_release = false;
    Instant progress{0};          // see NodeContext
    uint64_t announced = 0;       // the AnnounceList::attempt that may make a list; zero: none
    bool may_have_rival = false;  // a list was announced after this leader's, and before its term
    bool is_new_leader = false;   // see Leader::is_new()
    std::vector<NodeKey> suspect_voters;      // as far as this leader knows
    std::vector<NodeKey> unanswering_voters;  // see Leader::unanswering()
    std::vector<NodeKey> voters_not_storing;  // see Leader::not_storing()
    bool changes_pause = false;               // see Leader::changes_pause()
    bool suspect = false;
    bool lost_hard_state = false;
    std::map<NodeKey, RefuseReason> refusals;
    std::optional<AuthorityView> authority;
};

struct NodeStart {
    Config config;  // used unless the hard state holds a newer one
    VoterStart voter;
    LogState log;
    uint64_t seed = 0;
    // Manual failover: the epoch in which this node is the primary; zero: none. The adapter keeps
    // it from BeginEpoch on, and adds one after a reboot, which may have lost shipped records.
    // After StepDown it clears it durably, before it gives the next event::Persisted.
    Epoch leads = {};
    // Replaces that of the config. Only the leader uses it, and safety does not depend on it.
    std::optional<Nanos> degrade_after = {};
    std::optional<AuthoritySeries> series = {};  // of the Node before this one, in this process
};

// A base, because it must exist before the NodePart that refers to it.
struct NodeState {
    NodeContext shared;
};

class Node : NodeState, NodePart {
  public:
    // `signer` must outlive the node. The caller performs the first actions like those of a step.
    Node(const NodeStart& start, const Signer& signer, Instant now, Actions& out);
    Actions step(const Event& event, Instant now);
    Instant deadline() const;  // call step(Tick) no later than this

    Voter::Admission admit(Epoch epoch, const NodeKey& from) const {
        return voter_.admit(epoch, from);
    }
    bool may_ack(Epoch epoch) const { return !stopped_ && voter_.may_ack(epoch); }
    NodeView view() const;
    const Config& config() const { return config_; }
    const Voter& voter() const { return voter_; }
    const Leader& leader() const { return leader_; }
    std::optional<AuthoritySeries> series() const;  // requires: no step follows

  private:
    void handle(const Event& event);
    void halt(const std::string& reason);
    Status promote(const OperatorCert& order);
    void receive(const NodeKey& from, const Message& message);
    void on_refuse(const NodeKey& from, const Refuse& m);
    void on_release(const NodeKey& from, const ReleaseCert& cert);
    void settle();
    std::vector<Message> take_messages_to(const NodeKey& to);
    bool deliver_locally();
    void maintain();
    void repeat_release();
    void repeat_vote_ask();
    bool was_forced_since(const ConfigId& theirs) const;
    void report(const Status& status, const char* what);

    Voter voter_;
    Candidate candidate_;
    Leader leader_;
    std::optional<AuthorityVoter> authority_;
    bool stopped_ = false;
    std::optional<Token> won_;  // its epoch begins when the hard state is durable
    Instant won_at_{0};
    Instant ask_again_{0};  // while won_
    Instant release_again_{INT64_MAX};
    Epoch followed_;  // epoch of the last Follow
};

}  // namespace tanist::failover
