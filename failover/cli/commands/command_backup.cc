#include "failover/cli/commands.h"
#include "failover/cli/groups.h"
#include "failover/cli/output.h"
#include "failover/cli/which_database.h"
#include "replicator/config/patterns.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/peer/local/backup.h"

namespace tanist {
namespace {

Status choose_user(const BackupOptions& options) {
    if (acting_user() != 0) return ok_status();
    const Result<uint32_t> from = owner_of(options.db);
    if (!from) return from.error();
    const Result<uint32_t> to = owner_of_copy(options.out, *from);
    if (!to) return to.error();
    return *from == *to ? become_owner_of(options.db) : ok_status();
}

}  // namespace

int run_backup(const BackupOptions& options) {
    if (Status chosen = choose_user(options); !chosen)
        return print_error(chosen.error(), options.json);
    const Layout layout(options.db);
    const auto copy = [&](const std::string& out) {
        return back_up(linked_sqlite(), layout, {.out = out, .check = !options.no_check});
    };
    const Result<Backup> done = layout.is_group()
                                    ? copy_group({options.out, "", !options.no_check}, copy)
                                    : copy(options.out);
    if (!done && done.error().code == Errc::invalid && find_group(layout)) {
        return print_error(invalid(layout.db + " is no writable database in WAL mode; back up its "
                                               "whole group, or set PRAGMA journal_mode=WAL"),
                           options.json);
    }
    if (!done) return print_error(done.error(), options.json);
    const std::string position = done->position ? to_string(*done->position) : "";
    if (options.json) {
        print_json({{"database", Layout(options.db).db},
                    {"out", options.out},
                    {"bytes", done->bytes},
                    {"position", position.empty() ? Json() : Json(position)},
                    {"checked", !options.no_check}});
        return kExitDone;
    }
    print_line(options.out + ": " + say_bytes(done->bytes) + ", " +
               (position.empty() ? "position not known" : "at position " + position) +
               (options.no_check ? ", not checked" : ", integrity_check passed"));
    return kExitDone;
}

}  // namespace tanist
