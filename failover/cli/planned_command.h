// Runs a command that needs the operator's consent: it shows the plan, asks, then carries it out.
// With --json nobody is asked, and the daemon's answer is printed as it comes.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "failover/cli/node_command.h"

namespace tanist {

struct PlannedCommand {
    std::function<CommandAsk(bool dry_run)> ask;
    std::function<void(const Json& plan)> print_plan;
    std::string not_done;  // "not promoted": begins the error if the operator does not agree
    bool dry_run = false;
    bool yes = false;
    bool json = false;
};

// `result` is set if the command was carried out and people must still be told what that means.
struct PlannedEnd {
    int code = 0;
    std::optional<Json> result;
};

PlannedEnd run_planned(const PlannedCommand& command);
// Prints the members' answers, the loss, and the reasons against the plan.
void print_survey(const Json& plan);

}  // namespace tanist
