// The durability policy in force: how many acknowledgements a commit needs, and whether automatic
// failover is paused. A majority stores each change under the current epoch. Weaker: stored first,
// then used. Stronger: used first, proved by a commit, then stored.
//
// Every epoch starts with the config's k, or with the stored k if that is larger. A smaller stored
// k binds elections only.
#pragma once

#include "failover/core/values/config.h"

namespace tanist::failover {

// Bits of PolicyId::step. With both, the leader of this epoch may make a list of voters. To a voter
// that is only a higher step, so earlier versions and an authority keep it, too. Steps must grow,
// so a withdrawal clears only the lowest bit.
constexpr uint32_t kAnnouncesList = 1u << 31 | 1u;

struct PolicyId {
    Epoch epoch;
    uint32_t step = 0;
    auto operator<=>(const PolicyId&) const = default;
    bool announces_list() const { return (step & kAnnouncesList) == kAnnouncesList; }
};

struct Policy {
    PolicyId id;
    uint8_t k = 0;
    AckLevel level = AckLevel::durable;
    bool paused = false;  // only the last leader is elected without an operator
    bool operator==(const Policy&) const = default;
};

// The config's own policy. Its id is zero, so it is older than every stored policy.
inline Policy configured_policy(const Config& config) {
    return {PolicyId{}, config.sync_k, AckLevel::durable, false};
}

}  // namespace tanist::failover
