// Voter, candidate and leader of one failover node share its identity, the config in force, the
// state of its log, and the time and the actions of the present step. Node owns them.
#pragma once

#include "failover/core/action.h"

namespace tanist::failover {

// State of this node's log. A witness has no log and leaves the fields zero.
struct LogState {
    LogPoint end;        // appended, synced or not
    Lsn durable;         // synced
    Lsn applied;         // readable in the database
    Position committed;  // the watermark, up to where this log is known to equal the leader's
    // False while the database cannot be brought to the log's end (a sync is under way). Such a
    // node votes but is not elected.
    bool whole = true;
    // False while an error prevents a primary from writing or syncing its log. Slowness does not
    // count.
    bool writable = true;
    // The database differed from the leader's, or the application could not open it.
    bool campaigns_last = false;
    // The WAL, or the files of a group, may have commits after `end`. False is only the result of
    // the last look: while writers run, it proves nothing.
    bool lacks_commits = false;
    bool operator==(const LogState&) const = default;
};

// True if a commit succeeds before it is in the log, and yet only an operator may give it up.
inline bool protects_unlogged_commits(const Config& config) {
    return !config.manual() && config.sync_k == 0 && config.lag_max_on_failover == 0;
}

// Order of candidates if several could win: log end, then priority, then key.
struct CandidateRank {
    Position end;
    uint16_t priority = 0;
    NodeKey node;
    bool goes_before(const CandidateRank& other) const {
        return std::tie(other.end, other.priority, node) < std::tie(end, priority, other.node);
    }
};

struct NodeContext {
    Config config;
    const Signer& signer;  // must outlive the node
    LogState log;
    Instant now;
    Instant progress = now;  // when the log's disk last finished a sync or a canary write
    bool stands = true;      // see event::MayStand
    Nanos degrade_after = config.timing.degrade_after;  // see NodeStart
    Actions out = {};
};

// The base of a class that works in a NodeContext, which must outlive it.
class NodePart {
  protected:
    explicit NodePart(NodeContext& context) : context_(context) {}

    NodeKey self() const { return context_.signer.self(); }
    const Member* me() const { return config_.find(self()); }
    bool is_witness() const { return me() != nullptr && me()->witness; }
    void act(Action action) { context_.out.push_back(std::move(action)); }
    void send(const NodeKey& to, Message message) { act(action::Send{to, std::move(message)}); }
    void send_to_others(const Message& message) {
        for (const Member& voter : config_.members) {
            if (voter.node != self()) send(voter.node, message);
        }
    }

    NodeContext& context_;
    const Config& config_ = context_.config;
    const Timing& timing_ = config_.timing;
    const LogState& log_ = context_.log;
    const Instant& now_ = context_.now;
};

// Pseudo-random numbers of the pure code: jitter and nonces. splitmix64; the caller gives the seed.
class Dice {
  public:
    explicit Dice(uint64_t seed) : state_(seed) {}
    uint64_t next() {
        uint64_t z = (state_ += 0x9e3779b97f4a7c15u);
        z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
        z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
        return z ^ (z >> 31);
    }
    // In [from, to).
    Nanos between(Nanos from, Nanos to) {
        return from +
               Nanos(static_cast<int64_t>(next() % static_cast<uint64_t>((to - from).count())));
    }

  private:
    uint64_t state_;
};

}  // namespace tanist::failover
