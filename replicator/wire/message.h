// This folder has messages, connections and access rules. It may use base and os.
//
// The messages between nodes. Byte layout and rules: docs/wire-protocol.md. Pure.
//
// A message is one or two ZeroMQ frames: a fixed 64-byte envelope and, when body_bytes is not zero,
// a body. The envelope carries its own checksum and the hash of the body.
//
// Every decoder is a pure function of the bytes. It compares each length with limits.h before it
// allocates, and refuses unknown values.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/base/ids.h"
#include "replicator/base/keys.h"
#include "replicator/base/late_files.h"
#include "replicator/base/limits.h"
#include "replicator/base/result.h"
#include "replicator/wire/link.h"

namespace tanist {

constexpr uint32_t kWireMagic = 0x5057'4E54;  // "TNWP"
// A group's primary sends this version range in HELLO, so that only a group's replica accepts it.
constexpr uint16_t kGroupWireVersion = 257;
constexpr uint16_t kWireVersion = 1;  // the version we speak; HELLO carries the range
constexpr size_t kEnvelopeBytes = 64;

// Part of the wire protocol: never change a number. Zero is never valid.
enum class MessageType : uint16_t {
    hello = 1,            // primary -> replica: opens a session
    welcome = 2,          // replica -> primary: accepts the session; has the replica's positions
    refuse = 3,           // both: rejects or ends a session; has the reason
    data = 4,             // primary -> replica: a chunk of a record
    heartbeat = 5,        // primary -> replica
    ack = 6,              // replica -> primary: positions and credit; also answers a heartbeat
    need_sync = 7,        // replica -> primary: the log cannot continue from the replica's position
    sync_begin = 8,       // primary -> replica, on the sync socket
    sync_ask = 9,         // a page range, with the hashes of the sender's pages
    sync_pages = 10,      // the answer: the pages that differ; several messages per ask
    sync_end = 11,        // primary -> replica: the LSN from which on the pages are consistent
    status_ask = 12,      // any peer -> daemon
    status = 13,          // daemon -> the asking peer: JSON
    join = 14,            // admitting node -> new node, over CURVE; once per invitation
    joined = 15,          // new node -> admitting node
    members = 16,         // primary -> replica: the signed member list
    members_have = 17,    // replica -> primary: the version of the member list that it keeps
    new_key = 18,         // replica -> primary: its new identity, signed with the old one too
    command = 19,         // operator -> daemon: JSON
    command_result = 20,  // daemon -> operator: JSON
    history_ask = 21,     // replica -> primary: asks for the position and chain of a record
    history = 22,         // primary -> replica
    roster = 23,          // primary -> replica: obsolete; see Roster
    vote = 24,            // between voters, candidates and the leader
    voters = 25,          // member -> member: the list of voters; empty: asks for voters_have
    voters_have = 26,     // member -> member: who the sender is, and which voter list it keeps
    records_ask = 27,     // primary -> replica, before a session: asks for records that it has lost
    records = 28,         // replica -> primary
    diverged_have = 29,   // replica -> primary: how many sets of diverged commits it keeps
    verdict = 30,         // primary -> replica: the result of a comparison
    removal = 31,         // primary -> former member: a member list without it
    ping = 32,            // primary -> replica, on either socket: follows records or pages
    pong = 33,            // the answer, on the same socket
};
constexpr MessageType kMessageTypeLast = MessageType::pong;

enum class RefuseCode : uint16_t {
    version = 1,  // no common protocol version
    other_cluster = 2,
    other_group = 3,    // holds another database
    stale_epoch = 4,    // envelope.epoch has the sender's higher epoch
    not_a_replica = 5,  // the receiver of the HELLO is a primary or a witness
    superseded = 6,     // a newer session of the same node replaced this one
    diverged = 7,
    storage = 8,  // the disk is full or failing; text has the reason
    protocol = 9,
    shutting_down = 10,
    unknown_session = 11,  // the replica has no such session: send HELLO again
    not_allowed = 12,      // the sender's key has no right to do this
    invitation = 13,       // the invitation is wrong or expired
    invitation_used = 14,  // the secret is right, and another key has presented it
};
constexpr RefuseCode kRefuseCodeLast = RefuseCode::invitation_used;

// The fields of every message.
struct Envelope {
    MessageType type = MessageType::hello;
    uint16_t flags = 0;
    uint32_t stream = 0;   // database number; 0
    uint64_t session = 0;  // random, chosen by the primary per session
    Epoch epoch;           // the sender's
    Lsn lsn;               // meaning depends on the type
    uint64_t offset = 0;   // so does this one: docs/wire-protocol.md
    uint32_t body_bytes = 0;
    uint32_t body_hash = 0;  // low half of hash64 of the body; 0 when there is none
};

// Hello::capabilities: the primary reads Ack::late. 1 and 2 stand for earlier forms of it.
constexpr uint32_t kTakesLateFiles = 4;
constexpr uint32_t kTakesLateUpdates = 8;  // it reads Ack::late_update
static_assert(LateFiles::kNamesMax * sizeof(LateFiles::Hash) + 64 <= limits::kControlBodyBytesMax);

// The upper half of a session's number names the primary's process. Its last kProcessBits are
// random. The bits before them name the instance: one directory in one boot of a machine.
constexpr int kProcessBits = 12;

struct Hello {
    uint16_t version_min = kWireVersion;
    uint16_t version_max = kWireVersion;
    uint32_t capabilities = 0;
    ClusterId cluster;
    GroupId group;
    NodeKey node;
    std::string name;  // of the sender, for display
    uint32_t page_bytes = 0;
    uint32_t db_pages = 0;
    Lsn log_first;  // oldest record that the primary can send
    Position end;
    Chain end_chain;
};

// Welcome::capabilities: the replica applies late because an operator wants it to. Its log does not
// lag.
constexpr uint32_t kAppliesLate = 1;
constexpr uint32_t kTakesDeltas = 2;        // the replica knows kDataDeltas
constexpr uint32_t kIsHeld = 4;             // an operator holds it, so it is not elected
constexpr uint32_t kTakesNeeded = 8;        // it reads Heartbeat::needed
constexpr uint32_t kTakesLongRuns = 16;     // of deltas, up to kRunBytesMax
constexpr uint32_t kTakesDeltaChunks = 32;  // it knows kDataDeltaChunk
constexpr uint32_t kTakesVerdict = 64;      // it knows MessageType::verdict
constexpr uint32_t kTakesLag = 128;         // it reads Heartbeat::lag_ms
constexpr uint32_t kTakesOpen = 256;        // it knows kHeartbeatOpen
constexpr uint32_t kTakesMoves = 512;       // it knows kDataMoves
constexpr uint32_t kTakesPings = 1024;      // it answers MessageType::ping

enum class ReplicaState : uint16_t { empty = 1, following = 2, needs_sync = 3 };

struct Welcome {
    uint16_t version = kWireVersion;
    uint32_t capabilities = 0;
    ClusterId cluster;  // zero: the replica belongs to no cluster yet
    GroupId group;
    NodeKey node;
    std::string name;
    ReplicaState state = ReplicaState::empty;
    Position end;  // of the replica's log, durable or not
    Chain end_chain;
    Lsn durable;
    Lsn applied;
    uint64_t credit = 0;  // body bytes the replica accepts in this session, counted from its start
};

struct Refuse {
    RefuseCode code = RefuseCode::protocol;
    std::string text;  // one sentence with cause and remedy
};

// Bytes of the log from (envelope.lsn, envelope.offset) on: a chunk of a long record, or several
// consecutive short records. The first chunk of a record contains its whole header. Flag kDataLast:
// the bytes end at the end of a record. Flag kDataReceiptWanted: a commit may wait for receipt, so
// the replica acknowledges these bytes before they are durable.
struct Data {
    Lsn committed;   // first 8 bytes of the body: records up to this LSN may be applied
    ByteView bytes;  // points into the received frame
};
constexpr uint16_t kDataLast = 1;
constexpr uint16_t kDataReceiptWanted = 2;
// The bytes are whole records as deltas (log/record_delta.h). Credit counts the decoded bytes.
constexpr uint16_t kDataDeltas = 4;
// The same for one chunk of a long record.
constexpr uint16_t kDataDeltaChunk = 8;
// With kDataDeltas: the run has RunForm::with_moves.
constexpr uint16_t kDataMoves = 16;
constexpr size_t kDataPrefixBytes = 8;

struct Heartbeat {
    int64_t sent_ns = 0;  // by a clock of the sender that has no steps
    Position end;         // of the primary's log
    Lsn committed;
    uint64_t log_bytes = 0;  // running total of record bytes; gives the lag in bytes
    uint8_t needed = 0;  // replicas, by the strictest rule of a connection; only after kTakesNeeded
    // The replica's lag as the primary sees it; 0 below a second. Only after kTakesLag. The replica
    // cannot measure it: heartbeats wait behind the records, and capture may be held up.
    uint32_t lag_ms = 0;
    bool is_open = false;  // the primary is not fenced; only after kTakesOpen
};
constexpr uint16_t kHeartbeatOpen = 1;

struct Ack {
    Lsn received;
    Lsn durable;
    Lsn applied;
    uint64_t credit = 0;  // running total, as in Welcome
    int64_t echo_ns = 0;  // from the newest heartbeat; 0: none yet
    LateFiles late = {};  // only after kTakesLateFiles
    // Only after kTakesLateUpdates, and in the place of `late`.
    std::optional<LateUpdate> late_update = {};
};

struct NeedSync {
    std::string reason;
};

struct SyncBegin {
    Position base;  // pages are at least as new as this; replay the log from here
    Chain base_chain;
    uint32_t page_bytes = 0;
    uint32_t db_pages = 0;
};

// Asks for the pages [first, first + count). `hashes` has one hash128 for each page that the
// replica has; the last pages may be missing there. No hashes: send all pages. count 0: every range
// was answered; the primary replies with sync_end.
//
// A primary sends this message, too, on the session's main connection, to compare a replica's
// database with its own. The replica answers with the numbers of the pages that differ, or that
// only one side has, without images. The answer's envelope.lsn is the last record that the
// replica's database shows.
struct SyncAsk {
    uint32_t ask = 0;  // number of the request; sync_pages repeats it
    uint32_t first = 0;
    uint32_t count = 0;
    std::vector<Hash128> hashes;
};

struct SyncPages {
    uint32_t ask = 0;
    bool last = false;        // the last message for this ask; envelope flag kSyncPagesLast
    uint32_t page_bytes = 0;  // 0: there are no images
    std::vector<uint32_t> pages;
    ByteView images;  // pages.size() * page_bytes, points into the received frame
};

constexpr uint16_t kSyncPagesLast = 1;

// Sent after the last range. The pages are consistent at every position >= end. The log gives later
// database sizes.
struct SyncEnd {
    Position end;
    uint32_t db_pages = 0;  // at `end`
};

struct StatusAsk {};
struct StatusText {
    std::string json;
};

// Member lists are opaque here. Format: members/member_list.h.
struct Join {
    std::array<uint8_t, 16> secret{};
    NodeKey node;  // the sender's; must belong to the CURVE key of the connection
    Bytes list;    // signed by the sender; contains the receiver
};

struct Joined {
    NodeKey node;
    std::string name;
};

// Envelope::offset of a MembersList: some member may not know the receiver's new key yet.
constexpr uint64_t kKeepOldKey = 1;
struct MembersList {
    Bytes list;
};

struct MembersHave {
    uint64_t version = 0;
};

// Both signatures are over new_key_statement().
struct NewKey {
    NodeKey key;
    Signature by_old;
    Signature by_new;
};

// An operator's command and its result. Fields: docs/wire-protocol.md.
struct Command {
    std::string json;
};
struct CommandResult {
    std::string json;
};

// A node that has records of an older epoch uses these messages to find the last record that it
// shares with its new primary.
struct HistoryAsk {
    Lsn lsn;
};
struct History {
    Lsn asked;
    bool known = false;  // false: never written, or no longer in the log
    Position position;   // of the record with the LSN `asked`; zero unless known
    Chain chain;         // after it
};

// The addresses of a member list of format 1. A primary of that version sends it; it is ignored.
struct Roster {
    std::string text;
};

// A message of the failover protocol. Opaque here; layout: docs/failover.md.
struct Vote {
    NodeKey from;  // the sender; if the connection has a key, `from` must be its node
    Bytes message;
};

// A member list with newer voters. Opaque here. Empty: a question, answered by
// voters_have.
struct Voters {
    NodeKey from;  // as in Vote
    Bytes list;
};
struct VotersHave {
    NodeKey node;
    Epoch epoch;  // epoch and version of the voter list that the node keeps; zero: it has none
    uint32_t version = 0;
    uint16_t priority = 0;
    bool witness = false;  // votes, but holds no data
    bool nofailover = false;
};

// A primary whose log has lost its end in a reboot asks for the records after that end.
struct RecordsAsk {
    LogPoint after;
};
// Whole records. Empty: the log does not go on from that point, or the next record is too long.
struct Records {
    Bytes bytes;
};

// Sent once in each session, and again when the number changes. Earlier versions ignore it.
struct DivergedHave {
    uint64_t sets = 0;
};

// Sent at the end of a comparison. Zero only if all pages were compared.
struct Verdict {
    uint64_t differing_pages = 0;
};

// Answered by members_have. Earlier versions ignore it.
struct Removal {
    Bytes list;
};

// `bytes`: the bodies of records or pages that were sent on this connection so far. The replica
// returns the number at once, whatever its disk does.
struct Ping {
    uint64_t bytes = 0;
};
struct Pong {
    uint64_t bytes = 0;
};

using Body =
    std::variant<Hello, Welcome, Refuse, Data, Heartbeat, Ack, NeedSync, SyncBegin, SyncAsk,
                 SyncPages, SyncEnd, StatusAsk, StatusText, Join, Joined, MembersList, MembersHave,
                 NewKey, Command, CommandResult, HistoryAsk, History, Roster, Vote, Voters,
                 VotersHave, RecordsAsk, Records, DivergedHave, Verdict, Removal, Ping, Pong>;

struct Message {
    Envelope envelope;  // encode() fills type, flags, body_bytes and body_hash
    Body body;
};

// Errors: corrupt or version. The message has the reason.
Result<Envelope> decode_envelope(ByteView frame);
Result<Body> decode_body(const Envelope& envelope, ByteView frame);
// Replaces `envelope_out` by the 64 bytes of the envelope and `body_out` by the body, which may be
// empty. Texts that exceed their maximum length are cut.
void encode(const Message& message, Bytes& envelope_out, Bytes& body_out);
// Encodes and sends a message. False: see Link::send().
bool send_message(Link& link, LinkId to, const Message& message);
bool send_message(Link& link, LinkId to, uint64_t session, Epoch epoch, Body body);
// The same for a record chunk, without a copy. `body` is kDataPrefixBytes of free space, then the
// chunk. Fills the space and returns the envelope. Uses session, epoch, lsn, offset and
// flags of `envelope`.
Bytes encode_data(const Envelope& envelope, Lsn committed, bool last, Bytes& body);
MessageType type_of(const Body& body);
const char* to_string(MessageType type);
const char* to_string(RefuseCode code);

}  // namespace tanist
