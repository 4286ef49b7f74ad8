// This folder has tokens, configs, messages and their bytes. It may use base.
//
// Certificates: which node is the primary of an epoch, and that it gave the epoch up. Pure; a
// Signer makes and checks the signatures.
//
// A Token makes `leader` the leader of `epoch`. It is a set of grants, each signed by one voter
// over the same terms, so that anybody who knows the config can verify it offline. A voter signs
// for at most one candidate per epoch, after its vote is durable (voter.h). Hence there is at most
// one token per epoch (ONE-HOLDER).
//
// Signed bytes are a domain of 16 bytes, then fixed-width little-endian fields; tables in
// docs/failover.md. A signature proves who signed. It does not make a lying voter harmless.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "failover/core/values/policy.h"
#include "replicator/base/keys.h"

namespace tanist::failover {

// Signs as this node, and verifies all signatures. Ed25519: replicator/peer/peer_auth.h.
class Signer {
  public:
    virtual ~Signer() = default;
    virtual NodeKey self() const = 0;
    virtual Signature sign(ByteView message) const = 0;
    virtual bool verify(const NodeKey& by, ByteView message, const Signature& is) const = 0;
};

// Why an election is held. On the wire and signed; zero is never valid.
enum class VoteKind : uint8_t {
    automatic = 1,  // a promise ran out
    handover = 2,   // the leader released its epoch, and the candidate has all of its log
    // Like automatic, without the data rule; the config of an asynchronous group allows it
    lossy = 3,
    ordered = 4,      // an operator named the candidate; all rules hold
    accept_loss = 5,  // like ordered, without the data rule
    forced = 6,       // no majority can be asked: the operator's order replaces it
    // Like automatic. The candidate held the last token, so it has the degraded commits up to its
    // base's epoch itself
    again = 7,
};
const char* to_string(VoteKind kind);
inline bool by_operator(VoteKind kind) {
    return kind >= VoteKind::ordered && kind <= VoteKind::forced;
}
// True for the elections that a pause stops.
inline bool is_unasked(VoteKind kind) { return !by_operator(kind) && kind != VoteKind::handover; }
// True if the data rule is given up: acknowledged commits may be lost.
inline bool may_lose(VoteKind kind) {
    return kind == VoteKind::lossy || kind == VoteKind::accept_loss || kind == VoteKind::forced;
}

// The terms that all grants of one token sign.
struct GrantTerms {
    ClusterId cluster;
    GroupId group;
    Epoch epoch;
    NodeKey candidate;
    uint64_t nonce = 0;  // of this candidacy: tells a repeated request from a second one
    ConfigId config;
    LogPoint base;  // the candidate's log end, where the epoch continues the history
    VoteKind kind = VoteKind::automatic;
    // The newest epoch of this history, before this one, that began without the data rule. A
    // watermark from before that epoch no longer applies (S8): its commits may have been given up.
    Epoch loss_epoch;
    bool operator==(const GrantTerms&) const = default;
};

struct Grant {
    NodeKey voter;
    bool is_data = false;  // sync member and not suspect: counts for the data rule
    Policy policy;         // the newest that the voter has stored
    Signature signature;
    bool operator==(const Grant&) const = default;
};
Bytes signed_bytes(const GrantTerms& terms, const Grant& grant);
// An authority cannot sign. The candidate signs for it, as the node that wrote its record.
bool is_signed(const GrantTerms& terms, const Grant& grant, const Signer& signer);
Grant make_grant(const GrantTerms& terms, bool is_data, const Policy& policy, const Signer& signer);

// The leader of `epoch` has stopped for good, and persisted that first: it never ships or commits
// in that epoch again. Voters need not wait for the end of their promise.
struct ReleaseCert {
    ClusterId cluster;
    GroupId group;
    Epoch epoch;
    NodeKey leader;
    // May be elected at once, others after handover_window; zero: anybody at once
    NodeKey successor;
    LogPoint final;  // the leader's log end
    uint64_t nonce = 0;
    Signature signature;
    bool operator==(const ReleaseCert&) const = default;
};
Bytes signed_bytes(const ReleaseCert& cert);

// An operator's order to promote `target`. The data member that took the command signs it.
struct OperatorCert {
    ClusterId cluster;
    GroupId group;
    VoteKind kind = VoteKind::ordered;
    Epoch epoch;  // forced: exactly this epoch; else the lowest allowed, zero for any
    NodeKey target;
    uint64_t loss_records = 0;   // the possible loss that the operator was shown
    int64_t signed_unix_ns = 0;  // for people
    Hash128 statement;           // hash of the assertion that the operator typed
    uint64_t nonce = 0;
    NodeKey by;
    Signature signature;
    bool operator==(const OperatorCert&) const = default;
};
Bytes signed_bytes(const OperatorCert& cert);

struct Token {
    GrantTerms terms;
    std::vector<Grant> grants;
    std::optional<ReleaseCert> release;  // only with kind handover
    std::optional<OperatorCert> order;   // only with the kinds that by_operator() names

    Epoch epoch() const { return terms.epoch; }
    const NodeKey& leader() const { return terms.candidate; }
    // An authority may forget its grant. So such a token does not prove that older leases are over.
    bool has_authority() const { return std::ranges::any_of(grants, is_authority, &Grant::voter); }
    // The loss_epoch of the next token that continues this history.
    Epoch loss_epoch_after() const { return may_lose(terms.kind) ? terms.epoch : terms.loss_epoch; }
    bool operator==(const Token&) const = default;
};

// True if the candidate has the released leader's whole log, and with it all commits up to the
// released epoch. Every granting voter had promised nothing newer. So a handover needs no data
// grants.
bool is_covered(const ReleaseCert& cert, const GrantTerms& terms);
// The newest policy among the grants. The data rule uses its k.
Policy newest_policy(const Token& token, const Config& config);
// The quorum rule alone, without signatures: distinct voters, a majority, and N - k data grants
// with the newest policy's k. Some kinds need less.
bool has_quorum(const Token& token, const Config& config);
// refused: the message names the broken rule. invalid: for another cluster, group or config.
Status verify(const Token& token, const Config& config, const Signer& signer);
Status verify(const ReleaseCert& cert, const Config& config, const Signer& signer);
Status verify(const OperatorCert& cert, const Config& config, const Signer& signer);

// The file <db>-tanist/token: magic, version, length, token, checksum. See docs/failover.md.
Bytes token_file(const Token& token);
Result<Token> read_token_file(ByteView bytes);
constexpr size_t kTokenFileBytesMax = 16384;

}  // namespace tanist::failover
