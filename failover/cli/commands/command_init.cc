#include <filesystem>

#include "failover/cli/doctor/findings.h"
#include "failover/cli/groups.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/commit_settings.h"
#include "replicator/group/ledger.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/member_list.h"
#include "replicator/members/setup.h"
#include "replicator/os/disk.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/sqlite/foreign_writers.h"
#include "replicator/sqlite/sqlite_handle.h"
#include "replicator/sync/own_database.h"

namespace tanist {
namespace {

constexpr Nanos kUnmarkPatience = std::chrono::seconds(5);
constexpr const char* kMoveCostsSync =
    "each replica will need a sync; that ends a delay, and a held replica confirms nothing until "
    "its release";

std::string describe_new_cluster(const Layout& layout, const std::string& set_aside) {
    return "this is a new cluster without the replicas, the settings and the archive of that "
           "directory; "
           "if it was moved here, remove " +
           layout.directory + ", give that name to " + set_aside +
           ", and run: tanist init --keep " + layout.argument();
}

// Call after the set-up: one such file must not keep the others from being replicated.
Status refuse_foreign_writers_in(const Layout& group) {
    std::vector<std::string> paths = TANIST_TRY(list_files(group));
    for (std::string& name : paths) name = group.path_of(name);
    const ForeignWriters found = find_foreign_writers_of(paths, true);
    if (found.empty()) return ok_status();
    return refused("the group is set up, but " +
                   describe_foreign_writers(found.begin()->first, found.begin()->second));
}

Status refuse_follower(const Options& options, const Layout& layout) {
    const NodeFile node = TANIST_TRY(find_node(layout));
    if (node.role != Role::replica && node.role != Role::witness) return ok_status();
    const std::string is = layout.named() + " is a " + to_string(node.role);
    if (node.role == Role::replica && !node.cluster.is_zero() && !options.patterns.empty()) {
        return refused(is +
                       "; run this on its primary; if only this node has files of a new pattern, "
                       "first switch over to it, or they are set aside");
    }
    if (node.role == Role::witness || !node.cluster.is_zero())
        return refused(is + "; run this on its primary");
    return refused(is +
                   " that has no primary yet; to make it a primary, stop its tanistd, and move " +
                   layout.directory + " away");
}

// Without its directory, a moved database would take writes that nothing replicates.
Error take_back(const Layout& layout, const std::string& set_aside, bool is_kept, Error error) {
    if (is_kept)
        error.message += "; " + layout.named() + " has kept its directory, and is no copy now";
    if (set_aside.empty()) return error;
    std::error_code ignored;  // a group's new directory comes before its last checks
    if (!path_exists(layout.log())) std::filesystem::remove_all(layout.directory, ignored);
    if (!rename_to_new(set_aside, layout.directory))
        error.message += "; the copied directory is " + set_aside + " now";
    return error;
}

// Opens the database once through SQLite: proves that it is a database, and leaves it in WAL mode.
Status prepare_database(const Options& options, const Layout& layout) {
    TANIST_TRY(refuse_follower(options, layout));
    std::string unsafe = why_file_system_is_unsafe(layout.db);
    if (!unsafe.empty()) return invalid(unsafe);
    if (layout.is_group()) return set_up_group(layout, options);
    if (!options.patterns.empty() || options.target.ends_with('/'))
        return invalid(options.target + " is no directory; a group needs one that exists");
    const bool is_missing = is_empty(TANIST_TRY(stat_if_there(layout.db)));
    if (is_missing && !TANIST_TRY(read_other_members(layout)).empty()) {
        return refused(
            layout.db +
            " is missing, and an empty one would empty its replicas; promote a replica or restore "
            "the file, or to begin anew let the application make it");
    }
    if (is_missing && path_exists(layout.log()) && !options.create &&
        TANIST_TRY(read_settings_with_rule(layout)).archive.location) {
        return refused(layout.db +
                       " is missing or empty, and its archive would follow an empty one; run "
                       "tanist restore, or to begin anew say --create");
    }
    // SQLite would delete that WAL.
    if (is_missing && !options.create && !is_missing_or_empty(layout.db + "-wal")) {
        return refused(layout.db +
                       " is missing or empty, and its -wal is not; restore the file, or to begin "
                       "anew say --create");
    }
    if (!path_exists(layout.db) && !options.create) {
        return Error{Errc::not_found, layout.db +
                                          " does not exist; let the application make it "
                                          "first, or say --create"};
    }
    TANIST_TRY(refuse_foreign_writers(layout.db, true));
    const SqliteHandle::Options how{
        .create = options.create, .switch_to_wal = true, .leaves_wal_as_found = true};
    TANIST_TRY(SqliteHandle::open(linked_sqlite(), layout.db, how));
    return ok_status();
}

// The packer tries again for a file that keeps its mark, and reports it.
Status unmark_files(const Layout& group) {
    const std::vector<std::string> names = TANIST_TRY(list_files(group));
    for (const std::string& name : names) {
        FileView view(linked_sqlite(), group.path_of(name));
        if (!refuse_own_node(group.path_of(name)) || !view.hold()) continue;
        const Result<bool> marked = view.is_marked();
        const auto successor = view.successor();
        FilePlace place = view.place();
        if (marked && *marked && successor && !*successor) TANIST_TRY(view.set_mark(false, place));
    }
    return ok_status();
}

// A fence writes the role before it takes WRITE for its mark, so the role is read under that lock.
// A voter that steps down writes the mark first, so only its daemon may remove that.
Result<bool> unmark_unless_fenced(const Layout& layout) {
    if (!TANIST_TRY(is_marked_read_only(linked_sqlite(), layout.db))) return false;
    WriteHold hold = TANIST_TRY(WriteHold::take(linked_sqlite(), layout.db, kUnmarkPatience,
                                                {.leaves_wal_as_found = true}));
    const Result<NodeFile> node = read_node_file(layout.node());
    if (!node && node.error().code != Errc::not_found) return node.error();
    if (node && (node->role != Role::primary || node->mark_pending || has_voters(layout)))
        return false;
    // The pack's mark goes last, so that the repetition of an interrupted command does the rest.
    if (layout.is_group()) TANIST_TRY(unmark_files(layout));
    return hold.set_writable(true);
}

// Without a pack, only the copied directory has the patterns.
Status keep_patterns_of_copy(const Layout& copy) {
    if (path_exists(copy.db) || !path_exists(copy.patterns())) return ok_status();
    const Patterns patterns = TANIST_TRY(Patterns::read(copy));
    return write_patterns_of_copy(patterns, copy.root());
}

std::vector<std::string> find_warnings(const Layout& layout) {
    Findings findings;
    find_files(layout, "", findings);
    if (has_voters(layout)) find_mark(layout, findings);
    std::vector<std::string> warnings;
    for (const Finding& finding : findings)
        warnings.push_back(finding.sentence + "; " + finding.remedy);
    return warnings;
}

Exit keep_role(const Options& options, const Layout& layout, Role role) {
    Json json{{"database", layout.named()}, {"role", to_string(role)}, {"already", true}};
    std::string sentence = layout.named() + " keeps its directory and its role, " +
                           to_string(role) + "; start its tanistd";
    if (role == Role::replica && !engine_lives(layout.ship_lock()) &&
        !TANIST_TRY(accept_moved_database(layout))) {
        const std::string warning =
            "this replica will need a sync, which overwrites its file and drops unapplied commits; "
            "to keep those, "
            "start "
            "and stop it in its former place without readers, and copy it again with cp -a";
        json["warning"] = warning;
        sentence += "\n  warning    " + warning;
    }
    return print_done(json, sentence, options.json);
}

}  // namespace

Exit run_init(const Options& options) {
    const Layout layout(options.target);
    TANIST_TRY(Patterns::of(options.patterns));
    const Result<NodeFile> found = read_node_file(layout.node());
    const bool is_kept = options.keep && found && !refuse_copy(layout, *found);
    const bool has_no_node = !found && found.error().code == Errc::not_found;
    if (options.keep && has_no_node && layout.is_group())  // --keep then founds a node
        TANIST_TRY(check_files_of_former_replica(linked_sqlite(), layout));
    if (options.keep) {
        const NodeFile kept = TANIST_TRY(keep_directory(layout));
        if (kept.role != Role::primary) return keep_role(options, layout, kept.role);
    }
    Result<NodeFile> before = read_node_file(layout.node());
    std::string set_aside;
    const bool was_replica = before && before->role == Role::replica;
    const bool is_new =
        TANIST_TRY(before ? is_copy(layout, *before) : before.error().code == Errc::not_found);
    if (is_new && layout.is_group())
        TANIST_TRY(check_files_of_former_replica(linked_sqlite(), layout));
    if (is_new && before) {
        TANIST_TRY(keep_patterns_of_copy(layout));
        set_aside = TANIST_TRY(set_copy_aside(layout));
        before = Error{Errc::not_found, "set aside"};
    }
    if (const Status prepared = prepare_database(options, layout); !prepared)
        return take_back(layout, set_aside, is_kept, prepared.error());
    if (layout.is_group()) TANIST_TRY(refuse_foreign_writers_in(layout));
    const bool mended = TANIST_TRY(unmark_unless_fenced(layout));
    if (layout.is_group() && (was_replica || is_new) && !mended) TANIST_TRY(unmark_files(layout));
    NodeFile node = TANIST_TRY(set_up_primary(layout));
    std::vector<std::string> warnings = find_warnings(layout);
    if (is_kept && !TANIST_TRY(read_other_members(layout)).empty())
        warnings.push_back(kMoveCostsSync);
    if (!set_aside.empty() && !was_replica)
        warnings.push_back(describe_new_cluster(layout, set_aside));
    if (options.json) {
        print_json({{"database", layout.named()},
                    {"role", "primary"},
                    {"epoch", node.epoch.value},
                    {"cluster", to_string(node.cluster)},
                    {"group", to_string(node.group)},
                    {"directory", layout.directory},
                    {"was_read_only", mended},
                    {"set_aside", set_aside},
                    {"warnings", warnings},
                    {"already", before.ok()}});
        return kExitDone;
    }
    print_line(layout.named() + (before.ok() ? " was set up already" : " is set up as a primary"));
    if (mended) print_line("  It was marked read-only, as a copy of a replica is; now it is not.");
    if (!set_aside.empty()) {
        print_line("  " + layout.directory + " was copied here and is " + set_aside + " now.");
    }
    if (was_replica)
        print_line("  Any unapplied commits of the replica are only in that directory.");
    print_line("  cluster    " + to_string(node.cluster));
    if (layout.is_group()) print_patterns(layout);
    print_line("  settings   " + layout.settings());
    for (const std::string& warning : warnings) print_line("  warning    " + warning);
    print_line(std::string("Next: start `tanistd --db REPLICA") +
               (layout.is_group() ? "/" : ".db") + " --listen tcp://127.0.0.1:7401`, then run");
    print_line("  tanist members add " + shell_word(options.target) + " tcp://127.0.0.1:7401");
    return kExitDone;
}

}  // namespace tanist
