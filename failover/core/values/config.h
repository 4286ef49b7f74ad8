// Group membership, election quorums and timing: the settings that must be equal on all members.
// Pure values.
//
// There are two quorums. An epoch needs a majority of all voters (data members and witnesses), so
// that it is granted once. A loss-free token needs N - k of the N data members that count for
// synchronous commits, so that it intersects every set of k acknowledgements.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/base/ids.h"
#include "replicator/base/instant.h"
#include "replicator/base/result.h"

namespace tanist::failover {

struct ConfigId {
    Epoch epoch;  // epoch that stored it; zero: an operator stored it before any election
    uint32_t version = 0;
    auto operator<=>(const ConfigId&) const = default;
};

struct Member {
    NodeKey node;
    uint16_t priority = 100;  // a higher priority asks for votes sooner
    bool witness = false;     // votes, holds no data
    bool nofailover = false;  // elected only if an operator names it
    bool operator==(const Member&) const = default;
    // Sync member: its acks count, and its grants count for the data rule.
    bool syncs() const { return !witness; }
    bool may_lead() const { return !witness && !nofailover; }  // without an operator
};

// An authority is a witness without a key pair (authority_voter.h). Its key is a fixed prefix and
// a hash of `place`, so that two places never count as one voter.
NodeKey authority_key(std::string_view place);
bool is_authority(const NodeKey& node);

// The formats have room for a level. Elections count only durable acknowledgements.
enum class AckLevel : uint8_t { received = 1, durable = 2, applied = 3 };
enum class OnUnavailable : uint8_t { block = 1, degrade = 2 };
// full: a voter grants only when every promise that it knows of is over. writes_only:
// acknowledgements alone protect writes, so a voter grants after three missed heartbeats. Reads on
// a lost primary may then be stale for one lease.
// none: manual failover. A leader keeps its role, also over a restart, until it hears of a higher
// epoch. Only an operator's order or a release begins an election.
enum class LeaseMode : uint8_t { full = 1, writes_only = 2, none = 3 };
enum class OnAppExit : uint8_t { keep = 1, release = 2 };

// See docs/failover.md, "Time". Clocks of two nodes drift apart by at most drift_permille each.
struct Timing {
    Nanos heartbeat{0};
    Nanos lease{0};    // counted by the leader, from the sending of a renewal
    Nanos promise{0};  // counted by a voter, from the renewal's arrival
    Nanos guard{0};    // longest time between a lease check and the write that it allows
    uint32_t drift_permille = 0;
    Nanos round{0};  // an election round: at least twice the time of network plus fsync
    Nanos handover_window{0};
    Nanos drain{0};  // a switchover that takes longer to drain is given up
    Nanos degrade_after{0};
    bool operator==(const Timing&) const = default;
};
enum class TimingProfile { standard, lan, wan };
Timing timing_of(TimingProfile profile);
// The shortest safe promise. A lease that the voter supports may still be alive on a clock that is
// slow by the drift, and a gate checks the lease up to `guard` before the effect. So promise >=
// (lease * (1 + drift) + guard) / (1 - drift).
Nanos promise_min(const Timing& timing);
// Names the relation that does not hold; "" if all hold.
std::string why_invalid(const Timing& timing);

struct Config {
    ClusterId cluster;
    GroupId group;
    ConfigId id;
    std::vector<Member> members;  // sorted by node
    uint8_t sync_k = 1;           // acknowledgements beside the primary's own log; 0: asynchronous
    OnUnavailable on_unavailable = OnUnavailable::block;
    LeaseMode lease_mode = LeaseMode::full;
    OnAppExit on_app_exit = OnAppExit::keep;
    // Asynchronous groups: how many records an election without an operator may lose. Zero: none;
    // such an election then needs the grants of all sync members.
    uint64_t lag_max_on_failover = 0;
    Timing timing;
    bool operator==(const Config&) const = default;

    const Member* find(const NodeKey& node) const;  // null: no member
    bool votes(const NodeKey& node) const { return find(node) != nullptr; }
    bool manual() const { return lease_mode == LeaseMode::none; }
    const Member* authority() const;  // null: none
    std::vector<NodeKey> voters() const;
};
constexpr size_t kMembersMax = 32;
constexpr size_t kManualMembersMax = 65;  // a primary and all its replicas
std::string why_invalid(const Config& config);
Status check(const Config& config);  // the same as an error: refused
Bytes encode(const Config& config);
Result<Config> decode_config(ByteView bytes);

using NodeSet = std::span<const NodeKey>;
// More than half of the voters.
bool is_majority(const Config& config, NodeSet nodes);
// At least N - k of the N sync members.
bool meets_every_ack_set(const Config& config, NodeSet data_nodes, uint8_t k);
// True if these voters can elect without an operator, under the configured policy.
// `suspects` count for the majority only (rule G7).
bool can_elect(const Config& config, NodeSet nodes, NodeSet suspects = {});
// The largest k with which commits are possible: sync members besides the primary.
uint8_t k_max(const Config& config);
// While all is well, each data member reads the authority's record once in this time.
Nanos idle_read_interval(const Config& config);

}  // namespace tanist::failover
