#include <algorithm>

#include "failover/cli/commands.h"
#include "failover/cli/doctor/findings.h"
#include "failover/cli/output.h"
#include "failover/cli/which_database.h"
#include "replicator/base/choice.h"
#include "replicator/config/node_file.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/file.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

const char* name_of(FindingLevel level) { return name_in(std::array{"ok", "warn", "fail"}, level); }

// `only`: the one database that was asked for, or "". The group's own problems concern it, too.
void find_group_files(const Layout& layout, const std::string& only, Findings& findings) {
    const Result<uint64_t> bytes =
        only.empty() ? uint64_t{0} : packed_bytes(linked_sqlite(), layout, only);
    if (!bytes) findings.fails("database", only + ": " + bytes.error().message, "");
    const bool is_served = engine_lives(layout.ship_lock());
    std::set<std::string> said;  // all databases of a missing directory have its problem
    for (const GroupProblem& problem : read_group_problems(layout)) {
        if (!only.empty() && !problem.concerns(only)) continue;
        if (!said.insert(problem.sentence).second) continue;
        if (is_served)
            findings.fails("group", problem.sentence, "remove that cause; no restart is needed");
        else
            findings.warns("group", "the last daemon has reported: " + problem.sentence,
                           "remove that cause, unless you have; the next daemon looks again");
    }
    const Result<NodeFile> node = read_node_file(layout.node());
    const bool is_replica = node && node->role == Role::replica;  // its list is of an earlier term
    const Result<NameSet> behind = is_served || is_replica ? NameSet() : read_behind(layout);
    if (!behind) findings.fails("group", behind.error().message, "");
    if (behind && (only.empty() ? !behind->empty() : behind->contains(only))) {
        findings.fails(
            "group",
            (only.empty() ? *behind->begin() : only) + " may lack commits that only the pack has",
            "start tanistd, which updates each such file");
    }
    const Result<Patterns> patterns = Patterns::read(layout);
    const Result<std::vector<std::string>> names = list_files(layout);
    if (!patterns || !names) return;  // the daemon has reported that
    for (const std::string& pattern : patterns->unused_by(*names)) {
        findings.warns("group", "the pattern " + pattern + " matches no file",
                       "if it is mistyped, correct it on the primary: tanist init --pattern");
    }
}

void print_findings(const Findings& findings) {
    for (const Finding& finding : findings) {
        std::string level = name_of(finding.level);
        level.resize(5, ' ');
        print_line(level + finding.check + ": " + finding.sentence);
        if (!finding.remedy.empty()) print_line("     remedy: " + finding.remedy);
    }
}

}  // namespace

Exit run_doctor(const Options& options) {
    const Layout layout(options.target);
    const Result<NodeFile> node = read_node_file(layout.node());
    const bool awaits_data = node && node->role == Role::replica && !path_exists(layout.db);
    const bool has_data = !node || (node->role != Role::witness && !awaits_data);
    if (has_data && !path_exists(layout.db)) {
        if (!node && layout.is_group()) TANIST_TRY(refuse_part_of_group(layout));
        if (!node && path_exists(layout.named())) TANIST_TRY(read_set_up_node(layout));
        return Error{Errc::not_found, (node ? layout.db : layout.named()) + " does not exist"};
    }
    // Before this process opens the database itself, and while root can see every process.
    Findings processes;
    if (has_data) find_processes(layout, options.only, processes);
    TANIST_TRY(enter_place(options.target));
    Findings findings;
    if (has_data) find_sqlite_version(findings);
    find_place(layout, options.only, findings);
    const auto of_place = std::ssize(findings);
    findings.insert(findings.end(), processes.begin(), processes.end());
    if (has_data) find_database(layout, findings);
    // A sound pack says nothing about the databases.
    const auto misleads = [&](const Finding& one) {
        return layout.is_group() && one.level == FindingLevel::ok;
    };
    findings.erase(std::remove_if(findings.begin() + of_place, findings.end(), misleads),
                   findings.end());
    if (awaits_data)
        findings.fails("database", "this replica has none yet", "wait for a sync from the primary");
    if (const Status linked = refuse_link_out_of_group(options.target, layout); !linked)
        findings.fails("replication", linked.error().message, "");
    else
        find_replication(layout, options.only, findings);
    if (has_data && layout.is_group()) find_group_files(layout, options.only, findings);
    if (has_data) find_files(layout, options.only, findings);
    const size_t failures = std::ranges::count(findings, FindingLevel::fail, &Finding::level);
    const size_t warnings = std::ranges::count(findings, FindingLevel::warn, &Finding::level);
    if (options.json) {
        Json list = Json::array();
        for (const Finding& finding : findings) {
            list.push_back({{"check", finding.check},
                            {"level", name_of(finding.level)},
                            {"sentence", finding.sentence},
                            {"remedy", finding.remedy}});
        }
        print_json({{"database", layout.named()},
                    {"fail", failures},
                    {"warn", warnings},
                    {"findings", list}});
    } else {
        print_findings(findings);
        print_line(std::to_string(failures) + " to repair, " + std::to_string(warnings) +
                   " to know");
    }
    return failures == 0 ? kExitDone : kExitFailed;
}

}  // namespace tanist
