#include "failover/cli/commands.h"
#include "failover/cli/groups.h"
#include "failover/cli/output.h"
#include "replicator/members/setup.h"
#include "replicator/os/file.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/sqlite/foreign_writers.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {
namespace {

constexpr Nanos kUnmarkPatience = std::chrono::seconds(5);

// Opens the database once through SQLite: proves that it is a database, and leaves it in WAL mode.
Status prepare_database(const InitOptions& options, const Layout& layout) {
    if (layout.is_group()) return set_up_group(layout, options);
    if (!options.patterns.empty() || options.db.ends_with('/'))
        return invalid(options.db + " is no directory; a group needs one that exists");
    if (!path_exists(layout.db) && !options.create) {
        return Error{Errc::not_found, layout.db +
                                          " does not exist; let the application make it "
                                          "first, or say --create"};
    }
    TANIST_TRY(refuse_foreign_writers(layout.db));
    SqliteHandle::Options how;
    how.create = options.create;
    how.switch_to_wal = true;
    Result<std::unique_ptr<SqliteHandle>> handle =
        SqliteHandle::open(linked_sqlite(), layout.db, how);
    if (!handle) return std::move(handle).error();
    return ok_status();
}

int say_kept(const InitOptions& options, const Layout& layout, const NodeFile& node) {
    if (options.json) {
        print_json(
            {{"database", layout.named()}, {"role", to_string(node.role)}, {"already", true}});
    } else {
        print_line(layout.named() + " keeps its directory and its role, " + to_string(node.role) +
                   "; start its tanistd");
    }
    return kExitDone;
}

}  // namespace

int run_init(const InitOptions& options) {
    const Layout layout(options.db);
    if (options.keep) {
        Result<NodeFile> kept = keep_directory(layout);
        if (!kept) return print_error(kept.error(), options.json);
        if (kept->role != Role::primary) return say_kept(options, layout, *kept);
    }
    Result<NodeFile> before = read_node_file(layout.node());
    std::string set_aside;
    if (before && is_copy(layout, *before)) {
        Result<std::string> renamed = set_copy_aside(layout);
        if (!renamed) return print_error(renamed.error(), options.json);
        set_aside = std::move(*renamed);
        before = Error{Errc::not_found, "set aside"};
    }
    if (before && before->role == Role::replica) {
        return print_error(
            {Errc::refused, layout.named() + " is a replica; run this on its primary"},
            options.json);
    }
    std::string unsafe = why_file_system_is_unsafe(layout.db);
    if (!unsafe.empty()) return print_error({Errc::invalid, unsafe}, options.json);
    Status prepared = prepare_database(options, layout);
    if (!prepared) return print_error(prepared.error(), options.json);
    // A fenced primary keeps its read-only mark until `tanist unfence`.
    Result<bool> mended = false;
    if (!before || before->role == Role::primary) {
        mended = unmark_read_only(linked_sqlite(), layout.db, kUnmarkPatience);
        if (!mended) return print_error(mended.error(), options.json);
    }
    Result<NodeFile> node = set_up_primary(layout);
    if (!node) return print_error(node.error(), options.json);
    if (options.json) {
        print_json({{"database", layout.named()},
                    {"role", "primary"},
                    {"epoch", node->epoch.value},
                    {"cluster", to_string(node->cluster)},
                    {"group", to_string(node->group)},
                    {"directory", layout.directory},
                    {"was_read_only", *mended},
                    {"set_aside", set_aside},
                    {"already", before.ok()}});
        return kExitDone;
    }
    print_line(layout.named() + (before.ok() ? " was set up already" : " is set up as a primary"));
    if (*mended) print_line("  It was marked read-only, as a copy of a replica is; now it is not.");
    if (!set_aside.empty()) {
        print_line("  " + layout.directory + " was copied here and is " + set_aside + " now.");
    }
    print_line("  cluster    " + to_string(node->cluster));
    if (layout.is_group()) print_patterns(layout);
    print_line("  settings   " + layout.settings());
    print_line(std::string("Next: start `tanistd --db REPLICA") +
               (layout.is_group() ? "/" : ".db") + " --listen tcp://127.0.0.1:7401`, then run");
    print_line("  tanist members add " + options.db + " tcp://127.0.0.1:7401");
    return kExitDone;
}

}  // namespace tanist
