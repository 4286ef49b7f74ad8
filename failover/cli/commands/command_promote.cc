// The commands that need the operator's consent: promote and recover. Each shows its plan, asks,
// then carries it out. With --json nobody is asked, and a failure shows its plan, too.
#include <cstdio>

#include "failover/cli/node_command.h"

namespace tanist {
namespace {

struct PlannedCommand {
    Kind kind;
    Nanos patience;
    void (*print_plan)(const std::string& target, const Json& plan);
    void (*print_result)(const std::string& target, const Json& result);
    std::string not_done;  // begins the error if the operator does not agree
};

// Prints the members' answers, the loss, and the reasons against the plan.
void print_survey(const Json& plan) {
    std::vector<std::vector<std::string>> rows = {{"  MEMBER", "ENDPOINT", "ROLE", "LOG END"}};
    for (const Json& member : at(plan, "members")) {
        const bool reached = flag(member, "reached");
        const char* doubt = flag(member, "lost_ballot") ? ", its ballot is lost"
                            : flag(member, "suspect")   ? ", suspect"
                                                        : "";
        rows.push_back({"  " + text(member, "name"), text(member, "endpoint"),
                        reached ? text(member, "role") + doubt : "cannot be asked",
                        reached ? text(member, "end") : "unknown"});
    }
    if (rows.size() > 1) print_line(table(rows));
    const uint64_t lost = number(plan, "lost_commits_at_least");
    print_line("  the old primary was last heard at LSN " +
               std::to_string(number(plan, "primary_end_last_heard")) +
               (lost == 0 ? ", which is here"
                          : ": at least " + std::to_string(lost) + " commits would be lost"));
    print_line("  if it has later commits, this plan does not count them, and would lose them");
    for (const Json& reason : at(plan, "unsafe")) {
        print_line("  NOT SAFE: " + reason.get<std::string>());
    }
    if (const std::string impossible = text(plan, "impossible"); !impossible.empty()) {
        print_line("  IMPOSSIBLE: " + impossible);
    }
}

void print_plan(const std::string& target, const Json& plan) {
    print_line("Plan: " + text(plan, "node") + " becomes the primary at " + text(plan, "end"));
    print_survey(plan);
    if (plan.contains("warning")) print_line("  WARNING: " + text(plan, "warning"));
    print_line("  Applications then write to " + target +
               "; connections without the extension must be opened anew there.");
}

void print_promoted(const std::string& target, const Json& result) {
    if (!result.value("old_primary_fenced", true)) {
        print_line(
            "  NOT FENCED: too few members know the new epoch. Start the old primary only while " +
            target + " runs.");
    }
    if (result.contains("warning")) print_line("  WARNING: " + text(result, "warning"));
    if (flag(result, "still_fenced"))
        print_line("  STILL FENCED: this node refuses writes until `tanist unfence`.");
    if (flag(result, "degraded"))
        print_line(
            "  DEGRADED: commits pass without their ack until enough replicas have caught up.");
    print_line(target + " is the primary, at " + text(result, "position"));
}

void print_recovery_plan(const std::string&, const Json& plan) {
    const bool lost = flag(plan, "lost_ballot");
    print_line("Plan: " + text(plan, "node") +
               (lost ? " votes again, in an epoch above any that it may have promised"
                     : " votes and is elected as if its log lacked nothing"));
    print_line("  its log ends at " + text(plan, "end") +
               "; later commits that it acknowledged are missing here");
    if (!text(plan, "more_at").empty()) {
        print_line("  its log does not count: more of the history is at " + text(plan, "more_at"));
    }
    print_survey(plan);
}

void print_recovered(const std::string& target, const Json& result) {
    if (flag(result, "already"))
        return print_line(target + " counts already: it is not suspect, and knows its ballot");
    const bool is_behind = !text(at(result, "plan"), "more_at").empty();
    print_line(target + (is_behind ? " votes again, but its log does not count" : " counts again"));
    print_line("  " + text(result, "next"));
}

std::vector<std::string> reached_in(const Json& planned) {
    std::vector<std::string> names;
    for (const Json& member : at(at(planned, "plan"), "members")) {
        if (flag(member, "reached")) names.push_back(text(member, "name"));
    }
    return names;
}

// The parts of a plan that tell what would be lost.
Json loss_in(const Json& planned) {
    const Json& plan = at(planned, "plan");
    Json loss = Json::array({flag(planned, "already")});
    for (const char* field : {"end", "lost_commits_at_least", "unsafe"})
        loss.push_back(at(plan, field));
    for (const Json& member : at(plan, "members")) loss.push_back(text(member, "end"));
    return loss;
}

// The operator may think for minutes, so the plan is made again after each yes. Beside a primary
// that writes, no two plans are equal. So the second question covers later commits, too.
Status confirm(const Options& dry, const PlannedCommand& command, Json shown) {
    for (bool is_second = false;; is_second = true) {
        const std::string impossible = text(at(shown, "plan"), "impossible");
        if (!flag(shown, "already") && !impossible.empty()) return refused(impossible);
        if (!flag(shown, "already") && !operator_agrees())
            return refused(command.not_done + ": nobody said yes (--yes does not ask)");
        Json now = TANIST_TRY(command_node(dry, command.kind, command.patience));
        if (reached_in(now) != reached_in(shown))
            return refused(command.not_done + ": other members answer now; run the command again");
        // If no loss is accepted, the daemon refuses an unsafe plan itself.
        if (is_second || !dry.accept_loss || flag(now, "already") || loss_in(now) == loss_in(shown))
            return ok_status();
        shown = std::move(now);
        command.print_plan(dry.target, at(shown, "plan"));
        print_line(
            "  CHANGED: this is a new plan, and nothing was done yet. A primary may still write.");
        print_line("  Another yes also accepts the loss of commits that are made from now on.");
    }
}

Exit run_planned(const Options& options, const PlannedCommand& command) {
    if (options.dry_run || (!options.yes && !options.json)) {
        Options dry = options;
        dry.dry_run = true;
        const Json planned = TANIST_TRY(command_node(dry, command.kind, command.patience));
        if (options.json)
            print_json(planned);
        else if (!flag(planned, "already"))
            command.print_plan(options.target, planned.value("plan", Json::object()));
        else if (options.dry_run)
            command.print_result(options.target, planned);
        if (options.dry_run) return kExitDone;
        TANIST_TRY(confirm(dry, command, planned));
    }
    Json whole;
    const Result<Json> result = command_node(options, command.kind, command.patience, &whole);
    if (options.json && whole.is_object()) {
        if (!result) whole["error"] = error_json(result.error());
        print_json(whole);
        return result ? kExitDone : exit_code_of(result.error());
    }
    if (options.yes && whole.contains("plan") && !flag(whole, "already"))
        command.print_plan(options.target, whole["plan"]);
    if (!result) return result.error();
    command.print_result(options.target, *result);
    return kExitDone;
}

}  // namespace

Exit run_promote(const Options& options) {
    if (options.force != options.accept_loss) {
        return print_error(
            invalid(
                "--force and --accept-loss belong together: a forced promotion may lose commits"),
            options.json, kExitUsage);
    }
    // With --yes the plan is printed only afterwards.
    if (options.force && !options.json) {
        std::fputs(
            "RISK: a node that does not answer may be a primary, or be forced, too. Then both take "
            "writes.\n      When they meet, one discards its commits, even confirmed ones, and "
            "saves them as diverged.\n",
            stderr);
    }
    return run_planned(options, {Kind::promote, 60s, print_plan, print_promoted, "not promoted"});
}

Exit run_recover(const Options& options) {
    if (!options.accept_loss && !options.dry_run) {
        return print_error(invalid("commits that the node acknowledged may be lost: --dry-run "
                                   "shows the plan, --accept-suspect accepts the loss"),
                           options.json, kExitUsage);
    }
    return run_planned(
        options, {Kind::recover, 30s, print_recovery_plan, print_recovered, "nothing was done"});
}

}  // namespace tanist
