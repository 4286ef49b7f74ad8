#include "failover/cli/node_command.h"
#include "replicator/os/event.h"

namespace tanist {
namespace {

constexpr Nanos kSwitchoverPatience = 60s;
constexpr Nanos kWaitSlack = 20ms;

// Waits if that helps: a member that started a moment ago does not vote at once.
Result<Json> switch_over(Options options) {
    TANIST_TRY(expand_member_name(options, options.to));
    const Instant give_up = boot_now() + kSwitchoverPatience;
    for (bool printed = options.json;; printed = true) {
        Json answer;
        Result<Json> result =
            command_node(options, Kind::switchover, give_up - boot_now(), &answer);
        // With `wait_seconds` nothing was changed; a switchover is possible after that time.
        const double wait = real(answer, "wait_seconds").value_or(0);
        const Nanos delay = Nanos(static_cast<int64_t>(wait * 1e9)) + kWaitSlack;
        if (result || options.dry_run || wait <= 0 || boot_now() + delay >= give_up) return result;
        if (!printed) print_line("Waiting: " + result.error().message);
        pause_for(delay);
    }
}

}  // namespace

Exit run_switchover(const Options& options) {
    Json result = TANIST_TRY(switch_over(options));
    const std::string to = result.value("to", "");
    const std::string planned = "It can begin: " + options.target + " at " +
                                result.value("position", "") + ", " + to + " is " +
                                std::to_string(number(result, "behind")) + " commits behind";
    const std::string done = to + " is the primary; " + options.target + " follows it. It took " +
                             say_seconds(result.value("seconds", 0.0)) + ".";
    return print_done(result, options.dry_run ? planned : done, options.json);
}

}  // namespace tanist
