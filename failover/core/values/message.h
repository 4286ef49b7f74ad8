// Messages between voters, candidates and leaders. Pure values with one encoder and one decoder;
// layout: docs/failover.md, "Messages". A message does not name its sender: that is the
// authenticated peer (CURVE) that it came from. Messages may be lost, repeated, delayed and
// reordered. Only an answer proves that a message arrived.
#pragma once

#include <optional>
#include <variant>

#include "failover/core/values/token.h"

namespace tanist::failover {

// leader -> all voters, every heartbeat.
struct Renew {
    Epoch epoch;
    Instant sent{0};     // on the leader's clock; a voter only repeats it
    Position end;        // end of the leader's log
    Position committed;  // the watermark; zero until the epoch's barrier is committed
    Policy policy;       // in force
    bool operator==(const Renew&) const = default;
};
struct RenewAck {
    Epoch epoch;
    Instant sent{0};  // of the renewal
    Epoch promised;
    bool operator==(const RenewAck&) const = default;
};

// candidate -> all voters. A pre-vote only asks "would you?", and the voter writes nothing to disk.
struct VoteAsk {
    GrantTerms terms;
    bool pre = false;
    std::optional<ReleaseCert> release;
    std::optional<OperatorCert> order;
    bool operator==(const VoteAsk&) const = default;
};
struct PreGrant {
    Epoch epoch;
    uint64_t nonce = 0;
    bool is_data = false;
    Policy policy;
    Epoch promised;
    bool operator==(const PreGrant&) const = default;
};
struct VoteGrant {
    Epoch epoch;
    uint64_t nonce = 0;
    Grant grant;
    bool operator==(const VoteGrant&) const = default;
};

// Why a voter refuses, in the order of the rules. Zero is never valid.
enum class RefuseReason : uint8_t {
    not_electable = 1,  // G1: other cluster or group, no data member, nofailover
    stale = 2,          // G2: `promised` is as high, and this is not the request that got the vote
    config = 3,         // G3: the voter has the newer `config`
    lease = 4,          // G4: a promise to another leader is alive, for `remaining`
    restarted = 5,      // G5: a promise from before the voter's restart may still bind it
    log = 6,            // G6: the voter's log, which ends at `end`, goes further
    paused = 7,         // automatic elections are paused
    lag = 8,            // the loss would exceed lag_max_on_failover
    need_token = 9,     // the voter has no token of the renewal's epoch
    lost_hard_state = 10,  // the voter does not know what it promised
};
const char* to_string(RefuseReason reason);

struct Refuse {
    Epoch epoch;  // of the refused request
    uint64_t nonce = 0;
    bool pre = false;
    RefuseReason reason = RefuseReason::stale;
    Epoch promised = {};
    Position end = {};
    ConfigId config = {};
    Nanos remaining{0};
    std::optional<Token> token = {};  // stale: the newest that the voter has
    bool operator==(const Refuse&) const = default;
};

// anybody -> anybody: this token exists.
struct Announce {
    Token token;
    bool operator==(const Announce&) const = default;
};
// leader -> voters: store this durably.
struct PolicyStore {
    Epoch epoch;
    Policy policy;
    bool operator==(const PolicyStore&) const = default;
};
struct PolicyStored {
    Epoch epoch;
    PolicyId id;
    bool operator==(const PolicyStored&) const = default;
};
// Former leader, or any node that has the certificate -> all voters.
struct Release {
    ReleaseCert cert;
    bool operator==(const Release&) const = default;
};
// A voter that lost its hard state -> all others: what have you promised? A leader without a lease
// asks, too, with the time of sending as the nonce.
struct PromiseAsk {
    uint64_t nonce = 0;
    bool operator==(const PromiseAsk&) const = default;
};
struct PromiseAnswer {
    uint64_t nonce = 0;
    Epoch promised;
    Policy policy;
    bool lost = false;  // the answering voter lost its hard state, too
    bool operator==(const PromiseAnswer&) const = default;
};

// A suspect voter -> the leader, and back: where does the leader's log end now? The nonce belongs
// to this start of the voter: the lost records may be newer than any older answer.
struct EndAsk {
    Epoch epoch;
    uint64_t nonce = 0;
    bool operator==(const EndAsk&) const = default;
};
struct EndAnswer {
    Epoch epoch;
    uint64_t nonce = 0;
    Lsn end;
    bool operator==(const EndAnswer&) const = default;
};

// The encoded type is the index plus one, so new messages go to the end.
using Message =
    std::variant<Renew, RenewAck, VoteAsk, PreGrant, VoteGrant, Refuse, Announce, PolicyStore,
                 PolicyStored, Release, PromiseAsk, PromiseAnswer, EndAsk, EndAnswer>;

// False if the message has a position or a policy of an epoch after its own. Its receiver would
// keep these, and no honest message could replace them. decode_message() refuses such a message.
bool is_consistent(const Message& message);
Bytes encode(const Message& message);
// version: the message names both versions. corrupt: anything else.
Result<Message> decode_message(ByteView bytes);

}  // namespace tanist::failover
