#include "tests/sim/turns.h"

#include <bitset>
#include <set>

#include "failover/core/list_change.h"
#include "failover/core/values/epoch_parts.h"

namespace tanist::sim {

using namespace failover;

namespace {

constexpr int kSeats = 6;
constexpr int kAuthority = kSeats;  // its number, as if it had a seat
constexpr int kTurns = 30;
constexpr int kTicksOfTurn = 6;
constexpr int kTicksOfSeries = 24;  // more than a lease and a promise
constexpr int kTicksAfterHealing = 2000;
constexpr int kRequestsOfTick = 4;
using Seats = std::bitset<kSeats + 1>;

// Each rotation adds kSeats to the number of a key.
int seat_of(const NodeKey& key) { return is_authority(key) ? kAuthority : number_of(key) % kSeats; }

const Member* voter_at(const Config& list, int seat) {
    const auto is_it = [&](const Member& member) { return seat_of(member.node) == seat; };
    const auto found = std::ranges::find_if(list.members, is_it);
    return found == list.members.end() ? nullptr : &*found;
}

struct Seat {
    explicit Seat(int n) : number(n), signer(n) {}
    int number;
    SimSigner signer;
    std::unique_ptr<Node> node;
    SimLog log;
    ConfigId own;  // as in Elections
    std::optional<action::AskAuthority> request;
    Instant asked{0};
    SimAuthority::Record expected;  // as last read or written
    NodeKey key() const { return signer.self(); }
    NodeKey next_key() const { return key_of(number_of(key()) + kSeats); }
    const Config& list() const { return node->config(); }
    const Leader& leader() const { return node->leader(); }
    Lsn end() const { return log.end().position.lsn; }
    LogState log_state() const { return {log.end(), end(), end(), {}}; }
    bool has(const LogPoint& point) const { return log.at(point.position.lsn) == point; }
};

class Turns {
  public:
    explicit Turns(const RunOptions& options);
    Outcome run();

  private:
    enum class Boot { same, next };
    void restart(Seat& seat, const Config& list, Boot boot);
    void step(Seat& seat, const Event& event);
    void perform(Seat& seat, Actions actions);
    bool passes(int from, int to);
    void serve_requests(Seat& seat);
    void hand_list(const Seat& from, Seats to);
    void ship(Seat& leader);
    void check_token(const Seat& seat, const Token& token);
    void check_gate(const Seat& seat, const Gate& gate);
    void tick(Seat& seat);
    void turn(Seat& seat);
    void commit(Seat& leader);
    void hand_over(Seat& leader);
    void strike();
    Member new_voter(int n) const;
    bool is_given_up(const NodeKey& key) const;
    Config draw_change(const Seat& leader);
    bool has_copies(const Seat& leader, const Config& next) const;
    bool will_elect(const Seat& leader, const Config& next) const;
    void change(Seat& leader);
    bool heals();
    const Config& newest_list() const;
    bool promotes_by_force();
    bool needs_emptied_authority() const;
    Seats some(uint64_t permille);
    bool sometimes(uint64_t permille) { return !healed_ && chance_.permille(permille); }
    void note(const Seat& seat, const std::string& what);
    void fail(const char* rule) { outcome_.breach = outcome_.breach.value_or(rule); }

    Chance chance_;
    const bool traces_;
    // Without the rule for earlier versions, the announcements alone must be enough.
    const bool owns_every_list_;
    const bool has_authority_ = chance_.permille(350);
    const bool rotates_ = chance_.permille(350);
    const bool hands_over_ = chance_.permille(350);
    const bool crashes_ = chance_.permille(350);
    const uint64_t reach_permille_ = 600 + chance_.below(350);
    const uint64_t lists_permille_ = 400 + chance_.below(600);
    uint64_t records_permille_ = 500 + chance_.below(500);
    Seats witnesses_;
    std::deque<Seat> seats_;
    SimAuthority::Record record_;
    std::deque<std::pair<Seat*, Event>> events_;
    Instant now_{kSecond};
    int in_turn_ = 0;
    Seat* successor_ = nullptr;  // has the next turn, without a pause
    Seats reached_;              // by the node in turn
    Seats shipped_;              // those that have its log
    int64_t messages_left_ = 0;  // until it is cut off
    Seat* forced_ = nullptr;     // has made a forced list
    bool healed_ = false;
    bool has_changed_ = false;
    std::map<Epoch, int> holders_;
    Epoch last_open_;
    LogPoint acknowledged_;  // the newest commit; its chain covers the others
    Outcome outcome_;
};

Turns::Turns(const RunOptions& options)
    : chance_(options.seed),
      traces_(options.trace_kept > 0),
      owns_every_list_(options.seed % 2 == 0) {
    for (int n = 0; n < kSeats; ++n) seats_.emplace_back(n);
    Config list;
    list.id = {Epoch(0), 1};
    list.timing = timing_of(TimingProfile::standard);
    list.timing.degrade_after = list.timing.heartbeat;
    list.on_app_exit = OnAppExit::release;
    if (chance_.permille(400)) witnesses_ = some(400) << 2;
    witnesses_.set(kAuthority);
    for (int n = 0, voters = 3 + static_cast<int>(chance_.below(3)); n < voters; ++n)
        list.members.push_back(new_voter(has_authority_ && n + 1 == voters ? kAuthority : n));
    list.sync_k = std::min(static_cast<uint8_t>(chance_.below(3)), k_max(list));
    if (list.sync_k > 0 && chance_.permille(has_authority_ ? 700 : 400))
        list.on_unavailable = OnUnavailable::degrade;
    if (list.sync_k == 0 && chance_.permille(800)) {
        list.lag_max_on_failover = 1000;
        records_permille_ = chance_.below(200);  // a lagging replica elects either leader
    }
    for (Seat& seat : seats_) restart(seat, list, Boot::same);
    seats_[0].own = list.id;
}

Seats Turns::some(uint64_t permille) {
    Seats drawn;
    for (int n = 0; n <= kAuthority; ++n) drawn[n] = chance_.permille(permille);
    return healed_ ? drawn.set() : drawn;
}

// In a trace, each rotation adds an apostrophe to a name. The authority is w6.
void Turns::note(const Seat& seat, const std::string& what) {
    const Config& list = seat.list();
    outcome_.trace_hash = outcome_.trace_hash * 31 + outcome_.events;
    if (!traces_) return;
    const auto name = [&](const NodeKey& key) {
        return (witnesses_[seat_of(key)] ? "w" : "n") + std::to_string(seat_of(key)) +
               std::string(is_authority(key) ? 0 : number_of(key) / kSeats, '\'');
    };
    std::string voters, reached;
    for (const NodeKey& voter : list.voters()) voters += " " + name(voter);
    for (int n = 0; n <= kAuthority; ++n) {
        if (reached_[n]) reached += " " + std::to_string(n);
    }
    const NodeView view = seat.node->view();
    for (const auto& [voter, reason] : what == "ends" ? view.refusals : decltype(view.refusals){})
        reached += "; " + name(voter) + " refuses: " + to_string(reason);
    outcome_.last.push_back(
        name(seat.key()) + " " + what + (view.may_have_rival ? " with a rival" : "") + ": epoch " +
        std::to_string(view.promised.value) + " " + to_string(view.leader) + ", log " +
        to_string(seat.log.end().position) + ", list " + std::to_string(list.id.epoch.value) + "." +
        std::to_string(list.id.version) + voters + ", k " + std::to_string(view.policy.k) + " of " +
        std::to_string(list.sync_k) + ", in reach" + reached);
}

// ---- the adapter

// As in voter_rotation.cc, a node takes its next key for good, and a promise follows a new key.
void Turns::restart(Seat& seat, const Config& list, Boot boot) {
    NodeStart start{list, {}, seat.log_state(), chance_.raw()};
    if (seat.node) {
        const Voter& voter = seat.node->voter();
        start.voter = {voter.hard_state(), HardStateCondition::good, {}, voter.token(), {}};
        Epoch& promised = start.voter.hard_state.promised;
        if (&seat == forced_) promised = std::max(promised, list.id.epoch);
        Promise promise = voter.promise().value_or(Promise{});
        const Member* same = voter_at(list, seat_of(promise.leader));
        if (same != nullptr && !list.votes(promise.leader)) promise.leader = same->node;
        if (boot == Boot::same) start.voter.promise = promise;
    }
    if (list.votes(seat.next_key())) seat.signer = SimSigner(number_of(seat.next_key()));
    Actions first;
    seat.request.reset();
    seat.node = std::make_unique<Node>(start, seat.signer, now_, first);
    perform(seat, std::move(first));
    step(seat, event::MayStand{healed_});
}

void Turns::step(Seat& seat, const Event& event) {
    for (events_.emplace_back(&seat, event); !events_.empty(); events_.pop_front()) {
        const auto& [to, next] = events_.front();
        ++outcome_.events;
        perform(*to, to->node->step(next, now_));
    }
}

bool Turns::passes(int from, int to) {
    const bool linked = from == in_turn_ ? reached_[to] : to == in_turn_ && reached_[from];
    return healed_ || (linked && --messages_left_ >= 0);
}

void Turns::perform(Seat& seat, Actions actions) {
    for (Action& action : actions) {
        if (auto* send = std::get_if<action::Send>(&action)) {
            Seat& to = seats_[seat_of(send->to)];
            if (to.key() == send->to && passes(seat.number, to.number))
                events_.emplace_back(&to, event::Received{seat.key(), std::move(send->message)});
        } else if (const auto* persist = std::get_if<action::Persist>(&action)) {
            events_.emplace_back(&seat, event::Persisted{persist->hard_state.serial});
        } else if (const auto* begin = std::get_if<action::BeginEpoch>(&action)) {
            check_token(seat, begin->token);
        } else if (const auto* set = std::get_if<action::SetGate>(&action)) {
            check_gate(seat, set->gate);
        } else if (const auto* ask = std::get_if<action::AskAuthority>(&action)) {
            seat.request = *ask;
            seat.asked = now_;
        } else if (std::holds_alternative<action::Drain>(action)) {
            events_.emplace_back(&seat, event::Drained{});
        } else if (std::holds_alternative<action::Follow>(action)) {
            seat.own = {};
        }
        if (std::holds_alternative<action::BeginEpoch>(action) ||
            std::holds_alternative<action::AppendBarrier>(action)) {
            seat.log.append(seat.log.make(seat.leader().epoch(), 0));
            events_.emplace_back(&seat, event::LogMoved{seat.log_state()});
            events_.emplace_back(&seat, event::BarrierAppended{seat.log.end()});
        }
    }
}

// A request from an earlier turn is carried out late, and gets no answer.
void Turns::serve_requests(Seat& seat) {
    for (int i = 0; i < kRequestsOfTick && seat.request; ++i) {
        const SimAuthority::Record write = std::exchange(seat.request, {})->write;
        bool done = passes(seat.number, kAuthority) && (!write || record_ == seat.expected);
        if (done && write) record_ = parse_authority_record(to_string(*write)).value();
        done =
            done && now_ < seat.asked + seat.list().timing.lease && passes(kAuthority, seat.number);
        if (done) seat.expected = record_;
        step(seat, AuthorityAnswer{done, done && !write ? record_ : std::nullopt});
    }
}

// No node takes a list from a witness.
void Turns::hand_list(const Seat& from, Seats to) {
    if (witnesses_[from.number]) return;
    for (Seat& seat : seats_) {
        const bool is_handed = to[seat.number] && voter_at(from.list(), seat.number) != nullptr;
        if (is_handed && seat.list().id < from.list().id) restart(seat, from.list(), Boot::same);
    }
}

void Turns::ship(Seat& leader) {
    const Epoch epoch = leader.leader().epoch();
    for (Seat& to : seats_) {
        const bool takes = &to != &leader && shipped_[to.number] && !witnesses_[to.number] &&
                           to.node->admit(epoch, leader.key()) == Voter::Admission::take;
        if (!takes || to.log.end() == leader.log.end()) continue;
        to.log = leader.log;
        step(to, event::LogMoved{to.log_state()});
        step(leader, event::Acknowledged{to.key(), epoch, to.end(), to.end()});
    }
}

// ---- checks

// If the group allows a loss, a hand-over still keeps the commits of the released epoch.
void Turns::check_token(const Seat& seat, const Token& token) {
    ++outcome_.tokens;
    note(seat, std::string("is elected, ") + to_string(token.terms.kind) +
                   (token.has_authority() ? ", by the authority" : ""));
    if (!holders_.emplace(token.epoch(), seat.number).second) fail("M0 OneHolder");
    const bool keeps = seat.list().lag_max_on_failover == 0 ||
                       (token.release && token.release->epoch == acknowledged_.position.epoch);
    if (keeps && !seat.has(acknowledged_)) fail("M2 NoLoss");
}

void Turns::check_gate(const Seat& seat, const Gate& gate) {
    if (gate.state != GateState::open) return;
    if (gate.epoch < std::exchange(last_open_, gate.epoch)) fail("M1 OnePrimary");
    for (const Seat& other : seats_) {
        if (&other != &seat && now_ < other.leader().gate().until) fail("M1 OnePrimary");
        const ConfigId theirs = other.list().id;
        if (theirs > seat.list().id && theirs.epoch < gate.epoch) fail("M4 NoRival");
    }
    // An earlier leader may have committed since this one's election.
    if (seat.list().lag_max_on_failover == 0 && !seat.has(acknowledged_)) fail("M2 NoLoss");
}

// ---- a turn

void Turns::tick(Seat& seat) {
    step(seat, event::Progress{});
    serve_requests(seat);
    ship(seat);
}

// Without a pause, the promises and the lease of the last turn still run.
void Turns::turn(Seat& seat) {
    const Timing timing = seat.list().timing;
    if (std::exchange(successor_, nullptr) == nullptr && !sometimes(150))
        now_ = now_ + 2 * timing.promise;
    reached_.reset();
    for (Seat& other : seats_) step(other, event::Progress{});
    const Seats reached = some(reach_permille_);
    hand_list(seat, reached & some(lists_permille_));
    in_turn_ = seat.number;
    reached_ = reached;
    shipped_ = reached & some(records_permille_);
    messages_left_ = crashes_ && sometimes(200) ? chance_.between(0, 60) : INT64_MAX;
    step(seat, event::MayStand{true});
    const bool asks = seat.list().authority() != nullptr && reached[kAuthority];
    for (int left = kTicksOfTurn + (asks ? kTicksOfSeries : 0); left > 0; --left) {
        now_ = now_ + timing.heartbeat;
        tick(seat);
        const Leader& leader = seat.leader();
        if (leader.phase() == LeaderPhase::open && now_ < leader.lease_until() && !sometimes(200))
            break;
    }
    step(seat, event::MayStand{false});
    commit(seat);
    if (sometimes(200)) reached_ = some(reach_permille_);
    if (sometimes(hands_over_ ? 600 : 800)) change(seat);
    if (hands_over_ && seat.leader().active() && sometimes(700)) hand_over(seat);
    if (crashes_ && sometimes(300)) strike();
}

void Turns::commit(Seat& leader) {
    const Gate gate = leader.leader().gate();
    if (gate.state != GateState::open) return;
    leader.log.append(leader.log.make(gate.epoch, 1));
    const LogPoint written = leader.log.end();
    step(leader, event::LogMoved{leader.log_state()});
    shipped_ &= some(records_permille_);
    ship(leader);
    if (leader.leader().committed() < written.position) return;
    acknowledged_ = written;
    ++outcome_.client_acks;
    note(leader, "commits");
}

// Only a disk that hangs releases a term that has not opened.
void Turns::hand_over(Seat& leader) {
    const std::vector<NodeKey> following = leader.leader().reachable();
    Seat& to = seats_[following.empty() ? chance_.below(kSeats)
                                        : seat_of(following[chance_.below(following.size())])];
    if (sometimes(600)) {
        step(leader, event::SwitchOver{to.key()});
        shipped_ = reached_ & some(800);
        ship(leader);
    } else if (sometimes(500)) {
        step(leader, event::AppGone{});
    } else {
        now_ = now_ + leader.list().timing.lease;
        step(leader, event::Tick{});
    }
    if (!leader.leader().active()) note(leader, "releases");
    if (sometimes(700)) successor_ = &to;
}

void Turns::strike() {
    ++outcome_.faults;
    Seat& seat = seats_[sometimes(300) ? in_turn_ : chance_.below(kSeats)];
    if (record_ && sometimes(100)) {
        record_.reset();
        return note(seat, "sees the authority emptied");
    }
    restart(seat, Config(seat.list()), sometimes(300) ? Boot::next : Boot::same);
    seat.own = {};
    note(seat, "restarts");
}

// ---- a change of the voters

Member Turns::new_voter(int n) const {
    return {.node = n == kAuthority ? authority_key("sim") : seats_[n].key(),
            .witness = witnesses_[n]};
}

// A node may have taken its next key from a list that has lost.
bool Turns::is_given_up(const NodeKey& key) const {
    return !is_authority(key) && key < seats_[seat_of(key)].key();
}

// If a listed key is given up, its removal and the new key's vote come in either order.
Config Turns::draw_change(const Seat& leader) {
    Config wanted = leader.list();
    const int n = static_cast<int>(chance_.below(kSeats + has_authority_));
    const Member* listed = voter_at(wanted, n);
    Member voter = new_voter(n);
    const bool is_replaced = listed != nullptr && is_given_up(listed->node);
    if (is_replaced && !wanted.votes(voter.node) && chance_.permille(500)) listed = nullptr;
    if (listed != nullptr && !is_replaced && n != kAuthority && rotates_ && sometimes(600)) {
        voter.node = seats_[n].next_key();
        std::ranges::replace(wanted.members, Member(*listed), voter);
    } else if (n == leader.number && !is_replaced) {
        wanted.sync_k = static_cast<uint8_t>(1 + chance_.below(2));
    } else if (listed != nullptr) {
        std::erase(wanted.members, Member(*listed));
    } else {
        wanted.members.push_back(voter);
    }
    std::ranges::sort(wanted.members, {}, &Member::node);
    return wanted;
}

// The daemon waits for all present members, and so for these k at least.
bool Turns::has_copies(const Seat& leader, const Config& next) const {
    const auto has_log = [&](const Member& member) {
        return member.syncs() && !is_given_up(member.node) &&
               seats_[seat_of(member.node)].log.end() == leader.log.end();
    };
    return std::ranges::count_if(next.members, has_log) > next.sync_k;
}

// Safety must not depend on this check, so it applies only if a voter may never answer again under
// its listed key.
bool Turns::will_elect(const Seat& leader, const Config& next) const {
    std::vector<NodeKey> present = leader.leader().renewing(now_);
    present.insert(present.end(), {leader.key(), new_voter(kAuthority).node});
    return !rotates_ || can_elect_next(leader.node->view(), leader.list(), next, present);
}

void Turns::change(Seat& leader) {
    if (!leader.leader().active()) return;
    const Config present = leader.list(), wanted = draw_change(leader);
    const NodeView view = leader.node->view();
    const bool adds = wanted.members.size() > present.members.size();
    if (!check(wanted) || !may_change_list(view, present, adds, now_)) return;
    if (wanted.authority() != nullptr && wanted.members.size() == 2 && adds) return;
    const Config next =
        step_towards(wanted, view, present, owns_every_list_ ? present.id : leader.own);
    if (needs_copies(present, next) && !has_copies(leader, next)) return;
    const bool outranks = view.may_have_rival && view.leader == LeaderPhase::open;
    if (!outranks && !will_elect(leader, next)) return;
    uint64_t attempt = outcome_.events;
    const auto store = [&](const Event& event) {
        step(leader, event);
        serve_requests(leader);
    };
    store(event::AnnounceList{view.token->epoch(), attempt});
    while (sometimes(250)) {
        if (sometimes(500)) reached_ = some(reach_permille_ / 2);
        store(event::WithdrawList{});
        note(leader, "withdraws");
        if (sometimes(300)) return;
        if (sometimes(500)) reached_ = some(reach_permille_);
        store(event::AnnounceList{view.token->epoch(), ++attempt});
    }
    if (leader.leader().announced() != attempt || sometimes(hands_over_ ? 200 : 50)) return;
    restart(leader, next, Boot::same);
    leader.own = next.id;
    has_changed_ = has_changed_ || (healed_ && next.members != present.members);
    note(leader, "makes a list");
}

// ---- the end

// All nodes run at once, and reach each other.
bool Turns::heals() {
    healed_ = true;
    reached_ = shipped_.set();
    for (Seat& seat : seats_) step(seat, event::MayStand{true});
    for (int i = 0; i < kTicksAfterHealing && !outcome_.breach; ++i) {
        Seat& seat = seats_[i % kSeats];
        now_ = now_ + Nanos(chance_.below(seat.list().timing.heartbeat.count() / 3));
        hand_list(seat, reached_);
        tick(seat);
        const uint64_t acks = outcome_.client_acks;
        if (has_changed_) commit(seat);
        if (outcome_.client_acks > acks) return true;
        const auto is_void = [&](const Member& voter) { return is_given_up(voter.node); };
        if (!has_changed_ || seat.leader().may_have_rival() ||
            std::ranges::any_of(seat.list().members, is_void))
            change(seat);
    }
    return false;
}

const Config& Turns::newest_list() const {
    const auto list_id = [](const Seat& seat) { return seat.list().id; };
    return std::ranges::max_element(seats_, {}, list_id)->list();
}

// If a listed key is given up, the operator takes the way on of the status. False: none is.
bool Turns::promotes_by_force() {
    Config list = newest_list();
    std::vector<NodeKey> left;
    std::set<NodeKey> answering;
    Epoch highest;
    for (const NodeKey& voter : list.voters()) {
        if (!is_given_up(voter)) left.push_back(voter);
        if (is_authority(voter)) continue;
        answering.insert(seats_[seat_of(voter)].key());
        highest = std::max(highest, seats_[seat_of(voter)].node->voter().promised());
    }
    if (left.size() == list.members.size()) return false;
    if (!record_) std::erase_if(left, is_authority);
    const auto rank = [&](const NodeKey& key) {
        const int n = seat_of(key);
        return std::tuple(!witnesses_[n], seats_[n].log.end().position, list.votes(key));
    };
    Seat& best = seats_[seat_of(std::ranges::max(answering, {}, rank))];
    if (!list.votes(best.key()) || !is_majority(list, left)) {
        list.members.clear();
        for (const NodeKey& key : answering) list.members.push_back(new_voter(seat_of(key)));
        list.id = {*forced_epoch(highest, 0), 1};
        list.sync_k = std::min(list.sync_k, k_max(list));
        restart(*(forced_ = &best), list, Boot::same);
    }
    OperatorCert order;
    order.kind = VoteKind::accept_loss;
    order.target = order.by = best.key();
    order.signature = best.signer.sign(signed_bytes(order));
    note(best, "is promoted by force");
    step(best, event::Promote{order});
    return true;
}

bool Turns::needs_emptied_authority() const {
    std::vector<NodeKey> left = newest_list().voters();
    return std::erase_if(left, is_authority) != 0 && !record_ && !can_elect(newest_list(), left);
}

Outcome Turns::run() {
    const uint64_t candidates = 2 + chance_.below(kSeats - 1);
    for (int i = 0; i < kTurns && !outcome_.breach; ++i)
        turn(successor_ != nullptr ? *successor_ : seats_[chance_.below(candidates)]);
    if (!outcome_.breach && !heals() && !(promotes_by_force() && heals())) {
        outcome_.blocked_rightly = needs_emptied_authority();
        if (!outcome_.blocked_rightly) fail("M3 ChangesEnd");
    }
    if (outcome_.breach) {
        for (const Seat& seat : seats_) note(seat, "ends");
        if (record_) outcome_.last.push_back(to_string(*record_));
    }
    outcome_.virtual_ns = now_.ns;
    return outcome_;
}

}  // namespace

Outcome run_turns(const RunOptions& options) { return Turns(options).run(); }

}  // namespace tanist::sim
