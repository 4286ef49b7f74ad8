// Shows the directories in which a node saved the commits that a failover discarded. Layout:
// replicator/peer/local/diverged_tail.h.
#include <algorithm>
#include <filesystem>

#include "failover/cli/diverged/diverged_export.h"
#include "failover/cli/groups.h"
#include "failover/cli/which_database.h"
#include "replicator/apply/intent.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/state/audit.h"
#include "replicator/config/state/diverged.h"
#include "replicator/config/toml_text.h"
#include "replicator/group/whole_group.h"
#include "replicator/log/log.h"
#include "replicator/members/log_key.h"
#include "replicator/members/setup.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

constexpr const char* kAboutExport =
    "tanist_row has each value that differs, as it was here and as it is now. tanist_page has the "
    "same, page by page; in_rows = 0: only there. tanist_schema has the definitions that differ.\n"
    "Check each row before you apply it: the primary may have changed it since, or given its rowid "
    "to another row.";

// A field that the file lacks keeps its value here. The others are not shown.
Result<Json> read_facts(const std::string& path, const std::string& name) {
    const std::vector<TomlEntry> entries = TANIST_TRY(read_toml(path));
    if (std::ranges::count(entries, "commits", &TomlEntry::key) == 0) {
        return corrupt(path + " is damaged, and its tail may have commits; move " +
                       directory_of(path) + " away, and read its log with: tanist log dump");
    }
    Json facts{{"name", name},       {"common", ""},  {"common_proved", true}, {"end", ""},
               {"commits", 0},       {"bytes", 0},    {"saved_unix_ns", 0},    {"primary", ""},
               {"primary_epoch", 0}, {"database", ""}};
    for (const TomlEntry& entry : entries) {
        const Json value = std::visit([](const auto& one) { return Json(one); }, entry.value);
        if (entry.key == "version" && value != 1)
            return Error{Errc::version,
                         path + " has version " + value.dump() + ", this Tanist knows version 1"};
        if (facts.contains(entry.key) && facts[entry.key].type() == value.type())
            facts[entry.key] = value;
    }
    // All histories share the point before the first record.
    if (facts["common"] == to_string(Position{})) facts["common_proved"] = false;
    return facts;
}

// The oldest first.
Result<std::vector<Json>> read_diverged(const Layout& layout) {
    std::vector<Json> all;
    TANIST_TRY(check_diverged_is_there(layout));
    if (!path_exists(layout.diverged())) return all;
    const std::vector<std::string> names = TANIST_TRY(list_directory(layout.diverged()));
    for (const std::string& name : names) {
        const std::string path = layout.diverged() + "/" + name + "/facts";
        if (!path_exists(path)) continue;  // the saving was interrupted and will be repeated
        const Json facts = TANIST_TRY(read_facts(path, name));
        all.push_back(facts);
    }
    std::ranges::sort(all, {},
                      [](const Json& facts) { return facts["saved_unix_ns"].get<int64_t>(); });
    return all;
}

std::string tail_of(const Options& options) {
    return Layout(options.target).diverged() + "/" + options.name;
}

std::string say_age(int64_t unix_ns) {
    return say_seconds(static_cast<double>(unix_now_ns() - unix_ns) / 1e9) + " ago";
}

std::string say_doubts(const Json& facts) {
    std::string text;
    if (!facts["common_proved"])
        text +=
            "\nThe two logs had no record in common, so the primary may have some or all of these "
            "commits.";
    if (facts["database"] == "own" || facts["database"] == "doubted")
        text += "\nSome changes were in no record, so the whole database was saved.";
    if (facts["database"] == "doubted")
        text += " The node could not recognise that file, so it may be another database.";
    if (facts["database"] == "lost")
        text +=
            "\nThe database was removed, damaged or overwritten, so changes that are in no record "
            "are not saved.";
    return text;
}

Result<Json> find(const Options& options) {
    if (Layout(options.target).is_group())
        return invalid("a group saves whole databases, and no commits; see: tanist diverged list " +
                       shell_word(options.target));
    std::vector<Json> all = TANIST_TRY(read_diverged(Layout(options.target)));
    for (const Json& facts : all) {
        if (facts["name"] == options.name) return facts;
    }
    return Error{Errc::not_found, "nothing is saved under the name " + options.name +
                                      "; see: tanist diverged list " + shell_word(options.target)};
}

// A copy is named by its database, or by its path if the database was saved more than once.
Result<Json> find_saved_database(const Options& options) {
    std::vector<Json> found;
    for (const Json& one : TANIST_TRY(read_saved_databases(options))) {
        const bool is_named = one["name"] == options.name || one["path"] == real_path(options.name);
        if (is_named && !flag(one, "deleted")) found.push_back(one);
    }
    if (found.size() == 1) return found[0];
    const std::string list = "; see: tanist diverged list " + shell_word(options.target);
    if (found.empty())
        return Error{Errc::not_found, "nothing is saved under the name " + options.name + list};
    return invalid(options.name +
                   " was saved more than once, and a later copy may have an earlier state; export "
                   "each copy by its path" +
                   list);
}

// Until the unpacker has replaced a file, that file has the commits itself.
Status refuse_unreplaced_file(const Layout& layout, const std::string& name) {
    const Json status = status_document(layout);
    if (text(status, "role") == "replica" && flag(status, "position_unknown")) {
        return refused(
            "the export would miss rows if the sync has not ended; start tanistd, "
            "repeat this, and drop nothing before");
    }
    if (is_list_complete(layout, status) && status.value("data", "whole") == "whole" &&
        TANIST_TRY(compare_files(linked_sqlite(), layout, name)).differing.empty())
        return ok_status();
    return refused(layout.path_of(name) +
                   " does not have its primary's data yet, so the export would miss rows; repeat "
                   "it after the sync, and drop nothing before");
}

// A held or delayed replica may still lack commits that both histories have. That lasts for a
// moment after a release, too.
Status refuse_before_fork(const Layout& layout) {
    const Json status = status_document(layout);
    if (text(status, "role") != "replica" || !path_exists(layout.diverged())) return ok_status();
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    const std::vector<std::string> names = TANIST_TRY(list_directory(layout.diverged()));
    for (const std::string& name : names) {
        const Result<Json> facts = read_facts(layout.diverged() + "/" + name + "/facts", name);
        const auto common = parse_position(facts ? text(*facts, "common") : "");
        if (!last || !common || last->done.position >= *common ||
            number(status, "applied") >= common->lsn.value)
            continue;
        return refused(layout.named() + " has not applied the commits up to " + to_string(*common) +
                       ", as when it is held or delayed, so the export would be wrong; repeat it "
                       "later, and drop nothing before");
    }
    return ok_status();
}

Exit export_of_group(const Options& options) {
    const Layout layout(options.target);
    Json saved = TANIST_TRY(find_saved_database(options));
    const std::string copy = saved["path"], database = layout.path_of(saved["name"]);
    if (!TANIST_TRY(is_there(database)))
        return refused(
            database +
            " does not exist; unless it was renamed, all of its copy is missing there: " + copy);
    TANIST_TRY(refuse_unreplaced_file(layout, saved["name"]));
    if (const auto bytes = packed_bytes(linked_sqlite(), layout, saved["name"]); !bytes)
        return Error(bytes.error()).in(copy + " cannot be compared with " + database);
    Status exported = export_saved_database(copy, database, options.out);
    if (!exported && exported.error().code == Errc::invalid)
        return invalid(copy + " and " + database +
                       " differ in page size or journal mode; compare them with sqldiff");
    TANIST_TRY(exported);
    saved["out"] = options.out;
    return print_done(saved,
                      options.out + ": " + kAboutExport + "\nThe copy was compared with " +
                          database + ". If another database has taken that name, apply no row.",
                      options.json);
}

// The tails of earlier epochs than the node's data. The daemon may still need the others: they tell
// it what it has saved, and why its log is short.
Result<std::vector<std::string>> list_earlier_tails(const Layout& layout) {
    std::vector<std::string> tails;
    const Json status = status_document(layout);
    if (status.value("data", "whole") != "whole" || !path_exists(layout.diverged())) return tails;
    const Epoch present = parse_position(text(status, "position")).value_or(Position()).epoch;
    const std::vector<std::string> names = TANIST_TRY(list_directory(layout.diverged()));
    for (const std::string& name : names) {
        const std::string path = layout.diverged() + "/" + name;
        const Result<Json> facts = read_facts(path + "/facts", name);
        const auto end = parse_position(facts ? text(*facts, "end") : "");
        if (end && end->epoch < present) tails.push_back(path);
    }
    return tails;
}

// A pack's tail and a tail without commits raise no question, so only a drop of everything takes
// them. A pack's tail may be as large as the group, and has commits of all its databases.
Result<std::vector<std::string>> select_dropped(const Options& options) {
    const Layout layout(options.target);
    std::vector<std::string> paths = TANIST_TRY(select_saved(options));
    if (!options.only.empty()) return paths;
    const std::vector<std::string> tails = TANIST_TRY(list_earlier_tails(layout));
    for (const std::string& tail : tails) {
        if (std::ranges::count(paths, tail) == 0) paths.push_back(tail);
    }
    return paths;
}

Status remove_tree(const std::string& path) {
    std::error_code error;
    std::filesystem::remove_all(path, error);
    return error ? Error{Errc::io, "cannot remove " + path + ": " + error.message()} : ok_status();
}

// A tail leaves its folder first. So a crash leaves no part of it there, and the next drop finds
// the rest. A full disk may refuse the new name; the tail then loses its `facts` first.
Status remove_saved(const Layout& layout, const std::string& path) {
    if (directory_of(path) == layout.diverged_files()) {
        for (const char* suffix : {"-shm", "-wal"}) TANIST_TRY(remove_path(path + suffix));
    } else if (rename_path(path, layout.dropped_tail())) {
        TANIST_TRY(sync_directory(directory_of(path)));
        return remove_tree(layout.dropped_tail());
    } else {
        TANIST_TRY(remove_path(path + "/facts"));
        TANIST_TRY(sync_directory(path));
    }
    TANIST_TRY(remove_tree(path));
    return sync_directory(directory_of(path));
}

}  // namespace

Exit run_diverged_list(const Options& options) {
    const Layout layout(options.target);
    // A mistyped path must not pass for a node without diverged commits.
    if (!path_exists(layout.directory)) TANIST_TRY(read_set_up_node(layout));
    if (layout.is_group()) return list_saved_databases(options);
    std::vector<Json> all = TANIST_TRY(read_diverged(layout));
    std::vector<std::vector<std::string>> rows = {
        {"NAME", "COMMITS", "SIZE", "AFTER", "SAVED", "DISCARDED BY"}};
    std::string doubts;
    for (const Json& facts : all) {
        if (!say_doubts(facts).empty())
            doubts += "\n\n" + text(facts, "name") + ":" + say_doubts(facts);
        rows.push_back({facts["name"], facts["commits"].dump(), say_bytes(facts["bytes"]),
                        facts["common"], say_age(facts["saved_unix_ns"]), facts["primary"]});
    }
    return print_saved(options, all,
                       all.empty() ? "No commits of this node were discarded by a failover."
                                   : table(rows) + doubts);
}

Exit run_diverged_show(const Options& options) {
    Json facts = TANIST_TRY(find(options));
    Json commits = Json::array();
    std::vector<std::vector<std::string>> rows = {{"POSITION", "PAGES", "WRITTEN"}};
    const std::string log = tail_of(options) + "/log";
    auto cipher = TANIST_TRY(log_cipher_of(log, options.key_file));
    Result<LogWalk> walk =
        walk_log(log, cipher, false, [&](const std::string&, uint64_t, const RecordHeader& record) {
            if (record.kind == RecordKind::abort && !commits.empty()) {
                commits.erase(commits.size() - 1);
                rows.pop_back();
            }
            if (record.kind != RecordKind::commit) return;
            commits.push_back({{"position", to_string(record.position())},
                               {"pages", record.page_count},
                               {"commit_time_ns", record.commit_time_ns}});
            rows.push_back({to_string(record.position()), std::to_string(record.page_count),
                            say_age(record.commit_time_ns)});
        });
    if (!walk) return walk.error();
    facts["list"] = commits;
    return print_done(facts, table(rows) + say_doubts(facts), options.json);
}

// Only what the operator was shown is dropped, even if the daemon saves more meanwhile.
Exit run_diverged_drop(const Options& options) {
    const Layout layout(options.target);
    TANIST_TRY(read_set_up_node(layout));
    const std::vector<std::string> paths = TANIST_TRY(select_dropped(options));
    if (!paths.empty() && !options.yes) {
        if (!options.json) {
            print_line("These commits may exist nowhere else, and would be deleted:");
            for (const std::string& path : paths) print_line("  " + path);
        }
        if (options.json || !operator_agrees())
            return refused("nothing was dropped: nobody said yes (--yes does not ask)");
    }
    TANIST_TRY(remove_tree(layout.dropped_tail()));
    for (const std::string& path : paths) {
        const Status removed = remove_saved(layout, path);
        audit_outcome(layout, "diverged drop", path, removed);
        TANIST_TRY(removed);
    }
    return print_done({{"database", layout.named()}, {"dropped", paths}},
                      "Saved sets dropped: " + std::to_string(paths.size()), options.json);
}

Exit run_diverged_export(const Options& options) {
    if (path_exists(options.out))
        return invalid(options.out + " exists already; name another file");
    TANIST_TRY(refuse_file_of_replica(options.out));
    TANIST_TRY(refuse_before_fork(Layout(options.target)));
    if (Layout(options.target).is_group()) return export_of_group(options);
    Json facts = TANIST_TRY(find(options));
    TANIST_TRY(
        export_diverged(Layout(options.target), tail_of(options), options.key_file, options.out));
    facts["out"] = options.out;
    return print_done(
        facts,
        options.out + ": tanist_commit lists what was discarded. " + kAboutExport +
            say_doubts(facts) +
            (facts["database"] == "not needed" ? ""
                                               : "\nThose changes may have undone earlier commits; "
                                                 "see tanist_earlier_row and tanist_earlier_page."),
        options.json);
}

}  // namespace tanist
