// The rules at which a primary's commits can fail, and an operator's order to waive some of them
// (`tanist degrade`). Any thread of any process may call.
//
// An order counts on the replicas that followed when it was given. It waives every rule that needs
// more. The engine raises these numbers as replicas catch up, and ends the order when it is
// needless. The order also ends with the role and with the boot.
#pragma once

#include <vector>

#include "replicator/shm/control_block.h"

namespace tanist {

CommitPolicy policy_of_node(const Control& control);  // as the engine has published it
// True: the voters decide how many confirmations are enough, and no committer does.
bool voters_decide(const Control& control);
// A majority shrinks with the members, before the voters know that. Until then commits wait for as
// many replicas as elections assume. A connection that asks for less than its node keeps its rule.
AckRule raised_for_voters(const Control& control, const AckRule& rule);
bool voters_have_degraded(const Control& control);  // true also if an older daemon does not say
// If the voters have degraded to zero, a commit waits only for its LSN, and nothing else wakes it.
void wake_if_no_ack_is_needed(const Control& control);
// True: the voters may lower this policy's number. They know nothing of a higher one.
bool follows_voters(const Control& control, const CommitPolicy& policy);

// A writer with this policy is at work. Its rule is then in force for ten minutes, because nothing
// tells when an application has dropped it.
void report_policy(const Control& control, const CommitPolicy& policy, Instant now);
std::vector<AckRule> connection_rules(const Control& control, Instant now);
// The number of replicas that the strictest rule of a connection needs.
uint8_t needed_by_connections(const Control& control, Instant now);
// Call when a replica has become the primary, and has published its own rule. The former primary's
// number comes into force here, because the applications move to this node.
void inherit_connection_rules(const Control& control, Instant now);
std::vector<AckRule> rules_in_force(const Control& control, Instant now);  // with the node's own
// The shortest timeout of the rules in force. A replica follows if it confirms within this time.
Nanos shortest_timeout(const Control& control, Instant now);
// A rule at which commits fail now, or "max_lag"; "" if there is none.
std::string unmet_rule(const Control& control, Instant now);

// Waits until the captured commits have their confirmations, if enough replicas follow for that.
// Call it before an epoch ends on purpose: no acknowledgement counts afterwards. Requires: writers
// are held. `grace`: how long to wait for committers whose commits may not be captured yet. A
// killed one stays counted, and takes all of that time.
void await_confirmations(const Control& control, Nanos patience, Nanos grace = {});

constexpr AckRule kRuleOfMaxLag{AckLevel::durable, 1, false};

// True if `counts` has all members, and meets every rule. While a member is missing, a connection
// that needs it may still come.
bool is_order_needless(const Control& control, ReplicaCounts counts, Instant now);
// refused: it would be needless.
Status order_degrade(const Control& control);
void release_degrade(const Control& control);  // also one that a timeout has begun
bool is_waived(const Control& control, const AckRule& rule);
// The first rule that the order waives; nothing if there is none.
std::optional<AckRule> waived_rule(const Control& control, Instant now);

}  // namespace tanist
