#include <algorithm>

#include "failover/cli/diverged/diverged_read.h"
#include "failover/cli/groups.h"
#include "replicator/log/log.h"
#include "replicator/members/log_key.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

Json facts_json(const DivergedFacts& facts) {
    return {{"name", facts.name},
            {"common", facts.common},
            {"common_proved", facts.common_proved},
            {"end", facts.end},
            {"commits", facts.commits},
            {"bytes", facts.bytes},
            {"saved_unix_ns", facts.saved_unix_ns},
            {"primary", facts.primary},
            {"primary_epoch", facts.primary_epoch}};
}

std::string say_age(int64_t unix_ns) {
    return say_seconds(static_cast<double>(unix_now_ns() - unix_ns) / 1e9) + " ago";
}

Result<DivergedFacts> find(const Options& options) {
    if (Layout(options.target).is_group())
        return invalid(
            "a group saves whole databases, which SQLite and sqldiff read; see: tanist diverged "
            "list " +
            options.target);
    Result<std::vector<DivergedFacts>> all = read_diverged(Layout(options.target));
    if (!all) return std::move(all).error();
    auto found = std::find_if(all->begin(), all->end(), [&](const DivergedFacts& facts) {
        return facts.name == options.name;
    });
    if (found != all->end()) return *found;
    return Error{Errc::not_found, "nothing is saved under the name " + options.name +
                                      "; see: tanist diverged list " + options.target};
}

}  // namespace

Exit run_diverged_list(const Options& options) {
    if (Layout(options.target).is_group()) return list_saved_databases(options);
    Result<std::vector<DivergedFacts>> all = read_diverged(Layout(options.target));
    if (!all) return all.error();
    Json list = Json::array();
    std::vector<std::vector<std::string>> rows = {
        {"NAME", "COMMITS", "SIZE", "AFTER", "SAVED", "DISCARDED BY"}};
    for (const DivergedFacts& facts : *all) {
        list.push_back(facts_json(facts));
        rows.push_back({facts.name, std::to_string(facts.commits), say_bytes(facts.bytes),
                        facts.common, say_age(facts.saved_unix_ns), facts.primary});
    }
    return print_done(
        {{"database", Layout(options.target).db}, {"diverged", list}},
        all->empty() ? "No commits of this node were discarded by a failover." : table(rows),
        options.json);
}

Exit run_diverged_show(const Options& options) {
    Result<DivergedFacts> facts = find(options);
    if (!facts) return facts.error();
    Json commits = Json::array();
    std::vector<std::vector<std::string>> rows = {{"POSITION", "PAGES", "WRITTEN"}};
    const std::string directory = Layout(options.target).diverged() + "/" + facts->name + "/log";
    auto cipher = log_cipher_of(directory);
    if (!cipher) return cipher.error();
    Result<LogWalk> walk = walk_log(
        directory, *cipher, false, [&](const std::string&, uint64_t, const RecordHeader& record) {
            if (record.kind == RecordKind::abort && !commits.empty()) {
                commits.erase(commits.size() - 1);
                rows.pop_back();
            }
            if (record.kind != RecordKind::commit) return true;
            commits.push_back({{"position", to_string(record.position())},
                               {"pages", record.page_count},
                               {"commit_time_ns", record.commit_time_ns}});
            rows.push_back({to_string(record.position()), std::to_string(record.page_count),
                            say_age(record.commit_time_ns)});
            return true;
        });
    if (!walk) return walk.error();
    Json json = facts_json(*facts);
    json["list"] = commits;
    const char* doubt =
        "\nThe two logs had no record in common, so the whole database was saved. The primary may "
        "have some or all of its commits.";
    return print_done(json, table(rows) + (facts->common_proved ? "" : doubt), options.json);
}

Exit run_diverged_export(const Options& options) {
    Result<DivergedFacts> facts = find(options);
    if (!facts) return facts.error();
    if (path_exists(options.out))
        return invalid(options.out + " exists already; name another file");
    TANIST_TRY(export_diverged(Layout(options.target), *facts, options.out));
    Json json = facts_json(*facts);
    json["out"] = options.out;
    return print_done(
        json,
        options.out +
            ": tables tanist_commit (what was discarded), tanist_row (each value that "
            "differs, as it was here and as it is now) and tanist_page (the same, page by "
            "page; in_rows = 0: only there)",
        options.json);
}

}  // namespace tanist
