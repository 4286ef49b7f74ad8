// The voter makes promises and grants votes. Rules G1 to G8 (docs/failover.md), the epoch test of
// A1, and the ack rule A3 (tests/sim/follow_rule.h).
//
//   message            e < promised       e == promised            e > promised
//   VoteAsk            refuse(stale)      the same vote again,     rules G1 to G7, then promise e,
//                                         else refuse(stale)       persist, grant
//   Renew, PolicyStore refuse(stale       with e's token: promise, refuse(need_token)
//   and records         and the token)    store, take
//   Announce(token)    answer the newer   keep the token           verify, promise e, persist
//
// Invariants, across crashes: promised never decreases (S2); one candidate per epoch (S3); no ack
// for e once promised > e (S4); no grant while a lease that this voter supports may be alive.
//
// Not thread-safe; Node owns it. No function reports a failed write: if the hard state cannot be
// written, the node stops.
#pragma once

#include <algorithm>
#include <map>
#include <optional>

#include "failover/core/node_context.h"

namespace tanist::failover {

// How often a voter with a lost hard state or a suspect log asks others.
constexpr Nanos kVoterAsksEvery = std::chrono::milliseconds(500);

struct Promise {
    NodeKey leader;
    Epoch epoch;
    Instant until{0};
    bool operator==(const Promise&) const = default;
};

struct VoterStart {
    HardState hard_state;  // a fresh node sets only node, config and boot
    HardStateCondition condition = HardStateCondition::fresh;
    BootId boot;                     // the present boot
    std::optional<Token> token;      // of the token file
    std::optional<Promise> promise;  // of the promise file, if it was written in this boot
};

// An operator's override. It replaces the facts that this voter can no longer learn.
struct OperatorWord {
    Epoch seen;          // highest epoch known to any node that answers
    uint16_t nonce = 0;  // lost hard state: nonce of the new generation that is promised
    // True: the log counts as it is. False: the voter votes again, but only for the majority.
    bool log_counts = false;
};

class Voter : NodePart {
  public:
    Voter(NodeContext& context, VoterStart start, uint64_t seed);

    void on_vote_ask(const NodeKey& from, const VoteAsk& ask);
    void on_renew(const NodeKey& from, const Renew& renew);
    void on_policy_store(const NodeKey& from, const PolicyStore& store);
    void on_release(const ReleaseCert& cert);
    void on_promise_ask(const NodeKey& from, const PromiseAsk& ask);
    void on_promise_answer(const NodeKey& from, const PromiseAnswer& reply);
    void on_end_answer(const NodeKey& from, const EndAnswer& reply);
    void on_greeted(Epoch epoch, const NodeKey& leader);  // see event::Greeted
    uint64_t persist(std::optional<Token> token = {});    // returns the serial
    void on_persisted(uint64_t serial);
    // The hard state's policy, or the one before while that is being written.
    const Policy& durable_policy() const {
        return durable(policy_serial_) ? hard_state_.policy : former_policy_;
    }
    // Sends the message when the hard state with this serial is durable.
    void reply(uint64_t serial, const NodeKey& to, Message message);
    // Gives a new leader time for its first renewal. No other node gets a pre-vote meanwhile.
    void expect_leader(const NodeKey& leader) { be_patient(leader, timing_.promise); }
    // `candidate` gave up, or leads and has renewed: others may have their turn.
    void end_turn_of(const NodeKey& candidate) {
        if (patience_for_ == candidate) patience_until_ = Instant{0};
    }
    void on_tick();
    void on_own_barrier(Position barrier);
    // refused: no higher epoch is left to promise.
    Status take_word(const OperatorWord& word);
    // Takes a token from any source: verifies it, keeps it if it is the newest, promises its epoch.
    Status adopt(const Token& token);

    // A1, for the data plane: whether to take records of `epoch` from `from`. stale: answer with
    // token(). need_token: ask for the token. not_yet: the promise must reach the disk before the
    // records; the sender repeats them.
    enum class Admission { take, stale, need_token, not_yet };
    Admission admit(Epoch epoch, const NodeKey& from) const;
    // A3: whether an ack for `epoch` may leave now. The promise must be durable and not exceeded.
    bool may_ack(Epoch epoch) const;

    // The leader's promise to itself; it lasts as long as the lease.
    void promise_to_self(Epoch epoch, Instant until);
    // Persists the end of this node's own epoch. Returns the serial to wait for.
    uint64_t release_own(Epoch epoch);

    Epoch promised() const { return hard_state_.promised; }
    Epoch highest_seen() const { return highest_seen_; }
    // Records an epoch that a member names without proof.
    void saw(Epoch epoch) {
        if (is_plausible(epoch)) highest_seen_ = std::max(highest_seen_, epoch);
    }
    bool is_plausible(Epoch epoch) const;
    const HardState& hard_state() const { return hard_state_; }
    const std::optional<Token>& token() const { return token_; }
    const std::optional<ReleaseCert>& release() const { return release_; }
    // GrantTerms::loss_epoch for a history that continues what this node knows.
    Epoch loss_epoch() const { return token_ ? token_->loss_epoch_after() : Epoch(0); }
    void store_policy(const Policy& policy);
    bool durable(uint64_t serial) const { return durable_serial_ >= serial; }
    Instant campaign_after() const;  // from then on this node may ask for votes
    Instant promise_until() const;   // end of its promises, releases ignored
    // Until then this node votes for nobody, whatever the newest leader releases. A promise from
    // before its start, or to an earlier leader, may still bind it.
    Instant withholds_until() const;
    const std::optional<Promise>& promise() const { return promise_; }
    Instant heard_leader() const { return heard_leader_; }
    Position leader_end() const { return leader_end_; }
    bool electable() const;
    bool pause_excludes(const Policy& policy) const;  // this node may not stand under it
    Instant deadline() const;
    void check_invariants() const;

  private:
    struct Verdict {
        std::optional<RefuseReason> refused;
        Nanos remaining{0};
    };
    Verdict judge(const NodeKey& from, const VoteAsk& ask) const;
    Instant promise_ends_for(const NodeKey& from, const ReleaseCert* shown) const;
    bool is_successor(const NodeKey& node) const;
    bool pause_forbids(const GrantTerms& terms) const;
    bool log_forbids(const GrantTerms& terms) const;
    bool counts_unlogged_commits() const;
    void refuse(const NodeKey& to, Refuse refuse, const Verdict& verdict);
    bool knows_leader(Epoch epoch, const NodeKey& leader) const;
    bool same_epoch(const NodeKey& from, Epoch epoch);
    void grant(const NodeKey& to, const VoteAsk& ask);
    void be_patient(const NodeKey& with, Nanos time) {
        patience_for_ = with;
        patience_until_ = now_ + time;
        encouraged_.reset();
    }
    void on_leader_heard(const NodeKey& leader) {
        end_turn_of(leader);
        grant_patience_ = Nanos(0);
    }
    Instant turn_of(const VoteAsk& ask) const;  // from then on the candidate gets a pre-vote
    Instant turn_after_crashes(const GrantTerms& terms) const;
    bool is_same_leader(const GrantTerms& terms) const;
    CandidateRank rank_in(const VoteAsk& ask) const;
    void encourage(const VoteAsk& ask);
    void keep_watermark(const Renew& renew);
    void promise_epoch(Epoch epoch);
    bool counts_as_data() const;
    Instant next_promise_ask() const;
    bool has_learned() const;
    void replace_lost_hard_state(const char* by);
    void ask_for_end();
    void clear_suspect();

    HardState hard_state_;
    uint64_t durable_serial_ = 0;
    uint64_t promised_serial_ = 0;  // serial of the hard state that holds this promise
    uint64_t policy_serial_ = 0;
    Policy former_policy_;                                 // see durable_policy()
    std::vector<std::pair<uint64_t, action::Send>> held_;  // until that serial is durable
    std::optional<Token> token_;                           // the newest
    Instant adopted_at_{INT64_MIN / 2};                    // of token_
    int short_terms_ = 0;  // that the leader of token_ had in a row before it
    std::pair<Epoch, NodeKey> greeted_;
    Epoch highest_seen_;  // in any authenticated message
    std::optional<Promise> promise_;
    std::optional<Promise> ended_promise_;  // by a vote for its own leader
    Instant withhold_until_{0};
    NodeKey patience_for_;  // until patience_until_ no other node gets a pre-vote
    Instant patience_until_{0};
    Nanos grant_patience_{0};  // doubles with each change of candidate, until a leader is heard
    std::optional<CandidateRank> encouraged_;    // rank of the candidate that got the pre-vote
    std::map<NodeKey, uint64_t> encouraged_at_;  // nonce of each candidate's last candidacy
    std::optional<ReleaseCert> release_;
    Instant released_at_{0};
    Instant heard_leader_{0};
    Position leader_end_;
    Instant persist_at_{INT64_MAX};    // for a watermark that is not stored yet
    Position wanted_end_;              // suspect: end of the leader's log, told after this start
    std::map<NodeKey, bool> answers_;  // lost hard state: who answered; true: it lost its own, too
    uint64_t ask_nonce_ = 0;
    Instant ask_again_{0};
    PolicyId resumed_;  // the newest policy without a pause that another voter has reported
};

}  // namespace tanist::failover
