// This folder is the protocol with one replica. It may use log and wire.
//
// One replica as the primary sees it: connect, hello, stream or sync, silence, reconnect. Pure:
// step(event, now) -> actions; no clock, socket, thread or file.
//
//   idle --due--> connecting --welcome(following, history matches)--> streaming
//                    |      \--welcome(empty | needs_sync | no match)--> syncing --streaming again
//                    |                                                  when applied >= sync end
//                    \--refuse--> refused --due (backoff)--> connecting
//   any --silence or close--> idle (backoff)
//
// While syncing, records from the sync's base on are streamed as well: the replica needs them to
// make its pages consistent.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "replicator/base/peer_state.h"
#include "replicator/log/log.h"
#include "replicator/wire/message.h"

namespace tanist {

// The primary's log at this moment; part of every event.
struct LogView {
    LogPoint base;  // the point before `first`
    Lsn first;
    LogPoint end;
    Lsn committed;  // records up to it may be applied; the others are held back by their writer
    uint64_t bytes = 0;  // running total of record bytes appended, for lag
    // Until this time, a new `committed` is sent only together with a record.
    Instant news_waits_until{0};
    Lsn synced = {};            // each heartbeat tells it: see config/primary_synced.h
    bool sends_synced = false;  // commits wait for replicas, so these must hear of each sync soon
    Lsn damaged = {};           // see Log::damage(); zero: none
};

namespace replica_progress_event {
struct Tick {};  // time passed, or the log grew
struct Received {
    Envelope envelope;
    Body body;
};
struct SyncReceived {
    Envelope envelope;
    Body body;
};  // on the sync socket
// Connect or send failed, on either socket, or a record could not be read. Ends the session.
struct LinkFailed {
    std::string reason;
};
// An operator orders a delta sync. Ignored unless the replica streams.
struct SyncOrdered {
    std::string reason;
};
// Answers LookUp: the chain at that record.
struct HistoryLookedUp {
    Lsn lsn;
    std::optional<LogPoint> point;
};
struct SyncSourceReady {
    SyncBegin begin;
};  // after StartSync
struct SyncSourceFailed {
    std::string reason;
};
// Answers SettleSync: position of a settled record that covers every commit that a page may show.
struct SyncSourceEnded {
    Position end;
};
// Answers SendRecords: how much was sent, and where to continue.
struct Sent {
    uint64_t body_bytes;  // of all chunks, prefixes included
    Lsn next;
    uint64_t next_offset;
};
}  // namespace replica_progress_event
using ReplicaProgressEvent =
    std::variant<replica_progress_event::Tick, replica_progress_event::Received,
                 replica_progress_event::SyncReceived, replica_progress_event::LinkFailed,
                 replica_progress_event::SyncOrdered, replica_progress_event::HistoryLookedUp,
                 replica_progress_event::SyncSourceReady, replica_progress_event::SyncSourceFailed,
                 replica_progress_event::SyncSourceEnded, replica_progress_event::Sent>;

namespace replica_progress_action {
struct Connect {};     // a fresh socket
struct Disconnect {};  // close both sockets; drop what is queued
// The link may queue the message until the connection exists (Link::send). If the peer stays
// silent, the session ends. The adapter sets a Heartbeat's sent_ns: there is no clock here.
struct Send {
    Message message;
    bool on_sync_socket = false;
};
struct LookUp {
    Lsn lsn;
};  // asks for the chain at this LSN
// Send chunks of records from (lsn, offset) on, while records exist, a whole chunk fits the budget,
// and the link takes them. Answered with one Sent. Performed by primary/ship/record_sender.h.
struct SendRecords {
    Lsn lsn;
    uint64_t offset;
    uint64_t budget_bytes;
    Lsn last;                          // log.end of this step: no record beyond it
    Lsn committed;                     // goes into every chunk
    Envelope envelope;                 // session, epoch; lsn and offset are set per chunk
    uint64_t room_bytes = UINT64_MAX;  // the adapter sets it: see SendWindow::room()
};
// Open the sync socket and a page source. Answered by SyncSourceFailed, or by SyncSourceReady with
// base = the last settled record at that moment, and the database's size at a later one.
struct StartSync {};
// Read and compare pages. Send sync_pages on the sync socket, with this envelope's session and
// epoch.
struct AnswerSyncAsk {
    SyncAsk ask;
    Envelope envelope;
};
// Every range was served. Pages may show commits that capture has not logged yet, so capture must
// look at the WAL once more. Answered by SyncSourceEnded.
struct SettleSync {};
struct StopSync {};  // close the sync socket and the page source
// Positions that count in ack rules. Emitted only while the histories are known to match.
struct Acknowledged {
    Lsn received, durable, applied;
    LateFiles late = {};
};
// One of these records may be damaged. If so, a later LogView has `damaged`.
struct CheckLog {
    Lsn from, last;
};
struct Report {
    PeerState state;
    std::string reason;
    bool is_asked = false;  // of a sync: the replica or an operator has asked for it
};
}  // namespace replica_progress_action
using ReplicaProgressAction =
    std::variant<replica_progress_action::Connect, replica_progress_action::Disconnect,
                 replica_progress_action::Send, replica_progress_action::LookUp,
                 replica_progress_action::SendRecords, replica_progress_action::StartSync,
                 replica_progress_action::AnswerSyncAsk, replica_progress_action::SettleSync,
                 replica_progress_action::StopSync, replica_progress_action::Acknowledged,
                 replica_progress_action::Report, replica_progress_action::CheckLog>;

struct PrimaryIdentity {  // of the primary, for HELLO
    ClusterId cluster;
    GroupId group;
    NodeKey node;
    std::string name;
    Epoch epoch;
    uint32_t page_bytes = 0;
    uint32_t db_pages = 0;
    uint32_t process = 0;  // see kProcessBits
    bool is_group = false;
};

struct ReplicaProgressView {  // for status, ack rules and retention
    PeerState state = PeerState::connecting;
    std::string reason;
    NodeKey node;
    Lsn received, durable, applied;  // comparable with our log only while streaming
    Lsn needs;  // oldest record it still needs; retention keeps it. Zero: unknown
    Instant heard{0};
    bool late = false;                // the replica applies late on purpose
    bool install_is_overdue = false;  // it has all of its sync, and does not install it
    // The position that counts for its lag: the log of a replica that applies late.
    Lsn reached() const { return late ? durable : applied; }
};

class ReplicaProgress {
  public:
    // `seed` drives back-off jitter and session ids.
    ReplicaProgress(PrimaryIdentity self, uint64_t seed);
    std::vector<ReplicaProgressAction> step(const ReplicaProgressEvent& event, const LogView& log,
                                            Instant now);
    ReplicaProgressView view() const;
    // When step(Tick) must be called at the latest.
    Instant deadline() const;
    void set_identity(const PrimaryIdentity& self);  // page size, size or epoch changed

  private:
    struct State;
    struct StateDeleter {
        void operator()(State*) const;
    };
    std::unique_ptr<State, StateDeleter> state_;
};

}  // namespace tanist
