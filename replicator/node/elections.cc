#include "replicator/node/elections.h"

#include <map>

#include "failover/adapters/hard_state_store.h"
#include "failover/core/list_change.h"
#include "failover/core/values/epoch_parts.h"
#include "replicator/config/state/audit.h"
#include "replicator/config/state/suspect.h"
#include "replicator/election/promise_file.h"
#include "replicator/members/setup.h"
#include "replicator/node/role/own_voters.h"
#include "replicator/os/event.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"
#include "replicator/status/differences.h"

namespace tanist {
namespace {

constexpr Nanos kAppGoneAfter = 40ms;
constexpr Nanos kShipPatience = 10s;
constexpr Nanos kShipPatienceIfSync = 1s;  // the replicas have every confirmed commit
constexpr Instant kAppPresent{INT64_MAX};
constexpr Nanos kManualHostStays = 10s;
constexpr Nanos kMovedVoterPatience = 500ms;  // its machine may be off, and orders wait meanwhile
constexpr int kVotesQueuedMax = 256;

bool is_answer_of(const Member& member, const PolledStatus& said) {
    return said.key == to_string(member.key) || said.key == to_string(member.old_key);
}

}  // namespace

// -- the list of voters

Status Elections::open(const NodeKey& self) {
    self_ = self;
    log_is_suspect_ = TANIST_TRY(has_state_file(site_.layout.suspect()));
    set_back_in_ = TANIST_TRY(read_set_back(site_.layout)).value;
    may_be_deposed_ = !is_missing_or_empty(site_.layout.forgot_voters());
    // A killed daemon may have left a control block that shows a primary with an open gate.
    site_.control.set_failover("");
    if (!site_.options.is_restart) site_.control->is_paused.store(0);
    auto found = TANIST_TRY(find_own_voters(site_.layout, self_));
    (found.missing.empty() ? list_id_ : at_least_) = found.id;
    missing_ = found.missing;
    was_away_ = found.votes;
    TANIST_TRY(suspect_restored_directory(found.votes));
    if (!found.votes) {
        forget_lease(site_.control);
        const Epoch promised = TANIST_TRY(manual_promise(site_.layout, self_));
        site_.host.epoch_guard().promise(promised);
        return ok_status();
    }
    if (site_.host.endpoints().empty()) {
        return refused(site_.layout.db +
                       " is a member of a group that elects its primary; "
                       "start its tanistd with --listen ENDPOINT");
    }
    site_.host.epoch_guard().begin();
    const bool hopeful = role_.file().role == Role::primary && missing_.empty();
    site_.control->writers_wait.store(hopeful ? 1 : 0);
    site_.control->lease_deadline_ns.store(kLeaseOver);
    if (!missing_.empty()) note(NoteLevel::error, "it does not vote", {{"reason", missing_}});
    return ok_status();
}

const MemberList& Elections::list() {
    const Result<Bytes> bytes = read_file(site_.layout.members(), kMemberListBytesMax);
    if (manual()) {
        // The network thread rotates the key of a node without leases.
        if (const auto identity = Identity::load(site_.layout.identity())) self_ = identity->key();
    }
    if (bytes && *bytes == file_) return list_;
    const Result<MemberList> read = read_member_list(site_.layout);
    if (!read && read.error().code == Errc::io) return list_;
    const Result<failover::Config> config = read ? config_of(*read) : read.error();
    if (list_id_ == failover::ConfigId{} || (config && config->id == list_id_)) {
        list_ = read ? *read : MemberList{};
        file_ = encode_member_list(list_);
    } else if (const Result<File> lock = lock_directory(site_.layout.directory)) {
        show_list_write(site_.layout, write_member_list(site_.layout, list_));
    }
    return list_;
}

// The sender may have been away when the operator made the members forget these voters. So their
// author must lead now, or have just founded them. An author that this process has followed counts,
// too: its next election may need this node's vote.
bool Elections::is_in_force(const MemberList& received) {
    const Member* author = list_.node_of(received.author);
    if (author == nullptr || author->endpoint.empty()) author = received.node_of(received.author);
    if (author == nullptr || !status_polls_.allows(boot_now())) return false;
    const auto said = poll_status(site_.layout, site_.settings, {*author}, kPollPatience)[0];
    const bool has_led = author->holds(site_.host.epoch_guard().greeted().leader);
    return said.votes && (said.leads || said.elected == Epoch(0) || has_led) &&
           said.list == std::pair(received.epoch, received.version);
}

void Elections::adopt(const MemberList& received) {
    const failover::Config config = *config_of(received);
    list();
    if (role_.file().role == Role::witness && role_.file().cluster.is_zero()) {
        if (list_.has_keys() && list_.cluster != config.cluster) return;
        NodeFile next = role_.file();
        next.cluster = config.cluster;
        next.group = config.group;
        if (!role_.write(next)) return;
    }
    if (config.cluster != role_.file().cluster || config.group != role_.file().group) return;
    // Voters that a forced promotion left out would learn its epoch here, and count past it.
    const Epoch made_in = std::max(received.epoch, config.id.epoch);
    if (failover::is_of_later_generation(role_.file().epoch, made_in)) return;
    // This node's address may belong to a voter that lost its disk. Until this node is a voter
    // itself, it follows without a token.
    if (manual() && !config.votes(self_)) return;
    if (manual() && path_exists(site_.layout.forgot_voters()) && !is_in_force(received)) return;
    // Only the primary changes keys and rights. From another node's list, take only the voters.
    MemberList next = received;
    const NodeKey leader = site_.host.epoch_guard().leader();
    const Member* primary = list_.node_of(leader.is_zero() ? list_.author : leader);
    const bool of_primary = primary != nullptr && primary->holds(next.signer) &&
                            why_list_refused(list_, next, {}).empty();
    if (list_.binds(self_) && !of_primary) {
        const Result<Identity> identity = Identity::load(site_.layout.identity());
        if (!identity) return;
        next = list_;
        next.voters = received.voters;
        sign_copy(next, *identity);
    }
    // The sender may only pass the list on. Its author is the one that stands for election.
    if (auto adopted = adopt(config, received.author, &next); !adopted) {
        note(NoteLevel::error, "list of voters not adopted", {{"reason", adopted.error().message}});
    }
}

// Writes the first hard state. `founder` leads first: this node makes it a promise, as if it had
// renewed its lease.
Status Elections::begin_voting(const failover::Config& config, const NodeKey& founder) {
    auto store =
        TANIST_TRY(failover::HardStateStore::open(site_.layout.directory, self_, false, Epoch(0)));
    failover::HardState hard_state;
    hard_state.serial = 1;
    hard_state.node = self_;
    hard_state.promised = std::max(role_.file().epoch, site_.host.epoch_guard().promised());
    hard_state.boot = boot_id_of(site_.layout.directory);
    hard_state.config = config;
    TANIST_TRY(store.write(hard_state, std::nullopt));
    auto promise = TANIST_TRY(PromiseFile::open(site_.layout.promise()));
    const Instant until = boot_now() + config.timing.promise;
    return promise.write({founder, role_.file().epoch, until});
}

// Writers wait until the next host is elected, so that host takes the connections over.
void Elections::stop_for_new_list() {
    if (host_) next_link_ = host_->link();
    stop(false);
    if (role_.engine()) {
        site_.control->writers_wait.store(1);
        site_.control->lease_deadline_ns.store(kLeaseOver);
    }
}

// Writes the voter's own files before the list that makes this node a voter. After a crash in
// between, the node does not vote yet.
Status Elections::adopt(const failover::Config& config, const NodeKey& founder,
                        const MemberList* received) {
    if (config.id <= list_id_ || config.id < at_least_) return ok_status();
    const bool was_manual = manual();
    // No other node has the founder's list yet. So after a failed write it stays a manual primary.
    if (received != nullptr) site_.host.epoch_guard().begin();
    manual() ? stop(false) : stop_for_new_list();
    if (was_manual) TANIST_TRY(remove_hard_state(site_.layout));
    if (!TANIST_TRY(has_state_file(site_.layout.directory + "/ballot")))
        TANIST_TRY(begin_voting(config, founder));
    if (received == nullptr) {
        TANIST_TRY(store_voters(site_.layout, config));
    } else {
        const File lock = TANIST_TRY(lock_directory(site_.layout.directory));
        TANIST_TRY(write_member_list(site_.layout, *received));
    }
    site_.host.epoch_guard().begin();
    stop_for_new_list();
    {
        std::lock_guard lock(mutex_);
        list_id_ = config.id;
    }
    missing_.clear();  // after a failure below, revive() goes on with start()
    TANIST_TRY(remove_path(site_.layout.forgot_voters()));
    TANIST_TRY(keep_promise(site_.layout, voters_, voters_of(config, list(), voters_)));
    const std::string what = "list " + std::to_string(config.id.epoch.value) + "." +
                             std::to_string(config.id.version) + ", " +
                             std::to_string(config.members.size()) + " voters";
    note(NoteLevel::info, "this node votes", {{"database", site_.layout.db}, {"voters", what}});
    audit_or_warn(site_.layout, {"tanistd", "voters", site_.layout.db, what});
    show_list_write(site_.layout, ok_status());
    return start();
}

VotersHave Elections::take_voters(const Voters& voters) {
    PeerAuth& keys = site_.host.peer_auth();
    VotersHave have;
    have.node = keys.identity().key();
    have.priority = site_.settings.failover.priority;
    have.nofailover = site_.settings.failover.nofailover;
    have.witness = role_.role() == Role::witness;
    {
        std::lock_guard lock(mutex_);
        have.epoch = list_id_.epoch;
        have.version = list_id_.version;
    }
    if (voters.list.empty()) return have;
    Result<MemberList> list = decode_member_list(voters.list);
    const Result<failover::Config> config = list ? config_of(*list) : list.error();
    const std::string why = !config        ? config.error().message
                            : keys.keyed() ? why_list_untrusted(keys.list(), *list, {})
                                           : "";
    if (!why.empty()) keys.report("list of voters refused", why);
    if (why.empty() && config->id > failover::ConfigId{have.epoch, have.version})
        orders_.put(std::move(*list));
    return have;
}

// -- the host

Status Elections::start() {
    const failover::Config config = TANIST_TRY(config_of(list()));
    if (list_.voters.empty()) return Error{Errc::not_found, site_.layout.members() + " is gone"};
    if (!config.votes(self_)) {
        const NodeKey key = TANIST_TRY(take_voting_key(site_.layout, config));
        if (std::exchange(self_, key) != key) key_changed_();
    }
    end_suspicion_if_repaired();
    if (log_is_suspect_ || host_is_misled_) TANIST_TRY(store_suspicion());
    voters_ = voters_of(config, list_, voters_);
    return start_host();
}

Status Elections::start_manual() {
    stop(false);
    MemberList known = list();
    if (!known.voters.empty()) {
        return refused(
            "this node has no vote in its group yet; if all voters are lost, stop its "
            "tanistd and run: tanist members forget-voters " +
            site_.layout.argument());
    }
    started_with_ = known.nodes;
    has_got_message_ = false;
    known.cluster = role_.file().cluster;
    enter_key(known, site_.host.own_endpoint(), self_);
    enter_self(known, site_.layout, self_);
    // The list lacks the key of a plain member that the primary met later, and has two during a
    // rotation.
    std::vector<Member> unsure = known.others(self_);
    std::erase_if(unsure, [](const Member& m) {
        return m.witness || (!m.key.is_zero() && m.old_key.is_zero());
    });
    for (const PolledStatus& said :
         poll_status(site_.layout, site_.settings, unsure, kPollPatience)) {
        Member& member = *known.named(said.endpoint);
        if (!member.plain && said.key != to_string(member.key))
            std::swap(member.key, member.old_key);
        NodeKey key;
        if (said.role == "primary" || said.role == "fenced")
            key = site_.host.epoch_guard().greeted().leader;  // an earlier version reports no key
        if (!said.key.empty()) parse_hex(said.key, key.bytes.data(), key.bytes.size());
        if (said.group == to_string(role_.file().group)) enter_key(known, said.endpoint, key);
    }
    voters_ = manual_voters(known, role_.file().group, self_, site_.settings);
    TANIST_TRY(failover::check(voters_.config));
    TANIST_TRY(check_ballot());
    needed_ = boot_now();
    return start_host();
}

// A candidate gets no answer from a voter that cannot start, so only the status can say why.
Status Elections::check_ballot() {
    const Result<Epoch> promised = manual_promise(site_.layout, self_);
    const Status outcome = promised ? ok_status() : promised.error();
    show_voting(outcome);
    return outcome;
}

void Elections::show_voting(const Status& outcome) {
    why_no_vote_ = outcome ? "" : "it does not vote: " + outcome.error().message;
    site_.control.set_problem(Topic::vote, why_no_vote_);
}

void Elections::take(failover::event::Received& vote) {
    --votes_queued_;
    if (!manual() || role_.file().role == Role::witness) return;
    const failover::NodeRole does = host_ ? host_->view().role : failover::NodeRole::stopped;
    const bool outdated =
        does == failover::NodeRole::replica &&
        (list().nodes != started_with_ || !voters_.config.votes(vote.from) ||
         !voters_.config.votes(self_) || voters_.config.group != role_.file().group);
    if ((does == failover::NodeRole::stopped || outdated) && !start_manual()) return;
    needed_ = boot_now();
    has_got_message_ = true;
    host_->post(std::move(vote));
}

Status Elections::start_host() {
    host_started_ = boot_now();
    const auto log_state = [this, behind = role_.file().behind] { return log_for_host(behind); };
    FailoverStart start{site_.layout,
                        site_.settings,
                        voters_,
                        role_.file().role == Role::primary,
                        was_away_,
                        site_.host.own_endpoint(),
                        role_.file().epoch,
                        log_state,
                        [this, generation = generation_](failover::Action action) {
                            orders_.put(node_order::OfHost{std::move(action), generation});
                        }};
    if (!next_link_) next_link_ = std::make_shared<VoteLink>(site_.layout, site_.settings);
    auto started = std::make_unique<FailoverHost>(std::move(start), site_.host.epoch_guard(),
                                                  std::move(next_link_));
    TANIST_TRY(started->start(std::exchange(next_series_, {})));
    show_voting(ok_status());
    std::lock_guard lock(mutex_);
    host_ = std::move(started);
    was_away_ = false;
    return ok_status();
}

void Elections::stop(bool for_good) {
    std::unique_ptr<FailoverHost> old;
    {
        std::lock_guard lock(mutex_);
        old = std::move(host_);
    }
    if (!old) return;
    old->stop(for_good);
    next_series_ = old->series();
    if (old->manual()) ++generation_;
}

void Elections::maintain(bool busy) {
    site_.control.set_problem(Topic::vote, missing_.empty() ? why_no_vote_ : missing_);
    end_suspicion_if_repaired();
    if (!busy) accepts_own_log_ = false;
    if (!busy) enter_answers();
    if (!busy) found_voters_when_due();
    if (manual()) {
        if (may_be_deposed_ && role_.engine() && site_.control->following.load().durable != 0)
            may_be_deposed_ = !replace_file(site_.layout.forgot_voters(), {});
        if (busy) needed_ = boot_now();
        if (boot_now() - needed_ >= kManualHostStays) stop(false);
        if (!host_ && !why_no_vote_.empty() && revivals_.allows(boot_now()))
            static_cast<void>(check_ballot());
        return;
    }
    suspect_restored_log();
    if (host_) host_->show_list_is_inherited(own_ != voters_.config.id);
    if (!busy) follow_addresses();
    if (!busy) change_voters_when_due();
    if (!role_.engine()) app_gone_at_.reset();
    if (!busy) watch_application();
    if (host_ && app_gone_at_.value_or(kAppPresent) == kAppPresent) host_->show_unshipped("");
    revive();
}

// If the hard state cannot be written, the failover node stops for good. The next one continues
// from the state on the disk, as after a restart of the daemon. It writes that state before
// anything else. The same applies if no failover node could start with a new list of voters.
void Elections::revive() {
    if (!missing_.empty()) return;
    const bool lost = !host_ || host_->view().role == failover::NodeRole::stopped;
    if (!lost || !revivals_.allows(boot_now())) return;
    stop(false);
    if (auto started = start(); !started) {
        note(NoteLevel::error, "elections", {{"reason", started.error().message}});
        show_voting(started);
        // No election is coming here, and no token would tell of a successor.
        site_.control->lease_deadline_ns.store(kLeaseOver);
        site_.control->writers_wait.store(0);
    }
}

bool Elections::watches_application() const {
    return host_ && role_.engine() &&
           host_->list().config.on_app_exit == failover::OnAppExit::release;
}

// An application's presence is a flock, released with its last connection or its process.
void Elections::watch_application() {
    if (!watches_application()) return;
    if (!site_.control.nobody_present()) {
        app_gone_at_ = kAppPresent;
    } else if (app_gone_at_ == kAppPresent) {
        app_gone_at_ = boot_now() + kAppGoneAfter;
    } else if (app_gone_at_ && boot_now() >= *app_gone_at_) {
        release_without_application();
    }
}

Status Elections::ship_commits(Instant give_up) {
    for (;; pause_for(10ms)) {
        Status shipped = role_.engine()->await_replicas(give_up - boot_now());
        // A group reports a file as busy while it recovers a large WAL that a program has left.
        // A locked file looks the same, so only asynchronous commits are worth another try.
        const bool is_tried_again =
            !shipped && shipped.error().code == Errc::busy && voters_.config.sync_k == 0;
        if (!is_tried_again || boot_now() >= give_up) return shipped;
    }
}

// The release begins an election, which discards what has not been shipped.
void Elections::release_without_application() {
    const failover::NodeView view = host_->view();
    if (view.leader != failover::LeaderPhase::open || view.policy.paused) return;
    const bool is_async = voters_.config.sync_k == 0;
    const Status shipped =
        ship_commits(boot_now() + (is_async ? kShipPatience : kShipPatienceIfSync));
    if (!site_.control.nobody_present()) return;
    if (!shipped) {
        note(NoteLevel::warning, "the application is gone, and the replicas may lack its commits",
             {{"reason", shipped.error().message}});
        app_gone_at_ = boot_now() + kShipPatience;
        if (failover::protects_unlogged_commits(voters_.config))
            return host_->show_unshipped(shipped.error().message);
    }
    app_gone_at_.reset();
    host_->post(failover::event::AppGone{});
}

void Elections::deliver(failover::event::Received vote) {
    if (manual()) {
        if (votes_queued_.load() >= kVotesQueuedMax) return;
        ++votes_queued_;
        return orders_.put(std::move(vote));
    }
    std::lock_guard lock(mutex_);
    if (host_) host_->post(std::move(vote));
}

// -- members

// A wrong address cuts a replica off. A leader's list reaches all voters, so it may cost the lease.
Status Elections::refuse_wrong_address(const std::string& name, const std::string& endpoint) {
    const bool leads = manual() ? role_.engine() != nullptr
                                : host_ && host_->view().leader == failover::LeaderPhase::open;
    if (!leads) return ok_status();
    list();
    const Member* listed = list_.named(name);
    if (listed == nullptr || listed->endpoint.empty() || listed->endpoint == endpoint)
        return ok_status();
    const Error wrong = refused(listed->name + " runs at " + listed->endpoint +
                                ", and not at that new address; start it there first");
    if (listed->holds(self_)) {
        const bool is_own = endpoint == site_.host.own_endpoint() ||
                            std::ranges::count(site_.host.endpoints(), endpoint) != 0;
        if (is_own || manual()) return ok_status();
    }
    Member moved = *listed;
    moved.endpoint = endpoint;
    const auto said = poll_status(site_.layout, site_.settings, {*listed, moved}, kPollPatience);
    const bool runs = listed->holds(self_) || is_answer_of(*listed, said[0]);
    return runs && !is_answer_of(moved, said[1]) ? Status(wrong) : ok_status();
}

// True if another member is listed at the address where `name` answers.
bool Elections::has_taken_address(const std::string& name, const std::string& endpoint) {
    list();
    const Member* listed = list_.named(name);
    const Member* other = list_.named(endpoint);
    if (listed == nullptr || other == nullptr || other == listed) return false;
    Member moved = *listed;
    moved.endpoint = endpoint;
    return is_answer_of(moved,
                        poll_status(site_.layout, site_.settings, {moved}, kPollPatience)[0]);
}

Status Elections::move(const std::string& name, const std::string& endpoint) {
    TANIST_TRY(check_address(endpoint));
    TANIST_TRY(refuse_wrong_address(name, endpoint));
    const bool swaps = has_taken_address(name, endpoint);
    const auto change = [&](MemberList& next, const NodeKey&) -> Status {
        std::vector<Member> nodes = next.nodes;  // a former primary may have no address yet
        std::erase_if(nodes, [](const Member& node) { return is_operator(node.rights); });
        Member moved = TANIST_TRY(find_member(nodes, name));
        if (moved.endpoint == endpoint) return ok_status();
        std::erase(next.nodes, moved);
        // The other member has left `endpoint`. If its new address is another, it needs a move.
        Member* other = next.named(endpoint);
        if (swaps && other != nullptr && !moved.endpoint.empty()) other->endpoint = moved.endpoint;
        moved.endpoint = endpoint;
        moved.of_settings = false;
        return add_member(next, moved);
    };
    if (!role_.engine()) return change_own_copy(site_.layout, change);
    return change_member_list(site_.layout, change);
}

// A voter renews the lease only at the address that the host knows, so the moved ones are asked.
bool Elections::will_elect_at(const VoterList& next) {
    if (will_elect(next.config, next.config)) return true;
    std::vector<NodeKey> present = host_->present_voters(Instant());
    std::vector<Member> moved = next.addresses;
    std::erase_if(moved, [&](const Member& voter) {
        return voter == *voters_.find(voter.key) || std::ranges::count(present, voter.key) != 0;
    });
    if (!status_polls_.allows(boot_now())) return false;
    const auto said = poll_status(site_.layout, site_.settings, moved, kMovedVoterPatience);
    for (size_t i = 0; i < moved.size(); ++i) {
        if (said[i].votes && is_answer_of(moved[i], said[i])) present.push_back(moved[i].key);
    }
    return failover::can_elect(next.config, present, host_->view().suspect_voters);
}

// A new host needs an election, so a leader keeps its term until it can win one. If the host does
// not start again, revive() says why.
void Elections::follow_addresses() {
    const VoterList next = voters_of(voters_.config, list(), voters_);
    if (!host_ || next == voters_) return;
    if (may_change_list(host_->view(), next.config, false, boot_now()) && !will_elect_at(next))
        return;
    stop_for_new_list();
    static_cast<void>(start());
}

// The engine's reports may be some seconds old, so the best members are asked, one after the other.
// A member that is not ready is taken only if no other can lead. If a replica differs, either side
// may be damaged, so only an operator chooses that replica.
Result<Member> Elections::successor(const std::string& name, const IsReady& is_ready) {
    const std::vector<Member> members = other_members();
    if (!name.empty()) {
        const Member* named = list_.named(name);
        if (named != nullptr && named->holds(self_))
            return invalid(name + " is the primary already");
        return find_member(members, name);
    }
    std::multimap<std::pair<uint16_t, Lsn>, Member, std::greater<>> ranked;  // priority, applied
    for (const Member& member : members) {
        const std::optional<PeerReport> report = site_.control.peer_at(member.endpoint);
        if (!report || report->state != PeerState::streaming) continue;
        const Member* voter = voters_.at(member.endpoint);
        if (voter == nullptr || voters_.config.find(voter->key)->nofailover ||
            voter_of(member, list_).nofailover)
            continue;
        ranked.insert({{member.priority, report->applied}, member});
    }
    Result<Member> later = refused("no replica that may lead follows just now");
    std::optional<Member> unfit;
    const Json verified = TANIST_TRY(verified_json(site_.layout, &site_.control));
    for (const auto& [rank, member] : ranked) {
        const auto said = poll_status(site_.layout, site_.settings, {member}, kPollPatience)[0];
        if (said.nofailover) continue;
        if (said.held && !later)
            later =
                refused(member.name + " is held; first run `tanist hold --release DATABASE` there");
        if (said.reached && !said.late && !said.held && (said.suspect || !said.whole) && !later)
            later = Error{Errc::busy, member.name + "'s copy is not complete yet; see its status"};
        if (!said.reached || !said.whole || said.late || said.suspect ||
            (manual() && said.key.empty()))
            continue;
        if (!said.differs.empty() || differing_pages_of(verified, member.endpoint) != 0) {
            if (!later) later = refused(member.name + " may be damaged; see: tanist verify");
            continue;
        }
        if (is_ready(said)) return member;
        if (!said.unfit.empty() && !unfit) unfit = member;
        if (said.unfit.empty() && !later) later = member;
    }
    return later || !unfit ? later : *unfit;
}

}  // namespace tanist
