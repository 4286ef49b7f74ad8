#include "failover/cli/commands.h"
#include "failover/cli/node_command.h"
#include "replicator/os/event.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kSwitchoverPatience = 60s;
constexpr Nanos kWaitSlack = 20ms;

// Waits if that helps: a member that started a moment ago does not vote at once.
Result<Json> switch_over(const SwitchoverOptions& options) {
    const Result<std::string> to = member_name(options.target, options.as, options.to);
    if (!to) return to.error();
    CommandAsk ask{.target = options.target,
                   .command = {.kind = OperatorCommand::Kind::switchover,
                               .to = *to,
                               .dry_run = options.dry_run},
                   .as = options.as};
    const Instant give_up = boot_now() + kSwitchoverPatience;
    for (bool told = options.json;; told = true) {
        ask.patience = give_up - boot_now();
        Json answer;
        Result<Json> result = command_node(ask, &answer);
        // With `wait_seconds` nothing was changed; a switchover is possible after that time.
        const double wait = answer.is_object() ? answer.value("wait_seconds", 0.0) : 0.0;
        const Nanos delay = Nanos(static_cast<int64_t>(wait * 1e9)) + kWaitSlack;
        if (result || options.dry_run || wait <= 0 || boot_now() + delay >= give_up) return result;
        if (!told) print_line("Waiting: " + result.error().message);
        pause_for(delay);
    }
}

}  // namespace

int run_switchover(const SwitchoverOptions& options) {
    Result<Json> result = switch_over(options);
    if (!result) return print_error(result.error(), options.json);
    const std::string to = result->value("to", "");
    const std::string planned =
        "It can begin: " + options.target + " at " + result->value("position", "") + ", " + to +
        " is " + std::to_string(result->value("behind", uint64_t{0})) + " commits behind";
    const std::string done = to + " is the primary; " + options.target + " follows it. It took " +
                             say_seconds(result->value("seconds", 0.0)) + ".";
    return print_done(*result, options.dry_run ? planned : done, options.json);
}

}  // namespace tanist
