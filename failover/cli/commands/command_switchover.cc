#include "failover/cli/node_command.h"

namespace tanist {
namespace {

constexpr Nanos kSwitchoverPatience = 60s;

Result<Json> switch_over(Options options) {
    TANIST_TRY(expand_member_name(options, options.to));
    return command_node_when_ready(options, Kind::switchover, kSwitchoverPatience);
}

}  // namespace

Exit run_switchover(const Options& options) {
    Json result = TANIST_TRY(switch_over(options));
    const std::string to = result.value("to", "");
    const std::string planned = "It can begin: " + options.target + " at " +
                                result.value("position", "") + ", " + to + " is " +
                                std::to_string(number(result, "behind")) + " commits behind";
    const std::string done = to + " is the primary; " + options.target + " follows it. It took " +
                             say_seconds(result.value("seconds", 0.0)) +
                             ".\nConnections without the extension must be opened anew on " + to +
                             "; see its status.";
    std::string said = options.dry_run ? planned : done;
    if (result.contains("warning")) said += "\nwarning: " + text(result, "warning");
    return print_done(result, said, options.json);
}

}  // namespace tanist
