#include "replicator/status/without_daemon.h"

#include "replicator/os/file.h"
#include "replicator/shm/pack_request.h"
#include "replicator/status/differences.h"

namespace tanist {
namespace {

// A store may be slower than each of the short programs that host an engine, or may have failed.
std::string describe_unarchived(const Control& control) {
    const std::optional<ArchiveReport> command = control.archive(ArchiveKind::command);
    if (command && !command->failing.empty())
        return "archive_command failed until the engine ended: " + command->failing;
    const std::optional<ArchiveReport> store = control.archive(ArchiveKind::store);
    if (!store || store->through.value >= control->committed_lsn.load()) return "";
    return "the last engine has ended, and the archive may lack commits; `tanist doctor` checks "
           "that";
}

}  // namespace

std::vector<std::string> notices_of_last_daemon(const Layout& layout, Role role,
                                                const Control* control) {
    return {control != nullptr && role == Role::primary ? describe_unarchived(*control) : "",
            describe_changed_file(layout, role)};
}

void add_last_reported(Json& status, const Layout& layout) {
    if (!layout.is_group()) return;
    const std::vector<GroupProblem> problems = read_group_problems(layout);
    if (problems.empty()) return;
    status["last_reported"] =
        problems.front().sentence + (problems.size() > 1 ? "; `tanist doctor` lists more" : "");
}

void add_unknown_position(Json& status, const Layout& layout, Role role) {
    if (text(status, "position") != "0:0" || flag(at(status, "engine"), "answers") ||
        role == Role::witness || !path_exists(layout.db))
        return;
    status["position_unknown"] = true;
    if (role == Role::replica && path_exists(layout.hold()))
        status["late"] = {{"delay_seconds", 0.0}, {"held", true}, {"waiting", nullptr}};
}

}  // namespace tanist
