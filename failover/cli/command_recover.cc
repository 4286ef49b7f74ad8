#include "failover/cli/commands.h"
#include "failover/cli/planned_command.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kRecoveryPatience = 30s;

void print_recovery_plan(const Json& plan) {
    const bool lost = plan.value("lost_ballot", false);
    print_line("Plan: " + text(plan, "node") +
               (lost ? " votes again, under a promise above all that it can have forgotten"
                     : " votes and is elected as if its log lacked nothing"));
    print_line("  its log ends at " + text(plan, "end") +
               "; what it had acknowledged beyond that is not here");
    if (!plan.value("log_counts", false)) {
        print_line("  its log does not count: more of the history is at " + text(plan, "more_at"));
    }
    print_survey(plan);
}

CommandAsk ask_to_recover(const RecoverOptions& options, bool dry_run) {
    return {.target = options.target,
            .command = {.kind = OperatorCommand::Kind::recover,
                        .dry_run = dry_run,
                        .accept_loss = options.accept_suspect},
            .as = options.as,
            .starting = false,
            .patience = kRecoveryPatience};
}

}  // namespace

int run_recover(const RecoverOptions& options) {
    if (!options.accept_suspect && !options.dry_run) {
        return print_error({Errc::invalid,
                            "what the node had acknowledged may be lost: --dry-run shows the plan, "
                            "--accept-suspect is your word"},
                           options.json, kExitUsage);
    }
    const PlannedEnd end =
        run_planned({.ask = [&](bool dry_run) { return ask_to_recover(options, dry_run); },
                     .print_plan = print_recovery_plan,
                     .not_done = "nothing was done",
                     .dry_run = options.dry_run,
                     .yes = options.yes,
                     .json = options.json});
    if (!end.result) return end.code;
    print_line(options.target + (end.result->value("already", false)
                                     ? " counts already: it is not suspect, and knows its ballot"
                                     : " counts again"));
    return kExitDone;
}

}  // namespace tanist
