#include <algorithm>

#include "failover/cli/commands.h"
#include "failover/cli/groups.h"
#include "failover/cli/output.h"
#include "failover/cli/which_database.h"
#include "replicator/archive/restore.h"
#include "replicator/members/log_key.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/process/unfinished_file.h"
#include "replicator/sqlite/integrity.h"

namespace tanist {
namespace {

Result<RestoreTarget> goal_of(const Options& options) {
    if (!options.to_position.empty()) {
        if (const auto position = parse_position(options.to_position))
            return RestoreTarget(*position);
        return invalid("\"" + options.to_position +
                       "\" is no position; write EPOCH:LSN, as in 3:104512");
    }
    if (options.to_time.empty()) return RestoreTarget();
    const std::string& text = options.to_time;
    if (const auto time = parse_utc_time(text)) return RestoreTarget(*time);
    const auto age = parse_duration(text.ends_with(" ago") ? text.substr(0, text.size() - 4) : "");
    if (age) return RestoreTarget(utc_time_of(unix_now_ns()) - *age);
    return invalid("\"" + text +
                   "\" is no time with a zone; write 2031-05-04T17:30:00Z, \"2031-05-04 "
                   "19:30+02:00\" or \"10min ago\"");
}

Status check_owners(const Location& source, const std::string& out) {
    std::optional<uint32_t> data_owner;
    if (source.bucket.empty()) {
        data_owner = TANIST_TRY(owner_of(source.path));
    }
    if (!out.empty()) TANIST_TRY(owner_of_copy(out, data_owner));
    return ok_status();
}

Result<OpenArchive> open_source(const Options& options) {
    Location source = TANIST_TRY(parse_location(options.target));
    if (acting_user() == 0) TANIST_TRY(check_owners(source, options.out));
    if (source.bucket.empty()) {
        source.path = real_path(source.path);
        source.read_as_owner = true;
    }
    ArchiveKeys keys;
    for (const std::string& path : options.key_files) {
        std::optional<ActingAsOwner> owner;  // root trusts no key of another user
        if (acting_user() == 0 && owner_of(path)) owner.emplace(path);
        const auto key = TANIST_TRY(load_log_key(path));
        keys.push_back(key);
    }
    Result<OpenArchive> archive = open_archive(source, keys);
    if (!archive || !archive->histories.empty()) return archive;
    return Error{
        Errc::not_found,
        options.target + " holds no archive; name the place that the setting `archive` has"};
}

Json moment_json(const ArchivedFile& file) {
    return {{"position", to_string(file.last.position)}, {"time", to_string(file.time)}};
}

// Each timeline can be restored from its first base on. A branch is listed from its fork point.
Json ranges_json(const HistoryFolder& history, const Catalog& catalog) {
    Json ranges = Json::array();
    std::vector<Timeline> timelines = timelines_of(catalog);
    std::ranges::reverse(timelines);
    for (const Timeline& timeline : timelines) {
        const ArchivedFile& end = *timeline.logs.back();
        const ArchivedFile* begin = timeline.first_base(catalog);
        const char* state = begin == nullptr ? "no base" : timeline.is_branch ? "branch" : "ok";
        if (begin == nullptr) begin = timeline.logs.front();
        if (timeline.shared > 0 && begin->last < timeline.logs[timeline.shared - 1]->last) {
            begin = timeline.logs[timeline.shared - 1];
        }
        ranges.push_back(
            {{"from", moment_json(*begin)}, {"to", moment_json(end)}, {"state", state}});
        const bool has_gap = !timeline.is_branch && &timeline != &timelines.back();
        const UtcTime until = has_gap ? last_change(history, timeline).time : end.time;
        ranges.back()["to"]["time"] = to_string(until);
        if (begin->time > until) ranges.back()["from"]["time"] = to_string(until);
    }
    return ranges;
}

void print_history(const Json& history) {
    print_line(text(history, "folder"));
    print_line("  database   " + text(history, "database"));
    print_line("  holds      " + say_bytes(history["bytes"]) +
               "; bases: " + std::to_string(history["bases"].size()) + ", log files: " +
               history["log_files"].dump() + (history["encrypted"] ? ", encrypted" : ""));
    for (const Json& range : history["ranges"]) {
        const auto say = [&](const char* end) {
            return text(range[end], "time") + " (" + text(range[end], "position") + ")";
        };
        print_line((range["state"] == "ok"       ? "  restores   "
                    : range["state"] == "branch" ? "  branch     "
                                                 : "  NO BASE    ") +
                   say("from") + " to " + say("to"));
    }
}

Exit list_archive(const OpenArchive& archive, bool json) {
    Json histories = Json::array();
    for (const HistorySpan& span : archive.histories) {
        const Catalog listed = TANIST_TRY(span.history.list(HistoryFolder::Extent::all));
        const Catalog catalog = listed.complete();
        Json bases = Json::array();
        for (const ArchivedFile& base : catalog.bases) bases.push_back(moment_json(base));
        histories.push_back({{"folder", span.history.where()},
                             {"database", span.origin.database},
                             {"bytes", catalog.stored_bytes},
                             {"encrypted", catalog.tip() != nullptr && catalog.tip()->key != 0},
                             {"bases", bases},
                             {"log_files", catalog.logs.size()},
                             {"ranges", ranges_json(span.history, catalog)}});
        if (!json) print_history(histories.back());
    }
    if (json) print_json({{"histories", histories}});
    return kExitDone;
}

Status check_integrity(const std::string& copy, std::string& unchecked) {
    const ActingAsOwner owner(directory_of(copy));
    const Integrity found = TANIST_TRY(find_damage_in_copy(linked_sqlite(), copy));
    unchecked = found.unchecked;
    if (found.damage.empty()) return ok_status();
    return corrupt(
        "the primary's database was damaged at that position; try an "
        "earlier one. integrity_check: " +
        found.damage);
}

Status refuse_pack(const std::string& copy) {
    const ActingAsOwner owner(directory_of(copy));
    if (!TANIST_TRY(holds_pack(copy))) return ok_status();
    return refused(
        "that history is of a group; name a directory to write, with a slash at its end");
}

// A restore takes an earlier base for an incomplete one, but no earlier state. The listing of a
// live archive may miss a new part, so only a read proves its loss.
Result<RestorePlan> plan_dry_run(const HistoryFolder& history, const RestoreTarget& target) {
    Catalog catalog = TANIST_TRY(history.list(HistoryFolder::Extent::all));
    RestorePlan plan = TANIST_TRY(plan_restore(history, catalog, target));
    while (catalog.lacks_part(plan.base)) {
        const std::string lost = history.where(plan.base.name());
        std::erase(catalog.bases, plan.base);
        plan = TANIST_TRY(plan_restore(history, catalog, target));
        plan.remarks.push_back(lost + " has lost a part; an earlier base is taken");
    }
    for (const ArchivedFile& log : plan.logs) {
        for (uint64_t part = catalog.lacks_part(log) ? log.parts : 0; part-- > 0;)
            TANIST_TRY(history.read_part(log.part_name(part)));
    }
    TANIST_TRY(history.read_part(plan.base.name()));  // checks the key
    return plan;
}

// A history's origin is dated when it reaches the store, so that history may have earlier records.
Result<const HistorySpan*> find_history(const std::vector<HistorySpan>& spans,
                                        const RestoreTarget& target) {
    const HistorySpan* const span = TANIST_TRY(choose_history(spans, target));
    const auto* time = std::get_if<UtcTime>(&target);
    const HistorySpan* const next =
        time && *time > span->ended ? successor_of(spans, *span) : nullptr;
    if (next == nullptr) return span;
    const Catalog catalog = TANIST_TRY(next->history.list(HistoryFolder::Extent::all));
    const Result<RestorePlan> plan = plan_restore(next->history, catalog, target);
    if (plan) return next;
    return plan.error().code == Errc::unreachable ? Result<const HistorySpan*>(plan.error()) : span;
}

std::string describe_end(const HistorySpan* successor) {
    if (successor == nullptr) {
        return "That is the last commit in this history. A running primary may have more from "
               "before that time; it archives them within archive_every.";
    }
    return "That history has ended, and the next one has no state of that time. If the database "
           "had been restored by then, it had other data; see: " +
           successor->history.where();
}

Result<RestorePlan> carry_out(const Options& options, const HistorySpan& span,
                              const RestoreTarget& target, CopyFindings& found) {
    const HistoryFolder& history = span.history;
    const bool is_group = span.origin.database.ends_with(Layout::kPack) || !options.only.empty() ||
                          options.out.ends_with('/');
    const std::string& database = span.origin.database;
    if (is_group && !database.empty() && !database.ends_with(Layout::kPack))
        return refused("that history is of the single database " + database +
                       "; name a file to write, and no --database");
    const auto accept = [&](const std::string& path) -> Status {
        if (!is_group && span.origin.database.empty()) TANIST_TRY(refuse_pack(path));
        return options.check ? check_integrity(path, found.unchecked) : ok_status();
    };
    const auto copy = [&](const std::string& out) {
        return restore(history, {target, out, accept});
    };
    if (!options.dry_run) {
        return is_group ? copy_group({options.out, options.only, options.check}, copy, found)
                        : copy(options.out);
    }
    if (!options.out.empty()) TANIST_TRY(refuse_taken_name(options.out));
    return plan_dry_run(history, target);
}

void print_restored(const Options& options, const HistorySpan& span, const RestorePlan& plan,
                    bool checked) {
    std::vector<std::string> rivals;
    for (const Position position : plan.rivals) rivals.push_back(to_string(position));
    if (options.json) {
        return print_json({{"out", options.dry_run ? Json() : Json(options.out)},
                           {"database", span.origin.database},
                           {"folder", span.history.where()},
                           {"position", to_string(plan.target)},
                           {"time", to_string(plan.time)},
                           {"same_time", rivals},
                           {"remarks", plan.remarks},
                           {"base", moment_json(plan.base)},
                           {"log_files", plan.logs.size()},
                           {"checked", checked}});
    }
    std::string source = span.origin.database.empty() ? "the database" : span.origin.database;
    if (source.ends_with(Layout::kPack)) source = directory_of(source) + "/" + options.only;
    print_line((options.dry_run ? "A restore would give " : options.out + " is ") + source +
               " at position " + to_string(plan.target) + ", " + to_string(plan.time) +
               (checked ? "; integrity_check passed" : ""));
    print_line("  base       " + to_string(plan.base.last.position) + ", " +
               say_bytes(plan.base.bytes));
    print_line("  log files  " + std::to_string(plan.logs.size()));
    for (const std::string& position : rivals)
        print_line("A clock has gone back, so that time may also mean: --to-position " + position);
    for (const std::string& remark : plan.remarks) print_line(remark);
    if (options.dry_run && !options.only.empty())
        print_line("Only a restore finds out whether a group had " + options.only + " then.");
}

}  // namespace

Exit run_restore(const Options& options) {
    const Result<RestoreTarget> target = goal_of(options);
    if (!target) return print_error(target.error(), options.json, kExitUsage);
    if (options.out.empty() && !options.list && !options.dry_run) {
        return print_error(invalid("name the file to write, or say --list"), options.json,
                           kExitUsage);
    }
    set_note_level(NoteLevel::warning);
    const OpenArchive archive = TANIST_TRY(open_source(options));
    if (options.list) return list_archive(archive, options.json);
    if (!options.out.empty()) TANIST_TRY(refuse_file_of_replica(options.out));
    const HistorySpan* const span = TANIST_TRY(find_history(archive.histories, *target));
    CopyFindings found;
    Result<RestorePlan> plan = carry_out(options, *span, *target, found);
    const std::string& unchecked = found.unchecked;
    const std::string list = "tanist restore --list '" + options.target + "'";
    if (!plan && plan.error().code == Errc::not_found) {
        return refused(plan.error().message + "; choose a moment from: " + list);
    }
    if (!plan) return plan.error();
    for (const std::string& sentence : describe_later_histories(archive.histories, *span))
        plan->remarks.push_back(sentence);
    if (!options.to_time.empty() && plan->target == span->end)
        plan->remarks.push_back(describe_end(successor_of(archive.histories, *span)));
    if (!options.to_time.empty() && span->is_misdated) {
        plan->remarks.push_back(
            "A clock was wrong when this history began or ended, so another history may have that "
            "time. "
            "To choose, restore from the folder of a history.");
    }
    if (const HistorySpan* original = original_of(archive.histories, *span)) {
        plan->remarks.push_back(
            "That database began as a copy of " + original->origin.database +
            ". Unless it has replaced that one, restore from: " + original->history.where());
    }
    if (!found.unpacked.empty()) plan->remarks.push_back(found.unpacked + ".");
    if (!found.moved.empty()) plan->remarks.push_back("Empty after a move: " + found.moved);
    if (!unchecked.empty()) plan->remarks.push_back("Not checked: " + unchecked);
    print_restored(options, *span, *plan, options.check && !options.dry_run && unchecked.empty());
    if (archive.histories.size() > 1 && !options.json) {
        print_line("The archive has the histories of other clusters, too: " + list);
    }
    return unchecked.empty() ? kExitDone : kExitUnreachable;
}

}  // namespace tanist
