// The state of a Receiver. Private to receiver.cc (sessions and records) and receiver_sync.cc (gaps
// and delta syncs).
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "replicator/replica/receive/assembly.h"
#include "replicator/replica/receive/copy_detector.h"
#include "replicator/replica/receive/session.h"

namespace tanist {

struct Receiver::State {
    ReceiverStart self;       // cluster, group, node, name
    Epoch epoch, epoch_seen;  // durable; the highest, >= epoch
    ReplicaState state = ReplicaState::empty;
    std::string reason, primary_name, reported_refusal;
    std::optional<Session> session;
    NodeKey primary;  // of epoch `epoch`, once heard
    CopyDetector copies;
    Position primary_end;
    Lsn primary_base;
    Lsn rests_at;  // the primary's end if it last said that nobody uses its database; else zero
    // accepted >= received: sent to the log, and confirmed by the log. From SyncLogBegun on this is
    // the sync's log; `held` is then the end of the log that belongs to the database.
    LogPoint accepted, received, held;
    std::deque<Unanswered> unanswered;
    RecordAssembly assembly;
    bool log_failed = false;  // until the next AppendAbandoned
    int abandons = 0;         // AppendAbandon not yet answered
    Lsn durable, applied;     // of the log that belongs to the database
    LateFiles late_files;
    bool whole = false;     // the database can be brought to that log's end
    bool at_gap = false;    // a GAP comes next in this session
    bool adopting = false;  // Adopt has not succeeded yet
    Lsn committed, committed_published, committed_here;
    SyncStep sync = SyncStep::none;
    SyncBegin sync_begin;
    SyncEnd sync_end;
    Lsn sync_durable;        // of the sync's log
    Lsn sync_must_keep;      // the last LSN that both the earlier log and the primary's log have
    uint64_t sync_logs = 0;  // number of the newest one begun
    LogPoint installed;
    // Asks that are not completely answered, and how many more pages each may bring.
    std::map<uint32_t, size_t> asks;
    int comparisons = 0;  // Compare not yet answered, of any session
    uint32_t last_ask = 0;
    Instant sync_heard, now, heard, last_ack;
    std::optional<receiver_event::NeedsSync> spoiled;  // a request that came before SyncLogKept
    std::optional<Instant> ack_at;
    bool asked_all = false, stopping = false;
    bool may_lack_pages = false;  // a message on the link of this sync was dropped
    std::vector<ReceiverAction> out;

    // Constructs in place: for a variant moved from a temporary, g++ 12 prints false warnings.
    template <class Action>
    void emit(Action action) {
        out.emplace_back(std::in_place_type<Action>, std::move(action));
    }
    bool open() const { return session && session->opening == Opening::open; }
    bool sync_has_log() const { return sync > SyncStep::opening; }
    const LogPoint& end() const { return sync_has_log() ? held : received; }
    void send(LinkId to, uint64_t session_id, Epoch as, Body body) {
        Message message;
        message.envelope.session = session_id;
        message.envelope.epoch = as;
        if (std::holds_alternative<Ack>(body)) message.envelope.offset = session->sync_reset;
        message.envelope.lsn = received.position.lsn;
        message.body = std::move(body);
        emit(receiver_action::Send{to, std::move(message)});
    }
    Refusal refusal;
    void refuse(LinkId to, const Envelope& about, RefuseCode code, std::string text) {
        send(to, about.session, epoch_seen, Refuse{code, std::move(text)});
    }

    void abandon() {
        if (!assembly.open()) return;
        assembly.drop();
        ++abandons;
        emit(receiver_action::AppendAbandon{});
    }
    void end_session(const std::string& why);
    void break_session(RefuseCode code, const std::string& why);
    void meet_gap(Lsn lsn);
    void ask_for_sync(const std::string& why);
    void drop_sync();
    void abort_sync();
    std::string why_second_is_refused(const receiver_event::Received& event, const Hello& hello);
    bool acceptable(const receiver_event::Received& event, const Hello& hello);
    void hello(const receiver_event::Received& event, const Hello& hello);
    void proceed();
    void welcome();
    void ack();
    void add_late_files(Ack& ack);
    void ack_after(Instant since);
    void data(const Envelope& envelope, const Data& data);
    bool wants_records(const Envelope& envelope) const;
    Status take_chunk(const Envelope& envelope, ByteView bytes);
    Status take_plain(RecordAssembly::From& from, ByteView bytes);
    void finish_record();
    Status take_run(const Envelope& envelope, ByteView bytes);
    void publish_committed();
    void publish_settled(Lsn to) {
        if (std::exchange(committed_published, to) != to) emit(receiver_action::CommittedUpTo{to});
    }
    void heartbeat(const Heartbeat& beat);
    void sync_message(const receiver_event::Received& event);
    void begin_sync(const receiver_event::Received& event, const SyncBegin& begin);
    void ask_for_end();
    void complete_sync();
    void on_time();
    void check_invariants() const;

    void on(const receiver_event::Tick&) {}
    void on(const receiver_event::Received& event);
    void on(const receiver_event::NotAdmitted& event) {
        if (!session || !session->has(event.from, event.envelope)) return;
        break_session(RefuseCode::unknown_session, "its epoch is not let in here just now");
    }
    void on(const receiver_event::Written& event) {
        if (open()) session->credit.taken(event.bytes);
    }
    void on(const receiver_event::Appended& event);
    void on(const receiver_event::AppendFailed& event);
    void on(const receiver_event::AppendAbandoned& event);
    void on(const receiver_event::SendFailed& event);
    void on(const receiver_event::Durable& event);
    void on(const receiver_event::Applied& event);
    void on(const receiver_event::NeedsSync& event);
    void on(const receiver_event::SyncLogBegun& event);
    void on(const receiver_event::SyncLogKept&);
    void on(const receiver_event::Adopted&);
    void on(const receiver_event::NotAdopted& event) {
        if (session) break_session(RefuseCode::storage, event.reason);
    }
    void on(const receiver_event::EpochDurable& event);
    void on(const receiver_event::SyncWantsRange& event);
    void on(const receiver_event::SyncAskedAll& event);
    void on(const receiver_event::SyncInstalled& event);
    void on(const receiver_event::SyncFailed& event);
    void on(const receiver_event::Compared& event);
    void on(const receiver_event::Late& event) {
        self.late = event.late;
        self.held = event.held;
        if (session) break_session(RefuseCode::unknown_session, "it was told when to apply");
    }
    void on(const receiver_event::Unreadable& event) {
        may_lack_pages |= session && event.from == session->sync_link;
    }
    void on(const receiver_event::Probe&) {
        if (open()) ack_at = now;
    }
    void on(const receiver_event::ShuttingDown&) {
        stopping = true;
        if (session) break_session(RefuseCode::shutting_down, "this replica is shutting down");
    }
};

}  // namespace tanist
