// `tanist pause` and `tanist resume` with automatic failover. The voters store either as a policy:
// see failover/core/leader_policy.cc.
#include "replicator/node/handover.h"

namespace tanist {
namespace {

constexpr Nanos kPausePatience = 5s;

}  // namespace

// Only the leader changes the policy. A majority stores it.
Status Handover::begin_pause(PendingCommand& begun) {
    const bool pause = begun.asked.kind == Kind::pause;
    const failover::NodeView view = elections_.host()->view();
    if (view.leader != failover::LeaderPhase::open) {
        if (view.token && view.token->leader() == elections_.host()->self()) {
            return refused(site_.layout.db +
                           " was not elected since it started; see: tanist status " +
                           site_.layout.argument());
        }
        const Member* leader =
            view.token ? elections_.host()->list().find(view.token->leader()) : nullptr;
        return refused(site_.layout.db + " is not the primary; run this on its machine" +
                       (leader != nullptr ? ": " + leader->endpoint : ""));
    }
    // The opposite command may still be waiting for a majority.
    if (view.policy.paused == pause && view.lease_until <= boot_now())
        return refused("too few voters answer to confirm that; start them, and repeat this");
    if (view.policy.paused == pause && view.changes_pause)
        return refused("the opposite command still waits for the voters; repeat this later");
    // An inherited policy has the step 0 until the voters have stored it in this epoch.
    if (pause && view.policy.paused && view.policy.id.step == 0)
        return begun.not_yet(
            "the voters have not stored the pause in this epoch; repeat this later");
    begun.result["paused"] = pause;
    begun.result["already"] = view.policy.paused == pause;
    if (view.policy.paused == pause) return ok_status();
    // A leader with a full disk stores the pause and then gives way. The voters would elect nobody.
    if (pause) TANIST_TRY(check_room_for_role(site_.layout));
    audit_or_warn(site_.layout,
                  {begun.asked.who, to_string(begun.asked.kind), begun.target, "begun"});
    begun.give_up = boot_now() + kPausePatience;
    elections_.host()->post(failover::event::Pause{pause});
    return ok_status();
}

// A new leader may still be storing its first policy.
Error Handover::refusal_of_leader(const std::string& why) {
    const failover::NodeView view = elections_.host()->view();
    const bool is_pause =
        pending_ && (pending_->asked.kind == Kind::pause || pending_->asked.kind == Kind::resume);
    const bool passes = is_pause && !view.changes_pause && boot_now() < view.lease_until;
    return passes ? pending_->not_yet(why) : refused(why);
}

// A leader that cannot store the new policy hands over before the voters confirm it. Its successor
// takes the newest policy of its token, and sends that until each voter has it.
void Handover::confirm_resume(const failover::Token& token) {
    if (!pending_ || pending_->asked.kind != Kind::resume || token.epoch() <= pending_->before)
        return;
    if (!failover::newest_policy(token, elections_.host()->list().config).paused)
        finish(ok_status());
}

}  // namespace tanist
