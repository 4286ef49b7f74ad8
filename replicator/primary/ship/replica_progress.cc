#include "replicator/primary/ship/replica_progress.h"

#include <algorithm>
#include <cassert>

namespace tanist {
namespace {

namespace input = replica_progress_event;
namespace output = replica_progress_action;

// One full chunk. Less credit than this is not worth a round.
constexpr uint64_t kBudgetMin = limits::kBodyBytesMax + kDataPrefixBytes;

// If only the sync socket is lost before the replica answers, nothing else notices it.
constexpr Nanos kSyncUnansweredAfter = std::chrono::seconds(10);

constexpr Nanos kSendSyncedEvery = std::chrono::milliseconds(20);

// An install reports no progress. It may write the whole database twice, on a slow disk.
constexpr Nanos kInstallWithin = std::chrono::seconds(20);
constexpr uint64_t kInstalledBytesPerSecond = 10u << 20;

// A record begins anew in each session, but a sync keeps the pages that have arrived. So a sync
// takes over after this many sessions have spent so many bytes or so much time on the same record.
constexpr int kBrokenTransfersMax = 3;
constexpr uint64_t kBrokenTransferBytes = 2u << 20;
constexpr Nanos kBrokenTransferTime = std::chrono::seconds(5);
constexpr int kFruitlessSessionsUntold = 3;

// splitmix64.
uint64_t next_random(uint64_t& state) {
    uint64_t z = (state += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

}  // namespace

struct ReplicaProgress::State {
    // The session's phase. `checking`: WELCOME is here; the chain at the replica's end is looked
    // up.
    enum class Phase { idle, connecting, checking, streaming, syncing };

    // Steps within syncing. `opening`: StartSync is out. `begun`: sync_begin is out, and the
    // replica has not answered. Records must not be sent yet, because the replica's log may still
    // end somewhere else. `copying`: the replica asks for ranges. `settling`: every range is
    // served, and capture looks once more. `ending`: sync_end is out.
    enum class SyncStep { none, opening, begun, copying, settling, ending };

    PrimaryIdentity self;
    uint64_t random = 0;
    Phase phase = Phase::idle;
    SyncStep sync = SyncStep::none;
    bool sync_is_asked = false;  // see Report
    bool refused = false;        // the last session ended by a refusal; for the view
    bool renew = false;          // the epoch changed: the session must say HELLO again
    bool late = false;           // see ReplicaProgressView
    // A distant replica needs long for its WELCOME. A replica that has just refused our key needs
    // a new attempt soon. So long and short attempts take turns, until one is answered.
    bool is_patient = false;
    bool following = false;  // histories matched when last seen: `durable` says what it needs
    std::string reason;
    NodeKey node;
    Lsn received, durable, applied;
    LateFiles late_files;  // the last list, while it says more than `applied`
    uint64_t late_names_hash = 0;
    uint64_t session = 0;
    // Cumulative since the session's start. Invariant: sent <= credit.
    uint64_t sent = 0;
    uint64_t credit = 0;
    uint64_t credit_at_received = 0;  // `credit` when `received` was last set
    int broken_transfers = 0;         // of the record after `received`
    int fruitless_sessions = 0;  // in a row, which were welcomed and timed out before that record
    Lsn next;                    // the record to send next
    uint64_t next_offset = 0;    // the first byte of it to send
    bool sending = false;        // SendRecords is out, its Sent has not arrived
    bool log_grew = true;        // worth another SendRecords
    Lsn end_seen, committed_sent, synced_sent;
    LogPoint welcome_end;  // while checking
    Lsn sync_base, sync_end;
    uint64_t syncs = 0;  // begun in this session; also the number of the newest
    Instant now, heard, started, due, last_beat, last_commit, sync_begun;
    Instant awaited_since;  // `now`, unless the record after `received` is on its way
    Instant install_began;  // `now`, unless the replica has all that its install needs
    Nanos install_patience = kInstallWithin;
    Nanos backoff = limits::kReconnectMin;
    PeerState reported = PeerState::none;
    std::string reported_reason;
    LogView log;
    std::vector<ReplicaProgressAction> out;

    // In place: if a variant is moved from a temporary, g++ 12 gives a false warning.
    template <class Action>
    void emit(Action action) {
        out.emplace_back(std::in_place_type<Action>, std::move(action));
    }
    bool up() const { return phase == Phase::streaming || phase == Phase::syncing; }
    Instant silent_at() const {
        const bool waits_long = phase == Phase::connecting && is_patient;
        return std::max(heard, started) +
               (waits_long ? kFirstAnswerPatience : limits::kPeerSilentAfter);
    }
    Envelope envelope() const {
        Envelope made;
        made.session = session;
        made.epoch = self.epoch;
        return made;
    }
    void send(Body body, bool on_sync_socket) {
        Message message{envelope(), std::move(body)};
        message.envelope.lsn = log.end.position.lsn;
        emit(output::Send{std::move(message), on_sync_socket});
    }
    PeerState state() const {
        if (phase == Phase::streaming) return PeerState::streaming;
        if (phase == Phase::syncing) return PeerState::syncing;
        return refused ? PeerState::refused : PeerState::connecting;
    }

    void report();
    void connect();
    void fail(std::string why, bool by_refusal);
    void stop_sync();
    void start_sync(std::string why, bool is_asked = false);
    void start_streaming(Lsn first);
    void beat();
    Instant beat_at() const;
    bool has_news() const;
    void pump();
    void on_time();
    void welcome(const Welcome& welcome);
    void check_history(const LogPoint& ours);
    bool take_late_files(const Ack& ack);
    void acknowledged(const Ack& ack, uint64_t of_sync);
    void refuse(const Envelope& envelope, const Refuse& refuse);
    void sync_ask(const SyncAsk& ask);
    void message(const Envelope& envelope, const Body& body, bool on_sync_socket);
    void check_invariants() const;

    void on(const input::Tick&) {}
    void on(const input::Received& event) { message(event.envelope, event.body, false); }
    void on(const input::SyncReceived& event) { message(event.envelope, event.body, true); }
    void on(const input::LinkFailed& event) {
        if (phase != Phase::idle) fail(event.reason, false);
    }
    void on(const input::SyncOrdered& event) {
        if (phase == Phase::streaming) start_sync(event.reason, true);
    }
    void on(const input::HistoryLookedUp& event);
    void on(const input::SyncSourceReady& event);
    void on(const input::SyncSourceFailed& event) {
        if (phase == Phase::syncing) fail("cannot read the database: " + event.reason, false);
    }
    void on(const input::SyncSourceEnded& event);
    void on(const input::Sent& event);
};

void ReplicaProgress::State::report() {
    if (state() == reported && reason == reported_reason) return;
    reported = state();
    reported_reason = reason;
    emit(output::Report{reported, reported_reason, sync_is_asked});
}

void ReplicaProgress::State::connect() {
    phase = Phase::connecting;
    renew = false;
    do session = uint64_t{self.process} << 32 | static_cast<uint32_t>(next_random(random));
    while (session == 0);
    started = now;
    sent = credit = syncs = 0;
    sending = false;
    emit(output::Connect{});
    Hello hello;
    if (self.is_group) hello.version_min = hello.version_max = kGroupWireVersion;
    if (self.is_group) hello.capabilities = kTakesLateFiles | kTakesLateUpdates;
    hello.cluster = self.cluster;
    hello.group = self.group;
    hello.node = self.node;
    hello.name = self.name;
    hello.page_bytes = self.page_bytes;
    hello.db_pages = self.db_pages;
    hello.log_first = log.first;
    hello.end = log.end.position;
    hello.end_chain = log.end.chain;
    send(hello, false);
}

// Ends the session. The pause before the next attempt doubles each time. Jitter keeps many
// primaries from coming back in step.
void ReplicaProgress::State::fail(std::string why, bool by_refusal) {
    const bool awaits = phase == Phase::streaming && !by_refusal && received < log.end.position.lsn;
    const bool got_part = credit - credit_at_received >= kBrokenTransferBytes ||
                          heard - awaited_since >= kBrokenTransferTime;
    if (awaits && got_part) ++broken_transfers;
    const bool got_nothing = awaits && !got_part && now - started >= limits::kPeerSilentAfter;
    fruitless_sessions = got_nothing ? fruitless_sessions + 1 : 0;
    stop_sync();
    if (phase != Phase::idle) emit(output::Disconnect{});
    phase = Phase::idle;
    sending = false;
    refused = by_refusal;
    reason = std::move(why);
    auto jitter = next_random(random) % static_cast<uint64_t>(backoff.count() / 2);
    due = now + backoff / 2 + Nanos(static_cast<int64_t>(jitter));
    backoff = std::min<Nanos>(backoff * 2, limits::kReconnectMax);
}

void ReplicaProgress::State::stop_sync() {
    if (sync == SyncStep::none) return;
    sync = SyncStep::none;
    emit(output::StopSync{});
}

void ReplicaProgress::State::start_sync(std::string why, bool is_asked) {
    stop_sync();
    sync_is_asked = is_asked;
    phase = Phase::syncing;
    sync = SyncStep::opening;
    following = false;
    reason = std::move(why);
    emit(output::StartSync{});
}

void ReplicaProgress::State::start_streaming(Lsn first) {
    phase = Phase::streaming;
    following = true;
    reason.clear();
    next = first;
    next_offset = 0;
    log_grew = true;
    beat();
}

void ReplicaProgress::State::beat() {
    Heartbeat heartbeat;
    heartbeat.end = log.end.position;
    // Until its sync has begun, the replica may have other records at these LSNs.
    if (phase != Phase::syncing || sync >= SyncStep::copying) heartbeat.committed = log.committed;
    heartbeat.log_bytes = log.bytes;
    last_beat = now;
    committed_sent = log.committed;
    synced_sent = log.synced;
    send(heartbeat, false);
}

Instant ReplicaProgress::State::beat_at() const {
    if (log.sends_synced && synced_sent < log.end.position.lsn) return last_beat + kSendSyncedEvery;
    const bool idle = now - last_commit >= limits::kIdleAfter;
    return last_beat + (idle ? Nanos(limits::kHeartbeatIdleEvery) : Nanos(limits::kHeartbeatEvery));
}

bool ReplicaProgress::State::has_news() const {
    return log.committed > committed_sent && next > log.end.position.lsn;
}

void ReplicaProgress::State::pump() {
    bool may = phase == Phase::streaming || (phase == Phase::syncing && sync >= SyncStep::copying);
    if (!may || sending) return;
    if (next <= log.end.position.lsn && next < log.first) {
        start_sync("the log no longer has record " + std::to_string(next.value));
        return;
    }
    if (next <= log.end.position.lsn && log_grew && credit - sent >= kBudgetMin) {
        sending = true;
        log_grew = false;
        committed_sent = log.committed;
        emit(output::SendRecords{next, next_offset, credit - sent, log.end.position.lsn,
                                 log.committed, envelope()});
        return;
    }
    // No record carries the new committed LSN. Send it now: readers are waiting.
    if (has_news() && now >= log.news_waits_until) beat();
}

void ReplicaProgress::State::on_time() {
    if (sync != SyncStep::ending || received < sync_end) install_began = now;
    if (phase == Phase::idle) {
        if (now >= due) connect();
        return;
    }
    if (renew) {
        backoff = limits::kReconnectMin;
        fail("the epoch changed", false);
        return;
    }
    if (now >= silent_at()) {
        if (phase == Phase::connecting) is_patient = !is_patient;
        fail(up() ? "it went silent" : "it does not answer", false);
        return;
    }
    if (sync == SyncStep::begun && now - sync_begun >= kSyncUnansweredAfter) {
        fail("it does not answer on the sync connection", false);
        return;
    }
    if (up() && now >= beat_at()) beat();
}

void ReplicaProgress::State::welcome(const Welcome& welcome) {
    if (welcome.version != kWireVersion) {
        return fail("it speaks protocol version " + std::to_string(welcome.version), true);
    }
    if (!welcome.cluster.is_zero() && welcome.cluster != self.cluster) {
        return fail("it belongs to another cluster", true);
    }
    if (!welcome.group.is_zero() && welcome.group != self.group) {
        return fail("it holds another database", true);
    }
    is_patient = now - started > limits::kPeerSilentAfter / 2;
    node = welcome.node;
    credit = credit_at_received = welcome.credit;
    received = welcome.end.lsn;
    durable = welcome.durable;
    applied = welcome.applied;
    late_files = {};
    late = (welcome.capabilities & kAppliesLate) != 0;
    refused = false;
    if (welcome.state == ReplicaState::empty) return start_sync("it is empty", true);
    if (welcome.state == ReplicaState::needs_sync) return start_sync("it asked for a sync", true);
    welcome_end = {welcome.end, welcome.end_chain};
    Lsn lsn = welcome.end.lsn;
    if (lsn > log.end.position.lsn) {
        return start_sync("its history has diverged: it is ahead, at " + to_string(welcome.end));
    }
    if (lsn < log.base.position.lsn) {
        return start_sync("the log no longer has record " + std::to_string(lsn.value + 1));
    }
    if (lsn < log.damaged) return start_sync("this node's log is damaged");
    // A sync would end the lag that an operator has asked for.
    if (broken_transfers >= kBrokenTransfersMax && !late)
        return start_sync("no connection lasts long enough for record " +
                          std::to_string(lsn.value + 1));
    if (lsn == log.end.position.lsn) return check_history(log.end);
    if (lsn == log.base.position.lsn) return check_history(log.base);
    phase = Phase::checking;
    emit(output::LookUp{lsn});
}

void ReplicaProgress::State::check_history(const LogPoint& ours) {
    if (ours.position.lsn != welcome_end.position.lsn || ours.chain != welcome_end.chain) {
        return start_sync("its history has diverged at " + to_string(welcome_end.position));
    }
    start_streaming(welcome_end.position.lsn.next());
    emit(output::Acknowledged{received, durable, applied});
}

void ReplicaProgress::State::on(const input::HistoryLookedUp& event) {
    if (phase != Phase::checking || event.lsn != welcome_end.position.lsn) return;
    if (!event.point) {
        return start_sync("the log no longer has record " + std::to_string(event.lsn.value));
    }
    check_history(*event.point);
}

// The replica sends a long list seldom, and the last one stays true. An update of another list
// could confirm a database that has become late. True: `late_files` has changed.
bool ReplicaProgress::State::take_late_files(const Ack& ack) {
    const bool follows = phase == Phase::streaming;
    const std::optional<LateUpdate>& update = ack.late_update;
    if (follows && update && !late_files.names.empty() && update->names_hash == late_names_hash)
        return std::exchange(late_files.others, update->others) != update->others;
    if (follows && ack.late.names.empty() && applied < late_files.others) return false;
    late_names_hash = ack.late.hash_of_names();
    return std::exchange(late_files, ack.late) != ack.late;
}

// `of_sync`: the number of the last sync for which the replica had begun its log anew. If a newer
// sync has begun, the replica may have discarded the log that it reports about. Then only the
// credit counts.
void ReplicaProgress::State::acknowledged(const Ack& ack, uint64_t of_sync) {
    if (!up()) return;
    if (ack.credit > credit) {
        credit = ack.credit;
        log_grew = true;
    }
    if (of_sync != syncs) return;
    // Only a session that works resets the back-off, not one that was merely welcomed: a replica
    // with a full disk welcomes, acknowledges the base of a sync, and then refuses.
    if (now - started >= limits::kReconnectMax) backoff = limits::kReconnectMin;
    // While the replica follows, its positions only grow: an old acknowledgement takes nothing
    // back.
    const bool follows = phase == Phase::streaming;
    const auto later = [&](Lsn said, Lsn known) { return follows ? std::max(said, known) : said; };
    const Lsn was[] = {received, durable, applied};
    received = later(ack.received, received);
    durable = later(ack.durable, durable);
    applied = later(ack.applied, applied);
    bool changed = received != was[0] || durable != was[1] || applied != was[2];
    changed |= take_late_files(ack);
    if (phase == Phase::streaming &&
        std::max({received, applied, late_files.others}) > log.end.position.lsn) {
        return fail("it acknowledged what was never sent", false);
    }
    // One file of a group that stays behind must not keep the replica from streaming.
    const Lsn installed = self.is_group && applied.value != 0 ? durable : applied;
    if (sync == SyncStep::ending && installed >= sync_end) {
        if (self.is_group) applied = Lsn(0);  // this ack says nothing of the files
        stop_sync();
        phase = Phase::streaming;
        following = true;
        reason.clear();
        changed = true;
    }
    if (phase == Phase::streaming && (received != was[0] || !follows)) {
        credit_at_received = credit;
        awaited_since = now;
        broken_transfers = fruitless_sessions = 0;
        backoff = limits::kReconnectMin;
    }
    if (changed && phase == Phase::streaming) {
        emit(output::Acknowledged{received, durable, applied, late_files});
    }
}

// Records are sent unchecked, because the replica compares their hashes. So its refusal may be the
// first sign of damage here.
void ReplicaProgress::State::refuse(const Envelope& envelope, const Refuse& refuse) {
    const Lsn arrived = phase == Phase::syncing ? std::max(received, sync_base) : received;
    if (refuse.code == RefuseCode::protocol && up()) emit(output::CheckLog{arrived.next(), next});
    switch (refuse.code) {
        case RefuseCode::unknown_session:
        case RefuseCode::shutting_down:
            return fail(refuse.text, false);
        case RefuseCode::stale_epoch:
            // A voter's refusal may not name the epoch that it has granted.
            if (envelope.epoch <= self.epoch) return fail(refuse.text, true);
            return fail("a newer primary exists, of epoch " + std::to_string(envelope.epoch.value) +
                            "; ours is " + std::to_string(self.epoch.value) + ": " + refuse.text,
                        true);
        default:
            return fail(std::string(to_string(refuse.code)) + ": " + refuse.text, true);
    }
}

void ReplicaProgress::State::sync_ask(const SyncAsk& ask) {
    if (sync == SyncStep::begun) {
        // The replica's log begins at the base now, so records may follow.
        sync = SyncStep::copying;
        next = sync_base.next();
        next_offset = 0;
        log_grew = true;
    }
    if (sync != SyncStep::copying) return;
    if (ask.count != 0) {
        emit(output::AnswerSyncAsk{ask, envelope()});
        return;
    }
    sync = SyncStep::settling;
    emit(output::SettleSync{});
}

void ReplicaProgress::State::message(const Envelope& envelope, const Body& body,
                                     bool on_sync_socket) {
    if (phase == Phase::idle || envelope.session != session) return;  // of an older session
    heard = now;
    if (auto* refused_by = std::get_if<Refuse>(&body)) return refuse(envelope, *refused_by);
    if (envelope.epoch > self.epoch) {
        return fail("it follows a newer primary, of epoch " + std::to_string(envelope.epoch.value),
                    true);
    }
    if (auto* greeting = std::get_if<Welcome>(&body)) {
        if (phase == Phase::connecting) welcome(*greeting);
    } else if (auto* ack = std::get_if<Ack>(&body)) {
        acknowledged(*ack, envelope.offset);
    } else if (std::holds_alternative<Pong>(body)) {
        log_grew = true;  // the adapter's window has room again
    } else if (auto* need = std::get_if<NeedSync>(&body)) {
        if (up()) start_sync(need->reason, true);
    } else if (auto* ask = std::get_if<SyncAsk>(&body)) {
        if (on_sync_socket) sync_ask(*ask);
    }
}

void ReplicaProgress::State::on(const input::SyncSourceReady& event) {
    if (sync != SyncStep::opening) return;
    sync = SyncStep::begun;
    sync_begun = now;
    sync_base = event.begin.base.lsn;
    const uint64_t bytes = uint64_t{event.begin.db_pages} * event.begin.page_bytes;
    install_patience = kInstallWithin + std::chrono::seconds(bytes / kInstalledBytesPerSecond);
    // The replica is about to discard what it holds beyond the base.
    received = std::min(received, sync_base);
    durable = std::min(durable, sync_base);
    Message begin{envelope(), event.begin};
    begin.envelope.lsn = log.end.position.lsn;
    begin.envelope.offset = ++syncs;
    emit(output::Send{std::move(begin), true});
    beat();
}

void ReplicaProgress::State::on(const input::SyncSourceEnded& event) {
    if (sync != SyncStep::settling) return;
    sync = SyncStep::ending;
    sync_end = event.end.lsn;
    send(SyncEnd{event.end, self.db_pages}, true);
}

void ReplicaProgress::State::on(const input::Sent& event) {
    if (!sending) return;  // of a session that ended meanwhile
    sending = false;
    sent += event.body_bytes;
    bool moved = event.next != next || event.next_offset != next_offset;
    next = event.next;
    next_offset = event.next_offset;
    // If nothing was sent, wait for the log, for credit, or for a pong.
    if (moved) log_grew = true;
}

void ReplicaProgress::State::check_invariants() const {
    assert(sent <= credit || phase == Phase::idle);
    assert((sync != SyncStep::none) == (phase == Phase::syncing));
    assert(!sending || up());
    assert(next_offset == 0 || next <= log.end.position.lsn || !up());
    assert(session != 0 || phase == Phase::idle);
}

ReplicaProgress::ReplicaProgress(PrimaryIdentity self, uint64_t seed) : state_(new State) {
    state_->self = std::move(self);
    state_->random = seed;
}

void ReplicaProgress::StateDeleter::operator()(State* state) const { delete state; }

std::vector<ReplicaProgressAction> ReplicaProgress::step(const ReplicaProgressEvent& event,
                                                         const LogView& log, Instant now) {
    State& s = *state_;
    s.now = now;
    if (s.phase != State::Phase::streaming || s.received >= s.end_seen) s.awaited_since = now;
    s.log = log;
    if (log.end.position.lsn != s.end_seen) {
        s.end_seen = log.end.position.lsn;
        s.last_commit = now;
        s.log_grew = true;
    }
    std::visit([&](const auto& e) { s.on(e); }, event);
    s.on_time();
    s.pump();
    s.report();
    s.check_invariants();
    return std::exchange(s.out, {});
}

ReplicaProgressView ReplicaProgress::view() const {
    const State& s = *state_;
    ReplicaProgressView view;
    view.state = s.state();
    view.reason = s.reason;
    // A file that is lost after its last commit causes no lag.
    if (view.state == PeerState::streaming && !s.late_files.names.empty())
        view.reason = "a database is behind or missing there; see its status";
    if (s.fruitless_sessions >= kFruitlessSessionsUntold)
        view.reason =
            "it connects, but no record arrives; check that the network carries large packets "
            "(MTU)";
    view.node = s.node;
    view.received = s.received;
    view.durable = s.durable;
    view.applied = s.applied;
    // A replica that is killed loses what it has only received. It asks for that again, unless it
    // was in a sync, which begins anew.
    if (s.following) view.needs = s.durable.next();
    if (s.sync >= State::SyncStep::begun) view.needs = std::max(s.received, s.sync_base).next();
    view.heard = s.heard;
    view.late = s.late;
    view.install_is_overdue = s.now - s.install_began >= s.install_patience;
    return view;
}

Instant ReplicaProgress::deadline() const {
    const State& s = *state_;
    if (s.phase == State::Phase::idle) return s.due;
    if (s.renew) return s.now;
    Instant silent = s.silent_at();
    if (!s.up()) return silent;
    const Instant beat_at = std::min(silent, s.beat_at());
    return s.has_news() ? std::min(beat_at, s.log.news_waits_until) : beat_at;
}

void ReplicaProgress::set_identity(const PrimaryIdentity& self) {
    State& s = *state_;
    if (self.epoch != s.self.epoch && s.phase != State::Phase::idle) s.renew = true;
    s.self = self;
}

}  // namespace tanist
