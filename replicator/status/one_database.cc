// The status of a group, if the question names one of its databases.
#include "replicator/shm/pack_request.h"
#include "replicator/status/differences.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

// The status shows only the first problem of the group. `next` takes its place, and may be "".
void replace_group_problem(Json& status, const std::string& next) {
    Json& problems = status["problems"];
    const bool is_first = status["problem"] == problems["group"];
    problems["group"] = next;
    if (next.empty()) problems.erase("group");
    if (is_first) status["problem"] = problems.empty() ? Json("") : problems.front();
}

}  // namespace

void add_database(Json& status, const Layout& layout, const std::string& name,
                  const Result<uint64_t>& bytes) {
    if (!status.contains("databases")) return;
    Json& asked = status["databases"]["asked"];
    asked = {{"name", name},
             {"bytes", bytes ? Json(*bytes) : Json()},
             {"problem", bytes ? why_file_differs(layout, name) : bytes.error().message}};
    bool shows_other_directory = false;
    std::string of_group;
    for (const GroupProblem& problem : read_group_problems(layout)) {
        if (problem.name == name)
            asked["problem"] = problem.sentence;
        else if (!problem.concerns(name))
            shows_other_directory |= problem.sentence == text(status["problems"], "group");
        else if (of_group.empty())
            of_group = problem.sentence;
    }
    if (shows_other_directory) replace_group_problem(status, of_group);
}

}  // namespace tanist
