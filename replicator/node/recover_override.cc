// `tanist recover --accept-suspect`: an operator overrides a loss of state that no other node can
// repair. The node's log then counts as it is, although it may lack acknowledged records. A lost
// hard state is replaced by a promise that outranks all earlier promises (Voter::take_word). This
// is refused while a primary serves. If an answering node has more of the history, this node's log
// does not count.
#include "replicator/node/handover.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr Nanos kDonePatience = std::chrono::seconds(5);

}  // namespace

Status Handover::begin_recovery(PendingCommand& begun) {
    const failover::NodeView view = elections_.host()->view();
    const Position end = role_.log_state().value_or(failover::LogState{}).end.position;
    const bool has_log = role_.file().role != Role::witness;
    failover::OperatorWord word{view.promised, static_cast<uint16_t>(random_u64() | 1)};
    Json& plan = begun.result["plan"];
    std::string impossible;
    std::string more_at;  // a node with more of the history
    const std::vector<PolledStatus> answers = survey(elections_.other_members(), end, plan);
    if (const Status asked = check_asked(answers); !asked) impossible = asked.error().message;
    for (const PolledStatus& answer : answers) {
        if (answer.is_incomplete) {
            impossible = answer.endpoint +
                         " runs, and cannot read its state, so it may lead or have more of the "
                         "history; repair it, or stop it";
        }
        if (!answer.reached) continue;
        word.seen = std::max({word.seen, answer.epoch, answer.elected});
        if (answer.leads) {
            impossible = answer.endpoint + " is the primary: it gives this node what it lacks";
        } else if (has_log && answer.log_end > end) {
            more_at = answer.endpoint + ", up to " + to_string(answer.log_end);
        }
    }
    if (impossible.empty() && !more_at.empty() && !view.lost_hard_state) {
        impossible = "more of the history is at " + more_at + "; promote that node";
    }
    plan["suspect"] = view.suspect;
    plan["lost_ballot"] = view.lost_hard_state;
    plan["log_counts"] = begun.log_counts = word.log_counts = has_log && more_at.empty();
    plan["more_at"] = more_at;
    plan["impossible"] = impossible;
    const bool needed = view.suspect || view.lost_hard_state;
    begun.result["already"] = !needed;
    if (begun.asked.dry_run || !needed) return ok_status();
    if (!impossible.empty()) return refused(impossible);
    if (!begun.asked.accept_loss) {
        return refused(
            "what this node had acknowledged may be lost; to go on all the same: --accept-suspect");
    }
    const char* what = word.log_counts ? ", its log counts as it is, up to "
                                       : ", it votes again; its log ends at ";
    TANIST_TRY(audit_begun(begun, what + to_string(end)));
    // A vote without a log may be too little for an election, and so may this node's vote alone.
    begun.result["next"] =
        "if no primary is elected now, start the other voters, or " +
        std::string(more_at.empty() ? ""
                                    : "force the promotion of the node with the longest log; ") +
        "see the way on in: tanist status " + site_.layout.argument();
    begun.give_up = boot_now() + kDonePatience;
    elections_.host()->post(failover::event::Recover{word});
    return ok_status();
}

}  // namespace tanist
