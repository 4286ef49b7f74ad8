// The leader: lease, policy, commit rule, hand-over. It exists from the token on.
//
//   none --token--> starting --barrier committed and applied--> open
//   open --switch_over_to()--> draining --target has everything--> releasing --persisted--> none
//   draining --not in time--> open
//   starting --too few replicas answer, and another member stands--> releasing
//   starting, open, draining --disk makes no progress--> releasing
//   open, draining --log cannot be written, application gone--> releasing
//   any --promised > epoch, anywhere--> none (StepDown)
// While withholds_release() is true, the disk changes no phase.
// If may_have_rival() is true, the gate opens in no phase. The next list of voters ends that term.
//
// Lease: each voter counts with the sending time of the newest renewal that it answered. The lease
// ends timing.lease after the majority-th newest of these times. Commits need acknowledgements,
// and that a lease has begun: then a majority has this config. The gate needs a lease that lasts.
// Without a lease, only voters that answer get renewals, and only if they are a majority.
//
// Commit rule (C1): the watermark moves to LSN i when record i belongs to this epoch, this node has
// synced it, and k sync members acknowledged it as durable, in this epoch.
//
// Not thread-safe; Node owns it.
#pragma once

#include <map>
#include <optional>

#include "failover/core/voter.h"

namespace tanist::failover {

enum class LeaderPhase { none, starting, open, draining, releasing };
const char* to_string(LeaderPhase phase);

// A replica's ack, as the leader received it. Only for the current epoch, and only while both
// histories are known to be equal.
struct Acknowledgement {
    NodeKey from;
    Epoch epoch;
    Lsn durable, applied;
};

class Leader : NodePart {
  public:
    // `voter` must outlive the leader.
    Leader(NodeContext& context, Voter& voter, uint64_t seed)
        : NodePart(context), voter_(voter), dice_(seed) {}

    void begin(const Token& token);
    void resume(Epoch epoch);  // see NodeStart::leads
    void on_barrier_appended(Position at);
    void on_promise_answer(const NodeKey& from, const PromiseAnswer& answer);
    void on_renew_ack(const NodeKey& from, const RenewAck& ack);
    void on_acknowledged(const Acknowledgement& ack);
    void on_policy_stored(const NodeKey& from, const PolicyStored& stored);
    void on_need_token(const NodeKey& from);
    void on_pre_vote(const NodeKey& candidate);
    void on_end_ask(const NodeKey& from, const EndAsk& ask);
    void on_log_moved();
    void on_released() { phase_ = LeaderPhase::none; }  // its own release is durable
    void on_tick();
    void step_down(const std::string& reason);
    void yield_to(Epoch promised);  // steps down if `promised` is higher
    // Requests of operators and the application. After an error (refused, invalid, unreachable,
    // busy) nothing has begun.
    Status switch_over_to(const NodeKey& target);
    void on_drained();
    void on_app_gone();
    Status set_paused(bool paused);
    void announce_list(Epoch in, uint64_t attempt);  // see event::AnnounceList
    void withdraw_list() { attempt_ = 0; }

    uint64_t announced() const;
    bool may_have_rival() const { return active() && may_have_rival_; }

    // Whether this leader steps down if `voter` claims, without proof, to have promised a higher
    // epoch.
    bool believes(const NodeKey& voter) const;

    // True if the disk fails or hangs, and the role stays because a release might lose commits.
    bool withholds_release() const;

    bool active() const { return phase_ != LeaderPhase::none; }
    LeaderPhase phase() const { return phase_; }
    Epoch epoch() const { return active() ? epoch_ : Epoch(0); }
    const Policy& policy() const { return policy_; }
    // True: a pause or its end is still being stored, and may take effect at any time.
    bool changes_pause() const { return change_ != Change::none && next_.paused != policy_.paused; }
    Position committed() const { return committed_; }
    // For witnesses, which elect no log that ends before it. A rival may remove this leader, and
    // with it the only copy of its barrier.
    Position shared_watermark() const { return may_have_rival_ ? Position{} : committed_; }
    Instant lease_until() const { return lease_until_; }
    const Gate& gate() const { return gate_; }
    // Sync members that acknowledged records in this epoch and were heard in the last three
    // heartbeats.
    std::vector<NodeKey> reachable() const;
    std::vector<NodeKey> renewing(Instant at) const;  // the voters that support the lease
    std::vector<NodeKey> suspects() const;            // the voters that keep sending EndAsk
    std::vector<NodeKey> unanswering() const;  // the other voters that did not answer for a lease
    // The voters have had less than a lease to answer.
    bool is_new() const { return barrier_ == Lsn(0) || now_ < renews_since_ + timing_.lease; }
    // Whether the voters that answer are a majority, if `voter` is among them. True for a new
    // leader.
    bool may_get_lease_with(const NodeKey& voter) const;
    // The voters that a change of the policy has needed for more than a lease.
    std::vector<NodeKey> not_storing() const;
    Instant deadline() const;
    void check_invariants() const;

  private:
    struct Peer {
        // Sending time of the newest answered renewal; least value: none
        Instant renewed{INT64_MIN};
        Lsn durable, applied;  // as acknowledged in this epoch
        bool has_acked = false;
        Instant heard{0};
        Instant answers_until{0};  // by its last answer to a renewal or a PromiseAsk
        bool has_later_epoch = false;
        Instant suspect_until{0};
        // `goal`: the committed LSN at `goal_at`. `keeps_up`: the peer met its last goal in time.
        Lsn goal;
        std::optional<Instant> goal_at;
        bool keeps_up = false;
    };
    enum class Change { none, storing_weaker, proving, storing };

    void announce();  // to the voters that have been silent for a lease
    Instant renewal_due() const;
    void renew();
    void count_answer(Peer& peer, Instant sent) const;
    bool may_renew(const NodeKey& voter) const;
    void recompute_lease();
    void recompute_committed();
    bool counts(const NodeKey& node, const Peer& peer) const;  // its acks count for commits
    Lsn replicated() const;
    Nanos keeps_up_within() const { return context_.degrade_after / 2; }
    void maybe_open();
    void set_gate();
    void begin_storing(Policy next, Change change);
    std::vector<NodeKey> asked_to_store() const;
    void send_policy();
    bool has_stored_announcement() const;
    uint8_t reachable_k() const;
    bool hears_majority_since(Instant at) const;
    bool may_degrade() const;  // a record waits for replicas, and need not wait for ever
    Instant degrade_due() const { return blocked_since_ + context_.degrade_after; }
    void maintain_change();
    void maintain_strength();
    void maintain_switchover();
    bool disk_stalls() const { return now_ >= context_.progress + timing_.lease; }
    void maintain_log();
    void release_to_any(const std::string& reason);
    void release(const NodeKey& successor, const std::string& reason);

    Voter& voter_;
    Dice dice_;
    LeaderPhase phase_ = LeaderPhase::none;
    Epoch epoch_;
    std::optional<Token> token_;  // none after resume()
    Instant next_announce_{0};
    int failed_starts_ = 0;  // terms that were released before they opened, in a row
    std::map<NodeKey, Peer> peers_;
    // Lease.
    Instant renews_since_{0};
    Instant next_renew_{0};
    Instant lease_until_{0};
    Instant without_lease_since_{0};
    Instant keeps_vote_until_{0};  // also after the lease
    Gate gate_;
    // Commits.
    Lsn barrier_;  // the epoch's first record; zero: not yet appended
    Position committed_;
    Lsn awaited_;  // the log's end at blocked_since_
    Instant blocked_since_{0};
    // Policy: policy_ is in force for commits, a majority has stored_, next_ is being stored.
    Policy policy_;
    Policy stored_;
    Policy next_;
    Change change_ = Change::none;
    uint32_t policy_step_ = 0;
    std::vector<NodeKey> storing_at_;  // voters that have stored next_
    Lsn proof_;  // proving: LSN of the record that proves it; zero: not yet appended
    Instant resend_{0};
    Instant storing_since_{0};
    // The list of voters: see NodeView.
    uint64_t attempt_ = 0;
    bool may_have_rival_ = false;
    // Hand-over.
    NodeKey target_;
    Instant drain_until_{0};
    bool drained_ = false;
};

}  // namespace tanist::failover
