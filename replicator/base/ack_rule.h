// When a commit counts as confirmed: the rule, its text form, and whether acknowledgements satisfy
// it. Pure. Called by the engine and by the application's threads.
#pragma once

#include <chrono>
#include <cstdint>
#include <span>
#include <string>

#include "replicator/base/ids.h"
#include "replicator/base/result.h"

namespace tanist {

// The step that a replica must have taken with a commit: received it, fsynced it in its log, made
// it readable.
enum class AckLevel : uint8_t { async = 0, received = 1, durable = 2, applied = 3 };

// The number of replicas that must acknowledge; with `majority`, as many as make a majority of all
// data members, including the primary. Invariant: async has neither.
struct AckRule {
    AckLevel level = AckLevel::async;
    uint16_t replicas = 0;
    bool majority = false;
    bool operator==(const AckRule&) const = default;

    bool waits() const { return level != AckLevel::async; }
};

// before_visible: no connection sees a commit before it is confirmed. pipelined: all connections
// see it at once, and only its writer waits.
enum class CommitMode : uint8_t { before_visible, pipelined };
enum class OnTimeout : uint8_t { fail, degrade, wait };

// The settings of one connection for its commits.
struct CommitPolicy {
    AckRule rule;
    CommitMode mode = CommitMode::before_visible;
    OnTimeout on_timeout = OnTimeout::fail;
    std::chrono::milliseconds timeout{5000};
    bool pipelines() const { return rule.waits() && mode == CommitMode::pipelined; }
};

// Errc::invalid: the message names all allowed values.
Result<AckRule> parse_ack_rule(const std::string& text);
Result<CommitMode> parse_commit_mode(const std::string& text);
Result<OnTimeout> parse_on_timeout(const std::string& text);
std::string to_string(const AckRule& rule);
const char* to_string(CommitMode mode);
const char* to_string(OnTimeout on_timeout);

// For one word of shared memory. Zero is async.
uint32_t pack(const AckRule& rule);
AckRule unpack_ack_rule(uint32_t word);

// For one word of shared memory. Never zero.
uint64_t pack(const CommitPolicy& policy);
CommitPolicy unpack_commit_policy(uint64_t word);

// One replica's progress.
struct AckPoint {
    Lsn received;
    Lsn durable;
    Lsn applied;
};
// How many of `replicas` must acknowledge. `durable:majority` needs at least one.
uint32_t replicas_needed(const AckRule& rule, uint32_t replicas);
// How many replicas can confirm at each level. `received` counts as `durable`.
struct alignas(2) ReplicaCounts {
    uint8_t durable = 0;
    uint8_t applied = 0;
    bool meet(const AckRule& rule, uint32_t replicas) const {
        return (rule.level == AckLevel::applied ? applied : durable) >=
               replicas_needed(rule, replicas);
    }
};
// Why `replicas` replicas can never satisfy the rule; "" if they can.
std::string why_impossible(const AckRule& rule, uint32_t replicas);
// Requires: rule.waits(). Absent replicas may have entries of zeros in `points`.
bool satisfied(const AckRule& rule, std::span<const AckPoint> points, uint32_t replicas, Lsn lsn);
// The last LSN for which the rule holds; zero if there is none.
Lsn confirmed(const AckRule& rule, std::span<const AckPoint> points, uint32_t replicas);

// How much unreplicated data this node may hold before its writers are delayed: "10MB", "5s",
// "1000 commits".
struct LagBound {
    enum class Unit : uint8_t { none, bytes, milliseconds, commits };
    Unit unit = Unit::none;
    uint64_t amount = 0;
    bool operator==(const LagBound&) const = default;
};
std::string to_string(const LagBound& bound);
// For one word of shared memory. Zero is no bound.
uint64_t pack(const LagBound& bound);
LagBound unpack_lag_bound(uint64_t word);

// The commits that no replica has fsynced; see Control::at_risk().
struct AtRisk {
    uint64_t bytes = 0;
    uint64_t commits = 0;
    std::chrono::nanoseconds age{0};  // of the oldest such commit
};
// How much of the bound is used, in percent. 0 without a bound, at most 4 000 000 000.
uint32_t used_percent(const LagBound& bound, const AtRisk& risk);

}  // namespace tanist
