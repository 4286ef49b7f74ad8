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

void print_promoted(const std::string& target, const Json& result) {
    if (!result.value("old_primary_fenced", true)) {
        print_line(
            "  NOT FENCED: too few members know the new epoch. Start the old primary only while " +
            target + " runs.");
    }
    print_line(target + " is the primary, at " + text(result, "position"));
}

}  // namespace

int run_promote(const PromoteOptions& options) {
    if (options.force != options.accept_loss) {
        return print_error({Errc::invalid,
                            "--force and --accept-loss belong together: a forced "
                            "promotion may lose commits"},
                           options.json, kExitUsage);
    }
    const OperatorCommand command{.kind = OperatorCommand::Kind::promote,
                                  .asserted = options.assert_fenced,
                                  .dry_run = options.dry_run,
                                  .force = options.force,
                                  .accept_loss = options.accept_loss};
    return run_planned({.ask = {options.target, command, options.as, false, kPromotionPatience},
                        .print_plan = std::bind_front(print_plan, options.target),
                        .print_result = std::bind_front(print_promoted, options.target),
                        .not_done = "not promoted",
                        .yes = options.yes,
                        .json = options.json});
}

}  // namespace tanist
