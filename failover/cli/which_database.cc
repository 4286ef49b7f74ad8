#include "failover/cli/which_database.h"

#include <cstdio>
#include <filesystem>
#include <set>

#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/config/trust.h"
#include "replicator/members/setup.h"
#include "replicator/os/owner.h"
#include "replicator/process/unfinished_file.h"

namespace tanist {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kLockSuffix = "-tanist/ship.lock";

// A database that cannot be examined counts. Otherwise its neighbour would be the only one.
bool may_have_role(const std::string& db, Role role) {
    const ActingAsOwner owner(db);
    Result<NodeFile> node = read_node_file(Layout(db).node());
    if (!node) return may_be_transient(node.error());
    const Result<bool> copy = is_copy(Layout(db), *node);
    return (!copy || !*copy) && (role == Role::unknown || node->role == role);
}

bool is_replica(const Layout& layout) {
    const ActingAsOwner owner(layout.db);
    const Result<NodeFile> node = read_node_file(layout.node());
    return node && node->role == Role::replica;
}

std::set<std::string> databases_here(Role role) {
    std::set<std::string> found;
    Result<std::vector<std::string>> names = list_directory(".");
    for (const std::string& name : names ? *names : std::vector<std::string>{}) {
        const std::string db = database_of_directory(name);
        if (!db.empty() && may_have_role(db, role)) found.insert(db);
    }
    return found;
}

// Finds them by the lock file that every daemon and engine keeps open. Processes of other users are
// not visible.
std::set<std::string> databases_served(Role role) {
    std::set<std::string> found;
    for (const std::string& process : process_directories()) {
        std::error_code hidden;
        for (fs::directory_iterator file(process + "/fd", hidden), end; !hidden && file != end;
             file.increment(hidden)) {
            std::error_code gone;
            const std::string path = fs::read_symlink(file->path(), gone).string();
            if (gone || !path.ends_with(kLockSuffix)) continue;
            const std::string db = path.substr(0, path.size() - kLockSuffix.size());
            if (may_have_role(db, role)) found.insert(db);
        }
    }
    return found;
}

// If `target` is a database of a group, replaces it by the group's directory and returns its name.
std::string name_its_group(std::string& target) {
    std::string place = target;  // the database's directory may be missing
    while (!path_exists(directory_of(place)) && place.starts_with(directory_of(place) + "/"))
        place = directory_of(place);
    if (acting_user() == 0 && !owner_of(place)) return "";  // become_owner_of() says why
    const ActingAsOwner owner(place);
    const std::optional<GroupFile> found = find_group(
        Layout(place == target ? target : real_path(place) + target.substr(place.size())));
    if (found) target = found->group.root();
    return found ? found->name : "";
}

}  // namespace

Result<std::string> only_database(Role role) {
    std::set<std::string> found = databases_here(role);
    if (found.empty()) found = databases_served(role);
    if (found.size() == 1) return *found.begin();
    const std::string what = role == Role::unknown ? "database that is set up" : "primary";
    if (found.empty()) {
        return invalid("which database? there is no " + what +
                       " in this directory, and none is served here; name it");
    }
    std::string names;
    for (const std::string& name : found) names += (names.empty() ? "" : ", ") + name;
    return invalid("which database? name one of " + names);
}

Status enter_place(const std::string& place) {
    TANIST_TRY(become_owner_of(place));
    return check_directory(place, Layout(place).directory);
}

Status enter_target(Options& options, TargetRules rules) {
    if (options.target.empty() || !options.is_here()) return ok_status();
    if (rules.file == FileOfGroup::selected) options.only = name_its_group(options.target);
    if (rules.file == FileOfGroup::means_all && !name_its_group(options.target).empty())
        std::fprintf(stderr, "This concerns all databases of %s.\n",
                     printable(options.target).c_str());
    if (rules.enter == Enter::nothing) return ok_status();
    TANIST_TRY(enter_place(options.target));
    const Layout layout(options.target);
    const Result<NodeFile> node = read_node_file(layout.node());
    if (node && rules.enter == Enter::node) TANIST_TRY(refuse_copy(layout, *node));
    return rules.file == FileOfGroup::taken ? ok_status() : refuse_part_of_group(layout);
}

Status refuse_file_of_replica(const std::string& out) {
    const std::optional<GroupFile> found = find_group(Layout(out));
    if (!found || !is_replica(found->group)) return ok_status();
    return refused(out +
                   " would lie among the files of a replica, which sets it aside; write it "
                   "on the primary, or outside " +
                   found->group.root());
}

Result<uint32_t> owner_of_copy(std::string out, std::optional<uint32_t> data_owner) {
    while (out.size() > 1 && out.ends_with('/')) out.pop_back();
    TANIST_TRY(refuse_taken_name(out));
    const Result<uint32_t> user = owner_of(out);
    if (!user || *user == 0 || *user == data_owner.value_or(*user)) return user;
    return refused(
        out + " would belong to user " + std::to_string(*user) + ", and its data belongs to user " +
        std::to_string(*data_owner) +
        "; choose a directory of root, or give the source to that user first: chown -R " +
        std::to_string(*user));
}

}  // namespace tanist
