#include "failover/cli/planned_command.h"

namespace tanist {
namespace {

Json plan_in(const Json& answer) { return answer.value("plan", Json::object()); }

// Returns the exit code if the command ends here. Nothing: go on.
std::optional<int> show_and_ask(const PlannedCommand& command) {
    CommandAsk ask = command.ask;
    ask.command.dry_run = true;
    Result<Json> planned = command_node(ask);
    if (!planned) return print_error(planned.error(), command.json);
    command.json ? print_json(*planned) : command.print_plan(plan_in(*planned));
    if (command.ask.command.dry_run) return kExitDone;
    if (planned->value("already", false) || operator_agrees()) return std::nullopt;
    return print_error({Errc::refused, command.not_done + ": nobody said yes (--yes does not ask)"},
                       command.json);
}

}  // namespace

void print_survey(const Json& plan) {
    std::vector<std::vector<std::string>> rows = {{"  MEMBER", "ENDPOINT", "ROLE", "LOG END"}};
    for (const Json& member : plan.value("members", Json::array())) {
        const bool reached = member.value("reached", false);
        const char* doubt = member.value("lost_ballot", false) ? ", its ballot is lost"
                            : member.value("suspect", false)   ? ", suspect"
                                                               : "";
        rows.push_back({"  " + text(member, "name"), text(member, "endpoint"),
                        reached ? text(member, "role") + doubt : "cannot be asked",
                        reached ? text(member, "end") : "unknown"});
    }
    if (rows.size() > 1) print_line(table(rows));
    const uint64_t lost = plan.value("lost_commits_at_least", uint64_t{0});
    print_line("  the old primary was last heard at LSN " +
               std::to_string(plan.value("primary_end_last_heard", uint64_t{0})) +
               (lost == 0 ? ", which is here"
                          : ": at least " + std::to_string(lost) + " commits would be lost"));
    for (const Json& reason : plan.value("unsafe", Json::array())) {
        print_line("  NOT SAFE: " + reason.get<std::string>());
    }
    if (const std::string impossible = text(plan, "impossible"); !impossible.empty()) {
        print_line("  IMPOSSIBLE: " + impossible);
    }
}

int run_planned(const PlannedCommand& command) {
    if (command.ask.command.dry_run || (!command.yes && !command.json)) {
        if (const auto over = show_and_ask(command)) return *over;
    }
    Json whole;
    Result<Json> result = command_node(command.ask, &whole);
    if (command.json && whole.is_object()) {
        print_json(whole);
        return result ? kExitDone : exit_code_of(result.error());
    }
    if (command.yes && whole.contains("plan")) command.print_plan(plan_in(whole));
    if (!result) return print_error(result.error(), command.json);
    command.print_result(*result);
    return kExitDone;
}

}  // namespace tanist
