// The pace of the packer's large changes, which must leave the link to small commits.
#include <algorithm>

#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

constexpr Nanos kCommitIsRecentFor = 10s;
constexpr Nanos kArchivePatience = 2s;

}  // namespace

bool Packer::commits_wait() const {
    return policy_of_node(control_).rule.waits() || !rules_in_force(control_, boot_now()).empty();
}

// Once a change is packed, it counts against the max_lag of every database.
bool Packer::has_lag_bound() const {
    return unpack_lag_bound(control_->max_lag.load()).amount != 0;
}

// True: more small commits are likely, and would queue behind large changes on the link. An archive
// needs those changes, too, and no replica may keep them from it for long.
bool Packer::has_recent_commits() const {
    const Instant now = boot_now();
    if (!small_commit_at_ || now - *small_commit_at_ >= kCommitIsRecentFor) return false;
    const Instant oldest{control_->group.pending_since_ns.load()};
    const bool archive_waits =
        oldest.ns != 0 && now - oldest > kArchivePatience &&
        (control_.archive(ArchiveKind::store) || control_.archive(ArchiveKind::command));
    return !archive_waits && has_streaming_replica();
}

// A slow job keeps its file's commits from the archive, and lets its WAL grow. So jobs wait for the
// link only while commits or max_lag need it. An interrupted job hurries, because a slow one might
// never end.
void Packer::pace_long_steps() {
    const Instant now = boot_now();
    long_steps_.set_streaming(has_streaming_replica(), now);
    long_steps_.confirmed(control_.acks().durable_somewhere(),
                          Nanos(control_->group.round_trip_ns.load()), now);
    if (long_steps_.has_room(now)) return;
    const bool is_degraded = control_->confirmations == 1;  // the voters ask for none
    const bool waits = is_degraded ? !rules_in_force(control_, now).empty() : commits_wait();
    const bool is_bounded = has_lag_bound();
    const auto is_urgent = [&](const auto& one) {
        const Work& work = *one.second;
        if (!work.job) return false;
        // That program waits only for the packer.
        if (!waits && !is_bounded && work.is_awaited()) return true;
        return work.broken_reads > 0 && (!work.job->is_new() || (work.releases && !is_bounded));
    };
    if ((!waits && !is_bounded && !has_recent_commits()) || std::ranges::any_of(active_, is_urgent))
        long_steps_.hurry(now);
}

bool Packer::has_streaming_replica() const {
    for (size_t i = 0; i < std::min<size_t>(control_->peers.load(), limits::kMembersMax); ++i) {
        if (control_.peer(i, 0ns).state == PeerState::streaming) return true;
    }
    return false;
}

}  // namespace tanist
