// The names of the election messages, as docs/failover.md has them.
#pragma once

#include <array>

#include "failover/core/values/message.h"

namespace tanist::failover {

inline const char* name_of(const Message& message) {
    static constexpr std::array<const char*, std::variant_size_v<Message>> kNames = {
        "renew",       "renew_ack",    "vote_ask",     "pre_grant",     "vote_grant",
        "refuse",      "announce",     "policy_store", "policy_stored", "release",
        "promise_ask", "promise_told", "end_ask",      "end_told"};
    return kNames[message.index()];
}

}  // namespace tanist::failover
