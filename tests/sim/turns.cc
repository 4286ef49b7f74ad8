#include "tests/sim/turns.h"

#include <bitset>

#include "failover/core/list_change.h"

namespace tanist::sim {

using namespace failover;

namespace {

constexpr int kSeats = 6;
constexpr int kTurns = 30;
constexpr int kTicksOfTurn = 6;
using Seats = std::bitset<kSeats>;

struct Seat {
    explicit Seat(int n) : number(n), signer(n) {}
    int number;
    SimSigner signer;
    std::unique_ptr<Node> node;
    SimLog log;
    ConfigId own;  // as in Elections
    const Config& list() const { return node->config(); }
    Lsn end() const { return log.end().position.lsn; }
    LogState log_state() const { return {log.end(), end(), end(), {}}; }
};

class Turns {
  public:
    explicit Turns(const RunOptions& options);
    Outcome run();

  private:
    void restart(Seat& seat, const Config& list);
    void step(Seat& seat, const Event& event);
    void perform(Seat& seat, Actions actions);
    void begin_epoch(Seat& seat, const Token& token);
    void turn(Seat& seat);
    void ship(Seat& leader);
    void commit(Seat& leader);
    Config draw_change(const Seat& leader);
    bool has_copies(const Seat& leader, const Config& next) const;
    void change(Seat& leader);
    bool needs_operator() const;
    Seats some(uint64_t permille);
    void note(const Seat& seat, const char* what);
    void fail(const char* rule) { outcome_.breach = outcome_.breach.value_or(rule); }

    Chance chance_;
    const bool traces_;
    // Without the rule for earlier versions, the announcements alone must be enough.
    const bool owns_every_list_;
    const uint64_t reach_permille_ = 600 + chance_.below(350);
    const uint64_t lists_permille_ = 400 + chance_.below(600);
    uint64_t records_permille_ = 500 + chance_.below(500);
    Seats witnesses_;
    std::deque<Seat> seats_;
    std::deque<std::pair<Seat*, Event>> events_;
    Instant now_{kSecond};
    const Seat* in_turn_ = nullptr;
    Seats reached_;  // by the node in turn
    Seats shipped_;  // those that have its log
    bool healed_ = false;
    bool has_changed_ = false;
    std::pair<Epoch, int> last_open_;
    LogPoint acknowledged_;  // the newest commit; its chain covers the others
    Outcome outcome_;
};

Turns::Turns(const RunOptions& options)
    : chance_(options.seed),
      traces_(options.trace_kept > 0),
      owns_every_list_(options.seed % 2 == 0) {
    Config list;
    list.id = {Epoch(0), 1};
    list.timing = timing_of(TimingProfile::standard);
    list.timing.degrade_after = list.timing.heartbeat;
    if (chance_.permille(400)) witnesses_ = some(400) << 2;
    for (int n = 0, voters = 3 + static_cast<int>(chance_.below(3)); n < voters; ++n)
        list.members.push_back({.node = key_of(n), .witness = witnesses_[n]});
    list.sync_k = std::min(static_cast<uint8_t>(chance_.below(3)), k_max(list));
    if (list.sync_k > 0 && chance_.permille(400)) list.on_unavailable = OnUnavailable::degrade;
    if (list.sync_k == 0 && chance_.permille(800)) {
        list.lag_max_on_failover = 1000;
        records_permille_ = chance_.below(200);  // a lagging replica elects either leader
    }
    for (int n = 0; n < kSeats; ++n) restart(seats_.emplace_back(n), list);
    seats_[0].own = list.id;
}

Seats Turns::some(uint64_t permille) {
    Seats drawn;
    for (int n = 0; n < kSeats; ++n) drawn[n] = healed_ || chance_.permille(permille);
    return drawn;
}

void Turns::note(const Seat& seat, const char* what) {
    const Config& list = seat.list();
    outcome_.trace_hash = outcome_.trace_hash * 31 + outcome_.events;
    if (!traces_) return;
    std::string voters, reached;
    for (int n = 0; n < kSeats; ++n) {
        if (list.votes(key_of(n))) voters += (witnesses_[n] ? " w" : " n") + std::to_string(n);
        if (reached_[n]) reached += " " + std::to_string(n);
    }
    outcome_.last.push_back("n" + std::to_string(seat.number) + " " + what + ": log " +
                            to_string(seat.log.end().position) + ", list " +
                            std::to_string(list.id.epoch.value) + "." +
                            std::to_string(list.id.version) + voters + ", k " +
                            std::to_string(seat.node->view().policy.k) + " of " +
                            std::to_string(list.sync_k) + ", in reach" + reached);
}

// ---- the adapter

void Turns::restart(Seat& seat, const Config& list) {
    NodeStart start{list, {}, seat.log_state(), chance_.raw()};
    if (seat.node) {
        const Voter& voter = seat.node->voter();
        start.voter = {voter.hard_state(),
                       HardStateCondition::good,
                       {},
                       voter.token(),
                       voter.promise().value_or(Promise{})};
    }
    Actions first;
    seat.node = std::make_unique<Node>(start, seat.signer, now_, first);
    perform(seat, std::move(first));
    step(seat, event::MayStand{false});
}

void Turns::step(Seat& seat, const Event& event) {
    for (events_.emplace_back(&seat, event); !events_.empty(); events_.pop_front()) {
        const auto& [to, next] = events_.front();
        ++outcome_.events;
        perform(*to, to->node->step(next, now_));
    }
}

void Turns::perform(Seat& seat, Actions actions) {
    for (Action& action : actions) {
        if (auto* send = std::get_if<action::Send>(&action)) {
            Seat& to = seats_[number_of(send->to)];
            if (&seat == in_turn_ ? reached_[to.number] : &to == in_turn_ && reached_[seat.number])
                events_.emplace_back(
                    &to, event::Received{key_of(seat.number), std::move(send->message)});
        } else if (const auto* persist = std::get_if<action::Persist>(&action)) {
            events_.emplace_back(&seat, event::Persisted{persist->hard_state.serial});
        } else if (const auto* begin = std::get_if<action::BeginEpoch>(&action)) {
            begin_epoch(seat, begin->token);
        } else if (std::holds_alternative<action::Follow>(action)) {
            seat.own = {};
        }
        if (std::holds_alternative<action::BeginEpoch>(action) ||
            std::holds_alternative<action::AppendBarrier>(action)) {
            seat.log.append(seat.log.make(seat.node->leader().epoch(), 0));
            events_.emplace_back(&seat, event::LogMoved{seat.log_state()});
            events_.emplace_back(&seat, event::BarrierAppended{seat.log.end()});
        }
    }
}

void Turns::begin_epoch(Seat& seat, const Token& token) {
    ++outcome_.tokens;
    note(seat, "is elected");
    if (!may_lose(token.terms.kind) && seat.log.at(acknowledged_.position.lsn) != acknowledged_)
        fail("M2 NoLoss");
}

void Turns::ship(Seat& leader) {
    const Epoch epoch = leader.node->leader().epoch();
    for (Seat& to : seats_) {
        const bool takes = &to != &leader && shipped_[to.number] && !witnesses_[to.number] &&
                           to.node->admit(epoch, key_of(leader.number)) == Voter::Admission::take;
        if (!takes || to.log.end() == leader.log.end()) continue;
        to.log = leader.log;
        step(to, event::LogMoved{to.log_state()});
        step(leader, event::Acknowledged{key_of(to.number), epoch, to.end(), to.end()});
    }
}

// ---- a turn

void Turns::turn(Seat& seat) {
    const Timing timing = seat.list().timing;
    now_ = now_ + 2 * timing.promise;
    reached_.reset();
    for (Seat& other : seats_) step(other, event::Progress{});
    const Seats reached = some(reach_permille_), listed = reached & some(lists_permille_);
    for (Seat& to : seats_) {
        const bool is_handed = listed[to.number] && seat.list().votes(key_of(to.number));
        if (is_handed && to.list().id < seat.list().id) restart(to, seat.list());
    }
    in_turn_ = &seat;
    reached_ = reached;
    shipped_ = reached & some(records_permille_);
    step(seat, event::MayStand{true});
    const Leader& leader = seat.node->leader();
    for (int tick = 0; tick < kTicksOfTurn; ++tick) {
        now_ = now_ + timing.heartbeat;
        step(seat, event::Tick{});
        ship(seat);
        if (leader.phase() == LeaderPhase::open) break;
    }
    step(seat, event::MayStand{false});
    commit(seat);
    if (chance_.permille(200)) reached_ = some(reach_permille_);
    if (healed_ ? !has_changed_ || leader.may_have_rival() : chance_.permille(800)) change(seat);
}

void Turns::commit(Seat& leader) {
    const Gate gate = leader.node->leader().gate();
    if (gate.state != GateState::open) return;
    const std::pair open(gate.epoch, leader.number);
    if (open != last_open_ && gate.epoch <= last_open_.first) fail("M1 OnePrimary");
    last_open_ = open;
    leader.log.append(leader.log.make(gate.epoch, 1));
    const LogPoint written = leader.log.end();
    step(leader, event::LogMoved{leader.log_state()});
    shipped_ &= some(records_permille_);
    ship(leader);
    if (leader.node->leader().committed() < written.position) return;
    acknowledged_ = written;
    ++outcome_.client_acks;
    note(leader, "commits");
}

Config Turns::draw_change(const Seat& leader) {
    Config wanted = leader.list();
    const int n = static_cast<int>(chance_.below(kSeats));
    if (n == leader.number) {
        wanted.sync_k = static_cast<uint8_t>(1 + chance_.below(2));
    } else if (!std::erase_if(wanted.members,
                              [&](const Member& m) { return m.node == key_of(n); })) {
        wanted.members.push_back({.node = key_of(n), .witness = witnesses_[n]});
        std::ranges::sort(wanted.members, {}, &Member::node);
    }
    return wanted;
}

// The daemon waits for all present members, and so for these k at least.
bool Turns::has_copies(const Seat& leader, const Config& next) const {
    const auto has_log = [&](const Member& member) {
        return seats_[number_of(member.node)].log.end() == leader.log.end();
    };
    return std::ranges::count_if(next.members, has_log) > next.sync_k;
}

void Turns::change(Seat& leader) {
    const Config present = leader.list(), wanted = draw_change(leader);
    const NodeView view = leader.node->view();
    const bool adds = wanted.members.size() > present.members.size();
    if (!check(wanted) || !may_change_list(view, present, adds, now_)) return;
    const Config next =
        step_towards(wanted, view, present, owns_every_list_ ? present.id : leader.own);
    if (needs_copies(present, next) && !has_copies(leader, next)) return;
    uint64_t attempt = outcome_.events;
    step(leader, event::AnnounceList{view.token->epoch(), attempt});
    while (!healed_ && chance_.permille(250)) {
        if (chance_.permille(500)) reached_ = some(reach_permille_ / 2);
        step(leader, event::WithdrawList{});
        note(leader, "withdraws");
        if (chance_.permille(300)) return;
        if (chance_.permille(500)) reached_ = some(reach_permille_);
        step(leader, event::AnnounceList{view.token->epoch(), ++attempt});
    }
    if (leader.node->view().announced != attempt || (!healed_ && chance_.permille(50))) return;
    restart(leader, next);
    leader.own = next.id;
    has_changed_ = has_changed_ || (healed_ && next.members != present.members);
    note(leader, "makes a list");
}

// True if a witness has heard of a record that only a removed node has.
bool Turns::needs_operator() const {
    const auto list_id = [](const Seat& seat) { return seat.list().id; };
    Position heard, longest;
    for (const NodeKey& voter : std::ranges::max_element(seats_, {}, list_id)->list().voters()) {
        const Seat& seat = seats_[number_of(voter)];
        heard = std::max(heard, seat.node->view().watermark);
        longest = std::max(longest, seat.log.end().position);
    }
    return heard > longest;
}

Outcome Turns::run() {
    const uint64_t candidates = 2 + chance_.below(kSeats - 1);
    for (int i = 0; i < kTurns && !outcome_.breach; ++i) turn(seats_[chance_.below(candidates)]);
    healed_ = true;
    for (int i = 0, n = 0; !outcome_.breach; ++i) {
        const uint64_t acks = has_changed_ ? outcome_.client_acks : UINT64_MAX;
        turn(seats_[n]);
        if (outcome_.client_acks > acks) break;
        if (chance_.permille(200)) n = (n + 1) % kSeats;
        if (i < 30 * kTurns) continue;
        outcome_.blocked_rightly = needs_operator();
        if (outcome_.blocked_rightly) break;
        fail("M3 ChangesEnd");
    }
    if (outcome_.breach) {
        for (const Seat& seat : seats_) note(seat, "ends");
    }
    outcome_.virtual_ns = now_.ns;
    return outcome_;
}

}  // namespace

Outcome run_turns(const RunOptions& options) { return Turns(options).run(); }

}  // namespace tanist::sim
