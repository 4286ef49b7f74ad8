#include <cstdlib>

#include "failover/cli/doctor/findings.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/node_file.h"
#include "replicator/os/disk.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/integrity.h"
#include "replicator/sqlite/sqlite_query.h"
#include "replicator/status/advice.h"

namespace tanist {
namespace {

std::string say_version(int version) {
    return std::to_string(version / 1'000'000) + "." + std::to_string(version / 1000 % 1000) + "." +
           std::to_string(version % 1000);
}

constexpr int version_of(int major, int minor, int patch) {
    return major * 1'000'000 + minor * 1000 + patch;
}

// A sentence about the bug if this version has it, else "".
// Fixed in 3.51.3, and in 3.44.6 and 3.50.7 for those branches.
std::string wal_reset_bug(int version) {
    if (version < version_of(3, 7, 0) || version >= version_of(3, 51, 3)) return "";
    if (version >= version_of(3, 44, 6) && version < version_of(3, 45, 0)) return "";
    if (version >= version_of(3, 50, 7) && version < version_of(3, 51, 0)) return "";
    return "can lose commits when one process restarts the WAL while another checkpoints it (the "
           "WAL-reset bug)";
}

// Seen from 3.40.1 to 3.49.2, gone in 3.51.1:
// findings/savepoint-leaves-commits-without-a-checksum.sh.
std::string checksum_bug(int version) {
    if (version >= version_of(3, 51, 1)) return "";
    return "can write a commit without a valid checksum after a savepoint was rolled back in a "
           "transaction larger than the cache; such a commit is gone after a crash";
}

void find_journal_mode(const std::string& db, const std::string& mode, Findings& findings) {
    if (mode == "wal") {
        findings.passes("journal mode", "WAL");
    } else {
        findings.fails("journal mode",
                       "is " + mode + "; only a database in WAL mode can be replicated",
                       "tanist init " + shell_word(db));
    }
}

void find_settings_of_database(sqlite3* db, Findings& findings) {
    const std::string page_bytes = query(linked_sqlite(), db, "PRAGMA page_size").first();
    findings.passes("page size", page_bytes + " bytes");
    const std::string mode = query(linked_sqlite(), db, "PRAGMA auto_vacuum").first();
    const int vacuum = std::atoi(mode.c_str());
    if (vacuum == 1) {
        findings.warns("auto_vacuum",
                       "is FULL: each commit that frees pages moves others, and all of them "
                       "travel to the replicas",
                       "PRAGMA auto_vacuum = INCREMENTAL, if the traffic matters");
    } else {
        findings.passes("auto_vacuum", vacuum == 2 ? "INCREMENTAL" : "NONE");
    }
    findings.passes("busy_timeout",
                    "belongs to each connection and cannot be seen from here; 2000 ms or more "
                    "lets an application wait out the engine's short locks");
}

}  // namespace

// Replicas and a fenced primary have the read-only mark on purpose.
void find_mark(const Layout& layout, Findings& findings) {
    const Result<NodeFile> node = read_node_file(layout.node());
    // A running engine reports an incomplete fence itself.
    const bool is_fenced = node && node->role == Role::fenced && !engine_lives(layout.ship_lock());
    if (node && node->role != Role::primary && !is_fenced) return;
    const Result<bool> marked = is_marked_read_only(linked_sqlite(), layout.db);
    if (is_fenced && marked && !*marked) {
        findings.fails("read-only mark",
                       "this node is fenced, but programs without the extension may still write",
                       "start its tanistd");
    }
    if (is_fenced) return;
    if (!marked || !*marked) return;
    if (node && (node->mark_pending || needs_service(layout, node->role))) {
        return findings.fails(
            "read-only mark", "a change of role has not ended, or the file is a copy of a replica",
            "start or restart its tanistd, which removes the mark if this node leads");
    }
    findings.fails("read-only mark",
                   "the database is a copy of a replica or of a fenced one: SQLite refuses "
                   "every write to it",
                   (node ? ""
                         : "to follow its primary again: " + start_command(layout, Role::replica) +
                               "; for a new cluster: ") +
                       "tanist init " + layout.argument());
}

void find_sqlite_version(Findings& findings) {
    const int version = linked_sqlite().libversion_number();
    const std::string name = "this machine's libsqlite3 " + say_version(version);
    const std::string reset = wal_reset_bug(version);
    const std::string checksum = checksum_bug(version);
    for (const std::string& bug : {reset, checksum}) {
        if (bug.empty()) continue;
        findings.warns("SQLite version", name + " " + bug,
                       "open the database only with the extension loaded, which prevents it, "
                       "or use SQLite 3.51.3 or later");
    }
    if (reset.empty() && checksum.empty()) {
        findings.passes("SQLite version", name + " has no known WAL bug");
    }
}

// A read-only connection never checkpoints. It deletes a WAL only beside an empty file.
void find_database(const Layout& layout, Findings& findings) {
    const SqliteApi& api = linked_sqlite();
    const std::string wal = layout.db + "-wal";
    if (is_missing_or_empty(layout.db) && !is_missing_or_empty(wal)) {
        return findings.fails("database", "is empty, and its -wal is not",
                              "end its programs; promote a replica, or restore the file");
    }
    const bool had_wal = path_exists(wal);
    sqlite3* db = nullptr;
    int rc = api.open_v2(layout.db.c_str(), &db, SQLITE_OPEN_READONLY, api.stock_vfs());
    std::string reason = api.errmsg(db);
    if (rc == SQLITE_OK) {
        api.busy_timeout(db, 1000);
        const LoadedSchema schema = load_schema(api, db, layout.db);
        reason = schema.complaint;
        rc = schema.rc;
    }
    if (rc == SQLITE_OK) {
        if (!reason.empty()) {
            findings.warns(
                "schema",
                "is too new for SQLite " + say_version(api.libversion_number()) +
                    ", or damaged: " + reason,
                "replication does not need it; run PRAGMA integrity_check in the application");
        }
        findings.passes("locking mode", "nobody holds it EXCLUSIVE");
        find_journal_mode(layout.db, query(linked_sqlite(), db, "PRAGMA journal_mode").first(),
                          findings);
        find_settings_of_database(db, findings);
    } else if ((rc & 0xff) == SQLITE_BUSY) {
        findings.fails("locking mode", "another process holds an exclusive lock on the database",
                       kRemedyForExclusive);
    } else if ((rc & 0xff) == SQLITE_NOTADB) {
        findings.fails("database", not_a_database(layout.db),
                       "check the path; restore a backup if it is damaged");
    } else if ((rc & 0xff) == SQLITE_CANTOPEN && is_mounted_read_only(directory_of(layout.db))) {
        findings.fails("database", "cannot be read on a read-only file system", kMountAgain);
    } else {
        findings.fails("database", "cannot be read: " + reason,
                       "check the path and its permissions; restore a backup if it is "
                       "damaged");
    }
    api.close(db);
    if (rc == SQLITE_OK) find_mark(layout, findings);
    // A script may take a -wal for a sign that the database is in use.
    if (had_wal || !path_exists(wal) || !is_missing_or_empty(wal)) return;
    if (const auto last = SqliteHandle::open(api, layout.db, {})) (*last)->leave_no_wal();
}

}  // namespace tanist
