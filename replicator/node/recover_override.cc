// `tanist recover --accept-suspect`: an operator overrides a loss of state that no other node can
// repair. The node's log then counts as it is, although it may lack acknowledged records. A lost
// hard state is replaced by a promise that outranks all earlier promises (Voter::take_word). This
// is refused while a primary serves. If an answering node has more of the history, this node's log
// does not count.
#include "replicator/node/handover.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr Nanos kDonePatience = 5s;

// The plan of `tanist recover`. `needed`: log suspect or hard state lost. `impossible`: why
// recovery is refused. `more_at`: a node with more of the history, so that this node's log does not
// count.
struct RecoveryPlan {
    Json json;
    bool needed = false;
    std::string impossible;
    std::string more_at;
    failover::OperatorWord word;
};

RecoveryPlan plan_recovery(const Site& site, const RunningRole& role, Elections& elections) {
    RecoveryPlan plan;
    const failover::NodeView view = elections.host()->view();
    const auto log = role.log_state();
    const Position end = log ? log->end.position : Position{};
    const bool is_witness = role.file().role == Role::witness;
    plan.word = {.seen = view.promised,
                 .nonce = static_cast<uint16_t>(random_u64() | 1),
                 .log_counts = !is_witness};
    plan.needed = view.suspect || view.lost_hard_state;
    for (const PolledStatus& answer :
         survey(site, role, elections.other_members(), end, plan.json)) {
        if (!answer.reached) continue;
        plan.word.seen = std::max({plan.word.seen, answer.epoch, answer.elected});
        if (answer.leads) {
            plan.impossible = answer.endpoint + " is the primary: it gives this node what it lacks";
        } else if (!is_witness && answer.log_end > end) {
            plan.word.log_counts = false;
            plan.more_at = answer.endpoint + ", up to " + to_string(answer.log_end);
        }
    }
    if (plan.impossible.empty() && !plan.more_at.empty() && !view.lost_hard_state) {
        plan.impossible = "more of the history is at " + plan.more_at + "; promote that node";
    }
    plan.json["suspect"] = view.suspect;
    plan.json["lost_ballot"] = view.lost_hard_state;
    plan.json["log_counts"] = plan.word.log_counts;
    plan.json["more_at"] = plan.more_at;
    plan.json["impossible"] = plan.impossible;
    return plan;
}

}  // namespace

Status Handover::begin_recovery(PendingCommand& begun) {
    const RecoveryPlan plan = plan_recovery(site_, role_, elections_);
    begun.result["plan"] = plan.json;
    begun.result["already"] = !plan.needed;
    if (begun.asked.dry_run || !plan.needed) return ok_status();
    if (!plan.impossible.empty()) return Error{Errc::refused, plan.impossible};
    if (!begun.asked.accept_loss) {
        return Error{
            Errc::refused,
            "what this node had acknowledged may be lost; to go on all the same: --accept-suspect"};
    }
    const char* what = plan.word.log_counts ? ", its log counts as it is, up to "
                                            : ", it votes again; its log ends at ";
    TANIST_TRY(audit_begun(begun, what + plan.json.value("end", "")));
    begun.log_counts = plan.word.log_counts;
    begun.give_up = boot_now() + kDonePatience;
    elections_.host()->post(failover::event::Recover{plan.word});
    return ok_status();
}

}  // namespace tanist
