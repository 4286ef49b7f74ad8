// The candidate asks for votes until it has a token, or until another node has one.
//
//   idle --may campaign--> delaying --rank delay--> asking (pre-vote)
//   asking --no quorum within a retry--> asking again      --quorum would--> promising
//   promising --own vote durable--> voting --quorum--> (won) idle
//   voting --lost, or no quorum in time--> resting --a round or two, then more--> delaying
//   promising, by an order --own promise lives--> resting --its end--> promising
//   any --higher promise, a leader is heard, stop()--> idle
//
// With a ReleaseCert that names this node, or with an operator's order, the candidate begins at
// promising, without delay and pre-vote. With manual failover an order begins at asking and has
// one vote: a vote that fails would end the role of a leader that nobody elects again.
//
// Not thread-safe; Node owns it.
#pragma once

#include <map>
#include <optional>

#include "failover/core/voter.h"

namespace tanist::failover {

enum class CandidatePhase { idle, delaying, asking, promising, voting, resting };
const char* to_string(CandidatePhase phase);

class Candidate : NodePart {
  public:
    // `voter` must outlive the candidate.
    Candidate(NodeContext& context, Voter& voter, uint64_t seed)
        : NodePart(context), voter_(voter), dice_(seed) {}

    void on_tick();
    void on_pre_grant(const NodeKey& from, const PreGrant& grant);
    void on_grant(const NodeKey& from, const VoteGrant& grant);
    void on_refuse(const NodeKey& from, const Refuse& refuse);
    // Another member's log end, learned from any message.
    void on_end_seen(const NodeKey& of, Position end) { ends_[of] = {end, now_}; }
    void take_over();  // the newest leader has released its epoch to this node
    void campaign_with(const OperatorCert& order);
    void stop();  // another node leads, or this one does

    // Returns the won token, once. The candidate is idle then.
    std::optional<Token> take_token() { return std::exchange(won_, std::nullopt); }
    CandidatePhase phase() const { return phase_; }
    // Whether this grant would complete the present vote or pre-vote.
    bool would_win_with(const Grant& grant) const;
    // The voters whose last answer was a refusal, unless they were silent for a whole pre-vote.
    // They outlast the campaign, so that the answer to an operator's order can name them.
    std::map<NodeKey, RefuseReason> refusals() const;
    Instant deadline() const;
    // How much longer this node waits for an authority's vote: rule 6 of decision 17.
    Nanos wait_as_copy() const;
    // How long an operator's order is tried.
    Nanos order_patience() const { return timing_.promise + timing_.lease + wait_as_copy(); }

  private:
    Instant own_vote_due() const;
    Epoch newest_epoch() const;
    std::optional<Epoch> wanted_epoch() const;
    VoteKind wanted_kind() const { return ask_.order ? ask_.order->kind : automatic_kind(); }
    GrantTerms terms_for(Epoch epoch);
    Nanos next_window();
    void begin_round();
    void begin_vote();
    void rest();
    bool can_still_win() const;
    bool may_campaign() const;
    Nanos rank_delay() const;
    VoteKind automatic_kind() const;
    std::optional<ReleaseCert> current_release() const;

    Voter& voter_;
    Dice dice_;
    CandidatePhase phase_ = CandidatePhase::idle;
    VoteAsk ask_;
    Token token_;  // being assembled
    std::optional<Token> won_;
    std::map<NodeKey, Grant> would_;  // pre-votes; the signatures are empty
    std::map<NodeKey, Refuse> refusals_;
    struct SeenEnd {
        Position end;
        Instant at{0};
    };
    std::map<NodeKey, SeenEnd> ends_;
    Instant next_{0};         // time of the phase's next step
    Instant vote_began_{0};   // when this node asked itself for the present vote
    Instant give_up_{0};      // when the present attempt has failed
    Instant order_until_{0};  // an order is tried until then
    int failures_ = 0;        // votes lost in a row; pre-votes do not count
    int unanswered_ = 0;      // pre-vote rounds without any answer, in a row
    bool answered_ = false;
    int stretch_ = 1;  // of next_window()
    bool grant_was_late_ = false;
};

}  // namespace tanist::failover
