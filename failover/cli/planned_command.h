// Runs a command that needs the operator's consent: it shows the plan, asks, then carries it out.
// With --json nobody is asked, and the daemon's answer is printed as it comes.
#pragma once

#include <functional>
#include <string>

#include "failover/cli/node_command.h"

namespace tanist {

struct PlannedCommand {
    CommandAsk ask;
    std::function<void(const Json& plan)> print_plan;
    std::function<void(const Json& result)> print_result;
    std::string not_done;  // "not promoted": begins the error if the operator does not agree
    bool yes = false;
    bool json = false;
};

int run_planned(const PlannedCommand& command);  // returns the exit code
// Prints the members' answers, the loss, and the reasons against the plan.
void print_survey(const Json& plan);

}  // namespace tanist
