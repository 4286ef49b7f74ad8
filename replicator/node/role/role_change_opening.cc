// Checks that no other node was promoted, before this one takes writes.
#include "replicator/node/role/role_change.h"
#include "replicator/peer/find_newer_epoch.h"

namespace tanist {
namespace {

// A member on a busy machine must not lead the operator to `unfence --force`.
constexpr Nanos kUnfencePatience = 5s;

}  // namespace

Status RoleChange::refuse_successor(const Opening& opening) {
    NodeFile self = role_.file();
    self.epoch = std::max(self.epoch, opening.epoch);
    self.role = Role::fenced;  // no writer waits, so the members get the whole patience
    // A voter still needs its lease. Nothing else stops a manual primary.
    const bool needs_answers = opening.needs_answers && !site_.host.epoch_guard().votes();
    Furthest heard;
    auto news = TANIST_TRY(find_newer_epoch(site_.layout, site_.settings, self, &heard,
                                            needs_answers ? kUnfencePatience : kPollPatience));
    if (news) {
        site_.host.superseded(*news);
        return refused(news->by + " knows a primary of epoch " + std::to_string(news->epoch.value) +
                       "; this node becomes its replica");
    }
    for (const PolledStatus& member : heard.silent) {
        const auto report = site_.control.peer_at(member.endpoint);
        const bool follows = member.runs && report && report->state == PeerState::streaming;
        if (follows || !needs_answers) continue;
        return refused(
            member.endpoint +
            " does not answer, and may be the primary by now; start it, or see "
            "whether it knows this node's key; if no member was promoted: tanist unfence --force " +
            site_.layout.argument());
    }
    return ok_status();
}

// While this thread waits, it takes no vote and no news. Between two roles the node does not even
// listen. Another promotion goes on without a node that is silent for kPollPatience.
Result<WriteHold> RoleChange::hold_to_open(const Opening& opening, Nanos patience) {
    if (site_.host.epoch_guard().votes()) return site_.hold_writers(patience);
    if (auto hold = site_.hold_writers(0s); hold && boot_now() - opening.checked < kPollPatience)
        return hold;
    auto hold = TANIST_TRY(site_.hold_writers(patience));
    TANIST_TRY(refuse_successor(opening));
    return hold;
}

}  // namespace tanist
