// Checks whether another node has seen a higher epoch, before a primary's engine serves again. Asks
// all members and the replicas in the settings at once, for a short time. A found epoch is certain.
// Finding none is not: a node that does not answer in time is ignored.
#pragma once

#include <functional>
#include <optional>
#include <span>

#include "replicator/base/result.h"
#include "replicator/config/node_file.h"
#include "replicator/config/settings.h"
#include "replicator/members/member_list.h"
#include "replicator/os/layout.h"
#include "replicator/peer/role_host.h"
#include "replicator/peer/status_poll.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// How far the members' logs go in this node's epoch.
struct Furthest {
    Member member;  // has the longest log
    Position end;
    Position synced;  // the last record that this node had synced, too
    // A member has records that this node wrote as the primary of a later epoch.
    bool led_later = false;
    // This node was moved, or runs at a place that it has not recorded (Viewer::engine).
    bool is_moved = false;
    std::vector<PolledStatus> silent;   // members that may lead, and gave no status
    std::vector<PolledStatus> answers;  // of the other members that may lead

    // This node's log reaches this position, unless it was restored. A boot takes unsynced records.
    Position expected_of(const Layout& layout, const NodeFile& self) const;
};

// True if this node or its voters have failover_profile = "wan".
bool are_members_far(const MemberList& list, const Settings& settings);

// `patience` applies to a node that is fenced or moved. Errors: those of reading the member list.
Result<std::optional<Superseded>> find_newer_epoch(const Layout& layout, const Settings& settings,
                                                   const NodeFile& self, Furthest* furthest,
                                                   Nanos patience = kPollPatience);

// A restored directory may have keys from before a rotation. Its primary would then never hear of a
// newer epoch. So this fences `node` if it was moved, a member runs, and none has shown its log.
// True: it is fenced, and the caller must write the node file.
bool fence_if_rejected(NodeFile& node, const Furthest& heard);

// An election and a manual primary's boot both take the next epoch. So a leader that has forgotten
// its voters could boot into the epoch of its successor. Until a replica has followed that node,
// this refuses a new epoch, unless all members that may lead have answered.
Status refuse_maybe_deposed(const Layout& layout, const Furthest& heard, bool begins_epoch);

// Whether the database has the commits of these records, or can get them.
using CanCatchUp = std::function<Result<bool>(std::span<const RecordHeader> headers,
                                              std::span<const Bytes> payloads)>;
// Appends the records up to `from.end`, durably. Takes none if the member does not hand all of them
// over, or if the database cannot catch up. Errors: those of writing the log.
Status take_lost_records(const Layout& layout, const Furthest& from, Log& log,
                         const CanCatchUp& can_catch_up);

// Call this before the node listens, with ship.lock. refused: a node with the key `self` answers at
// this node's address, so this one is a copy. A copy of a primary without a lease is fenced.
Status refuse_second_instance(const Layout& layout, const Settings& settings, const NodeKey& self,
                              Control& control);

// A new boot of the machine starts a new epoch: the log's unsynced tail may be gone, and its LSNs
// must not get another meaning. So does a log that has lost records in this boot.
Result<NodeFile> enter_epoch(const Layout& layout, NodeFile node, Lsn end, bool elected,
                             bool log_failed);

}  // namespace tanist
