#include "replicator/primary/ship_loop.h"

#include <algorithm>

#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

constexpr Nanos kTrySecondAddressEvery = std::chrono::minutes(1);
constexpr Nanos kKeepsPlaceFor = 1500ms;  // after its session; the ship thread looks each second
constexpr Nanos kShipWait = 1s;
// If a member without a connection does not return within this time, stop() does not wait for it.
constexpr Nanos kReturnsWithin = 2s;

}  // namespace

ShipLoop::ShipLoop(const SqliteApi& api, ShipLoopOptions options, Log& log, Control& control,
                   CaptureLoop& capture)
    : api_(api), options_(std::move(options)), log_(log), control_(control), capture_(capture) {}

ShipLoop::~ShipLoop() { stop(Nanos(0)); }

Status ShipLoop::start() {
    resume_risk();
    if (options_.host != nullptr) {
        peer_auth_ = &options_.host->peer_auth();
        endpoints_ = options_.host->endpoints();
        own_endpoint_ = options_.host->own_endpoint();
    } else {
        own_peer_auth_ = std::make_unique<PeerAuth>(options_.layout, options_.settings);
        peer_auth_ = own_peer_auth_.get();
        TANIST_TRY(peer_auth_->open());
    }
    link_ = &peer_auth_->link();
    const Member* listed = peer_auth_->list().node_of(options_.self.node);
    options_.self.is_group = options_.layout.is_group();
    options_.self.name =
        listed != nullptr ? listed->name : own_name(options_.layout, options_.self.node);
    member_list_sender_ = std::make_unique<MemberListSender>(*peer_auth_, options_.host);
    witness_links_ = std::make_unique<WitnessLinks>(*peer_auth_, *member_list_sender_);
    syncs_ = std::make_unique<SyncWorker>(api_, options_.layout.db, capture_.file_use());
    reload_members();
    open_wake_pipe();
    thread_ = std::thread([this] { run(); });
    return ok_status();
}

void ShipLoop::stop(Nanos patience, bool rests) {
    if (!thread_.joinable()) return;
    capture_has_stopped_.store(true);
    Instant give_up = boot_now() + patience;
    // A sync cannot end any more: capture, for which it waits, has stopped.
    const Instant away_give_up = boot_now() + kReturnsWithin;
    const auto lacks = [&](const std::atomic<uint64_t>& served) {
        return served.load() < log_.end().position.lsn.value;
    };
    while (lacks(boot_now() < away_give_up ? served_to_ : present_served_to_) &&
           boot_now() < give_up) {
        wake_.signal();
        std::atomic<uint32_t> word{0};
        futex_wait(&word, 0, 5ms);
    }
    if (patience > Nanos(0) && lacks(present_served_to_) && boot_now() >= give_up)
        note(NoteLevel::warning, "the stop has waited in vain for a replica to apply the log");
    control_->hears_wake_pipe.store(0, std::memory_order_release);
    stopping_.store(true);
    wake_.signal();
    thread_.join();
    control_->ship_beat_ns.store(0);
    stop_expecting();
    capture_.wake();
    keep_diverged();
    for (auto& peer : peers_) {
        const Message goodbye{{.session = peer->session,
                               .epoch = options_.self.epoch,
                               .lsn = rests ? log_.end().position.lsn : Lsn(0),
                               .offset = control_->durable_lsn.load()},
                              Refuse{RefuseCode::shutting_down, "the primary's engine stops"}};
        if (peer->main != 0) send_message(*link_, peer->main, goodbye);
    }
    for (auto& peer : peers_) perform(*peer, replica_progress_action::Disconnect{});
    witness_links_->maintain({}, boot_now());  // the daemon's link outlives this engine
    syncs_.reset();
    if (own_peer_auth_) own_peer_auth_->close();
}

void ShipLoop::open_wake_pipe() {
    auto wake_pipe = WakePipe::make(options_.layout.wake_pipe());
    if (!wake_pipe) {
        note(NoteLevel::warning,
             "no wake pipe: waiting commits wake the engine through shared memory",
             {{"reason", wake_pipe.error().message}});
        return;
    }
    wake_pipe_ = std::move(wake_pipe).value();
    gathering_ = Gathering(control_->gather.commits.load());
    control_->hears_wake_pipe.store(1, std::memory_order_release);
}

void ShipLoop::run() {
    name_thread("tanist-ship");
    give_way(kShippingGivesWay);
    std::vector<int> fds = {wake_pipe_.fd(), capture_.watch().fd(), wake_.fd(), syncs_->fd(),
                            posted_.fd()};
    if (options_.host != nullptr) fds.push_back(options_.host->answers_fd());
    while (!stopping_.load()) {
        const uint64_t readable = link_->wait(fds, until_next_deadline());
        if ((readable & 1) != 0 && wake_pipe_.drain()) ship_what_is_waited_for();
        wake_.drain();
        if ((readable & 2) != 0 && capture_.watch().drain()) capture_.wake();
        receive_all();
        reload_members();
        ship_what_was_expected();
        ship_what_was_gathered();
        maintain_keys();
        send_sync_pages();
        end_settled();
        for (auto& peer : peers_) tick(*peer);
        publish_views();
        send_posted();
        if (options_.host != nullptr) options_.host->send_answers();
        follow_own_key();
    }
}

// Only a connection that still holds a message back can have an obstacle.
void ShipLoop::tick(Peer& peer) {
    if (peer.progress->view().state >= PeerState::syncing)
        peer.keeps_place_until = boot_now() + kKeepsPlaceFor;
    const bool waits = peer.main != 0 && link_->holds(peer.main);
    std::string obstacle = waits ? link_->obstacle(peer.main) : "";
    if (obstacle.empty()) return step(peer, replica_progress_event::Tick{});
    step(peer, replica_progress_event::LinkFailed{std::move(obstacle)});
}

Nanos ShipLoop::until_next_deadline() const {
    Instant now = boot_now();
    Nanos wait = expects_until_ ? std::max(*expects_until_ - now, Nanos(0)) : kShipWait;
    if (const auto due = gathering_.deadline()) wait = std::clamp(*due - now, Nanos(0), wait);
    for (const auto& peer : peers_) {
        Nanos left = peer->progress->deadline() - now;
        wait = std::clamp(left, Nanos(0), wait);
        if (peer->settling) wait = std::min(wait, Nanos(10ms));
    }
    return wait;
}

void ShipLoop::send_posted() {
    for (auto& [endpoint, message] : posted_.take()) {
        for (auto& peer : peers_) {
            if (peer->member.endpoint != endpoint || peer->main == 0) continue;
            if (const auto* order = std::get_if<NeedSync>(&message))
                step(*peer, replica_progress_event::SyncOrdered{order->reason});
            else if (peer->takes_verdict || !std::holds_alternative<Verdict>(message))
                send_apart(*peer, std::move(message));
            break;
        }
    }
}

// Sends within the peer's session, beside the messages of its ReplicaProgress.
void ShipLoop::send_apart(Peer& peer, Body content) {
    if (!send_message(*link_, peer.main, peer.session, options_.self.epoch, std::move(content)))
        step(peer, replica_progress_event::LinkFailed{"the connection takes nothing"});
}

// Requires: fewer than limits::kMembersMax peers.
size_t ShipLoop::free_slot() const {
    for (size_t slot = 0;; ++slot) {
        if (std::none_of(peers_.begin(), peers_.end(),
                         [&](auto& peer) { return peer->slot == slot; }))
            return slot;
    }
}

// Sends the member list to members that lack it.
void ShipLoop::maintain_keys() {
    const Instant now = boot_now();
    if (!key_polls_.allows(now)) return;
    std::vector<Member> members;
    std::vector<MemberLink> links;
    for (const auto& peer : peers_) {
        members.push_back(peer->member);
        if (peer->progress->view().state >= PeerState::syncing && peer->main != 0)
            links.push_back({peer->main, peer->session, peer->server, peer->member.endpoint});
    }
    for (auto& peer : peers_) {
        if (peer->main != 0 &&
            !member_list_sender_->may_keep(peer->server, peer->member.server_key()))
            step(*peer, replica_progress_event::LinkFailed{"its key was taken off the list"});
    }
    // An engine that does not ship has no peers, so it cannot tell what the members keep.
    if (options_.ships) {
        members.insert(members.end(), witnesses_.begin(), witnesses_.end());
        witness_links_->maintain(witnesses_, now);
        member_list_sender_->maintain(members, links);
        members_kept_.store(member_list_sender_->kept_by_all(members));
    }
    follow_own_key();
}

// A connection proves the key with which it was opened. Naming another key there raises an alarm.
void ShipLoop::follow_own_key() {
    if (options_.self.node == peer_auth_->identity().key()) return;
    witness_links_->maintain({}, boot_now());
    options_.self.node = peer_auth_->identity().key();
    for (auto& peer : peers_) {
        peer->progress->set_identity(options_.self);
        step(*peer, replica_progress_event::LinkFailed{"this node has a new key"});
    }
}

// Capture publishes a record before it sets committed_lsn, so read committed_lsn first.
LogView ShipLoop::log_view() {
    const Lsn committed{control_->committed_lsn.load(std::memory_order_acquire)};
    const LogStat stat = log_.stat();
    const uint64_t bytes =
        earlier_bytes_ + capture_.view().log_bytes.load(std::memory_order_relaxed);
    history_.note(stat.end.position.lsn, bytes, boot_now());
    return {.base = stat.base,
            .first = stat.first,
            .end = stat.end,
            .committed = committed,
            .bytes = bytes,
            .news_waits_until = news_waits_until_,
            .synced = Lsn(control_->durable_lsn.load()),
            .sends_synced = commits_wait() && control_->lease_deadline_ns.load() == 0,
            .damaged = log_.damage().value_or(LogDamage{}).lsn};
}

void ShipLoop::receive_all() {
    while (auto incoming = link_->receive()) {
        auto envelope = decode_envelope(incoming->envelope);
        if (!envelope) continue;
        if (witness_links_->takes(*incoming, *envelope)) continue;
        auto at = by_link_.find(incoming->from);
        if (at != by_link_.end() && !incoming->caller.node.is_zero())
            at->second->server = incoming->caller.node;
        if (served_apart(at == by_link_.end() ? nullptr : at->second, *incoming, *envelope))
            continue;
        if (at == by_link_.end()) continue;  // of a session that is over
        Peer& peer = *at->second;
        auto body = decode_body(*envelope, incoming->body.bytes());
        if (!body) {
            step(peer, replica_progress_event::LinkFailed{body.error().message});
            continue;
        }
        const MemberLink member{incoming->from, peer.session, peer.server, peer.member.endpoint};
        if (member_list_sender_->takes(member, *envelope, *body)) continue;
        if (const auto* welcome = std::get_if<Welcome>(&*body)) {
            if (envelope->session != peer.session) continue;
            const Result<bool> set_back = was_set_back(peer, *welcome, Lsn(envelope->offset));
            if (!set_back) {
                step(peer, replica_progress_event::LinkFailed{set_back.error().message});
                continue;
            }
            if (*set_back) set_back_in_ = options_.self.epoch;
            if (set_back_in_ == options_.self.epoch) {
                options_.superseded({options_.self.epoch, peer.member.endpoint, true});
                const char* why = *set_back ? kPrimaryIsBehind : "this primary was set back";
                step(peer, replica_progress_event::LinkFailed{why});
                continue;
            }
            peer.is_held = (welcome->capabilities & kIsHeld) != 0;
            peer.takes_deltas = (welcome->capabilities & kTakesDeltas) != 0;
            if ((welcome->capabilities & kTakesLongRuns) != 0)
                peer.deltas.run_bytes_max = kRunBytesMax;
            peer.deltas.in_chunks = (welcome->capabilities & kTakesDeltaChunks) != 0;
            peer.deltas.with_moves = (welcome->capabilities & kTakesMoves) != 0;
            peer.takes_needed = (welcome->capabilities & kTakesNeeded) != 0;
            peer.takes_lag = (welcome->capabilities & kTakesLag) != 0;
            peer.takes_open = (welcome->capabilities & kTakesOpen) != 0;
            peer.takes_verdict = (welcome->capabilities & kTakesVerdict) != 0;
            peer.takes_pings = (welcome->capabilities & kTakesPings) != 0;
            peer.main_window = peer.new_window();
            if (!reached_by(peer, welcome->node)) continue;
            member_list_sender_->say_list(member);
            member_list_sender_->end_rotation(member.server);
        }
        if (const auto* ack = std::get_if<Ack>(&*body);
            ack != nullptr && ack->echo_ns != 0 &&
            std::exchange(peer.echo_ns, ack->echo_ns) != ack->echo_ns)
            peer.round_trip = std::max(Nanos(boot_now().ns - ack->echo_ns), Nanos(0));
        if (const auto* pong = std::get_if<Pong>(&*body)) take_pong(peer, incoming->from, *pong);
        if (const auto* have = std::get_if<DivergedHave>(&*body)) {
            diverged_heard_[peer.member.name] = have->sets;
            continue;
        }
        if (const auto* differing = std::get_if<SyncPages>(&*body)) {
            options_.compared(peer.member.endpoint, envelope->lsn, *differing);
            continue;
        }
        if (incoming->from == peer.sync)
            step(peer, replica_progress_event::SyncReceived{*envelope, std::move(body).value()});
        else
            step(peer, replica_progress_event::Received{*envelope, std::move(body).value()});
    }
}

// True if the replica has a record that this node wrote and lost, other than by a power cut. A
// power cut ends the epoch, and loses only records after `synced`.
Result<bool> ShipLoop::was_set_back(Peer& peer, const Welcome& welcome, Lsn synced) const {
    if (!options_.began || !peer_auth_->may_lead(peer.server)) return false;
    if (welcome.end.epoch != options_.self.epoch)
        return welcome.end.epoch == options_.began->epoch && synced > options_.began->lsn;
    const Result<RecordHeader> own = peer.reader->header_of(welcome.end.lsn);
    if (!own && !log_.is_lost(own.error(), welcome.end.lsn, welcome.end.lsn)) return own.error();
    return own ? own->chain != welcome.end_chain : welcome.end.lsn > log_.end().position.lsn;
}

// A replica with two addresses, or a replica and its clone, is one node and must confirm only once.
// The member that has a session keeps its place. Returns "" if no other member has that place.
std::string ShipLoop::why_double(const Peer& peer) const {
    for (const auto& other : peers_) {
        if (other.get() == &peer || peer.answered_as.is_zero() ||
            other->answered_as != peer.answered_as || boot_now() >= other->keeps_place_until)
            continue;
        return "it is the same node as " + other->member.endpoint +
               ", or a copy of it; remove one of the two with `tanist members remove`";
    }
    return "";
}

// False: the session has been ended.
bool ShipLoop::reached_by(Peer& peer, const NodeKey& node) {
    peer.answered_as = node;
    peer.answered_at = boot_now();
    if (std::string why = why_double(peer); !why.empty()) {
        control_.set_ack(peer.slot, {});
        step(peer, replica_progress_event::LinkFailed{std::move(why)});
        return false;
    }
    peer.keeps_place_until = peer.answered_at + kKeepsPlaceFor;
    if (peer.member.plain && peer.member.key != node) {
        members_file_.reset();
        member_polls_.reset();
        key_polls_.reset();
    }
    for (const auto& other : peers_) {
        if (other.get() == &peer || node.is_zero() || other->answered_as != node) continue;
        control_.set_ack(other->slot, {});
        step(*other, replica_progress_event::LinkFailed{why_double(*other)});
    }
    return true;
}

// A member that refuses with stale_epoch belongs to our cluster and group. A stranger at a member's
// endpoint names its epoch too, but that epoch means nothing here.
bool ShipLoop::refuses_epoch(const Peer& peer, const Incoming& incoming,
                             const Envelope& envelope) const {
    if (envelope.type != MessageType::refuse || envelope.epoch <= options_.self.epoch) return false;
    if (!peer_auth_->may_lead(peer.server)) return false;
    auto body = decode_body(envelope, incoming.body.bytes());
    return body && std::get<Refuse>(*body).code == RefuseCode::stale_epoch;
}

// Handles messages that do not concern the session's ReplicaProgress. True: done.
bool ShipLoop::served_apart(Peer* peer, const Incoming& incoming, const Envelope& envelope) {
    if (peer == nullptr) {
        if (!peer_auth_->admits(incoming, envelope)) return true;
        return options_.host != nullptr && options_.host->serve(incoming, envelope);
    }
    if (envelope.type == MessageType::history_ask) {
        answer_history(*peer, incoming, envelope);
        return true;
    }
    if (envelope.type == MessageType::refuse) note_refusal(*peer, incoming, envelope);
    if (refuses_epoch(*peer, incoming, envelope)) {
        options_.superseded({envelope.epoch, peer->member.endpoint});
    }
    return false;
}

// A replica asks this to find the last record that its log and ours have in common.
void ShipLoop::answer_history(Peer& peer, const Incoming& incoming, const Envelope& envelope) {
    auto ask = decode_body(envelope, incoming.body.bytes());
    if (!ask) return;
    History history;
    history.asked = std::get<HistoryAsk>(*ask).lsn;
    if (auto header = log_.reader()->header_of(history.asked)) {
        history.known = true;
        history.position = header->position();
        history.chain = header->chain;
    } else if (!log_.is_lost(header.error(), history.asked, history.asked)) {
        return step(peer, replica_progress_event::LinkFailed{header.error().message});
    } else if (history.asked == log_.base().position.lsn) {
        history.known = history.asked.value != 0;
        history.position = log_.base().position;
        history.chain = log_.base().chain;
    }
    send_message(*link_, incoming.from, envelope.session, options_.self.epoch, history);
}

// Actions may raise events (a chunk was sent, a lookup was answered). These are stepped in order.
void ShipLoop::step(Peer& peer, const ReplicaProgressEvent& event) {
    pending_.emplace_back(&peer, event);
    if (pending_.size() > 1) return;  // an outer call drains it
    while (!pending_.empty()) {
        auto& [target, next] = pending_.front();
        auto actions = target->progress->step(next, log_view(), boot_now());
        Peer& acting = *target;
        for (ReplicaProgressAction& action : actions) perform(acting, std::move(action));
        pending_.pop_front();
    }
}

void ShipLoop::perform(Peer& peer, ReplicaProgressAction&& action) {
    std::visit([&](auto& a) { act(peer, a); }, action);
}

void ShipLoop::act(Peer& peer, replica_progress_action::Connect&) {
    // The address of a double is tried now and then: it may lead to another node by then.
    if (std::string why = why_double(peer);
        !why.empty() && boot_now() - peer.answered_at < kTrySecondAddressEvery) {
        pending_.emplace_back(&peer, replica_progress_event::LinkFailed{std::move(why)});
        return;
    }
    peer.server = peer.member.server_key();
    auto link = peer_auth_->connect(peer.member);
    if (!link) {
        pending_.emplace_back(&peer, replica_progress_event::LinkFailed{link.error().message});
        return;
    }
    peer.main = *link;
    peer.reader = log_.reader();
    peer.deltas = {};
    by_link_[peer.main] = &peer;
    member_list_sender_->ask({peer.main, 0, peer.server, peer.member.endpoint});
}

void ShipLoop::act(Peer& peer, replica_progress_action::Disconnect&) {
    for (LinkId* link : {&peer.main, &peer.sync}) {
        if (*link == 0) continue;
        by_link_.erase(*link);
        link_->close(*link);
        *link = 0;
    }
    if (peer.job != 0) syncs_->cancel(peer.job);
    peer.job = 0;
    peer.settling.reset();
}

void ShipLoop::act(Peer& peer, replica_progress_action::Send& action) {
    peer.session = action.message.envelope.session;
    if (auto* heartbeat = std::get_if<Heartbeat>(&action.message.body)) {
        heartbeat->sent_ns = boot_now().ns;
        if (peer.takes_needed) heartbeat->needed = needed_by_connections(control_, boot_now());
        if (peer.takes_lag) heartbeat->lag_ms = lag_to_tell(peer);
        heartbeat->is_open =
            peer.takes_open && static_cast<Role>(control_->role.load()) == Role::primary;
        action.message.envelope.offset = control_->durable_lsn.load();
    }
    if (!send_message(*link_, action.on_sync_socket ? peer.sync : peer.main, action.message))
        fail_link(peer);
}

void ShipLoop::fail_link(Peer& peer) {
    pending_.emplace_back(&peer,
                          replica_progress_event::LinkFailed{"the connection takes nothing"});
}

void ShipLoop::act(Peer& peer, replica_progress_action::LookUp& action) {
    replica_progress_event::HistoryLookedUp answer{action.lsn, std::nullopt};
    const Result<RecordHeader> header = peer.reader->header_of(action.lsn);
    if (header) answer.point = header->point();
    if (!header) check_log(action.lsn, action.lsn);
    pending_.emplace_back(&peer, answer);
}

void ShipLoop::act(Peer&, replica_progress_action::CheckLog& action) {
    check_log(action.from, action.last);
}

// The capture thread reports the damage, and drops it.
void ShipLoop::check_log(Lsn from, Lsn last) {
    if (!log_.check(from, last)) capture_.wake();
}

// A committer may wait for this acknowledgement.
void ShipLoop::act(Peer& peer, replica_progress_action::Acknowledged& action) {
    has_heard_replica_ = true;
    const AckPoint point{action.received, action.durable, action.applied};
    const auto count = [&] {
        const Lsn was_durable = control_.acks().point[peer.slot].durable;
        gather_next_batch(receipts_are_wanted() ? point.received : point.durable);
        control_.set_ack(peer.slot, point, action.late);
        expect_next_commit(point.received);
        control_.bump_acks(action.durable != was_durable);
    };
    if (options_.host == nullptr) return count();
    options_.host->epoch_guard().count(options_.self.epoch, peer.member, point, count);
}

void ShipLoop::act(Peer& peer, replica_progress_action::Report& action) {
    // The data that the replica holds is about to be replaced.
    if (action.state == PeerState::syncing) {
        control_.set_ack(peer.slot, {});
        has_heard_replica_ = true;
    }
    options_.reported(peer.member.endpoint, action, peer.progress->view().received);
    note(action.state == PeerState::refused ? NoteLevel::warning : NoteLevel::info, "replica",
         {{"endpoint", peer.member.endpoint},
          {"state", to_string(action.state)},
          {"reason", action.reason}});
}

}  // namespace tanist
