#include "replicator/replica/receive/receiver.h"

#include <cassert>

#include "replicator/replica/receive/receiver_state.h"

namespace tanist {
namespace {

namespace ev = receiver_event;
namespace act = receiver_action;

constexpr uint64_t kAckEveryBytes = 1u << 20;
constexpr Nanos kAckCoalesce = 1ms;
// A running primary sends more often than this, even when it is idle.
constexpr Nanos kKilledAfter = limits::kHeartbeatIdleEvery + 250ms;
// On a slow link the heartbeats wait behind records or pages, so those are answered instead.
constexpr Nanos kAckDataAfter = limits::kHeartbeatIdleEvery + 250ms;
static_assert(2 * kAckDataAfter < limits::kPeerSilentAfter);
// Nothing else detects that the sync connection alone was lost.
constexpr Nanos kSyncStalledAfter = 10s;

Error bad_length() { return corrupt("the records of a message do not add up to its length"); }

}  // namespace

// -- the session's life

void Receiver::State::end_session(const std::string& why) {
    if (!session) return;
    // An install no longer needs the primary. The sync's log is dropped before the open record is
    // abandoned, so that the answer has the end of the other log.
    if (sync < SyncStep::installing) abort_sync();
    abandon();
    emit(act::EndRuns{});
    session.reset();
    ack_at.reset();
    at_gap = false;
    emit(act::Report{"the session ended: " + why});
}

void Receiver::State::break_session(RefuseCode code, const std::string& why) {
    send(session->link, session->id, epoch_seen, Refuse{code, why});
    end_session(why);
}

// Returns why a second process with the primary's identity is refused, or "". Either the first one
// was killed and has started again, or one of the two is a clone. While the first is heard, the
// replica stays with it. A clone has booted, so a higher epoch proves nothing without a token.
std::string Receiver::State::why_second_is_refused(const ev::Received& event, const Hello& hello) {
    const auto from = static_cast<uint32_t>(event.envelope.session >> 32);
    if ((event.has_token && event.envelope.epoch != epoch_seen) || from == copies.followed())
        return "";
    if (hello.node == primary && copies.hello(from, now)) {
        if (copies.is_of_other_instance(from)) emit(act::KeepCopy{from});
        emit(act::Alarm{"two programs act as the primary " + primary_name +
                        "; one is a copy: stop the copy, and remove its -tanist directory"});
    }
    if (copies.is_copy(from)) {
        return "this program ran beside the primary " + hello.name +
               ", so it is a copy: stop it, and remove its -tanist directory; if the other one "
               "was the copy, remove the file `copies` from this replica's directory and restart "
               "it";
    }
    if (hello.node != primary || !session || now - heard > kKilledAfter) return "";
    // An engine in a program ends without a message. Only a send shows that its connection is gone.
    if (!copies.is_of_other_instance(from)) ack_at = now;
    return "another program is heard as the primary " + primary_name +
           "; if this goes on, one of the two is a copy";
}

// Refuses the HELLO and returns false, or returns true.
bool Receiver::State::acceptable(const ev::Received& event, const Hello& hello) {
    // `remedy` is only for the primary's operator: here it would advise against a healthy replica.
    auto no = [&](RefuseCode code, std::string text, const std::string& remedy = "") {
        // A refused primary tries again and again, so each refusal is reported only once.
        if (text != reported_refusal) emit(act::Report{"refused " + hello.name + ": " + text});
        reported_refusal = text;
        if (hello.node != primary) refusal = {hello.name + " was refused: " + text, now};
        refuse(event.from, event.envelope, code, text + remedy);
        return false;
    };
    if (stopping) return no(RefuseCode::shutting_down, "this replica is shutting down");
    if (self.is_group != (hello.version_min == kGroupWireVersion)) {
        return no(RefuseCode::other_group, self.is_group
                                               ? "this replica is a directory and the primary one "
                                                 "database; give its tanistd a file"
                                               : "this replica is one database and the primary a "
                                                 "group; give its tanistd a directory");
    }
    if (!self.is_group && (hello.version_min > kWireVersion || hello.version_max < kWireVersion)) {
        return no(RefuseCode::version, "this replica speaks protocol version " +
                                           std::to_string(kWireVersion) + ", the primary " +
                                           std::to_string(hello.version_min) + " to " +
                                           std::to_string(hello.version_max));
    }
    if (hello.cluster.is_zero() || hello.group.is_zero() || event.envelope.session == 0) {
        return no(RefuseCode::protocol, "a HELLO without cluster, group or session");
    }
    if (!self.cluster.is_zero() && hello.cluster != self.cluster) {
        return no(
            RefuseCode::other_cluster, "this replica belongs to another cluster",
            "; to give its data up, stop it, remove " + self.name + "-tanist, and start it again");
    }
    if (!self.group.is_zero() && hello.group != self.group) {
        return no(RefuseCode::other_group, "this replica holds another database",
                  "; give that one its own, or remove this one");
    }
    if (event.envelope.epoch < epoch_seen) {
        return no(RefuseCode::stale_epoch,
                  "a primary of epoch " + std::to_string(epoch_seen.value) + " has been here");
    }
    if (event.envelope.epoch == epoch_seen && !primary.is_zero() && hello.node != primary) {
        return no(RefuseCode::superseded, primary_name + " is the primary of epoch " +
                                              std::to_string(epoch_seen.value) + " here");
    }
    const std::string why = why_second_is_refused(event, hello);
    if (!why.empty()) return no(RefuseCode::shutting_down, why);
    if (session && session->id == event.envelope.session) {
        // The connection was renewed and the primary did not notice. Messages on the old one may be
        // lost.
        return no(RefuseCode::unknown_session, "the connection was renewed");
    }
    return true;
}

void Receiver::State::hello(const ev::Received& event, const Hello& hello) {
    if (!acceptable(event, hello)) return;
    if (session) break_session(RefuseCode::superseded, "a newer session took over");
    session.emplace();
    session->id = event.envelope.session;
    session->link = event.from;
    session->epoch = event.envelope.epoch;
    session->takes_late_files = (hello.capabilities & kTakesLateFiles) != 0;
    session->takes_late_updates = (hello.capabilities & kTakesLateUpdates) != 0;
    heard = now;
    copies.follow(static_cast<uint32_t>(session->id >> 32));
    epoch_seen = std::max(epoch_seen, session->epoch);
    primary = hello.node;
    primary_name = hello.name;
    primary_end = hello.end;
    primary_base = hello.log_first.value == 0 ? hello.end.lsn : Lsn(hello.log_first.value - 1);
    if (adopting || self.group.is_zero() || self.cluster.is_zero()) {
        adopting = true;
        self.cluster = hello.cluster;
        self.group = hello.group;
        emit(act::Adopt{hello.cluster, hello.group, session->epoch});
    } else if (session->epoch > epoch) {
        emit(act::PersistEpoch{session->epoch});
    } else {
        proceed();
    }
}

// Once adoption and epoch are durable and no sync is half installed, asks the log for its end.
void Receiver::State::proceed() {
    if (!session || session->opening != Opening::making_durable || epoch < session->epoch) return;
    if (sync != SyncStep::none) return;
    session->opening = Opening::settling;
    ++abandons;
    emit(act::AppendAbandon{});
}

void Receiver::State::on(const ev::Adopted&) {
    adopting = false;
    epoch = std::max(epoch, epoch_seen);
    proceed();
}

void Receiver::State::on(const ev::EpochDurable& event) {
    epoch = std::max(epoch, event.epoch);
    proceed();
}

void Receiver::State::on(const ev::AppendAbandoned& event) {
    if (abandons > 0 && --abandons > 0) return;
    unanswered.clear();
    log_failed = false;
    received = accepted = event.end;
    // Nothing is on its way to the log, so dropped records must no longer fill the window.
    if (open()) session->credit.taken_to(session->credit.queued());
    if (session && session->opening == Opening::settling) welcome();
}

void Receiver::State::welcome() {
    session->opening = Opening::open;
    rests_at = Lsn(0);
    Welcome welcome;
    welcome.cluster = self.cluster;
    welcome.group = self.group;
    welcome.node = self.node;
    welcome.name = self.name;
    welcome.state = state;
    welcome.capabilities = kTakesDeltas | kTakesLongRuns | kTakesDeltaChunks | kTakesMoves |
                           kTakesNeeded | kTakesVerdict | kTakesLag | kTakesOpen | kTakesPings |
                           (self.late ? kAppliesLate : 0) | (self.held ? kIsHeld : 0);
    welcome.end = received.position;
    welcome.end_chain = received.chain;
    welcome.durable = durable;
    welcome.applied = applied;
    welcome.credit = session->credit.granted();
    committed = Lsn(0);
    // Another primary may send different records for the LSNs that are not here yet.
    publish_settled(committed_here);
    send(session->link, session->id, epoch, welcome);
    emit(act::Report{"connected to the primary " + primary_name + ", epoch " +
                     std::to_string(session->epoch.value)});
}

// -- records

void Receiver::State::ack_after(Instant since) {
    const Instant due =
        open() && session->is_urgent ? last_ack + kAckCoalesce : since + kLazyAckAfter;
    ack_at = std::min(ack_at.value_or(due), due);
}

// A long list in each acknowledgement would fill the link, and delay every confirmation. Between
// two lists, an update confirms the commits of the other databases.
void Receiver::State::add_late_files(Ack& ack) {
    constexpr int64_t kNamesAlwaysSent = 32;
    constexpr Nanos kPauseForName = Nanos(62500);  // 64 kB a second
    const int64_t names = std::ssize(late_files.names);
    if (names <= kNamesAlwaysSent) {
        ack.late = late_files;
    } else if (now >= session->late_files_due) {
        session->late_files_due = now + names * kPauseForName;
        ack.late = session->late_files_sent = late_files;
        session->late_names_hash = late_files.hash_of_names();
    } else {
        ack_at = session->late_files_due;
        if (session->takes_late_updates && late_files.is_within(session->late_files_sent))
            ack.late_update = {late_files.others, session->late_names_hash};
    }
}

void Receiver::State::ack() {
    ack_at.reset();
    last_ack = now;
    session->credit_sent = session->credit.returned();
    Ack ack;
    ack.received = received.position.lsn;
    ack.durable = std::min(durable, ack.received);
    if (sync_has_log()) ack.durable = std::min(ack.durable, sync_begin.base.lsn);
    // Until the sync is installed, the database and the sync's log do not belong together.
    ack.applied = sync == SyncStep::none ? applied : Lsn(0);
    if (sync == SyncStep::none && session->takes_late_files) add_late_files(ack);
    ack.credit = session->credit.granted();
    ack.echo_ns = session->echo_ns;
    send(session->link, session->id, epoch, ack);
}

void Receiver::State::data(const Envelope& envelope, const Data& data) {
    committed = std::max(committed, data.committed);
    session->is_urgent = (envelope.flags & kDataReceiptWanted) != 0;
    session->receipt_wanted |= session->is_urgent;
    const bool is_run = (envelope.flags & kDataDeltas) != 0;
    const Status taken = is_run ? take_run(envelope, data.bytes) : take_chunk(envelope, data.bytes);
    if (taken) return;
    const bool other = taken.error().code == Errc::refused;
    break_session(other ? RefuseCode::diverged : RefuseCode::protocol, taken.error().message);
}

bool Receiver::State::wants_records(const Envelope& envelope) const {
    const bool expected = state == ReplicaState::following || sync_has_log();
    const bool repeat = !assembly.open() && envelope.lsn <= accepted.position.lsn;
    return expected && !at_gap && !repeat && !log_failed;
}

Status Receiver::State::take_run(const Envelope& envelope, ByteView bytes) {
    act::AppendRun run;
    const RunForm form = (envelope.flags & kDataMoves) != 0 ? RunForm::with_moves : RunForm::steps;
    run.records = TANIST_TRY(session->runs.split(bytes, form));
    if (run.records.empty() || (envelope.flags & kDataLast) == 0) return bad_length();
    for (const DeltaRecord& record : run.records) run.bytes += record.header.record_bytes();
    session->credit.part(run.bytes);
    const uint64_t size = bytes.size() + run.records.capacity() * sizeof(DeltaRecord);
    session->credit.accepted(kDataPrefixBytes + run.bytes, run.bytes - std::min(run.bytes, size));
    const size_t wanted = wants_records(envelope) ? run.records.size() : 0;
    RecordAssembly::From from{envelope.lsn, envelope.offset, envelope.epoch};
    Status follows = ok_status();
    for (; run.kept < wanted; ++run.kept, from.lsn = from.lsn.next()) {
        const RecordHeader& header = run.records[run.kept].header;
        follows = assembly.check_whole(from, header, accepted, self.group);
        if (!follows || header.kind == RecordKind::gap) break;
        accepted = header.point();
    }
    const bool meets_gap = follows && run.kept < wanted;
    if (run.kept > 0) unanswered.push_back({accepted, session->credit.queued()});
    emit(std::move(run));
    if (meets_gap) meet_gap(from.lsn);
    return follows;
}

Status Receiver::State::take_chunk(const Envelope& envelope, ByteView bytes) {
    DeltaChunk chunk{bytes};
    if ((envelope.flags & kDataDeltaChunk) != 0) chunk = TANIST_TRY(split_chunk(bytes));
    const bool wanted = wants_records(envelope);
    RecordAssembly::From from{envelope.lsn, envelope.offset, envelope.epoch};
    if (wanted) TANIST_TRY(take_plain(from, chunk.plain));
    const bool kept = wanted && !at_gap;
    if (chunk.images.bytes != 0) {
        if (kept) TANIST_TRY(assembly.take_images(from, chunk.images.bytes));
        session->credit.part(chunk.images.bytes);
        emit(act::AppendImages{chunk.images, kept});
        if (kept && !assembly.open()) finish_record();
    }
    if (kept && ((envelope.flags & kDataLast) != 0) == assembly.open()) return bad_length();
    session->credit.accepted(kDataPrefixBytes + chunk.plain.size() + chunk.images.bytes, 0);
    return ok_status();
}

// Moves `from` behind the bytes. Stops at a gap.
Status Receiver::State::take_plain(RecordAssembly::From& from, ByteView bytes) {
    while (!bytes.empty()) {
        auto step = TANIST_TRY(assembly.take(from, bytes, accepted, self.group));
        bytes = bytes.subspan(step.used);
        from.offset += step.used;
        if (step.begins && assembly.header().kind == RecordKind::gap) {
            meet_gap(assembly.header().lsn);
            break;
        }
        session->credit.part(step.part.size());
        if (step.begins) emit(act::AppendBegin{assembly.header()});
        if (!step.part.empty()) emit(act::AppendPart{step.part});
        if (!step.finishes) break;
        finish_record();
        from = {from.lsn.next(), 0, from.epoch};
    }
    return ok_status();
}

void Receiver::State::finish_record() {
    accepted = assembly.header().point();
    unanswered.push_back({accepted, session->credit.queued()});
    emit(act::AppendFinish{assembly.header()});
}

// Reports settled records before they are durable here, so that they can be applied as soon as they
// are. During a sync the primary's LSNs are of records that the database's log lacks.
void Receiver::State::publish_committed() {
    if (state != ReplicaState::following) return;
    const Lsn here = std::min(durable, received.position.lsn);
    committed_here = std::max(committed_here, appliable(here, committed));
    publish_settled(std::max(committed_published, committed));
}

void Receiver::State::on(const ev::Appended& event) {
    if (unanswered.empty() || unanswered.front().point.position.lsn != event.lsn) return;
    Unanswered done = unanswered.front();
    unanswered.pop_front();
    received = done.point;
    // While a session opens, confirmed records belong to the window of an earlier session.
    if (open()) session->credit.taken_to(done.queued);
    ack_after(now);
    if (unanswered.empty() && open() && std::exchange(session->receipt_wanted, false)) ack();
    complete_sync();
}

void Receiver::State::on(const ev::AppendFailed& event) {
    if (log_failed || abandons > 0) return;  // the first failure has ended the session
    log_failed = true;
    assembly.drop();
    const std::string what =
        event.code == Errc::no_space ? "its disk is full: " : "its log failed: ";
    if (session && event.code == Errc::corrupt) {
        break_session(RefuseCode::protocol, "a record has arrived damaged: " + event.reason);
    } else if (session) {
        break_session(RefuseCode::storage, what + event.reason);
    }
    ++abandons;
    emit(act::AppendAbandon{});
}

void Receiver::State::on(const ev::SendFailed& event) {
    if (!session) return;
    if (event.to == session->link) return end_session("its connection is gone");
    if (event.to == session->sync_link) {
        break_session(RefuseCode::unknown_session, "the sync connection is gone");
    }
}

void Receiver::State::on(const ev::Durable& event) {
    if (!event.of_sync) durable = std::max(durable, event.lsn);
    if (event.of_sync && sync_has_log()) sync_durable = std::max(sync_durable, event.lsn);
    if (open()) ack();
    complete_sync();
}

void Receiver::State::on(const ev::Applied& event) {
    applied = event.lsn;
    late_files = event.late;
    if (sync != SyncStep::none) return;
    ack_after(last_ack);
    const bool has_all = std::max(applied, late_files.others) == received.position.lsn;
    if (open() && session->is_urgent && has_all) ack();
}

void Receiver::State::heartbeat(const Heartbeat& beat) {
    session->echo_ns = beat.sent_ns;
    copies.heartbeat(beat.sent_ns, now);
    primary_end = beat.end;
    const bool settles = beat.committed > committed;
    committed = std::max(committed, beat.committed);
    // On a slow link the primary's figure is old. Without any lag there, a delay may be a pause of
    // its clock, unless such a pause would have ended the session.
    const Nanos told = std::chrono::milliseconds(beat.lag_ms);
    const bool is_old = beat.lag_ms != 0 || copies.delay() >= limits::kPeerSilentAfter;
    const Nanos lag = is_old ? std::max(told, copies.delay()) : told;
    emit(act::PrimaryHeard{beat.end, beat.log_bytes, beat.needed, lag, beat.is_open});
    if (settles) return ack_after(last_ack);
    ack();
}

void Receiver::State::on(const ev::Compared& event) {
    --comparisons;
    if (!event.differing || !open() || session->id != event.session) return;
    Message answer{{.session = session->id, .epoch = epoch, .lsn = event.at}, *event.differing};
    emit(act::Send{session->link, std::move(answer)});
}

// -- all messages

void Receiver::State::on(const ev::Received& event) {
    const Envelope& envelope = event.envelope;
    if (auto* greeting = std::get_if<Hello>(&event.body)) return hello(event, *greeting);
    if (const auto* word = std::get_if<Refuse>(&event.body)) {
        // A refusal is never answered; otherwise two nodes could refuse each other forever.
        if (!session || session->id != envelope.session) return;
        if (word->code == RefuseCode::shutting_down) rests_at = envelope.lsn;
        return end_session("the primary ended it");
    }
    if (!session || session->id != envelope.session) {
        return refuse(event.from, envelope, RefuseCode::unknown_session, "no such session here");
    }
    if (envelope.epoch != session->epoch) {
        return break_session(RefuseCode::protocol, "the epoch changed within a session");
    }
    if (!open()) return;
    bool on_main = event.from == session->link;
    auto* chunk = std::get_if<Data>(&event.body);
    auto* beat = std::get_if<Heartbeat>(&event.body);
    auto* compared = std::get_if<SyncAsk>(&event.body);
    if ((chunk != nullptr || beat != nullptr) && !on_main) {
        return break_session(RefuseCode::unknown_session, "the connection was renewed");
    }
    heard = now;
    if (chunk != nullptr) {
        data(envelope, *chunk);
    } else if (beat != nullptr) {
        heartbeat(*beat);
    } else if (auto* ping = std::get_if<Ping>(&event.body)) {
        send(event.from, session->id, epoch, Pong{ping->bytes});
    } else if (compared != nullptr) {
        if (state != ReplicaState::following || comparisons >= limits::kSyncAsksInFlight) return;
        ++comparisons;
        emit(act::Compare{session->id, *compared});
    } else {
        sync_message(event);
    }
    if (open() && now - last_ack >= kAckDataAfter) ack_after(now);
}

void Receiver::State::on_time() {
    if (!session) return;
    if (now - heard >= limits::kPeerSilentAfter) {
        // Sends the refusal all the same: the primary may only have been stopped for a while.
        return break_session(RefuseCode::unknown_session, "the primary went silent");
    }
    if (!open()) return;
    bool waiting = sync == SyncStep::ending || !asks.empty();
    if (waiting && now - sync_heard >= kSyncStalledAfter) {
        return break_session(RefuseCode::unknown_session, "the sync connection went silent");
    }
    bool credit_due = session->credit.returned() - session->credit_sent >= kAckEveryBytes;
    if (credit_due || (ack_at && now >= *ack_at)) ack();
}

void Receiver::State::check_invariants() const {
    assert(accepted.position.lsn >= received.position.lsn);
    assert(epoch_seen >= epoch);
    assert(!session || session->epoch <= epoch_seen);
    assert(!open() || session->epoch <= epoch);
    assert(sync == SyncStep::none || session || sync >= SyncStep::installing);
    assert(!sync_has_log() || durable <= held.position.lsn);
    assert(sync == SyncStep::none || state != ReplicaState::following);
    assert(committed_here <= committed_published);
}

Receiver::Receiver(ReceiverStart start) : state_(new State) {
    State& s = *state_;
    s.epoch = s.epoch_seen = start.epoch;
    s.state = start.state;
    s.whole = start.state == ReplicaState::following;
    s.reason = start.sync_reason;
    s.accepted = s.received = start.log_end;
    s.durable = start.durable;
    s.applied = start.applied;
    s.copies.restore(start.copies);
    s.self = std::move(start);
}

void Receiver::StateDeleter::operator()(State* state) const { delete state; }

std::vector<ReceiverAction> Receiver::step(const ReceiverEvent& event, Instant now) {
    State& s = *state_;
    s.now = now;
    std::visit([&](const auto& e) { s.on(e); }, event);
    s.on_time();
    s.publish_committed();
    s.check_invariants();
    return std::exchange(s.out, {});
}

ReceiverView Receiver::view() const {
    const State& s = *state_;
    ReceiverView view;
    view.state = s.state;
    view.reason = s.reason;
    view.connected = s.open();
    view.primary_rests = !s.session && s.rests_at.value != 0 &&
                         s.state == ReplicaState::following && s.applied >= s.rests_at;
    view.link = s.session ? s.session->link : 0;
    view.session = s.session ? s.session->id : 0;
    view.primary = s.primary;
    view.primary_name = s.primary_name;
    view.epoch = s.epoch;
    view.whole = s.whole;
    view.end = s.end();
    view.durable = s.durable;
    view.applied = s.applied;
    view.primary_end = s.primary_end;
    view.primary_base = s.primary_base;
    view.heard = s.heard;
    if (s.now - s.refusal.at < kRefusalShown) view.refusal = s.refusal.text;
    return view;
}

Instant Receiver::deadline() const {
    const State& s = *state_;
    if (!s.session) return {INT64_MAX};
    Instant due = s.heard + limits::kPeerSilentAfter;
    if (s.open() && s.ack_at) due = std::min(due, *s.ack_at);
    if (s.sync == SyncStep::ending || !s.asks.empty()) {
        due = std::min(due, s.sync_heard + kSyncStalledAfter);
    }
    return due;
}

}  // namespace tanist
