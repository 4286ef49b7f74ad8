// The state that a voter must never forget, and its file <db>-tanist/ballot. Pure;
// failover/adapters/hard_state_store.h reads and writes the file. Format: docs/failover.md.
//
// The file has two slots, each with its own checksum. A write goes to the slot that does not hold
// the newest valid hard state, and is synced before any message that depends on it leaves. So a
// torn write loses only the new hard state, which nobody has heard of.
//
// `lost`: the file has no valid slot, or is gone from a node with a past, or is older than the
// node's own log or token (a restored backup). Such a voter must not assume that it never voted.
#pragma once

#include <optional>
#include <string>

#include "failover/core/values/token.h"

namespace tanist::failover {

struct Vote {  // this node's only vote in the epoch
    Epoch epoch;
    NodeKey candidate;
    uint64_t nonce = 0;
    bool operator==(const Vote&) const = default;
};

struct HardState {
    uint64_t serial = 0;  // +1 with each write
    NodeKey node;         // its owner
    Epoch promised;       // never decreases
    Vote voted;
    Epoch released;        // highest epoch that this node released as leader
    Policy policy;         // the newest stored
    Position commit_hint;  // a watermark that the node heard of; may lag, never decreases
    bool suspect = false;  // its log may lack records that it acknowledged: no data grants
    bool lost = false;     // its earlier votes are unknown: no grants and no acks
    BootId boot;           // boot in which the node ran last
    Config config;
    bool operator==(const HardState&) const = default;
};

constexpr size_t kHardStateSlotBytes = 8192;
constexpr size_t kHardStateFileBytes = 2 * kHardStateSlotBytes;

// One whole slot. Requires: why_invalid(hard_state) is empty.
Bytes encode_slot(const HardState& hard_state);
// Errors: corrupt; version, whose message names both versions.
Result<HardState> decode_slot(ByteView bytes);
std::string why_invalid(const HardState& hard_state);

enum class HardStateCondition {
    fresh,  // there is no file, and nothing says that there was one
    good,
    lost,
};
struct LoadedHardState {
    HardStateCondition condition = HardStateCondition::fresh;
    std::optional<HardState> hard_state;  // good: the newest valid one
    std::string reason;                   // lost: why
    std::optional<Token> token;           // of the token file; nothing: absent or damaged
    int next_slot = 0;                    // 0 or 1
};
// Sets only `hard_state` and `next_slot`. Only error: version.
Result<LoadedHardState> newest_slot(ByteView file);

// Other evidence of this node's past. It reveals a hard state restored from a backup.
struct PastEvidence {
    bool member_before = false;  // the node has been initialised as a member
    Epoch log_epoch;             // of the last record
    Epoch token_epoch;           // of the token file
};
// `file`: empty if there is none. Only error: version. A later Tanist wrote the file; don't change
// it.
Result<LoadedHardState> judge_hard_state_file(ByteView file, const NodeKey& self,
                                              const PastEvidence& past);

}  // namespace tanist::failover
