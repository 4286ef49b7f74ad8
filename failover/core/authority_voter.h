// Votes in the authority's name, on this node's own requests. It reads the authority's record,
// applies a witness's rules, and swaps the result in. The numbered rules, and why they are safe:
// docs/decisions/0017-the-authority-is-a-witness.md.
//
//   this node                               asks the authority
//   has a majority without it               a read now and then; a leader corrects the record
//   leads, and lacks renewals               a write for each renewal
//   misses its leader, or lacks this vote   a write about each heartbeat, once no other node writes
//
// One request is under way at a time. Not thread-safe; Node owns it.
#pragma once

#include "failover/core/candidate.h"
#include "failover/core/leader.h"

namespace tanist::failover {

struct AuthorityAnswer {
    // False: a write may have happened. Even a refusal may be that of a repeated request.
    bool done = false;
    std::optional<AuthorityRecord> read;  // nothing: there is no record, or this was a write
};

struct AuthorityView {
    std::optional<AuthorityRecord> record;  // as last read or written
    bool lost = false;                      // the record is gone, or went back
    bool serves_another = false;            // another node relies on this vote now
    bool would_elect = false;  // it answers, and knows of no commit that this log lacks
};

// A series belongs to the process, so a new list of voters need not wait a promise for the vote.
struct AuthoritySeries {
    NodeKey authority;
    uint64_t writer = 0, serial = 0, last_serial = 0;
    Instant counts_from, last_sent, foreign_at;
};

class AuthorityVoter : NodePart {
  public:
    // The references must outlive this object. Requires: the config has an authority.
    AuthorityVoter(NodeContext& context, const Voter& voter, const Candidate& candidate,
                   const Leader& leader, uint64_t seed);

    const NodeKey& key() const { return key_; }
    void on_message(const Message& message);  // from this node to the authority
    void on_answer(const AuthorityAnswer& answer);
    void on_tick();
    std::vector<Message> take_replies() { return std::exchange(replies_, {}); }
    Instant deadline() const { return due_; }
    AuthorityView view() const;
    std::optional<AuthoritySeries> series() const;
    void go_on_with(const AuthoritySeries& series);  // requires: no request so far

  private:
    static constexpr Instant kLongAgo{INT64_MIN / 2};
    struct Request {
        std::optional<AuthorityRecord> write;
        std::vector<Message> replies;  // the replies that the write grants
        std::optional<PromiseAsk> promise_ask;
    };
    struct Series {
        Instant counts_from{0};  // writes that are sent from then on give the authority's vote
        Instant last_sent{0};    // of the last write that succeeded
        uint64_t last_serial = 0;
        std::vector<Message> unconfirmed;  // the replies that the last write grants
    };

    bool leads() const { return leader_.active() && leader_.phase() != LeaderPhase::releasing; }
    bool has_lease(Instant at) const { return leads() && at < leader_.lease_until(); }
    bool has_vote(Instant at) const { return series_ && at >= series_->counts_from; }
    bool is_series_alive() const { return series_ && now_ < series_->last_sent + timing_.lease; }
    bool is_fresh() const { return now_ < seen_at_ + timing_.lease; }
    bool is_lost() const;
    bool serves_another() const;
    std::optional<RefuseReason> judge(const VoteAsk& ask) const;
    void answer_from_memory(const VoteAsk& ask);
    void refuse(Epoch epoch, uint64_t nonce, bool pre, RefuseReason reason);
    bool needs_vote();
    bool may_write() const;
    bool is_outdated() const;
    bool has_news() const;
    Nanos read_interval(bool watches) const;
    Request next_write(bool needed);
    void on_read(const std::optional<AuthorityRecord>& read);
    Nanos series_wait() const;
    void count_first_write();
    void on_written(Request request);

    const Voter& voter_;
    const Candidate& candidate_;
    const Leader& leader_;
    const NodeKey key_;
    uint64_t writer_;
    uint64_t serial_ = 0;
    // The newest message of each kind. Their senders repeat them.
    std::optional<Renew> renew_;
    std::optional<PolicyStore> store_;
    std::optional<VoteAsk> ask_;
    std::optional<PromiseAsk> promise_ask_;
    Policy elected_under_;  // the newest in this leader's token
    std::vector<Message> replies_;
    Instant needed_until_ = kLongAgo;  // bridges the steps of a candidacy
    // The record.
    std::optional<AuthorityRecord> record_;
    bool current_ = false;  // no request has failed since `record_` was seen
    Instant seen_at_ = kLongAgo;
    Instant foreign_at_ = kLongAgo;  // when a new write of another node was last seen
    AuthorityRecord newest_;         // of all that were read or confirmed
    std::optional<Series> series_;
    uint64_t first_writes_ = 0;  // that continued no series, while this node lacked the vote
    Instant rests_until_ = kLongAgo;
    // Requests.
    std::optional<Request> request_;
    Instant sent_ = kLongAgo;
    uint64_t failures_ = 0;       // in a row
    uint64_t failed_writes_ = 0;  // in a row; a living leader resets it, a read does not
    Instant due_{0};
};

}  // namespace tanist::failover
