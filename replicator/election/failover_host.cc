#include "replicator/election/failover_host.h"

#include "failover/core/values/epoch_parts.h"
#include "replicator/config/state/alarm.h"
#include "replicator/election/failover_status.h"
#include "replicator/members/removal.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/os/random.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

constexpr Nanos kElectionWait = 250ms;
constexpr Nanos kRolePoll = 2ms;  // while a role changes and events wait
constexpr Nanos kNoWait{0};       // for the status: this thread also renews the lease
constexpr Nanos kPublishEvery = 200ms;
// After a start, a voter that is silent for this time and kAskRounds counts as unreachable.
constexpr Nanos kAskListsFor = 1s;
constexpr int kAskRounds = 5;
constexpr Nanos kListCountsFor = 10s;  // voters are asked every two seconds
// A member whose database differs campaigns one lease late, and still goes before a removed voter.
constexpr int kLeasesForMembers = 2;

// Returns a durable rule whose commits an election may lose, because it can do without the leader
// and the replicas that confirm them. `k`: the confirmations that elections count on.
std::optional<AckRule> unprotected_rule(const failover::Config& config, uint32_t k,
                                        const std::vector<AckRule>& rules) {
    const uint32_t replicas = failover::k_max(config);
    const uint32_t may_be_absent = config.lag_max_on_failover > 0 ? replicas : k;
    for (const AckRule& rule : rules) {
        const size_t copies = replicas_needed(rule, replicas) + 1;
        if (rule.level >= AckLevel::durable && copies <= may_be_absent &&
            copies * 2 < config.members.size())
            return rule;
    }
    return std::nullopt;
}

// Counts the replicas that follow, and apply late on purpose.
uint32_t late_replicas(const Control& control) {
    uint32_t count = 0;
    for (size_t i = 0; i < std::min<size_t>(control->peers, limits::kMembersMax); ++i) {
        count += (control->late_peers >> i & 1) != 0 &&
                 control.peer(i, kNoWait).state == PeerState::streaming;
    }
    return count;
}

// The most replicas that a rule of this primary needs.
uint32_t replicas_in_use(const Control& control, Instant now) {
    uint32_t most = control->max_lag != 0;  // that needs one replica
    for (const AckRule& rule : rules_in_force(control, now)) {
        // A rule that needs more than all replicas fails without a failover, too.
        const uint32_t needed = replicas_needed(rule, control->peers);
        const uint32_t useless = rule.level == AckLevel::applied ? late_replicas(control) : 0;
        if (needed <= control->peers) most = std::max(most, needed + useless);
    }
    return most;
}

}  // namespace

Status FailoverHost::start(const std::optional<failover::AuthoritySeries>& series) {
    TANIST_TRY(link_->open(start_.list));
    signer_.emplace(link_->identity());
    control_ = TANIST_TRY(Control::open(start_.layout.control(), true, false));
    promise_ = TANIST_TRY(manual() ? PromiseFile() : PromiseFile::open(start_.layout.promise()));
    const auto log = start_.log_state();
    if (!log) return Error{Errc::busy, "the log is not open"};
    auto store = TANIST_TRY(failover::HardStateStore::open(
        start_.layout.directory, self(), !manual(), manual() ? Epoch(0) : log->end.position.epoch));
    const failover::LoadedHardState& found = store.found();
    if (found.condition == failover::HardStateCondition::lost) {
        note(NoteLevel::error, "this node does not know what it promised in elections",
             {{"reason", found.reason}});
    }
    failover::NodeStart start{start_.list.config, {}, *log, random_u64()};
    start.voter = {found.hard_state.value_or(failover::HardState{}), found.condition,
                   boot_id_of(start_.layout.directory), found.token,
                   manual() ? std::nullopt : promise_.read()};
    if (manual()) {
        Epoch& promised = start.voter.hard_state.promised;
        promised = std::max({promised, start_.epoch, epoch_guard_.promised()});
        if (start_.was_primary) start.leads = start_.epoch;
    }
    start.series = series;
    const CommitPolicy commit = commit_policy_of(start_.list.config, start_.settings.commit);
    if (commit.on_timeout == OnTimeout::degrade) start.degrade_after = commit.timeout;
    const failover::Timing& timing = start_.list.config.timing;
    const Instant now = boot_now();
    if (start_.was_primary) hopeful_until_ = now + timing.promise + timing.lease;
    if (start_.was_away) asks_until_ = now + kAskListsFor + kAskRounds * timing.round;
    node_ = std::make_unique<failover::Node>(start, *signer_, now, first_);
    // A manual primary's host starts for a switchover. Any message connects to a voter and starts
    // its host, so this harmless one does that while writers still run.
    if (manual() && start_.was_primary) {
        for (const NodeKey& voter : node_->config().voters())
            first_.push_back(failover::action::Send{voter, failover::PromiseAsk{}});
    }
    if (node_->config().authority() != nullptr) {
        authority_.emplace(start_.settings.failover.authority, node_->config(), self(),
                           [this](const failover::AuthorityAnswer& answer) { post(answer); });
    }
    keeper_ = std::make_unique<HardStateKeeper>(
        std::move(store), manual() ? "" : start_.layout.canary(), timing.lease / 3,
        [this](failover::Event event) { post(std::move(event)); });
    std::lock_guard lock(epoch_guard_.mutex_);
    epoch_guard_.node_ = node_.get();
    epoch_guard_.acked_.clear();
    epoch_guard_.voters_.clear();
    for (const Member& voter : start_.list.addresses)
        epoch_guard_.voters_.emplace(voter.endpoint, voter.key);
    epoch_guard_.wake_ = [this] { post(failover::event::Tick{}); };
    set_gate({});
    thread_ = std::thread([this] { run(); });
    return ok_status();
}

void FailoverHost::stop(bool for_good) {
    if (stopping_.load()) return;
    for_good_ = for_good;
    stopping_.store(true);
    post(failover::event::Tick{});
    if (thread_.joinable()) thread_.join();
    keeper_.reset();
    std::lock_guard lock(epoch_guard_.mutex_);
    epoch_guard_.node_ = nullptr;
    epoch_guard_.wake_ = nullptr;
}

void FailoverHost::admit(Writers writers) {
    std::lock_guard lock(epoch_guard_.mutex_);
    admitted_ = writers;
    if (gate_.state == failover::GateState::open) show_gate(boot_now());
}

void FailoverHost::show_unshipped(std::string why) {
    std::lock_guard lock(epoch_guard_.mutex_);
    unshipped_ = std::move(why);
}

std::string FailoverHost::unshipped() const {
    std::lock_guard lock(epoch_guard_.mutex_);
    return unshipped_;
}

failover::NodeView FailoverHost::view() const {
    std::lock_guard lock(epoch_guard_.mutex_);
    return node_->view();
}

std::vector<NodeKey> FailoverHost::present_voters(Instant since) const {
    const Nanos lease = start_.list.config.timing.lease;
    std::lock_guard lock(epoch_guard_.mutex_);
    std::vector<NodeKey> voters =
        node_->leader().renewing(std::max(since + lease, boot_now() + lease / 2));
    voters.push_back(self());
    if (authority_) voters.push_back(node_->config().authority()->node);
    return voters;
}

failover::OperatorCert FailoverHost::sign(failover::OperatorCert order) const {
    order.by = self();
    order.signature = signer_->sign(failover::signed_bytes(order));
    return order;
}

void FailoverHost::run() {
    name_thread("tanist-vote");
    perform(first_);
    while (!stopping_.load()) {
        const Nanos left = std::clamp(node_->deadline() - boot_now(), Nanos(0), kElectionWait);
        link_->wait(inbox_.fd(), deferred_.empty() && ticked_ ? left : kRolePoll);
        link_->maintain(boot_now());
        decide_whether_to_stand(boot_now());
        take_inbox();
        if (!manual()) publish(boot_now());
    }
    if (manual()) return;
    if (for_good_) step(failover::event::CleanStop{});
    control_.set_failover("");
}

// The forced primary may have forgotten the voters. It then shows neither list nor token.
bool FailoverHost::has_heard_of_force(Instant since) const {
    std::lock_guard lock(epoch_guard_.mutex_);
    const auto [epoch, at] = epoch_guard_.heard_;
    return at >= since && failover::is_of_later_generation(epoch, node_->voter().promised());
}

// Such a primary and its replicas refuse without a list. If this node learned their epoch, it
// would count past it: see Node::was_forced_since().
bool FailoverHost::takes_as_news_of_force(const failover::event::Received& received) {
    const auto* refuse = std::get_if<failover::Refuse>(&received.message);
    if (manual() || refuse == nullptr || refuse->config != failover::ConfigId{} ||
        !failover::is_of_later_generation(refuse->promised, node_->voter().promised()))
        return false;
    if (link_->members().may_lead(received.from)) epoch_guard_.hear_of(refuse->promised);
    return true;
}

// Voters that a forced promotion left out may return together, as a majority of their old list.
// They must not elect a second primary while they can reach the first.
void FailoverHost::decide_whether_to_stand(Instant now) {
    const bool asks = now < asks_until_ && !link_->all_sent_their_lists();
    // The voters may not know this setting yet, and an election would end an apply_delay.
    const bool declines = start_.settings.failover.nofailover &&
                          static_cast<Role>(control_->role.load()) == Role::replica;
    const Instant since = now + -kListCountsFor;
    const bool is_outranked = link_->is_outranked(since) || has_heard_of_force(since);
    // The forced list has no vote for this node, so no refusal of a renewal would end its term.
    if (is_outranked && !manual() && node_->leader().active()) step(failover::event::Outranked{});
    const bool stands = !declines && !asks && !is_outranked;
    if (std::exchange(stands_, stands) != stands) step(failover::event::MayStand{stands});
}

// The election of a removed voter undoes its removal. But until it loses its vote, it may be the
// last node with a confirmed commit, and then grants no vote to the members (G6). An ignored
// pre-vote is a lost message, so no safety rule depends on this.
bool FailoverHost::is_needless_candidacy(const failover::event::Received& received, Instant now) {
    const auto* ask = std::get_if<failover::VoteAsk>(&received.message);
    if (manual() || ask == nullptr || !ask->pre) return false;
    if (link_->members().node_of(received.from) != nullptr) return false;
    if (!log_ || now - led_ < kLeasesForMembers * start_.list.config.timing.lease) return true;
    if (ask->terms.base.position > log_->end.position) return false;
    if (ignored_candidacies_.allows(now)) {
        note(NoteLevel::warning, "a removed voter gets no vote, because its log is not longer",
             {{"candidate", start_.list.name_of(received.from)}});
    }
    return true;
}

// Events that arrive while a role changes wait: a decision needs a log in a known state.
void FailoverHost::take_inbox() {
    for (failover::Event& input : inbox_.take()) deferred_.push_back(std::move(input));
    for (failover::Event& input : std::exchange(deferred_, {})) {
        if (const auto* received = std::get_if<failover::event::Received>(&input)) {
            link_->heard(received->from, boot_now());
            if (is_needless_candidacy(*received, boot_now()) || takes_as_news_of_force(*received))
                continue;
        }
        if (!step(input)) deferred_.push_back(std::move(input));
    }
    ticked_ = step(failover::event::Tick{});
}

bool FailoverHost::step(const failover::Event& event) {
    const bool needs_log = std::holds_alternative<failover::event::Received>(event) ||
                           std::holds_alternative<failover::event::AuthorityAnswered>(event) ||
                           std::holds_alternative<failover::event::Tick>(event);
    if (steps_down_.load() && std::holds_alternative<failover::event::Persisted>(event))
        return false;
    failover::Actions actions;
    {
        std::lock_guard lock(epoch_guard_.mutex_);
        const Instant now = boot_now();
        std::optional<failover::LogState> log = start_.log_state();
        if (!log && needs_log) return false;
        if (log && keeper_->disk_fails()) log->writable = false;
        const auto give = [&](const failover::Event& one) {
            std::ranges::move(node_->step(one, now), std::back_inserter(actions));
        };
        if (log && std::exchange(log_, log) != log) give(failover::event::LogMoved{*log});
        if (manual() && std::exchange(greeted_, epoch_guard_.greeted_) != epoch_guard_.greeted_)
            give(greeted_);
        for (auto& [endpoint, acked] : std::exchange(epoch_guard_.acked_, {})) give(acked);
        give(event);
        for (const failover::Action& action : actions) {
            if (const auto* gate = std::get_if<failover::action::SetGate>(&action))
                set_gate(gate->gate);
        }
        if (manual()) epoch_guard_.promise(node_->voter().promised());
        using failover::LeaderPhase;
        const LeaderPhase phase = node_->leader().phase();
        epoch_guard_.eager_ = phase == LeaderPhase::starting || phase == LeaderPhase::draining;
    }
    perform(actions);
    return true;
}

void FailoverHost::perform(failover::Actions& actions) {
    for (failover::Action& action : std::exchange(actions, {})) {
        std::visit([this](auto& a) { act(a); }, action);
    }
}

void FailoverHost::act(failover::action::Send& action) {
    if (promise_.drop_stale()) link_->send(action.to, action.message, boot_now());
}

void FailoverHost::act(failover::action::NotePromise& action) {
    if (manual()) return;
    if (auto kept = promise_.write({action.leader, action.epoch, action.until}); !kept) {
        promise_.drop_stale();
        note(NoteLevel::warning, "a promise is not noted", {{"reason", kept.error().message}});
    }
}

// Notes the leader's promise to itself, so that its own voter need not wait after a restart.
void FailoverHost::act(failover::action::SetGate& action) {
    if (action.gate.state != failover::GateState::open) return;
    failover::action::NotePromise own{self(), action.gate.epoch, action.gate.until};
    act(own);
}

// A commit is in the log before it is confirmed. So once the writers know the stronger policy, the
// next record follows all commits of the weaker one. The order makes sure that such a record comes.
void FailoverHost::act(failover::action::AppendBarrier&) {
    publish_policy(node_->view());
    const std::optional<failover::LogState> log = start_.log_state();
    if (!log) return;
    const Position end = log->end.position;
    post(failover::event::BarrierAppended{{{end.epoch, end.lsn.next()}, {}}});
    start_.ordered(failover::action::AppendBarrier{});
}

// Writers need no such order: they see acknowledgements in the control block.
void FailoverHost::act(failover::action::Committed& action) {
    if (node_->leader().phase() == failover::LeaderPhase::starting) start_.ordered(action);
}

void FailoverHost::act(failover::action::StepDown& action) {
    note(NoteLevel::warning, "this node gives its primacy up", {{"reason", action.reason}});
    steps_down_.store(manual());
    start_.ordered(std::move(action));
}

void FailoverHost::act(failover::action::Follow& action) {
    hopeful_until_ = Instant{0};
    const MemberList& members = link_->members();
    const Member* leader = start_.list.find(action.token.leader());
    // A voter without an address may be a new member. A stored token may be older than a removal.
    if (!manual() && leader != nullptr && !leader->endpoint.empty() &&
        members.node_of(leader->key) == nullptr && action.token.epoch() > members.epoch)
        report_undone_removal(start_.layout, leader->name);
    start_.ordered(std::move(action));
}

void FailoverHost::act(failover::action::Report& action) {
    const bool alarm = action.kind == failover::action::Report::alarm;
    note(alarm ? NoteLevel::error : NoteLevel::info, "election", {{"event", action.what}});
    if (alarm) raise_alarm(start_.layout, "tanistd", action.what);
    start_.ordered(std::move(action));
}

// Requires: the EpochGuard's mutex.
void FailoverHost::set_gate(const failover::Gate& gate) {
    if (manual()) return;  // the role alone opens the gate, also while no daemon runs
    const bool opens = gate.state == failover::GateState::open && gate_.state != gate.state;
    gate_ = gate;
    show_gate(boot_now());
    if (opens) start_.ordered(failover::action::SetGate{gate});
}

void FailoverHost::show_gate(Instant now) {
    ControlBlock& block = *control_;
    using failover::GateState;
    if (gate_.state == GateState::open) {
        hopeful_until_ = Instant{0};
        block.lease_deadline_ns.store(admitted_ == Writers::none ? kLeaseOver : gate_.until.ns,
                                      std::memory_order_release);
        block.writers_wait.store(admitted_ == Writers::all ? 0 : 1, std::memory_order_release);
        return;
    }
    const bool wait = gate_.state == GateState::waiting || now < hopeful_until_;
    block.writers_wait.store(wait ? 1 : 0, std::memory_order_release);
    // While the leader drains, running write transactions may finish, as long as its lease lasts.
    const failover::Leader& leader = node_->leader();
    const bool drains = leader.phase() == failover::LeaderPhase::draining;
    const int64_t until_ns = leader.lease_until().ns - start_.list.config.timing.guard.count();
    block.lease_deadline_ns.store(drains ? std::max(until_ns, kLeaseOver) : kLeaseOver,
                                  std::memory_order_release);
}

// On a primary whose commits wait, the policy decides how many confirmations a commit needs.
// A commit may still wait on a deposed primary, and must not degrade by itself.
void FailoverHost::publish_policy(const failover::NodeView& view) {
    const uint32_t configured = start_.list.config.sync_k;
    const bool leads = view.role == failover::NodeRole::primary;
    const bool decides = configured > 0 && (leads || !manual());
    const uint32_t k = leads ? view.policy.k : configured;
    control_->founded_confirmations.store(configured + 1);
    control_->never_degrades.store(start_.list.config.on_unavailable !=
                                   failover::OnUnavailable::degrade);
    const uint32_t before = control_->confirmations.exchange(decides ? k + 1 : 0);
    if (k < configured && before > configured) ++control_->degradations;
}

// A leader counts the voters that renew its lease and take its records. Any other node counts
// itself and the voters that answer it, because it would need their votes.
std::vector<NodeKey> FailoverHost::following(Instant now) const {
    const bool leads = node_->leader().active();
    std::vector<NodeKey> voters = leads ? node_->leader().renewing(now) : node_->config().voters();
    std::erase_if(voters, [&](const NodeKey& voter) {
        const Member* address = start_.list.find(voter);
        if (address == nullptr) return true;
        const Instant heard = std::max(link_->heard_at(voter), began_);
        if (!leads) return voter != self() && now - heard > kListCountsFor;
        if (start_.list.config.find(voter)->witness) return false;
        const std::optional<PeerReport> report = control_.peer_at(address->endpoint, kNoWait);
        return !report || report->state != PeerState::streaming;
    });
    if (authority_) voters.push_back(node_->config().authority()->node);  // see authority_problem()
    return voters;
}

void FailoverHost::publish(Instant now) {
    const failover::NodeView seen = node_->view();
    publish_policy(seen);
    const bool promises = seen.promise_until > now;
    const bool leads = seen.role == failover::NodeRole::primary;
    if (leads ? gate_.state == failover::GateState::open : promises) led_ = now;
    if (!leads && seen.authority && seen.authority->serves_another) led_ = now;
    const auto shape = std::make_tuple(seen.role, seen.promised, seen.gate.state, seen.leader,
                                       seen.candidate, seen.policy, promises);
    // Writers wait during these short phases, and the text would delay the next message.
    const bool passes = seen.leader >= failover::LeaderPhase::draining ||
                        seen.candidate == failover::CandidatePhase::promising;
    if ((shape == shape_ || passes) && now - published_ < kPublishEvery) return;
    shape_ = shape;
    published_ = now;
    if (gate_.state != failover::GateState::open) show_gate(now);
    std::vector<NodeKey> held;
    for (const Member& voter : start_.list.addresses) {
        if (control_.peer_at(voter.endpoint, kNoWait).value_or(PeerReport{}).held)
            held.push_back(voter.key);
    }
    const uint32_t in_use = leads ? replicas_in_use(control_, now)
                                  : replicas_after_election(start_.list.config, start_.settings);
    const AckRule& own = start_.settings.commit.rule;
    const std::optional<AckRule> unprotected =
        own.level >= AckLevel::durable && start_.list.config.lag_max_on_failover > 0
            ? own
            : unprotected_rule(start_.list.config, seen.policy.k, connection_rules(control_, now));
    const bool disk_fails =
        keeper_->disk_fails() || now - seen.progress >= start_.list.config.timing.lease;
    control_.set_failover(failover_status(
        {start_.list, *link_, seen, self(), log_.value_or(failover::LogState{}), start_.endpoint,
         now - led_ > start_.list.config.timing.lease, following(now),
         start_.settings.failover.authority, authority_ ? authority_->report() : AuthorityReport{},
         in_use, std::move(held), leads ? unprotected : std::nullopt,
         setting_not_in_force(start_.list.config, start_.settings),
         !leads && start_.settings.failover.nofailover, unshipped(), disk_fails && !manual(),
         list_is_inherited_.load()}));
}

}  // namespace tanist
