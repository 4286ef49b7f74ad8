#include "tests/sim/swarm.h"

#include <algorithm>

#include "tests/sim/sim_signer.h"

namespace tanist::sim {
namespace {

using namespace std::chrono_literals;
using namespace failover;

struct Shape {
    int data, witnesses, k;
};
// Odd and even, with and without witnesses; k below and at the majority.
constexpr Shape kShapes[] = {{3, 0, 1}, {3, 0, 1}, {2, 1, 1}, {2, 1, 1}, {3, 0, 2}, {3, 2, 1},
                             {5, 0, 2}, {5, 0, 1}, {4, 1, 2}, {2, 1, 0}, {3, 0, 0}, {2, 0, 1}};

void draw_config(Swarm& swarm, const Shape& shape, Chance& chance) {
    Config& config = swarm.config;
    config.cluster.bytes.fill(0xc1);
    config.group.bytes.fill(0x61);
    config.id = {Epoch(0), 1};
    for (int i = 0; i < shape.data + shape.witnesses; ++i) {
        Member member;
        member.node = key_of(i);
        member.witness = i >= shape.data;
        member.priority = static_cast<uint16_t>(chance.between(50, 150));
        config.members.push_back(member);
    }
    config.sync_k = static_cast<uint8_t>(shape.k);
    swarm.disks_lie = chance.permille(150);
    if (shape.k > 0 && chance.permille(500)) config.on_unavailable = OnUnavailable::degrade;
    if (shape.k > 0 && chance.permille(150)) config.lease_mode = LeaseMode::writes_only;
    if (shape.k == 0 && chance.permille(600)) {
        config.lag_max_on_failover = static_cast<uint64_t>(chance.between(1, 1000));
    }
    if (chance.permille(300)) config.on_app_exit = OnAppExit::release;
    const uint64_t profile = chance.below(10);
    config.timing = timing_of(profile < 6   ? TimingProfile::standard
                              : profile < 9 ? TimingProfile::lan
                                            : TimingProfile::wan);
}

// As manual_voters() of the daemon. Node 0 founds the group.
void make_manual(Swarm& swarm, Chance& chance) {
    Config& config = swarm.config;
    swarm.witnesses = 0;
    config.members.resize(static_cast<size_t>(swarm.data));
    config.sync_k =
        static_cast<uint8_t>(std::min(std::max<int>(config.sync_k, 1), (swarm.data - 1) / 2));
    swarm.disks_lie = false;
    config.lease_mode = LeaseMode::none;
    config.on_unavailable = OnUnavailable::block;
    config.on_app_exit = OnAppExit::keep;
    config.lag_max_on_failover = 0;
    config.timing.round = timing_of(TimingProfile::wan).round;
    swarm.operator_pauses = swarm.lost_ballots = 0;
    swarm.orders = static_cast<uint32_t>(chance.between(5, 30));
}

void draw_faults(Swarm& swarm, Chance& chance) {
    swarm.fault_every_ns = chance.between(200, 5000) * kMs;
    for (uint32_t* weight : {&swarm.partitions, &swarm.one_way, &swarm.crashes, &swarm.reboots,
                             &swarm.pauses, &swarm.slow_disks, &swarm.hung_disks,
                             &swarm.switchovers, &swarm.drifts, &swarm.restarts_of_others}) {
        if (chance.permille(600)) *weight = static_cast<uint32_t>(chance.between(1, 10));
    }
    for (uint32_t* weight :
         {&swarm.app_exits, &swarm.operator_pauses, &swarm.lost_ballots, &swarm.orders}) {
        if (chance.permille(200)) *weight = static_cast<uint32_t>(chance.between(1, 3));
    }
}

// The last witness becomes an authority.
void draw_authority(Swarm& swarm, Chance& chance) {
    --swarm.witnesses;
    swarm.config.members.back().node = authority_key("sim");
    swarm.authority_delay_ns = swarm.config.timing.lease.count() / chance.between(12, 200);
    swarm.authority_faults = static_cast<uint32_t>(chance.between(0, 20));
    swarm.authority_forgets = chance.permille(700);
    swarm.authority_goes_back = swarm.authority_forgets && chance.permille(600);
    if (swarm.authority_forgets) swarm.lost_ballots = 0;
    // The faulty authority is the minority, so the other voters must be heard.
    if (swarm.authority_forgets && swarm.only_minorities) swarm.loss_permille = 0;
}

}  // namespace

Swarm draw_swarm(uint64_t seed) {
    Chance chance(seed ^ 0x5eed);
    Swarm swarm;
    const Shape shape = kShapes[chance.below(std::size(kShapes))];
    swarm.data = shape.data;
    swarm.witnesses = shape.witnesses;
    draw_config(swarm, shape, chance);
    const bool wan = swarm.config.timing.lease > 5s;
    swarm.delay_min_ns = chance.between(50, wan ? 40'000 : 1'000) * 1000;
    swarm.delay_spread_ns = chance.between(10, wan ? 60'000 : 4'000) * 1000;
    if (chance.permille(500)) swarm.loss_permille = static_cast<uint64_t>(chance.between(1, 300));
    if (chance.permille(500)) swarm.repeat_permille = static_cast<uint64_t>(chance.between(1, 500));
    if (chance.permille(500)) swarm.late_permille = static_cast<uint64_t>(chance.between(1, 100));
    swarm.sync_min_ns = chance.between(50, 2'000) * 1000;
    swarm.sync_spread_ns = chance.between(50, 8'000) * 1000;
    swarm.write_every_ns = chance.between(20, 400) * kMs;
    const int64_t bound = swarm.config.timing.drift_permille * 1000;
    swarm.drift_ppm = chance.permille(700) ? chance.between(0, bound) : bound;
    draw_faults(swarm, chance);
    if (chance.permille(80)) {
        swarm.beyond_bound = true;
        swarm.drift_ppm = 400'000;
        swarm.vm_pauses = 5;
    }
    if (chance.permille(80)) {
        swarm.only_minorities = true;
        swarm.loss_permille = std::min<uint64_t>(swarm.loss_permille, 20);
        swarm.late_permille = 0;
    }
    swarm.seconds = chance.between(20, 60);
    if (wan) swarm.seconds *= 3;
    if (chance.permille(250)) make_manual(swarm, chance);
    if (chance.permille(300)) (chance.permille(500) ? swarm.forces : swarm.clones) = 3;
    if (swarm.witnesses > 0 && chance.permille(500)) draw_authority(swarm, chance);
    return swarm;
}

std::string describe(const Swarm& swarm) {
    const Config& config = swarm.config;
    std::string text = std::to_string(swarm.data) + "+" + std::to_string(swarm.witnesses) +
                       " k=" + std::to_string(config.sync_k);
    if (swarm.disks_lie) text += " disks_lie";
    text += config.on_unavailable == OnUnavailable::degrade ? " degrade" : " block";
    if (config.lease_mode == LeaseMode::writes_only) text += " writes_only";
    if (config.lag_max_on_failover > 0) text += " lossy";
    text += " lease=" + std::to_string(config.timing.lease / 1ms) + "ms";
    text += " loss=" + std::to_string(swarm.loss_permille);
    text += " drift=" + std::to_string(swarm.drift_ppm);
    if (config.manual()) text += " manual";
    if (swarm.forces > 0) text += " forces";
    if (swarm.clones > 0) text += " clones";
    if (config.authority()) text += " authority";
    if (swarm.authority_forgets) text += swarm.authority_goes_back ? " goes_back" : " forgets";
    if (swarm.beyond_bound) text += " beyond_bound";
    if (swarm.only_minorities) text += " only_minorities";
    return text + " seconds=" + std::to_string(swarm.seconds);
}

}  // namespace tanist::sim
