#include "replicator/shm/rules_in_force.h"

#include <algorithm>

#include "replicator/os/event.h"

namespace tanist {
namespace {

constexpr Nanos kInForceFor = 10min;

using Reported = ControlBlock::Reported;

bool is_in_force(const Reported& entry, Instant now) {
    return entry.second != 0 && Nanos(now.ns) - std::chrono::seconds(entry.second) <= kInForceFor;
}

// The rule at which a commit with this policy fails; async if it always goes through.
AckRule failing_rule(const Control& control, const CommitPolicy& policy) {
    if (policy.on_timeout != OnTimeout::degrade) return raised_for_voters(control, policy.rule);
    if (!voters_decide(control)) return {};
    if (!follows_voters(control, policy)) return policy.rule;
    // The voters see only what is durable.
    const uint32_t enough =
        std::min(control->confirmations - 1, replicas_needed(policy.rule, control->peers));
    const bool is_lowered = policy.rule.level != AckLevel::applied && control->never_degrades == 0;
    if (is_lowered || enough == 0) return {};
    return {policy.rule.level, static_cast<uint16_t>(enough), false};
}

// An order also serves `max_lag`, and a primary whose next connection may wait.
std::optional<AckRule> first_beyond(const Control& control, ReplicaCounts counts, Instant now) {
    std::vector<AckRule> rules = rules_in_force(control, now);
    rules.push_back(kRuleOfMaxLag);
    for (const AckRule& rule : rules) {
        if (!counts.meet(rule, control->peers)) return rule;
    }
    return {};
}

}  // namespace

CommitPolicy policy_of_node(const Control& control) {
    return unpack_commit_policy(control->commit_policy.load());
}

bool voters_decide(const Control& control) { return control->confirmations.load() != 0; }

bool voters_have_degraded(const Control& control) {
    const uint32_t founded = control->founded_confirmations;
    return voters_decide(control) && (founded == 0 || control->confirmations < founded);
}

void wake_if_no_ack_is_needed(const Control& control) {
    if (control->confirmations.load(std::memory_order_relaxed) == 1) control.bump_acks(true);
}

AckRule raised_for_voters(const Control& control, const AckRule& rule) {
    const uint32_t stored = control->confirmations;
    const uint32_t peers = control->peers;
    const uint32_t needed = replicas_needed(rule, peers);
    if (needed + 1 >= stored || rule.level < AckLevel::durable ||
        needed < replicas_needed(policy_of_node(control).rule, peers))
        return rule;
    return {rule.level, static_cast<uint16_t>(stored - 1), false};
}

bool follows_voters(const Control& control, const CommitPolicy& policy) {
    if (policy.on_timeout != OnTimeout::degrade || !voters_decide(control)) return false;
    const uint32_t peers = control->peers;
    return replicas_needed(policy.rule, peers) <=
           replicas_needed(policy_of_node(control).rule, peers);
}

// A new policy takes the oldest entry. Many timeouts of one rule must not displace another rule.
// If two writers race, the loser reports again.
void report_policy(const Control& control, const CommitPolicy& policy, Instant now) {
    const CommitPolicy own{.rule = failing_rule(control, policy), .timeout = policy.timeout};
    const CommitPolicy node = policy_of_node(control);
    if (!own.rule.waits() ||
        (own.rule == failing_rule(control, node) && own.timeout >= node.timeout))
        return;
    auto& entries = control->connection_rules;
    Reported* entry =
        std::ranges::find(entries, pack(own), [](auto& e) { return e.policy.load(); });
    if (entry == std::end(entries)) {
        entry = std::ranges::min_element(entries, {}, [&](const Reported& e) {
            const bool is_other = unpack_commit_policy(e.policy).rule != own.rule;
            return std::pair(is_other && is_in_force(e, now), e.second.load());
        });
        entry->policy = pack(own);
    }
    if (const int64_t second = Nanos(now.ns) / 1s; entry->second != second) entry->second = second;
}

std::vector<AckRule> connection_rules(const Control& control, Instant now) {
    std::vector<AckRule> rules;
    for (const Reported& entry : control->connection_rules) {
        const AckRule rule = unpack_commit_policy(entry.policy).rule;
        if (is_in_force(entry, now) && std::ranges::count(rules, rule) == 0) rules.push_back(rule);
    }
    return rules;
}

uint8_t needed_by_connections(const Control& control, Instant now) {
    uint32_t needed = 0;
    for (const AckRule& rule : connection_rules(control, now))
        needed = std::max(needed, replicas_needed(rule, control->peers));
    return static_cast<uint8_t>(std::min<uint32_t>(needed, UINT8_MAX));
}

void inherit_connection_rules(const Control& control, Instant now) {
    const auto needed = static_cast<uint16_t>(control->needed_at_primary.exchange(0));
    if (needed == 0) return;
    report_policy(
        control,
        {.rule = {AckLevel::durable, needed, false}, .timeout = policy_of_node(control).timeout},
        now);
}

Nanos shortest_timeout(const Control& control, Instant now) {
    const CommitPolicy node = policy_of_node(control);
    Nanos shortest = failing_rule(control, node).waits() ? node.timeout : Nanos::max();
    for (const Reported& entry : control->connection_rules) {
        if (is_in_force(entry, now))
            shortest = std::min<Nanos>(shortest, unpack_commit_policy(entry.policy).timeout);
    }
    return shortest == Nanos::max() ? CommitPolicy().timeout : shortest;
}

std::vector<AckRule> rules_in_force(const Control& control, Instant now) {
    std::vector<AckRule> rules = connection_rules(control, now);
    const AckRule of_node = failing_rule(control, policy_of_node(control));
    if (of_node.waits()) rules.insert(rules.begin(), of_node);
    return rules;
}

std::string unmet_rule(const Control& control, Instant now) {
    const auto fails = [&](const AckRule& rule) {
        return !control->following.load().meet(rule, control->peers) && !is_waived(control, rule);
    };
    for (const AckRule& rule : rules_in_force(control, now)) {
        if (fails(rule)) return to_string(rule);
    }
    const LagBound bound = unpack_lag_bound(control->max_lag);
    const bool brakes = control->peers != 0 && used_percent(bound, control.at_risk({}, now)) >= 100;
    return brakes && fails(kRuleOfMaxLag) ? "max_lag" : "";
}

void await_confirmations(const Control& control, Nanos patience, Nanos grace) {
    const Instant began = boot_now();
    std::vector<AckRule> rules = rules_in_force(control, began);
    rules.push_back(policy_of_node(control).rule);
    const auto is_owed = [&](const AckRule& rule) {
        const Lsn end = control.captured().position.lsn;
        return rule.waits() && control->following.load().meet(rule, control->peers) &&
               !satisfied(rule, control.acks().all(), control->peers, end);
    };
    for (Instant owed_at = began; boot_now() - began < patience; pause_for(200us)) {
        if (std::ranges::any_of(rules, is_owed)) {
            owed_at = boot_now();
        } else if (control->ack_waiters == 0 || boot_now() - owed_at >= grace) {
            return;
        }
    }
}

bool is_order_needless(const Control& control, ReplicaCounts counts, Instant now) {
    return counts.durable >= control->peers && !first_beyond(control, counts, now);
}

Status order_degrade(const Control& control) {
    const ReplicaCounts following = control->following;
    if (is_order_needless(control, following, boot_now()))
        return refused("enough replicas follow for every ack in use, so nothing needs a degrade");
    if (!control->order.exchange({.counts = following, .given = 1}).given) ++control->degradations;
    control->ack_tick.fetch_add(1);
    futex_wake_all(&control->ack_tick);  // also the commits that wait for the packer
    return ok_status();
}

void release_degrade(const Control& control) {
    control->order.store({});
    control->degraded.store(0);
}

bool is_waived(const Control& control, const AckRule& rule) {
    const DegradeOrder order = control->order;
    return order.given != 0 && !order.counts.meet(rule, control->peers);
}

std::optional<AckRule> waived_rule(const Control& control, Instant now) {
    const DegradeOrder order = control->order;
    if (order.given == 0) return {};
    // A rule that would degrade by itself is not among those in force.
    const AckRule own = policy_of_node(control).rule;
    return own.waits() && is_waived(control, own) ? own : first_beyond(control, order.counts, now);
}

}  // namespace tanist
