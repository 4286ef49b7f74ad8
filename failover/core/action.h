// The pure code returns actions. The adapter performs them in order and decides nothing.
//
// No action waits for another one. If a message depends on a hard state, the node returns it only
// after event::Persisted. Persists may be merged: only the newest must reach the disk.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "failover/core/authority_record.h"
#include "failover/core/values/hard_state.h"
#include "failover/core/values/message.h"

namespace tanist::failover {

// The rights of this node's writers and readers. The adapter copies them to the control block.
enum class GateState : uint8_t {
    closed,   // not primary: SQLITE_READONLY
    waiting,  // primary without a lease, or handing over: no new write locks (SQLITE_BUSY)
    open,     // primary: writes while the clock is before `until`
};
struct Gate {
    GateState state = GateState::closed;
    Epoch epoch;
    Instant until{0};  // open: end of the lease minus guard, on this node's clock
    bool operator==(const Gate&) const = default;
};

namespace action {

// Write and sync the hard state, then the token if there is one. Then give event::Persisted.
struct Persist {
    HardState hard_state;
    std::optional<Token> token;
};
struct Send {
    NodeKey to;
    Message message;
};
// Write the promise file, which survives this process but not a reboot. A restarted voter that
// finds it need not wait (G5). The adapter may skip this.
struct NotePromise {
    NodeKey leader;
    Epoch epoch;
    Instant until{0};
};
struct SetGate {
    Gate gate;
};
// This node holds the token. Append an EPOCH record of token.epoch, ship it, then give
// event::BarrierAppended. Append nothing else before it.
struct BeginEpoch {
    Token token;
};
// Append another EPOCH record of the same epoch. Its commit proves that the policy can be met.
struct AppendBarrier {};
// All records up to the watermark are committed: apply them, and wake the commits that wait.
struct Committed {
    Position watermark;
};
// Stop shipping and appending as leader of the epoch, now.
struct StepDown {
    Epoch epoch;
    std::string reason;
};
// The token's leader is now the primary: expect its records, and answer lower epochs with the
// token.
struct Follow {
    Token token;
};
// Let no new writer begin. When the running writer has ended and the log end is final, give
// event::Drained. Resume cancels this.
struct Drain {};
struct Resume {};
// Read the authority's record. With `write`: replace it, if it still is the one that was last read
// or written. Then give event::AuthorityAnswered, also after a failure.
struct AskAuthority {
    std::optional<AuthorityRecord> write;
};
// For status, log, metrics and hooks.
struct Report {
    std::string what;
    enum { news, refusal, alarm } kind = news;  // refusal: of an operator's order
};

}  // namespace action

using Action = std::variant<action::Persist, action::Send, action::NotePromise, action::SetGate,
                            action::BeginEpoch, action::AppendBarrier, action::Committed,
                            action::StepDown, action::Follow, action::Drain, action::Resume,
                            action::AskAuthority, action::Report>;
using Actions = std::vector<Action>;

}  // namespace tanist::failover
