// The ship thread's hot path: commits that wait for replicas, from the WAL to the network.
#include "replicator/primary/ship/record_sender.h"
#include "replicator/primary/ship_loop.h"

namespace tanist {

namespace {

constexpr Nanos kNewsWait = 1ms;
// Capture maintains the WAL only between held-back commits. So one in this many is not expected.
constexpr uint64_t kExpectedInARow = 16;
// If a program waits for `applied` or `received` acknowledgements, it does so again within this
// time, or its commits are rare.
constexpr Nanos kWantedFor = 1s;

bool is_wanted(const std::atomic<int64_t>& since) {
    const Instant wanted{since.load(std::memory_order_relaxed)};
    return wanted.ns != 0 && boot_now() - wanted < kWantedFor;
}

}  // namespace

// Captures and ships in one go, without waking another thread. When a held-back commit is settled,
// usually only the replicas' readers need to know. If commits follow each other closely, the next
// one carries that news.
void ShipLoop::ship_what_is_waited_for() {
    stop_expecting();
    const uint32_t commits = control_->gather.commits.load();
    const Lsn end_before = log_.end().position.lsn;
    const uint64_t committed_before = control_->committed_lsn.load();
    capture_.poll_here();
    const Instant now = boot_now();
    const Lsn end = log_.end().position.lsn;
    if (control_->committed_lsn.load() != committed_before) settled_at_ = now;
    if (end != end_before) commits_are_close_ = now - settled_at_ < kNewsWait;
    gathering_.shipped(commits, end, now);
    control_->gather.shipped_ns.store(now.ns, std::memory_order_relaxed);
    control_.set_gather(gathering_.complete_at());
    const bool news_waits = commits_are_close_ && !is_wanted(control_->applied_wanted_ns);
    news_waits_until_ = news_waits ? now + kNewsWait : Instant{0};
    for (auto& peer : peers_) step(*peer, replica_progress_event::Tick{});
    capture_.sync_from_here();
}

// Call before the writer hears that a replica has `received`. If commits follow each other closely,
// one look then settles this commit and ships the next one.
void ShipLoop::expect_next_commit(Lsn received) {
    const ControlPrepare& slot = control_->prepare;
    if (!commits_are_close_ || !wake_pipe_.is_open() || slot.lsn.load() != received.value ||
        phase_of(slot.word.load()) != PreparePhase::posted ||
        is_wanted(control_->applied_wanted_ns))
        return;
    if (received.value - unexpected_after_.value >= kExpectedInARow) unexpected_after_ = received;
    if (received == unexpected_after_) return;
    expects_until_ = boot_now() + kNewsWait;
    control_->expects_until_ns.store(expects_until_->ns);
}

// A look must follow. Either that look sees the published commit, or its writer sees this word.
void ShipLoop::stop_expecting() {
    control_->expects_until_ns.store(0);
    expects_until_.reset();
}

void ShipLoop::ship_what_was_expected() {
    if (!expects_until_ || boot_now() < *expects_until_) return;
    commits_are_close_ = false;
    ship_what_is_waited_for();
}

// Call before the writers hear of the confirmation: the first one may commit again at once.
void ShipLoop::gather_next_batch(Lsn confirmed) {
    const Instant now = boot_now();
    gathering_.confirmed(confirmed, control_->gather.commits.load(), now);
    if (!gathering_.deadline()) return;
    control_.set_gather(gathering_.complete_at());
    control_->gather.shipped_ns.store(now.ns, std::memory_order_relaxed);
}

// Without a wake pipe no commits are gathered: each one wakes the engine through wake_word.
void ShipLoop::ship_what_was_gathered() {
    if (!wake_pipe_.is_open()) return;
    gathering_.tick(boot_now());
    control_.set_gather(gathering_.complete_at());
    if (control_.batch_is_complete()) ship_what_is_waited_for();
}

bool ShipLoop::receipts_are_wanted() const { return is_wanted(control_->receipt_wanted_ns); }

bool ShipLoop::commits_wait() const { return is_wanted(control_->gather.shipped_ns); }

// False: see Link::send().
bool ShipLoop::send_in_window(Peer& peer, LinkId to, ByteView envelope, Bytes body) {
    peer.window_of(to).sent(body.size());
    return link_->send(to, envelope, std::move(body)) && ping(peer, to);
}

bool ShipLoop::ping(Peer& peer, LinkId to) {
    const std::optional<Ping> due = peer.window_of(to).ping(boot_now());
    return !due || send_message(*link_, to, peer.session, options_.self.epoch, *due);
}

void ShipLoop::take_pong(Peer& peer, LinkId from, const Pong& pong) {
    const auto lease = options_.host ? options_.host->epoch_guard().lease() : std::nullopt;
    const Nanos shortest = std::min(peer.shortest_trip, peer.round_trip.value_or(Nanos(0)));
    peer.window_of(from).pong(pong, round_trip_allowed(lease, shortest), boot_now());
    // If this fails, the next heartbeat or the replica ends the session.
    ping(peer, from);
}

void ShipLoop::act(Peer& peer, replica_progress_action::SendRecords& action) {
    if (receipts_are_wanted() || is_wanted(control_->applied_wanted_ns))
        action.envelope.flags |= kDataReceiptWanted;
    action.room_bytes = peer.main_window.room();
    const auto send = [&](ByteView envelope, Bytes body) {
        return send_in_window(peer, peer.main, envelope, std::move(body));
    };
    auto sent =
        send_records(*peer.reader, action, send, peer.takes_deltas ? &peer.deltas : nullptr);
    if (sent) {
        pending_.emplace_back(&peer, *sent);
    } else {
        if (sent.error().code != Errc::unreachable) check_log(action.lsn, action.last);
        pending_.emplace_back(&peer, replica_progress_event::LinkFailed{sent.error().message});
    }
}

}  // namespace tanist
