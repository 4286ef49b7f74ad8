// What one seed's world is like: its shape, settings, network, disks, clocks and faults are all
// drawn from the seed, so that no single setting hides a fault (swarm testing).
#pragma once

#include <string>

#include "failover/core/node_context.h"
#include "failover/core/values/config.h"

namespace tanist::sim {

constexpr int64_t kMs = 1'000'000;
constexpr int64_t kSecond = 1'000 * kMs;

inline int number_of(const NodeKey& key) { return key.bytes[0] - 1; }

using failover::Dice;

// Random choices with the bounds in one place.
class Chance {
  public:
    explicit Chance(uint64_t seed) : dice_(seed) {}
    uint64_t raw() { return dice_.next(); }
    uint64_t below(uint64_t bound) { return bound == 0 ? 0 : dice_.next() % bound; }
    int64_t between(int64_t from, int64_t to) {
        return from + static_cast<int64_t>(below(static_cast<uint64_t>(to - from + 1)));
    }
    bool permille(uint64_t p) { return below(1000) < p; }

  private:
    Dice dice_;
};

struct Swarm {
    int data = 3;
    int witnesses = 0;
    failover::Config config;
    // Network.
    int64_t delay_min_ns = 0;
    int64_t delay_spread_ns = 0;
    uint64_t loss_permille = 0;
    uint64_t repeat_permille = 0;
    uint64_t late_permille = 0;  // a message that comes very late
    // Disk.
    int64_t sync_min_ns = 0;
    int64_t sync_spread_ns = 0;
    bool disks_lie = false;  // replicas acknowledge records that a reboot can still take
    // Clients.
    int64_t write_every_ns = 0;
    // Faults: the mean time between two, and the weight of each kind.
    int64_t fault_every_ns = 0;
    uint32_t partitions = 0, one_way = 0, crashes = 0, reboots = 0, pauses = 0, vm_pauses = 0,
             slow_disks = 0, hung_disks = 0, switchovers = 0, app_exits = 0, operator_pauses = 0,
             lost_ballots = 0, drifts = 0, orders = 0, restarts_of_others = 0, forces = 0,
             clones = 0;
    // Clocks run at most this much fast or slow.
    int64_t drift_ppm = 0;
    bool beyond_bound = false;     // more than the settings allow: LEASE may fail, FENCED must not
    bool only_minorities = false;  // V2: the primary always keeps a majority
    // The authority, if the config has one: the longest way there or back, and its faults.
    int64_t authority_delay_ns = 0;
    uint32_t authority_faults = 0;
    bool authority_forgets = false;    // it is emptied, reads an old record, or drops a write
    bool authority_goes_back = false;  // it is also restored, or accepts a stale write
    int64_t seconds = 0;               // with faults; then everything heals

    // Only the authority knows of commits that no replica confirmed (docs/decisions/0017).
    bool may_forget_commits() const {
        return authority_goes_back &&
               (config.sync_k == 0 || config.on_unavailable == failover::OnUnavailable::degrade);
    }
};

Swarm draw_swarm(uint64_t seed);
std::string describe(const Swarm& swarm);

}  // namespace tanist::sim
