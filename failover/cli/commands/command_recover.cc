#include "failover/cli/commands.h"
#include "failover/cli/planned_command.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kRecoveryPatience = 30s;

void print_recovery_plan(const Json& plan) {
    const bool lost = plan.value("lost_ballot", false);
    print_line("Plan: " + text(plan, "node") +
               (lost ? " votes again, in an epoch above any that it may have promised"
                     : " votes and is elected as if its log lacked nothing"));
    print_line("  its log ends at " + text(plan, "end") +
               "; later commits that it acknowledged are missing here");
    if (!plan.value("log_counts", false)) {
        print_line("  its log does not count: more of the history is at " + text(plan, "more_at"));
    }
    print_survey(plan);
}

void print_recovered(const std::string& target, const Json& result) {
    print_line(target + (result.value("already", false)
                             ? " counts already: it is not suspect, and knows its ballot"
                             : " counts again"));
}

}  // namespace

int run_recover(const RecoverOptions& options) {
    if (!options.accept_suspect && !options.dry_run) {
        return print_error({Errc::invalid,
                            "commits that the node acknowledged may be lost: --dry-run shows the "
                            "plan, --accept-suspect accepts the loss"},
                           options.json, kExitUsage);
    }
    const OperatorCommand command{.kind = OperatorCommand::Kind::recover,
                                  .dry_run = options.dry_run,
                                  .accept_loss = options.accept_suspect};
    return run_planned({.ask = {options.target, command, options.as, false, kRecoveryPatience},
                        .print_plan = print_recovery_plan,
                        .print_result = std::bind_front(print_recovered, options.target),
                        .not_done = "nothing was done",
                        .yes = options.yes,
                        .json = options.json});
}

}  // namespace tanist
