#include <algorithm>

#include "failover/cli/groups.h"
#include "failover/cli/node_command.h"
#include "replicator/config/node_file.h"
#include "replicator/os/notes.h"
#include "replicator/sqlite/integrity.h"
#include "replicator/sqlite/sqlite_query.h"

namespace tanist {
namespace {

constexpr Nanos kVerifyPatience = 24h;
constexpr size_t kPagesNamed = 10;

std::string joined(const Json& values, size_t most) {
    std::string text;
    for (size_t i = 0; i < std::min(values.size(), most); ++i) {
        text += (i == 0 ? "" : ", ") +
                (values[i].is_string() ? values[i].get<std::string>() : values[i].dump());
    }
    return values.size() > most ? text + ", …" : text;
}

// The tables that the pages belong to now, in the primary's database. It reads the whole database.
// Empty: this SQLite cannot tell, or the pages are free.
Json tables_of(const std::string& db_path, const Json& pages) {
    Json tables = Json::array();
    if (pages.empty()) return tables;
    const SqliteApi& api = linked_sqlite();
    const std::string sql =
        "SELECT DISTINCT ifnull(s.tbl_name, d.name) FROM temp.pages AS d "
        "LEFT JOIN sqlite_schema AS s ON s.name = d.name WHERE d.pageno IN (" +
        joined(pages, pages.size()) + ") ORDER BY 1";
    // A view of the database may have the name dbstat.
    const char* own_table = "CREATE VIRTUAL TABLE temp.pages USING dbstat(main)";
    const auto db = SqliteHandle::open(api, db_path, {.leaves_wal_as_found = true});
    if (!db || !(*db)->run(own_table)) return tables;
    for (const auto& row : query(api, (*db)->connection(), sql).rows) tables.push_back(row[0]);
    return tables;
}

std::string say_replica(const Json& replica) {
    if (!flag(replica, "compared")) return "not compared: " + text(replica, "reason");
    const uint64_t differing = number(replica, "differing_pages");
    const uint64_t changing = number(replica, "restless_ranges");
    std::string said = "equal";
    if (differing > 0) {
        const Json& tables = at(replica, "tables");
        said = "DIFFERS in " + std::to_string(differing) +
               (differing == 1 ? " page: " : " pages: ") + joined(replica.at("pages"), kPagesNamed);
        if (!tables.empty()) said += "; of " + joined(tables, kPagesNamed);
    }
    if (changing > 0) {
        said += "; " + std::to_string(changing) +
                " ranges of pages changed whenever they were compared, and are left out";
    }
    return said;
}

std::string say_integrity(const Integrity& found) {
    if (!found.unchecked.empty()) return "not checked: " + found.unchecked;
    return found.damage.empty() ? "ok" : found.damage;
}

ExitCode code_of(const Json& report, const Integrity& found) {
    if (number(report, "differing_pages") > 0) return kExitDiffers;
    if (!found.damage.empty()) return kExitFailed;
    const Json& replicas = report["replicas"];
    const bool all = std::all_of(replicas.begin(), replicas.end(),
                                 [](const Json& replica) { return flag(replica, "compared"); });
    return all && found.unchecked.empty() ? kExitDone : kExitUnreachable;
}

ExitCode with_files(ExitCode code, const Json& files) {
    if (!at(files, "differing").empty()) return kExitDiffers;
    if (code != kExitDiffers && !at(files, "damaged").empty()) return kExitFailed;
    const bool all = at(files, "uncompared").empty() && at(files, "unchecked").empty();
    return code == kExitDone && !all ? kExitUnreachable : code;
}

Exit run(const Options& options, Kind kind) {
    if (options.check && !options.is_here()) {
        return print_error(
            {Errc::invalid, "--deep reads the database itself: run this on its machine"},
            options.json, kExitUsage);
    }
    const Layout layout(options.target);
    Json files;
    if (options.is_here() && layout.is_group()) {
        files = TANIST_TRY(verify_files(layout, options));
        const Result<NodeFile> node = read_node_file(layout.node());
        if (node && node->role == Role::replica && options.node.empty()) {
            if (options.json) print_json({{"database", layout.named()}, {"files", files}});
            return with_files(kExitDone, files);
        }
    }
    Json report = TANIST_TRY(command_node(options, kind, kVerifyPatience));
    const std::string db = options.is_here() ? Layout(options.target).db : "";
    for (Json& replica : report["replicas"]) {
        if (!db.empty()) replica["tables"] = tables_of(db, replica["pages"]);
    }
    Integrity found;
    if (options.check) {
        found = TANIST_TRY(find_damage(linked_sqlite(), db));
        report["integrity_check"] = say_integrity(found);
    }
    if (!files.is_null()) report["files"] = files;
    ExitCode code = with_files(code_of(report, found), files);
    if (files.is_null() && text(report, "database").ends_with(Layout::kPack)) {
        if (code == kExitDone && kind == Kind::verify) code = kExitUnreachable;
        report["warning"] =
            "the primary's databases were not compared with its pack; for that, run this on its "
            "machine";
        note(NoteLevel::warning, text(report, "warning"));
    }
    if (options.json) {
        print_json(report);
        return code;
    }
    print_line(options.target + ", compared at " + text(report, "position") + " in " +
               say_seconds(report.value("seconds", 0.0)));
    std::vector<std::vector<std::string>> rows;
    for (const Json& replica : report["replicas"]) {
        rows.push_back({"  " + text(replica, "endpoint"), say_replica(replica)});
    }
    print_line(table(rows));
    const std::string subject = files.is_null() ? "" : " of the pack";
    if (options.check) print_line("  integrity_check" + subject + ": " + say_integrity(found));
    return code;
}

}  // namespace

Exit run_verify(const Options& options) { return run(options, Kind::verify); }

Exit run_resync(const Options& given) {
    Options options = given;
    TANIST_TRY(expand_member_name(options, options.node));
    return run(options, Kind::resync);
}

}  // namespace tanist
