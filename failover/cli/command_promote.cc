#include "failover/cli/commands.h"
#include "failover/cli/planned_command.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kPromotionPatience = 60s;

void print_plan(const std::string& target, const Json& plan) {
    print_line("Plan: " + text(plan, "node") + " becomes the primary at " + text(plan, "end"));
    print_survey(plan);
    print_line("  the epoch would be " + std::to_string(plan.value("next_epoch", uint64_t{0})));
    print_line("  Applications then write to " + target +
               "; connections without the extension must be opened anew there.");
}

CommandAsk ask_to_promote(const PromoteOptions& options, bool dry_run) {
    return {.target = options.target,
            .command = {.kind = OperatorCommand::Kind::promote,
                        .asserted = options.assert_fenced,
                        .dry_run = dry_run,
                        .force = options.force,
                        .accept_loss = options.accept_loss},
            .as = options.as,
            .starting = false,
            .patience = kPromotionPatience};
}

}  // namespace

int run_promote(const PromoteOptions& options) {
    if (options.force != options.accept_loss) {
        return print_error({Errc::invalid,
                            "--force and --accept-loss belong together: a forced "
                            "promotion may lose commits"},
                           options.json, kExitUsage);
    }
    const PlannedEnd end =
        run_planned({.ask = [&](bool dry_run) { return ask_to_promote(options, dry_run); },
                     .print_plan = [&](const Json& plan) { print_plan(options.target, plan); },
                     .not_done = "not promoted",
                     .dry_run = options.dry_run,
                     .yes = options.yes,
                     .json = options.json});
    if (!end.result) return end.code;
    if (!end.result->value("old_primary_fenced", true)) {
        print_line(
            "  NOT FENCED: too few members know the new epoch. Start the old primary only while " +
            options.target + " runs.");
    }
    print_line(options.target + " is the primary, at " + text(*end.result, "position"));
    return kExitDone;
}

}  // namespace tanist
