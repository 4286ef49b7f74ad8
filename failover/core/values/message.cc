#include "failover/core/values/message.h"

#include <algorithm>
#include <array>

#include "replicator/base/choice.h"

namespace tanist::failover {

const char* to_string(RefuseReason reason) {
    constexpr std::array kReasons = {"?",
                                     "not electable",
                                     "a higher or equal epoch is promised",
                                     "the config is newer here",
                                     "a promise to another holder is alive",
                                     "restarted a moment ago",
                                     "its log goes further",
                                     "failover is paused",
                                     "too much would be lost",
                                     "it has no token of that epoch",
                                     "it lost its ballot"};
    return name_in(kReasons, reason);
}

bool is_consistent(const Message& message) {
    if (const auto* m = std::get_if<Renew>(&message))
        return std::max({m->end.epoch, m->committed.epoch, m->policy.id.epoch}) <= m->epoch;
    if (const auto* m = std::get_if<VoteAsk>(&message))
        return m->terms.base.position.epoch <= m->terms.epoch;
    if (const auto* m = std::get_if<PreGrant>(&message)) return m->policy.id.epoch <= m->epoch;
    if (const auto* m = std::get_if<VoteGrant>(&message))
        return m->grant.policy.id.epoch <= m->epoch;
    if (const auto* m = std::get_if<PolicyStore>(&message)) return m->policy.id.epoch <= m->epoch;
    const auto* reply = std::get_if<PromiseAnswer>(&message);
    return reply == nullptr || reply->policy.id.epoch <= reply->promised;
}

}  // namespace tanist::failover
