#include "tests/sim/world.h"

#include <algorithm>

#include "failover/core/values/mutation.h"

namespace tanist::sim {

using namespace failover;

constexpr uint64_t kEventsMax = 5'000'000;  // a run has about 5,000

World::World(uint64_t seed, Swarm swarm, size_t trace_kept)
    : seed_(seed),
      swarm_(std::move(swarm)),
      chance_(seed),
      oracle_(swarm_),
      loss_permille_(swarm_.loss_permille),
      repeat_permille_(swarm_.repeat_permille),
      late_permille_(swarm_.late_permille),
      trace_kept_(trace_kept) {
    const int count = swarm_.data + swarm_.witnesses;
    blocked_.assign(static_cast<size_t>(count), std::vector<bool>(static_cast<size_t>(count)));
    for (int i = 0; i < count; ++i) {
        nodes_.push_back(std::make_unique<SimNode>(*this, i));
        nodes_.back()->clock() = SimClock(chance_.between(kSecond, 1000 * kSecond),
                                          chance_.between(-swarm_.drift_ppm, swarm_.drift_ppm), 0);
    }
}

// ---- time

void World::at(int64_t when, std::function<void()> what) {
    uint32_t slot;
    if (free_slots_.empty()) {
        slot = static_cast<uint32_t>(slots_.size());
        slots_.push_back(std::move(what));
    } else {
        slot = free_slots_.back();
        free_slots_.pop_back();
        slots_[slot] = std::move(what);
    }
    queue_.push({when, ++seq_, -1, slot});
}

void World::tick_at(int64_t when, int node) { queue_.push({when, ++seq_, node, 0}); }

void World::dispatch(const Event& event) {
    if (event.node >= 0) {
        SimNode& node = *nodes_[static_cast<size_t>(event.node)];
        if (node.tick_at_ == event.when) node.tick();
        return;
    }
    const std::function<void()> what = std::move(slots_[event.slot]);
    free_slots_.push_back(event.slot);
    what();
}

void World::step_until(int64_t end) {
    while (!queue_.empty() && queue_.top().when <= end && !oracle_.breach()) {
        const Event event = queue_.top();
        queue_.pop();
        now_ = event.when;
        if (++events_ == kEventsMax) oracle_.fail("V4 ComesToRest", "messages multiply");
        dispatch(event);
        const auto is_open = [](const auto& node) { return node->gate().state == GateState::open; };
        if (std::ranges::count_if(nodes_, is_open) > 1) oracle_.check_gates(facts());
    }
    now_ = std::max(now_, end);
}

void World::note(int node, const char* what, uint64_t a, uint64_t b) {
    uint64_t h = hash_ ^ static_cast<uint64_t>(now_) ^ (static_cast<uint64_t>(node + 1) << 56);
    h = (h ^ a) * 0x9e3779b97f4a7c15u;
    h = (h ^ b ^ (h >> 31)) * 0xbf58476d1ce4e5b9u;
    for (const char* c = what; *c != 0; ++c) h = (h ^ static_cast<uint8_t>(*c)) * 0x100000001b3u;
    hash_ = h;
    if (trace_kept_ == 0) return;
    if (trace_.size() >= 2 * trace_kept_) {
        trace_.erase(trace_.begin(), trace_.begin() + static_cast<long>(trace_kept_));
    }
    char line[256];
    std::snprintf(line, sizeof line, "%10.4f s  n%d  %s %llu %llu", static_cast<double>(now_) / 1e9,
                  node, what, static_cast<unsigned long long>(a),
                  static_cast<unsigned long long>(b));
    trace_.emplace_back(line);
}

std::vector<NodeFacts> World::facts() const {
    std::vector<NodeFacts> all;
    all.reserve(nodes_.size());
    for (const auto& node : nodes_) {
        NodeFacts facts;
        facts.number = node->number();
        facts.up = node->up();
        facts.frozen = node->vm_paused_;
        facts.local = node->clock().at(now_);
        facts.log = node->is_witness() ? nullptr : &node->log();
        facts.gate = node->gate();
        facts.guard = swarm_.config.timing.guard;
        all.push_back(facts);
    }
    return all;
}

// ---- network

void World::send(int from, int to, SimMessage message) {
    if (to < 0 || to >= count()) return;
    const int copies = chance_.permille(repeat_permille_) ? 2 : 1;
    auto shared = std::make_shared<const SimMessage>(std::move(message));
    for (int i = 0; i < copies; ++i) {
        if (chance_.permille(loss_permille_)) continue;
        if (blocked_[static_cast<size_t>(from)][static_cast<size_t>(to)]) continue;
        int64_t delay =
            swarm_.delay_min_ns +
            static_cast<int64_t>(chance_.below(static_cast<uint64_t>(swarm_.delay_spread_ns + 1)));
        if (chance_.permille(late_permille_)) delay += chance_.between(0, 3 * kSecond);
        at(now_ + delay, [this, from, to, shared] {
            SimNode& node = *nodes_[static_cast<size_t>(to)];
            if (node.paused()) {
                node.held_.emplace_back(from, shared);
            } else {
                node.deliver(from, *shared);
            }
        });
    }
}

int64_t World::sync_time(const SimNode& node) {
    int64_t time = chance_.between(swarm_.sync_min_ns, swarm_.sync_min_ns + swarm_.sync_spread_ns);
    if (now_ < node.slow_until) time += chance_.between(50 * kMs, 500 * kMs);
    if (now_ < node.hang_until) time += node.hang_until - now_;
    return time;
}

// ---- clients

void World::clients() {
    if (oracle_.breach() || quiet_) return;
    for (auto& node : nodes_) {
        if (node->passes_gate()) node->client_write(next_value());
    }
    const auto spread = static_cast<uint64_t>(2 * swarm_.write_every_ns);
    at(now_ + kMs + static_cast<int64_t>(chance_.below(spread)), [this] { clients(); });
}

// ---- the whole run

Outcome World::run() {
    for (auto& node : nodes_) {
        SimNode* one = node.get();
        at(chance_.between(0, 500 * kMs), [one] { one->start(); });
    }
    at(kSecond, [this] { clients(); });
    at(3 * kSecond, [this] { plan_fault(); });
    canaries();
    step_until(10 * kSecond);
    const size_t tokens = oracle_.tokens();
    // With writes_only, three lost heartbeats in a row are meant to begin an election.
    if (swarm_.loss_permille > 0 && swarm_.config.lease_mode == LeaseMode::writes_only)
        kept_majority_ = false;
    // A leader with a slow clock turns to the authority after a fast one has waited a promise
    // there.
    if (swarm_.beyond_bound && swarm_.config.authority()) kept_majority_ = false;
    step_until(swarm_.seconds * kSecond);
    if (swarm_.only_minorities && kept_majority_ && tokens > 0 && oracle_.tokens() != tokens) {
        oracle_.fail("V2 NoNeedlessFailover", "a primary with a majority was replaced");
    }
    if (!oracle_.breach()) heal();
    outcome_.breach = oracle_.breach();
    outcome_.trace_hash = hash_;
    outcome_.events = events_;
    outcome_.virtual_ns = now_;
    outcome_.tokens = oracle_.tokens();
    outcome_.client_acks = oracle_.client_acks();
    outcome_.lease_overlaps = oracle_.lease_overlaps();
    outcome_.faults = faults_;
    outcome_.discarded = oracle_.discarded();
    const size_t from = trace_.size() > trace_kept_ ? trace_.size() - trace_kept_ : 0;
    outcome_.last.assign(trace_.begin() + static_cast<long>(from), trace_.end());
    return outcome_;
}

// A small write now and then shows that the disk of an idle log still works.
void World::canaries() {
    for (auto& node : nodes_) {
        if (!node->usable() || now_ < node->hang_until) continue;
        node->progress_ = node->clock().at(now_);
        node->step(event::Progress{});
    }
    at(now_ + swarm_.config.timing.lease.count() / 4, [this] { canaries(); });
}

// V1: everything heals; within ten promises there is one open primary, it commits, and all have
// the same log. Where no quorum is possible any more (all that is left is suspect), none was taken.
void World::heal() {
    healing_ = true;
    note(-1, "heal", 0, 0);
    heal_network();
    authority_.heal();
    loss_permille_ = repeat_permille_ = late_permille_ = 0;
    for (auto& node : nodes_) {
        node->slow_until = node->hang_until = 0;
        node->resume();
        if (!node->up()) node->start();
    }
    // A paused cluster elects nobody by itself: an operator resumes it, or names a primary.
    const int64_t promise = swarm_.config.timing.promise.count();
    // Each voter that a forced promotion left out comes back with an election.
    const auto elections =
        static_cast<int64_t>(1 + swarm_.config.members.size() - newest_.members.size());
    // After its boot a node waits longer for an authority (rule 6).
    const int64_t copy_wait = swarm_.config.authority() ? swarm_.data * 7 * kSecond : 0;
    const int64_t end = now_ + elections * (10 * promise + 5 * kSecond) + copy_wait;
    const uint64_t acks = oracle_.client_acks();
    while (now_ < end && !oracle_.breach()) {
        step_until(std::min(end, now_ + promise / 2));
        if (converged()) break;
        // Clients go on until the healed cluster has served one; then the logs may come to rest.
        const SimNode* one = primary();  // a deposed one may have served that client
        quiet_ = oracle_.client_acks() > acks &&
                 (one == nullptr || one->log().end().position.epoch == one->gate().epoch);
        resume_cluster();
    }
    // A daemon's heartbeats repeat the watermark. The model sends it once, and that may be refused.
    if (!oracle_.breach() && !converged() && primary() != nullptr) {
        primary()->ship_all();
        step_until(now_ + swarm_.delay_min_ns + swarm_.delay_spread_ns);
    }
    if (!oracle_.breach()) check_convergence();
    if (oracle_.breach() || !converged()) return;
    has_survivor() && chance_.permille(400) ? check_survivor() : check_lasting_faults();
}

bool World::has_survivor() const {
    const bool degrades = newest_.sync_k > 0 && newest_.on_unavailable == OnUnavailable::degrade;
    return newest_.authority() && count() == 2 && degrades && !swarm_.beyond_bound;
}

// V3: one of two nodes dies for good. The other commits by the authority's vote, also after it was
// stopped for a while, and after the authority was slow.
void World::check_survivor() {
    step_until(now_ + 15 * kSecond);  // the leader corrects the record
    const int64_t promise = newest_.timing.promise.count();
    any_node()->crash(true);
    quiet_ = false;
    clients();
    step_until(now_ + chance_.between(0, 3 * promise));
    chance_.permille(500) ? pause_one(false) : authority_.fault();
    step_until(now_ + 10 * promise + 15 * kSecond);
    const uint64_t acks = oracle_.client_acks();
    step_until(now_ + 2 * kSecond);
    if (oracle_.client_acks() > acks) return;
    oracle_.fail("V3 SurvivorWrites", nodes_[0]->describe() + "; " + nodes_[1]->describe());
}

void World::resume_cluster() {
    if (swarm_.config.manual()) {
        const bool asks = longest_log()->core()->view().candidate != CandidatePhase::idle;
        if (primary() == nullptr && !asks) order_promotion(VoteKind::ordered, longest_log());
        return;
    }
    bool paused = false;
    for (auto& node : nodes_) {
        paused = paused || (node->up() && node->core()->view().policy.paused);
    }
    if (!paused) return;
    if (primary() != nullptr) {
        primary()->step(event::Pause{false});
    } else {
        // As the daemon does: where nobody waited for replicas, a promotion accepts what it lacks.
        const bool gives_up = newest_.sync_k == 0;
        order_promotion(gives_up ? VoteKind::accept_loss : VoteKind::ordered, longest_log());
    }
}

bool World::converged() {
    SimNode* one = primary();
    if (one == nullptr || !one->passes_gate()) return false;
    if (one->core()->view().policy.paused || !quiet_ ||
        newest_.members.size() < swarm_.config.members.size())
        return false;
    for (auto& node : nodes_) {
        if (node->is_witness()) continue;
        if (node->log().end() != one->log().end()) return false;
        if (node->applied() != one->log().end().position.lsn) return false;
    }
    return one->core()->leader().committed().lsn == one->log().end().position.lsn;
}

// Is there a node that could be elected: not suspect, and with a quorum of voters whose hard states
// are known and whose logs do not go further than its own?
bool World::quorum_possible() {
    uint8_t k = newest_.sync_k;
    PolicyId newest;
    for (auto& node : nodes_) {
        const HardState& hard_state = node->core()->voter().hard_state();
        if (hard_state.policy.id <= newest || node->disk().config != newest_) continue;
        newest = hard_state.policy.id;
        k = std::min(hard_state.policy.k, newest_.sync_k);
    }
    if (const auto& record = authority_.record(); record && record->policy.id > newest) {
        k = std::min(record->policy.k, newest_.sync_k);
    }
    const bool lossy = swarm_.config.lag_max_on_failover > 0;
    for (auto& candidate_rank : nodes_) {
        if (!candidate_rank->core()->voter().electable() ||
            candidate_rank->disk().config != newest_)
            continue;
        std::vector<NodeKey> all, data;
        for (auto& node : nodes_) {
            const HardState& hard_state = node->core()->voter().hard_state();
            const Position end = candidate_rank->log().end().position;
            const bool further = node->log().end().position > end || hard_state.commit_hint > end;
            if (hard_state.lost || further) continue;
            all.push_back(key_of(node->number()));
            if (!hard_state.suspect && !node->is_witness()) data.push_back(key_of(node->number()));
        }
        const std::optional<AuthorityView> authority = candidate_rank->core()->view().authority;
        if (authority && authority->would_elect) all.push_back(newest_.authority()->node);
        const bool enough = lossy || meets_every_ack_set(newest_, data, k);
        if (is_majority(newest_, all) && enough) return true;
    }
    return false;
}

void World::check_convergence() {
    if (converged()) {
        for (auto& node : nodes_) {
            if (!node->is_witness()) return oracle_.check_end(primary()->log());
        }
    }
    if (!quorum_possible()) {
        outcome_.blocked_rightly = true;
        return;
    }
    std::string state;
    for (auto& node : nodes_) state += "\n    " + node->describe();
    oracle_.fail("V1 Converges",
                 "healed long ago and still not one primary with equal logs" + state);
}

Outcome run_world(const RunOptions& options) {
    Swarm swarm = options.swarm ? *options.swarm : draw_swarm(options.seed);
    if (options.vm_pauses) swarm.vm_pauses = 10;
    World world(options.seed, std::move(swarm), options.trace_kept);
    return world.run();
}

}  // namespace tanist::sim
