#include "replicator/base/ack_rule.h"

#include <algorithm>
#include <array>

#include "replicator/base/choice.h"
#include "replicator/base/text/number.h"

namespace tanist {
namespace {

constexpr uint32_t kMajorityBit = 1u << 24;

constexpr std::array kLevelNames = {"async", "received", "durable", "applied"};
constexpr std::array kCommitModeNames = {"before_visible", "pipelined"};
constexpr std::array kOnTimeoutNames = {"fail", "degrade", "wait"};

Lsn reached(const AckRule& rule, const AckPoint& point) {
    switch (rule.level) {
        case AckLevel::received:
            return point.received;
        case AckLevel::durable:
            return point.durable;
        case AckLevel::applied:
            return point.applied;
        case AckLevel::async:
            break;
    }
    return Lsn(0);
}

uint32_t replicas_at(const AckRule& rule, std::span<const AckPoint> points, Lsn lsn) {
    const auto has_it = [&](const AckPoint& point) { return reached(rule, point) >= lsn; };
    return static_cast<uint32_t>(std::ranges::count_if(points, has_it));
}

}  // namespace

Result<AckRule> parse_ack_rule(const std::string& text) {
    if (text == "async") return AckRule{};
    if (text == "durable:majority") return AckRule{AckLevel::durable, 0, true};
    const size_t colon = text.find(':');
    const Result<AckLevel> level = parse_choice<AckLevel>(kLevelNames, text.substr(0, colon));
    const uint16_t replicas = parse_number<uint16_t>(text.substr(colon + 1)).value_or(0);
    if (level && *level != AckLevel::async && replicas > 0) return AckRule{*level, replicas, false};
    return invalid("\"" + text +
                   "\" is none of async, received:K, durable:K, applied:K, durable:majority (K "
                   "replicas, at least 1)");
}

Result<CommitMode> parse_commit_mode(const std::string& text) {
    return parse_choice<CommitMode>(kCommitModeNames, text);
}

Result<OnTimeout> parse_on_timeout(const std::string& text) {
    return parse_choice<OnTimeout>(kOnTimeoutNames, text);
}

std::string to_string(const AckRule& rule) {
    if (rule.majority) return "durable:majority";
    const std::string level = name_in(kLevelNames, rule.level);
    return rule.waits() ? level + ":" + std::to_string(rule.replicas) : level;
}

const char* to_string(CommitMode mode) { return name_in(kCommitModeNames, mode); }
const char* to_string(OnTimeout on_timeout) { return name_in(kOnTimeoutNames, on_timeout); }

uint32_t pack(const AckRule& rule) {
    return rule.replicas | static_cast<uint32_t>(rule.level) << 16 |
           (rule.majority ? kMajorityBit : 0);
}

AckRule unpack_ack_rule(uint32_t word) {
    return {static_cast<AckLevel>(word >> 16 & 3), static_cast<uint16_t>(word),
            (word & kMajorityBit) != 0};
}

// Bits 0 to 24: the rule; 25: mode; 26 and 27: on_timeout; 28 to 62: timeout; 63: always set.
uint64_t pack(const CommitPolicy& policy) {
    return uint64_t{pack(policy.rule)} | static_cast<uint64_t>(policy.mode) << 25 |
           static_cast<uint64_t>(policy.on_timeout) << 26 |
           static_cast<uint64_t>(policy.timeout.count()) << 28 | uint64_t{1} << 63;
}

CommitPolicy unpack_commit_policy(uint64_t word) {
    CommitPolicy policy;
    policy.rule = unpack_ack_rule(static_cast<uint32_t>(word & ((1u << 25) - 1)));
    policy.mode = static_cast<CommitMode>(word >> 25 & 1);
    policy.on_timeout = static_cast<OnTimeout>(word >> 26 & 3);
    policy.timeout = std::chrono::milliseconds(word << 1 >> 29);
    return policy;
}

std::string to_string(const LagBound& bound) {
    constexpr std::array kUnits = {"", "B", "ms", " commits"};
    if (bound.unit == LagBound::Unit::none) return "off";
    return std::to_string(bound.amount) + name_in(kUnits, bound.unit);
}

uint64_t pack(const LagBound& bound) {
    return std::min(bound.amount, UINT64_MAX >> 2) << 2 | static_cast<uint64_t>(bound.unit);
}

LagBound unpack_lag_bound(uint64_t word) {
    return {static_cast<LagBound::Unit>(word & 3), word >> 2};
}

uint32_t replicas_needed(const AckRule& rule, uint32_t replicas) {
    // A majority of n + 1 data members is (n + 1) / 2 + 1. The primary is one of them.
    return rule.majority ? std::max(1u, (replicas + 1) / 2) : rule.replicas;
}

std::string why_impossible(const AckRule& rule, uint32_t replicas) {
    const uint32_t needed = rule.waits() ? replicas_needed(rule, replicas) : 0;
    if (needed <= replicas) return "";
    const std::string has = replicas == 0   ? "no replica"
                            : replicas == 1 ? "only 1 replica"
                                            : "only " + std::to_string(replicas) + " replicas";
    return to_string(rule) + " can never be satisfied: this database has " + has +
           "; add one with `tanist members add`, or ask for less";
}

Lsn confirmed(const AckRule& rule, std::span<const AckPoint> points, uint32_t replicas) {
    const uint32_t needed = replicas_needed(rule, replicas);
    if (needed == 0 || needed > points.size()) return Lsn(0);
    // Counting finds the needed-th highest LSN without allocating memory. There are few replicas.
    Lsn best(0);
    for (const AckPoint& candidate : points) {
        const Lsn lsn = reached(rule, candidate);
        if (replicas_at(rule, points, lsn) >= needed) best = std::max(best, lsn);
    }
    return best;
}

bool satisfied(const AckRule& rule, std::span<const AckPoint> points, uint32_t replicas, Lsn lsn) {
    return replicas_at(rule, points, lsn) >= std::max(1u, replicas_needed(rule, replicas));
}

uint32_t used_percent(const LagBound& bound, const AtRisk& risk) {
    uint64_t used = 0;
    switch (bound.unit) {
        case LagBound::Unit::none:
            return 0;
        case LagBound::Unit::bytes:
            used = risk.bytes;
            break;
        case LagBound::Unit::commits:
            used = risk.commits;
            break;
        case LagBound::Unit::milliseconds:
            used = static_cast<uint64_t>(risk.age.count()) / 1'000'000;
            break;
    }
    const double percent = 100.0 * static_cast<double>(used) /
                           static_cast<double>(std::max<uint64_t>(1, bound.amount));
    return static_cast<uint32_t>(std::min(percent, 4'000'000'000.0));
}

}  // namespace tanist
