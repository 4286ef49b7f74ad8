// The checkers: what must be true of the whole cluster, seen from outside, at every step. Each
// invariant has the name that docs/failover.md gives it. A breach is remembered once, the first.
//
// Without a forced or lossy election, a second token for an epoch or the loss of a confirmed commit
// always fails the run. These checks have premises:
// - S3, one vote for each epoch, lets a voter that lost its ballot forget a vote that no token can
//   have. That is a vote for a clone, or a late one for a candidate that lost its ballot, too.
// - S7, a leader has all commits, ignores commits of epochs below a forced one that the leader's
//   log continues. The operator accepted that loss; the commits must be saved.
// - S8, no committed record is cut, ignores a node that has neither shown the record nor promised
//   the epoch that committed it. No commit counted this copy.
// - V2, no needless failover, ignores a primary that needs an authority which has just served
//   another node. It has no majority for one promise.
// - V2 also ignores `writes_only` with lost messages, and an authority beside a clock that is
//   beyond its bound.
// - V5, a quorum commits, ignores the two limits in World::is_blocked_by_design().
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "failover/core/action.h"
#include "tests/sim/sim_log.h"
#include "tests/sim/swarm.h"

namespace tanist::sim {

struct NodeFacts {  // of one node, right now
    int number = 0;
    bool up = false;
    bool frozen = false;  // its virtual machine stands still
    Instant local;
    const SimLog* log = nullptr;
    failover::Gate gate;
    Nanos guard{0};
};

class Oracle {
  public:
    explicit Oracle(const Swarm& swarm);

    void fail(const std::string& invariant, const std::string& what);
    const std::optional<std::string>& breach() const { return breach_; }

    // S1, S7, S16, T1: a token is used; `log` is its leader's, before the barrier.
    void on_token(const failover::Token& token, const failover::Config& config, const SimLog& log,
                  const failover::Signer& signer);
    // S3, S14, S15: a voter's signed grant leaves it. `lacks`: its log lost records that it had
    // acknowledged and has not got back.
    void on_grant(int voter, const failover::VoteGrant& grant, bool lacks);
    void on_clone_asks(uint64_t nonce) { void_nonces_.insert(nonce); }
    void on_asks(int candidate, uint64_t nonce) { asked_[candidate].insert(nonce); }
    // S2: a hard state is durable; a node starts from a hard state.
    void on_hard_state_durable(int voter, const failover::HardState& hard_state);
    void on_policy_durable(int voter, const failover::Policy& policy);
    void on_start(int voter, const failover::HardState& hard_state, bool lost);
    // S4: an ack for `epoch` leaves a voter that has promised `promised`.
    void on_ack(int voter, Epoch epoch, Epoch promised);
    // S5, S6: a record is in some log.
    void on_append(int node, const Entry& entry);
    // S8, R1: a log is cut behind `keep`; the rest was saved.
    void on_cut(int node, Epoch by, const SimLog& log, Lsn keep, Lsn shown);
    // S8, S10, S7: the leader of `epoch` moved its watermark over these records.
    void on_commit(int node, Epoch epoch, const SimLog& log, Lsn from, Lsn to);
    // PREFIX: a node shows records up to there.
    void on_apply(int node, const SimLog& log, Lsn from, Lsn to);
    // FENCED, NO-LOSS: a client was told that its record is committed. Without `binds` a restored
    // authority may cost it.
    void on_client_ack(int node, const Entry& entry, bool binds);
    // L4: the certificate left, then the node still acts as leader of that epoch.
    void on_release_sent(int node, Epoch epoch);
    void on_leader_act(int node, Epoch epoch, const char* act);
    // S12, S13.
    void on_weak_policy_used(int node, Epoch epoch, const failover::Policy& policy,
                             const failover::Config& config);
    void on_stronger_policy_sent(int node, const failover::Policy& policy, Lsn committed,
                                 const std::vector<NodeFacts>& nodes);
    // L6.
    void on_renewal(int node, Nanos since_progress);
    // LEASE: two nodes pass the gate at one moment.
    void check_gates(const std::vector<NodeFacts>& nodes);

    size_t tokens() const { return tokens_.size(); }
    uint64_t client_acks() const { return client_acks_; }
    uint64_t lease_overlaps() const { return lease_overlaps_; }
    uint64_t discarded() const { return discarded_; }
    Lsn committed() const { return Lsn(committed_.size()); }
    // At the end: everything that a client was told is in `log`, or was given up knowingly and is
    // among what was saved (LOSS-KNOWN).
    void check_end(const SimLog& log);
    void excuse_lease() { lease_excused_ = true; }

  private:
    struct KnownToken {
        int leader;
        failover::VoteKind kind;
        std::vector<Chain> base;  // the history it continues
    };
    struct Committed {
        Chain chain;
        Epoch record;
        Epoch by;  // the lowest epoch whose leader committed it
        bool known = false;
    };
    bool base_has(const KnownToken& token, Lsn lsn, const Chain& chain) const;
    bool continues_a_loss(const KnownToken& token, const SimLog& log) const;
    bool lossy_after(Epoch epoch) const;

    const Swarm& swarm_;
    std::optional<std::string> breach_;
    std::map<Epoch, KnownToken> tokens_;
    std::map<std::pair<int, uint64_t>, std::pair<NodeKey, uint64_t>> votes_;
    std::map<int, std::set<uint64_t>> asked_;  // nonces of each node's candidacies
    std::set<uint64_t> void_nonces_;  // of clones, and of candidates before they lost their ballot
    std::set<std::pair<int, uint64_t>> void_votes_;  // voter and epoch; given for a void nonce
    std::map<int, Epoch> promised_;                  // durable, by voter
    std::map<std::pair<int, uint64_t>, failover::PolicyId> released_;
    // The least k that a voter has durably stored under an epoch.
    std::map<std::pair<int, uint64_t>, uint8_t> weakest_;
    std::vector<std::vector<LogPoint>> points_;  // by LSN: every content ever seen
    std::vector<Committed> committed_;           // by LSN
    std::vector<std::pair<Lsn, Chain>> told_;    // what clients were told
    std::map<std::pair<uint64_t, uint64_t>, int>
        saved_;  // (lsn, first half of chain) cut and saved
    bool lossy_token_ = false;
    bool lease_excused_ = false;
    uint64_t client_acks_ = 0;
    uint64_t lease_overlaps_ = 0;
    uint64_t discarded_ = 0;
};

}  // namespace tanist::sim
