#include "tests/sim/sim_authority.h"

#include "tests/sim/world.h"

namespace tanist::sim {

using namespace failover;

int64_t SimAuthority::delay() {
    const Swarm& swarm = world_.swarm();
    const bool slow = world_.now() < slow_until_ && world_.chance().permille(400);
    return world_.chance().between(
        kMs / 10, slow ? 3 * swarm.config.timing.lease.count() / 2 : swarm.authority_delay_ns);
}

// A slow authority carries a request out after its sender gave up, and some requests twice.
void SimAuthority::ask(int node, const Record& expected, const Record& write,
                       const Answered& answered) {
    const int64_t now = world_.now();
    const int64_t give_up = now + world_.swarm().config.timing.lease.count();
    const Link link = links_[node];
    const int64_t arrives = now + delay();
    int64_t returns = arrives + delay();
    if (link == Link::slow) returns = world_.chance().between((returns + give_up) / 2, give_up);
    if ((link == Link::loses_write_answers && write) ||
        (link == Link::loses_half && world_.chance().permille(500)))
        returns = give_up + 1;
    if (now < cut_until_[node] || link == Link::cut)
        return world_.at(std::min(returns, give_up), [=] { answered({}); });
    if (returns > give_up) world_.at(give_up, [=] { answered({}); });
    world_.at(arrives, [=, this] {
        const AuthorityAnswer answer = serve(node, expected, write);
        if (returns <= give_up) world_.at(returns, [=] { answered(answer); });
    });
    if (now < slow_until_ && world_.chance().permille(200)) {
        world_.at(now + delay(), [=, this] { serve(node, expected, write); });
    }
}

AuthorityAnswer SimAuthority::serve(int node, const Record& expected, const Record& write) {
    if (!write) return {true, tells(Lie::reads_old, 200) ? some_old_record() : record()};
    const bool matters =
        !expected || expected->promised != write->promised || expected->policy != write->policy;
    if (tells(Lie::drops_write, matters ? 700 : 20)) return {true, {}};
    if (expected != record() && !tells(Lie::accepts_stale, 700)) return {};
    history_.push_back(parse_authority_record(to_string(*write)).value());
    wrote_at_[node] = world_.now();
    world_.note(node, "authority_written", write->promised.value, write->serial);
    world_.oracle().on_policy_durable(world_.count(), write->policy);
    return {true, {}};
}

bool SimAuthority::has_served_other_than(int node) const {
    const int64_t since = world_.now() - world_.swarm().config.timing.promise.count();
    return std::ranges::any_of(
        wrote_at_, [&](const auto& write) { return write.first != node && write.second > since; });
}

bool SimAuthority::tells(Lie lie, uint64_t permille) {
    if (lie != lie_ || !world_.chance().permille(permille)) return false;
    world_.note(-1, "authority_lies", static_cast<uint64_t>(lie), 0);
    lie_ = Lie::none;
    honest_until_ = world_.now() + 2 * world_.swarm().config.timing.promise.count();
    return true;
}

// Often the last write of a series, because its writer still expects that one.
SimAuthority::Record SimAuthority::some_old_record() {
    if (record() && world_.chance().permille(500)) {
        for (auto old = history_.rbegin(); old != history_.rend(); ++old) {
            if (*old && (*old)->writer != record()->writer) return *old;
        }
    }
    return history_[world_.chance().below(history_.size())];
}

void SimAuthority::fault() {
    Chance& chance = world_.chance();
    const Swarm& swarm = world_.swarm();
    const int64_t promise = swarm.config.timing.promise.count();
    const int64_t until = world_.now() + chance.between(0, 5 * promise);
    if (!swarm.authority_forgets || world_.now() < honest_until_ || chance.permille(500)) {
        const bool slow = chance.permille(300);
        if (slow) slow_until_ = until;
        for (int node = 0; !slow && node < world_.count(); ++node) {
            cut_until_[node] = chance.permille(500) ? until : 0;
        }
        return world_.note(-1, slow ? "authority_slow" : "authority_cut", 0, 0);
    }
    lie_ = static_cast<Lie>(chance.below(swarm.authority_goes_back ? 4 : 3));
    if (lie_ != Lie::none) return;
    const bool restored = swarm.authority_goes_back && chance.permille(800);
    replace_by(restored ? some_old_record() : Record());
}

void SimAuthority::cut_and_restore(int node, int64_t until) {
    cut_until_[node] = until;
    if (world_.swarm().authority_goes_back) {
        world_.at(until, [this, backup = record()] { replace_by(backup); });
    }
}

void SimAuthority::replace_by(Record record) {
    if (world_.now() < honest_until_) return;
    world_.note(-1, record ? "authority_restored" : "authority_emptied", 0, 0);
    history_.push_back(std::move(record));
    lie_ = Lie::none;
    honest_until_ = world_.now() + 2 * world_.swarm().config.timing.promise.count();
}

std::string SimAuthority::damage_link_of(int node) {
    constexpr std::array kNames = {"sound", "cut", "loses_write_answers", "slow", "loses_half"};
    const size_t pick = world_.chance().below(kNames.size());
    links_[node] = static_cast<Link>(pick);
    return kNames[pick];
}

void SimAuthority::heal() {
    cut_until_.clear();
    slow_until_ = 0;
    honest_until_ = INT64_MAX;
    lie_ = Lie::none;
}

}  // namespace tanist::sim
