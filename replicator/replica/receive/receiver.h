// This folder is the protocol with the primary. It may use log and wire.
//
// The replica's side of a session: which primary is accepted, which record comes next, gaps,
// repeats, acknowledgements and credit. Pure: step(event, now) -> actions.
//
// Epoch fence: an envelope with a lower epoch than the highest one seen is refused, and the refusal
// has the highest epoch. That epoch is durable (in the node file or the log) before it is acted on.
// One session at a time: the newest HELLO of the accepted primary wins, and the older session is
// refused as superseded.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "replicator/log/log.h"
#include "replicator/log/record_delta.h"
#include "replicator/wire/link.h"
#include "replicator/wire/message.h"

namespace tanist {

struct ReceiverStart {
    ClusterId cluster;  // zero: adopt the first primary that connects
    GroupId group;
    NodeKey node;
    std::string name;
    Epoch epoch;  // highest seen, durable
    ReplicaState state = ReplicaState::empty;
    std::string sync_reason;
    LogPoint log_end;
    Lsn durable;
    Lsn applied;
    bool late = false;  // applies late on purpose
    bool held = false;
    bool is_group = false;
    std::vector<uint32_t> copies = {};  // of the primary; from earlier KeepCopy actions
};

namespace receiver_event {
struct Tick {};
struct Received {
    LinkId from;
    Envelope envelope;
    Body body;
    bool has_token = false;  // the voters have given the sender this epoch
};
// The election rules did not admit this message. Its content is lost, so the session ends.
// Otherwise nothing would show the loss before the next record arrives.
struct NotAdmitted {
    LinkId from;
    Envelope envelope;
};
// The log has taken these bytes of AppendParts since the last Written or Appended. This gives
// credit back before the record is finished, which records larger than the window need. It may
// follow every part. It also answers an AppendRun of which nothing is kept.
struct Written {
    uint64_t bytes;
};
struct Appended {
    Lsn lsn;
    uint64_t bytes;
    Chain chain;
};  // the record is in the log (received)
// Begin, part or finish failed. From here on the log ignores every Append action until
// AppendAbandon.
struct AppendFailed {
    std::string reason;
    Errc code;  // corrupt: the record's fault, not the log's
};
// Answers AppendAbandon, in order with the other answers: the end of the log.
struct AppendAbandoned {
    LogPoint end;
};
// Link::send returned false.
struct SendFailed {
    LinkId to;
};
// A message could not be decoded, and was dropped.
struct Unreadable {
    LinkId from;
};
struct Durable {
    Lsn lsn;
    bool of_sync = false;  // of the sync's log
};
struct Applied {
    Lsn lsn;
    LateFiles late = {};
};
struct NeedsSync {
    std::string reason;
};  // the apply thread cannot continue with the log
// Answers BeginSyncLog: the records after the sync's base go to a separate log.
struct SyncLogBegun {
    uint64_t number;
};
struct SyncLogKept {};  // answers KeepSyncLog: the sync's log is now the log
struct Adopted {};      // answers Adopt: durable
struct NotAdopted {     // answers Adopt: it failed, and the next session repeats it
    std::string reason;
};
struct EpochDurable {
    Epoch epoch;
};  // after PersistEpoch
// Sync progress, from the sync sink. `number` is that of SyncBegan: the sink may still work on a
// sync that was broken off. Only the sink breaks an install off, so SyncInstalled needs no number.
struct SyncWantsRange {
    uint64_t number;
    SyncAsk ask;
};  // hashes are ready, ask the primary
struct SyncAskedAll {
    uint64_t number;
};  // the sink has no further range to ask for
struct SyncInstalled {
    LogPoint at;
};  // the pages are in the database, replayed to here
struct SyncFailed {
    uint64_t number;
    std::string reason;
};
// Answers Compare. The database shows the record `at`.
struct Compared {
    uint64_t session;
    Lsn at;
    std::optional<SyncPages> differing;  // without images; nothing: it cannot be compared now
};
// The replica has begun or ceased to apply late on purpose. A new session tells the primary.
struct Late {
    bool late;
    bool held = false;
};
// A status or a promotion asks whether the primary runs. Only a send shows a closed connection.
struct Probe {};
struct ShuttingDown {};
}  // namespace receiver_event
using ReceiverEvent =
    std::variant<receiver_event::Tick, receiver_event::Received, receiver_event::NotAdmitted,
                 receiver_event::Written, receiver_event::Appended, receiver_event::AppendFailed,
                 receiver_event::AppendAbandoned, receiver_event::SendFailed,
                 receiver_event::Durable, receiver_event::Applied, receiver_event::NeedsSync,
                 receiver_event::SyncLogBegun, receiver_event::SyncLogKept, receiver_event::Adopted,
                 receiver_event::NotAdopted, receiver_event::EpochDurable,
                 receiver_event::SyncWantsRange, receiver_event::SyncAskedAll,
                 receiver_event::SyncInstalled, receiver_event::SyncFailed,
                 receiver_event::Compared, receiver_event::Late, receiver_event::Probe,
                 receiver_event::Unreadable, receiver_event::ShuttingDown>;

namespace receiver_action {
struct Send {
    LinkId to;
    Message message;
};
struct Adopt {
    ClusterId cluster;
    GroupId group;
    Epoch epoch;
};  // make it durable
struct PersistEpoch {
    Epoch epoch;
};
struct AppendBegin {
    RecordHeader header;
};  // then parts, then finish
struct AppendPart {
    ByteView bytes;    // of the payload, no padding
    Frame frame = {};  // the caller's place for the owner of the bytes
};
// A part as deltas. If it is not `kept`, Written answers it. It must be decoded in any case, as a
// run must.
struct AppendImages {
    DeltaImages images;
    bool kept = false;
    Frame frame = {};  // the caller's place for the owner of the bytes
};
struct AppendFinish {
    RecordHeader header;
};  // answered by Appended or AppendFailed
// Whole records as deltas. The log takes the first `kept`; the last of these is answered by
// Appended. If there are none, Written answers with `bytes`. Later runs build on every record, so
// all must be decoded, even after AppendFailed.
struct AppendRun {
    std::vector<DeltaRecord> records;
    size_t kept = 0;
    uint64_t bytes = 0;  // of all records, with whole pages
    Frame frame = {};    // the caller's place for the owner of the bytes
};
struct EndRuns {};        // a session has ended; the next run builds on zeros
struct AppendAbandon {};  // drops the open record; always answered by AppendAbandoned
// The records up to `lsn` are settled, also those that have not arrived yet. appliable() says how
// far the log may be applied.
struct CommittedUpTo {
    Lsn lsn;
};
// A sync begins. Records appended from now on go to a log that begins at the sync's base. The
// earlier log stays as it is.
struct BeginSyncLog {
    LogPoint base;
    uint64_t number;
};
struct DropSyncLog {};  // append to the earlier log again; sent before any other use of it
struct KeepSyncLog {};  // the database is the sync's, so its log replaces the earlier one
struct SyncBegan {
    SyncBegin begin;
    uint64_t number;
};
struct SyncGotPages {
    SyncPages pages;
    std::optional<uint64_t> total = {};  // see SyncSink::got()
    Frame frame = {};                    // the caller's place for the owner of the images
};
struct SyncComplete {
    SyncEnd end;
};                      // all ranges have arrived
struct SyncAborted {};  // session lost; staged pages are kept
// Asks for the pages whose hashes differ from the primary's.
struct Compare {
    uint64_t session;
    SyncAsk ask;
};
struct PrimaryHeard {
    Position end;
    uint64_t log_bytes;
    uint8_t needed;  // see Heartbeat
    Nanos lag;
    bool is_open = false;
};
struct Report {
    std::string what;
};  // one line for the log and status
// Stores that this process is a copy of the primary.
struct KeepCopy {
    uint32_t process = 0;
};
struct Alarm {
    std::string what;
};  // a sentence for the operator: a second process acts as the primary
}  // namespace receiver_action
using ReceiverAction = std::variant<
    receiver_action::Send, receiver_action::Adopt, receiver_action::PersistEpoch,
    receiver_action::AppendBegin, receiver_action::AppendPart, receiver_action::AppendFinish,
    receiver_action::AppendImages, receiver_action::AppendRun, receiver_action::EndRuns,
    receiver_action::AppendAbandon, receiver_action::CommittedUpTo, receiver_action::BeginSyncLog,
    receiver_action::DropSyncLog, receiver_action::KeepSyncLog, receiver_action::SyncBegan,
    receiver_action::SyncGotPages, receiver_action::SyncComplete, receiver_action::SyncAborted,
    receiver_action::Compare, receiver_action::PrimaryHeard, receiver_action::Report,
    receiver_action::KeepCopy, receiver_action::Alarm>;

// A refused primary asks again within seconds. If it has stopped asking, the refusal is no longer
// shown.
constexpr Nanos kRefusalShown = std::chrono::minutes(1);

// The longest delay of an acknowledgement for which no commit waits. Usually the next record's
// acknowledgement replaces it.
constexpr Nanos kLazyAckAfter = std::chrono::milliseconds(10);

struct ReceiverView {
    ReplicaState state = ReplicaState::empty;
    std::string reason;
    bool connected = false;
    // Not connected because nobody uses the primary's database, and this replica has all of it.
    bool primary_rests = false;
    LinkId link = 0;  // of the session; 0: none
    uint64_t session = 0;
    NodeKey primary;
    std::string primary_name;
    Epoch epoch;
    LogPoint end;  // of the log that belongs to the database, like the next two
    Lsn durable, applied;
    bool whole = false;  // the log can bring the database to `end`
    Position primary_end;
    Lsn primary_base;  // of the primary's log, when the session began
    Instant heard{0};
    // The primary that was refused within the last kRefusalShown, and why; "" if there was none.
    std::string refusal;
};

class Receiver {
  public:
    explicit Receiver(ReceiverStart start);
    std::vector<ReceiverAction> step(const ReceiverEvent& event, Instant now);
    ReceiverView view() const;
    Instant deadline() const;

  private:
    struct State;
    struct StateDeleter {
        void operator()(State*) const;
    };
    std::unique_ptr<State, StateDeleter> state_;
};

}  // namespace tanist
