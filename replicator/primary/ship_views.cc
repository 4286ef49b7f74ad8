// The ship thread publishes in the control block: the state of each replica, the data at risk, and
// whether commits are confirmed.
#include <algorithm>

#include "replicator/os/notes.h"
#include "replicator/primary/ship_loop.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

constexpr Nanos kThreadHangsAfter = 5s;

// A thread that hangs may have missed commits since its last beat.
Nanos hangs_for(int64_t beat_ns, Instant now) {
    const Nanos silence = now - Instant{beat_ns};
    return beat_ns != 0 && silence >= kThreadHangsAfter ? silence : Nanos(0);
}

}  // namespace

uint32_t ShipLoop::lag_to_tell(const Peer& peer) const {
    const Instant now = boot_now();
    // A node that only ships its barrier has no packer yet.
    const int64_t packed_ns = control_->group.files_lead ? control_->group.beat_ns.load() : 0;
    const Nanos lag =
        std::max({history_.behind(peer.progress->view().reached(), now).age,
                  now - log_may_lack_since_.value_or(now),
                  hangs_for(control_->engine_beat_ns.load(), now), hangs_for(packed_ns, now)});
    return lag < 1s ? 0 : static_cast<uint32_t>(std::min<int64_t>(lag / 1ms, UINT32_MAX));
}

bool ShipLoop::may_confirm(const Peer& peer) const {
    return options_.host == nullptr || !options_.host->epoch_guard().is_without_vote(peer.member);
}

void ShipLoop::note_refusal(Peer& peer, const Incoming& incoming, const Envelope& envelope) {
    const auto body = decode_body(envelope, incoming.body.bytes());
    const RefuseCode code = body ? std::get<Refuse>(*body).code : RefuseCode::protocol;
    peer.doubts_primary = code == RefuseCode::not_allowed ||
                          (code == RefuseCode::stale_epoch && envelope.epoch > options_.self.epoch);
}

// Such a member may be unable to prove its claim, so this is no problem that stops a balancer.
void ShipLoop::show_doubt() {
    const auto doubter = std::ranges::find_if(peers_, [](const auto& peer) {
        return peer->doubts_primary && peer->progress->view().state == PeerState::refused;
    });
    const std::string endpoint = doubter != peers_.end() ? (*doubter)->member.endpoint : "";
    if (std::exchange(doubter_, endpoint) == endpoint) return;
    control_.set_notice(
        Topic::refusal,
        endpoint.empty()
            ? ""
            : endpoint +
                  " refuses this node's key or knows a later epoch, so two primaries may take "
                  "writes; compare `tanist status` on both; stop an outdated primary, or follow "
                  "the way on of a replica");
}

void ShipLoop::Peer::note_round_trip(bool has_session) {
    if (!has_session) round_trip.reset();
    shortest_trip = round_trip ? std::min(*round_trip, shortest_trip) : Nanos::max();
}

void ShipLoop::publish_views() {
    const Instant now = boot_now();
    control_->ship_beat_ns.store(now.ns, std::memory_order_relaxed);
    // Without its role or its lease, this node may have a successor that it has not heard of.
    const bool may_lack = control_->problem_topic == Topic::capture ||
                          static_cast<Role>(control_->role.load()) != Role::primary ||
                          lease_gate(*control_, now) != LeaseGate::open;
    log_may_lack_since_ = may_lack ? log_may_lack_since_.value_or(now) : std::optional<Instant>();
    const bool is_final = capture_has_stopped_.load();
    const LogView log = log_view();
    const Lsn end = log.end.position.lsn;
    Lsn needed = end, awaited(UINT64_MAX);
    bool shipped = true;
    bool served = true;
    bool present_served = true;
    uint64_t late = 0, overdue = 0;
    Nanos nearest = Nanos::max(), farthest(0);
    ReplicaCounts following;
    const Nanos timeout = shortest_timeout(control_, now);
    const AckPoints acks = control_.acks();
    for (size_t i = 0; i < peers_.size(); ++i) {
        ReplicaProgressView view = peers_[i]->progress->view();
        const bool streams = view.state == PeerState::streaming;
        // Only the next engine can settle a commit that is still held back.
        const bool has_settled = is_final && view.durable >= end && view.applied >= log.committed;
        const bool behind = !streams || (view.reached() < end && !has_settled);
        if (behind) shipped = false;
        if (behind && streams) present_served = false;
        const bool away_with_all = !streams && acks.point[peers_[i]->slot].durable >= end;
        if (behind && view.state != PeerState::syncing && !away_with_all) served = false;
        needed = std::min(needed, view.needs);
        if (streams || view.state == PeerState::syncing) awaited = std::min(awaited, view.needs);
        late |= uint64_t{view.late} << i;
        overdue |= uint64_t{view.install_is_overdue} << i;
        const Lag lag = history_.behind(view.reached(), now);
        Peer& peer = *peers_[i];
        peer.note_round_trip(view.state >= PeerState::syncing);
        const std::optional<Nanos> none, trip = streams ? peer.round_trip : none;
        if (trip) nearest = std::min(nearest, peer.shortest_trip);
        if (trip) farthest = std::max(farthest, peer.shortest_trip);
        const std::optional<Nanos> acks_in = may_confirm(peer) ? trip : none;
        if (control_->order.load().given == 0) peer.forget_delays_if_idle(end, now);
        following.durable += peer.durable.step(acks_in, view.durable, history_, now) < timeout;
        following.applied +=
            peer.applied.step(peer.is_held ? none : acks_in, view.applied, history_, now) < timeout;
        control_.set_peer(i, {.state = view.state,
                              .received = view.received,
                              .durable = view.durable,
                              .applied = view.applied,
                              .lag_bytes = lag.bytes,
                              .lag_ns = static_cast<uint64_t>(lag.age.count()),
                              .heard_ns = view.heard.ns,
                              .endpoint = peers_[i]->member.endpoint,
                              .reason = view.reason,
                              .held = peers_[i]->is_held});
    }
    control_->group.round_trip_ns.store(nearest == Nanos::max() ? 0 : nearest.count(),
                                        std::memory_order_relaxed);
    control_->late_peers.store(late, std::memory_order_relaxed);
    control_->overdue_installs.store(overdue, std::memory_order_relaxed);
    control_->following.store(following, std::memory_order_relaxed);
    publish_risk(now);
    rearm_when_caught_up(farthest);
    narrow_order(following, now, farthest);
    capture_.set_needed(needed);
    capture_.set_awaited(awaited);
    shipped_to_.store(shipped ? end.value : 0);
    served_to_.store(served ? end.value : 0);
    present_served_to_.store(present_served ? end.value : 0);
}

Status ShipLoop::await_durable(Instant give_up) const {
    std::vector<std::string> streaming;
    for (size_t i = 0; i < std::min<size_t>(control_->peers.load(), limits::kMembersMax); ++i) {
        const PeerReport report = control_.peer(i);
        if (report.state == PeerState::streaming) streaming.push_back(report.endpoint);
    }
    TANIST_TRY(capture_.await_barrier(give_up - boot_now(), [](Nanos time) {
        pause_for(time);
        return ok_status();
    }));
    const Lsn end = log_.end().position.lsn;
    bool is_safe = streaming.empty();
    for (const std::string& endpoint : streaming) {
        const auto report = [&] { return control_.peer_at(endpoint).value_or(PeerReport{}); };
        while (report().durable < end && report().state == PeerState::streaming &&
               boot_now() < give_up)
            pause_for(2ms);
        is_safe |= report().durable >= end;
    }
    return is_safe ? ok_status() : Error{Errc::unreachable, streaming[0] + " is still behind"};
}

void ShipLoop::warn_of_replicas_behind() const {
    const Lsn end = log_.end().position.lsn;
    const AckPoints acks = control_.acks();
    for (const auto& peer : peers_) {
        const ReplicaProgressView view = peer->progress->view();
        const Lsn has = std::max({view.reached(), view.durable, acks.point[peer->slot].durable});
        if (has >= end && view.state != PeerState::syncing) continue;
        note(NoteLevel::warning,
             "a replica may lack commits, and gets them if this node leads next",
             {{"name", peer->member.name}, {"state", to_string(view.state)}});
    }
}

// The last engine has left what no replica had, and max_lag must go on counting it. After a reboot
// only the wall clock tells the age.
void ShipLoop::resume_risk() {
    const LogStat log = log_.stat();
    if (control_->safe_lsn.load() > log.end.position.lsn.value) control_.forget_risk();
    const Lsn safe{control_->safe_lsn.load()};
    Instant since{control_->unsafe_since_ns.load()};
    if (since.ns == 0 && (safe.value != 0 || control_->unsafe_bytes.load() != 0)) {
        const auto oldest = log_.reader()->header_of(std::max(safe.next(), log.first));
        const int64_t age_ns = oldest ? unix_now_ns() - oldest->commit_time_ns : 0;
        if (oldest) since.ns = boot_now().ns - std::max<int64_t>(0, age_ns);
    }
    if (since.ns == 0) return;
    earlier_bytes_ = control_->unsafe_bytes.load();
    history_.note(safe, 0, since);
    history_.note(log.end.position.lsn, earlier_bytes_, since);
}

// While no replica answers, an engine may log epochs and commits that it takes back. These records
// have no data to lose. Only the next record tells whether a commit was taken back.
Lsn ShipLoop::skip_records_without_data(Lsn safe) {
    const Lsn end = log_.end().position.lsn;
    if (safe < skipped_.from || safe > skipped_.to) skipped_ = {safe, safe, {}};
    if (safe.value == 0 || skipped_.end == end || skipped_.to.next() < skipped_.end)
        return skipped_.to;
    skipped_.end = end;
    const std::unique_ptr<LogReader> reader = log_.reader();
    for (; skipped_.to < end; skipped_.to = skipped_.to.next()) {
        const Result<RecordHeader> record = reader->header_of(skipped_.to.next());
        if (!record || record->kind == RecordKind::gap) break;
        if (const Result<bool> counts = reader->takes_effect(*record); !counts || *counts) break;
    }
    return skipped_.to;
}

size_t ShipLoop::streaming_peers() const {
    return std::ranges::count_if(peers_, [](const auto& peer) {
        return peer->progress->view().state == PeerState::streaming;
    });
}

// The replica with the most durable records decides what would be lost with this node.
void ShipLoop::publish_risk(Instant now) {
    const bool is_known = has_heard_replica_ || peers_.empty();
    Lsn safe = is_known ? control_.acks().durable_somewhere() : Lsn(control_->safe_lsn.load());
    if (streaming_peers() == 0) safe = skip_records_without_data(safe);
    control_->safe_lsn.store(safe.value);
    const Lag unsafe = history_.behind(safe, now);
    control_->unsafe_bytes.store(unsafe.bytes, std::memory_order_relaxed);
    const int64_t since_ns = unsafe.age.count() > 0 ? now.ns - unsafe.age.count() : 0;
    control_->unsafe_since_ns.store(since_ns, std::memory_order_relaxed);
}

// A committer has given up waiting (degraded). Commits wait again once enough
// replicas hold the log's end. A replica that is gone may hold it, too, until the next commit.
void ShipLoop::rearm_when_caught_up(Nanos round_trip) {
    const uint32_t word = control_->degraded.load(std::memory_order_acquire);
    const AckRule rule = unpack_ack_rule(word);
    if (word != degraded_logged_ && word != 0) {
        note(NoteLevel::warning, "degraded: commits are no longer confirmed by replicas",
             {{"database", options_.layout.db}, {"rule", to_string(rule)}});
    }
    degraded_logged_ = word;
    const auto members = static_cast<uint32_t>(peers_.size());
    if (word == 0 || streaming_peers() < replicas_needed(rule, members)) return rearm_.idle();
    const Lsn reached = confirmed(rule, control_.acks().all(), members);
    const Nanos timeout = policy_of_node(control_).timeout;
    if (!rearm_.step(reached, log_.end().position.lsn, boot_now(), round_trip, timeout)) return;
    uint32_t expected = word;
    if (!control_->degraded.compare_exchange_strong(expected, 0)) return;
    degraded_logged_ = 0;
    note(NoteLevel::info, "enough replicas have caught up: commits are confirmed again",
         {{"database", options_.layout.db},
          {"unconfirmed", std::to_string(control_->degraded_commits.load())}});
}

// An operator's order counts on each replica again as soon as that has caught up.
void ShipLoop::narrow_order(ReplicaCounts following, Instant now, Nanos round_trip) {
    DegradeOrder order = control_->order;
    if (!order.given) return order_rearm_.idle();
    DegradeOrder next = order;
    if (is_order_needless(control_, order.counts, now)) {
        next = {};
    } else if (following.durable > order.counts.durable ||
               following.applied > order.counts.applied) {
        const AckRule all{AckLevel::durable, following.durable, false};
        const Lsn reached = confirmed(all, control_.acks().all(), control_->peers);
        if (order_rearm_.step(reached, log_.end().position.lsn, now, round_trip,
                              shortest_timeout(control_, now)))
            next.counts = {std::max(following.durable, order.counts.durable),
                           std::max(following.applied, order.counts.applied)};
    }
    if (control_->order.compare_exchange_strong(order, next) && !next.given)
        note(NoteLevel::info, "the order to degrade has ended", {{"database", options_.layout.db}});
}

}  // namespace tanist
