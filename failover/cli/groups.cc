#include "failover/cli/groups.h"

#include <algorithm>
#include <csignal>
#include <filesystem>

#include "replicator/archive/lineage.h"
#include "replicator/base/text/utc_time.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/state/diverged.h"
#include "replicator/config/state/led.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/move/move.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/setup.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/os/random.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/process/unfinished_file.h"
#include "replicator/shm/pack_request.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/integrity.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

bool is_moved_file(const std::string& path) {
    uint8_t version = 0;
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    return file && file->read_exactly_at(kWriteVersionAt, MutableBytes(&version, 1)) &&
           version == kWriteVersionMoved;
}

// Names the first databases, and gives the reason of the first one. "": there is none.
std::string say_databases(const std::map<std::string, std::string>& reasons) {
    constexpr size_t kNamedMax = 10;
    if (reasons.empty()) return "";
    std::string names;
    size_t named = 0;
    for (const auto& [name, why] : reasons) {
        if (named++ < kNamedMax) names += (names.empty() ? "" : " ") + name;
    }
    if (reasons.size() > kNamedMax)
        names += " and " + std::to_string(reasons.size() - kNamedMax) + " more";
    return names + ": " + reasons.begin()->second;
}

Result<CopyFindings> extract_copy(const GroupCopy& copy, const std::string& directory) {
    const std::string pack = directory + Layout::kPack;
    const std::string unpacked = describe_unpacked(linked_sqlite(), pack, copy.only);
    const auto extracted = extract_all(linked_sqlite(), pack, directory, copy.only);
    // The pack may lack a new database that was not packed yet.
    if (!extracted && extracted.error().code == Errc::invalid && !unpacked.empty())
        return Error{extracted.error().code, extracted.error().message + "; " + unpacked};
    const std::vector<std::string> names = TANIST_TRY(extracted);
    std::map<std::string, std::string> moved;
    for (const std::string& name : names) {
        if (is_moved_file(directory + "/" + name)) moved[name] = "another group had it by then";
    }
    if (!copy.only.empty() && !moved.empty()) {
        return refused(copy.only +
                       " had been moved to another group by then; restore it from "
                       "there, or choose an earlier time");
    }
    std::string damaged;
    std::map<std::string, std::string> unchecked;
    for (const std::string& name : copy.check ? names : std::vector<std::string>()) {
        const auto found = find_damage_in_copy(linked_sqlite(), directory + "/" + name);
        if (!found || !found->damage.empty()) damaged += " " + name;
        if (found && !found->unchecked.empty()) unchecked[name] = found->unchecked;
    }
    if (copy.only.empty()) TANIST_TRY(mark_restored_group(directory));
    TANIST_TRY(remove_path(pack));
    TANIST_TRY(remove_wal_of(pack));
    TANIST_TRY(copy.only.empty() ? rename_path(directory, copy.out)
                                 : rename_to_new(directory + "/" + copy.only, copy.out));
    TANIST_TRY(sync_directory(directory_of(copy.out)));
    if (damaged.empty())
        return CopyFindings{say_databases(unchecked), say_databases(moved), unpacked};
    return corrupt(copy.out + " was written, but integrity_check fails for:" + damaged);
}

Status refuse_plain_archive(const Layout& from, const Layout& to) {
    if (!TANIST_TRY(read_settings_with_rule(from)).encrypt_at_rest) return ok_status();
    const Settings next = TANIST_TRY(read_settings_with_rule(to));
    const bool archives = next.archive.location || at(status_document(to), "archive").is_object();
    if (next.encrypt_at_rest || !archives) return ok_status();
    return refused(from.root() + " has encrypt_at_rest, and " + to.root() +
                   " would archive the database without it; set it there, or add --force");
}

// Only the daemon records a difference, or its end. So if its list disagrees with this comparison,
// it is asked to repeat that. A large file may take longer than this function waits.
Status tell_daemon(const Layout& layout, const FilesCompared& files) {
    constexpr Nanos kVerdictPatience = 5s;
    NameSet waiting = files.locked;
    for (const GroupProblem& problem : read_group_problems(layout)) waiting.insert(problem.name);
    const bool forgets = path_exists(layout.follows());  // on a primary, only an operator does
    const auto disputed = [&]() -> Result<NameSet> {
        const NameSet listed = TANIST_TRY(read_names(layout.differing()));
        NameSet names;
        for (const std::string& name : files.names) {
            const bool differs = files.differing.contains(name);
            if (differs != listed.contains(name) && (differs || forgets) && !waiting.contains(name))
                names.insert(name);
        }
        return names;
    };
    if (!engine_lives(layout.ship_lock())) return ok_status();
    NameSet asked = TANIST_TRY(disputed());
    if (asked.empty()) return ok_status();
    asked.merge(TANIST_TRY(read_names(layout.compare_first())));
    TANIST_TRY(write_names(layout.compare_first(), asked));
    const Instant give_up = boot_now() + kVerdictPatience;
    while (!TANIST_TRY(disputed()).empty() && boot_now() < give_up) pause_for(20ms);
    if (TANIST_TRY(disputed()).empty() || !path_exists(layout.compare_first())) return ok_status();
    return refused("the daemon has not taken " + layout.compare_first() +
                   "; see that it runs, and that it may read and remove that file");
}

}  // namespace

Status set_up_group(const Layout& layout, const Options& options) {
    const std::vector<std::string>& patterns = options.patterns;
    const Patterns wanted = TANIST_TRY(Patterns::of(patterns));
    TANIST_TRY(check_group_directory(layout.root()));
    TANIST_TRY(check_directories_of(layout, wanted));
    const Result<Patterns> before = Patterns::read(layout);
    const Patterns added = before ? wanted.without(before->as_set()) : wanted;
    for (std::string directory : added.directories()) {
        directory = layout.path_of(directory);
        directory.pop_back();
        if (path_exists(directory)) TANIST_TRY(check_group_directory(directory));
    }
    const NodeFile node = TANIST_TRY(set_up_primary(layout));
    if (path_exists(layout.db)) {
        TANIST_TRY(check_pack(linked_sqlite(), layout.db));
        const Result<Patterns> present = patterns_of_primary(linked_sqlite(), layout);
        if (patterns.empty() || (present && *present == wanted)) return ok_status();
    }
    // The fence would mark the new files. After a promotion, no node would remove those marks.
    if (node.role == Role::fenced && path_exists(layout.db) && added != Patterns())
        return refused("a fenced group takes no new pattern; first: tanist unfence " +
                       layout.argument());
    // A stop may hand the role over. The files of a new pattern would stay behind.
    if (!patterns.empty() && engine_lives(layout.ship_lock())) {
        return refused(
            "another process serves this database already; to change its patterns, run tanist "
            "pause, stop that process, repeat this, start it, and run tanist resume");
    }
    const ShipLock lock = TANIST_TRY(ShipLock::take(layout.ship_lock()));
    if (!patterns.empty())
        TANIST_TRY(options.drop ? replace_patterns(linked_sqlite(), layout, wanted)
                                : change_patterns(linked_sqlite(), layout, wanted));
    const Status made = make_pack(linked_sqlite(), layout);
    // Otherwise a later init would drop those databases, although nobody has said --drop again.
    if (!made && options.drop && before)
        TANIST_TRY(replace_patterns(linked_sqlite(), layout, *before));
    return made;
}

void print_patterns(const Layout& layout) {
    const Result<Patterns> patterns = Patterns::read(layout);
    std::string text = patterns ? patterns->lines() : patterns.error().message;
    std::ranges::replace(text, '\n', ' ');
    print_line("  files      " + text);
}

Result<Json> verify_files(const Layout& layout, const Options& options) {
    // A large commit takes longer than the comparison waits. The comparison reports each failure.
    const bool has_engine = engine_lives(layout.ship_lock());
    if (has_engine) static_cast<void>(await_packer(linked_sqlite(), layout, options.only));
    FilesCompared files = TANIST_TRY(compare_files(linked_sqlite(), layout, options.only));
    if (const Status told = tell_daemon(layout, files); !told)
        note(NoteLevel::warning, "the status may not show this result: " + told.error().message);
    std::map<std::string, std::string> damaged, unchecked;
    for (const std::string& name : options.check ? files.names : std::vector<std::string>()) {
        // SQLite would join such a file with any WAL beside it.
        if (files.differing.contains(name)) continue;
        const Result<Integrity> found = find_damage(linked_sqlite(), layout.path_of(name));
        // A database may be deleted or renamed meanwhile. A lock proves no damage either.
        if (!found && !is_missing_or_empty(layout.path_of(name)))
            unchecked[name] = found.error().message;
        if (found && !found->damage.empty()) damaged[name] = found->damage;
        if (found && !found->unchecked.empty()) unchecked[name] = found->unchecked;
    }
    const size_t equal = files.names.size() - files.differing.size();
    std::map<std::string, std::string> locked;
    for (const std::string& name : files.locked) locked.insert(files.differing.extract(name));
    // Such a file may be only behind, or damaged, too.
    for (const auto& [name, sentence] : read_group_problems(layout)) {
        if (files.differing.contains(name) && follows_pack(layout, name))
            files.differing[name] += "; its update waits: " + sentence;
    }
    if (!has_engine && !path_exists(layout.follows())) {
        for (auto& [name, why] : files.differing)
            why += "; it may only have later commits, so start tanistd, and repeat this";
    }
    const Json json{{"compared", files.names.size() - locked.size()},
                    {"differing", files.differing},
                    {"damaged", damaged},
                    {"uncompared", locked},
                    {"unchecked", unchecked}};
    if (options.json) return json;
    print_line(std::to_string(equal) + " of " + std::to_string(files.names.size()) +
               " databases here equal the pack; run this on each node to check its files");
    for (const auto& [name, why] : files.differing) print_line("  " + name + "  DIFFERS: " + why);
    for (const auto& [name, why] : damaged) print_line("  " + name + "  integrity_check: " + why);
    for (const auto& [name, why] : locked) print_line("  " + name + "  not compared: " + why);
    for (const auto& [name, why] : unchecked) print_line("  " + name + "  not checked: " + why);
    return json;
}

Result<std::vector<std::string>> select_saved(const Options& options) {
    std::vector<std::string> paths = TANIST_TRY(list_diverged(Layout(options.target)));
    std::erase_if(paths, [&](const std::string& path) {
        return !options.only.empty() && !is_copy_of(path, options.only);
    });
    return paths;
}

bool is_list_complete(const Layout& layout, const Json& status) {
    const Epoch last = parse_position(text(status, "position")).value_or(Position()).epoch;
    const Result<Epoch> led = read_led(layout);
    const bool ends_in_own_epoch =
        text(status, "role") == "replica" && (!led || *led == last) && last != Epoch(0);
    return !ends_in_own_epoch && !status.contains("superseded_by");
}

// Why this node may save more; "": its list is complete.
Result<std::string> why_list_may_grow(const Options& options) {
    const Layout layout(options.target);
    const Json status = status_document(layout);
    const std::string see = "; see: tanist status " + layout.argument();
    const bool is_replica = text(status, "role") == "replica";
    const bool may_be_former = !is_replica && text(status, "role") != "witness" &&
                               !flag(at(status, "engine"), "alive") &&
                               at(status, "members").size() > 1;
    if (!is_list_complete(layout, status)) {
        if (const Result<Epoch> led = read_led(layout); !led)
            return "Not known: " + led.error().message;
        return "Not known yet: this former primary has not compared its commits with the new one" +
               see;
    }
    const Epoch last = parse_position(text(status, "position")).value_or(Position()).epoch;
    const bool follows = !at(status, "lag").is_null() && last.value >= number(status, "epoch");
    if (may_be_former || (is_replica && flag(status, "position_unknown")))
        return "Not known yet: no daemon runs, so this node would not know of a later primary" +
               see;
    if (is_replica && last != Epoch(0) && !follows)
        return "Not known yet: this replica does not follow, so its primary may lack commits" + see;
    const NameSet doubted = TANIST_TRY(read_names(layout.doubted()));
    for (const std::string& name : doubted) {
        if (path_exists(layout.path_of(name)) && (options.only.empty() || name == options.only))
            return "Not known yet: " + name + " waits to be compared or saved" + see;
    }
    return std::string();
}

Exit print_saved(const Options& options, const Json& list, const std::string& shown) {
    const std::string doubt = TANIST_TRY(why_list_may_grow(options));
    const Json json{{"database", Layout(options.target).named()},
                    {"diverged", list},
                    {"complete", doubt.empty()}};
    if (doubt.empty()) return print_done(json, shown, options.json);
    return print_done(json, list.empty() ? doubt : shown + "\n" + doubt, options.json);
}

Result<Json> read_saved_databases(const Options& options) {
    const Layout layout(options.target);
    const std::vector<std::string> paths = TANIST_TRY(select_saved(options));
    const Result<Patterns> patterns = Patterns::read(layout);
    std::multimap<std::string, std::string> directories;  // as in the name of a copy
    for (const std::string& directory : patterns ? patterns->directories() : NameSet())
        directories.emplace(flat_name(directory), directory);
    Json list = Json::array();
    for (const std::string& path : paths) {
        const std::string file = base_name(path);
        const std::string flat = file.substr(file.find('-') + 1);
        // A directory may have a % of its own, which only the group's patterns can tell.
        std::string name = name_of_copy(path);
        for (size_t length = 0; length < flat.size(); ++length) {
            for (auto [one, end] = directories.equal_range(flat.substr(0, length)); one != end;
                 ++one) {
                const std::string inside = one->second + flat.substr(length);
                if (is_copy_of(path, inside)) name = inside;
            }
        }
        const int64_t saved_ns = std::atoll(file.c_str());
        const Result<FileStat> saved = stat_path(path);
        const bool deleted = saved && saved->bytes == 0;
        list.push_back(
            {{"name", name}, {"saved_unix_ns", saved_ns}, {"path", path}, {"deleted", deleted}});
    }
    return list;
}

Exit list_saved_databases(const Options& options) {
    const Json list = TANIST_TRY(read_saved_databases(options));
    std::vector<std::vector<std::string>> rows = {{"DATABASE", "SAVED", "AS"}};
    for (const Json& one : list) {
        rows.push_back({one["name"], to_string(utc_time_of(one["saved_unix_ns"])),
                        flag(one, "deleted") ? "was deleted; the failover may have brought it back"
                                             : text(one, "path")});
    }
    const std::string none = options.only.empty() ? "No database of this node was saved."
                                                  : options.only + " was not saved on this node.";
    return print_saved(options, list, list.empty() ? none : table(rows));
}

Status refuse_stale_pack(const Layout& layout, const std::string& only) {
    const ActingAsOwner owner(layout.db);
    const auto late = TANIST_TRY(await_packer(linked_sqlite(), layout, only));
    if (late.empty()) return ok_status();
    return refused("the pack is behind " + say_databases(late));
}

Result<CopyFindings> unpack_copy(GroupCopy copy,
                                 const std::function<Status(const std::string&)>& write_pack) {
    while (copy.out.size() > 1 && copy.out.ends_with('/')) copy.out.pop_back();
    TANIST_TRY(refuse_taken_name(copy.out));
    CopyFindings found;
    const auto fill = [&](const std::string& directory) -> Status {
        TANIST_TRY(write_pack(directory + Layout::kPack));
        const ActingAsOwner owner(directory_of(directory));
        found = TANIST_TRY(extract_copy(copy, directory));
        return ok_status();
    };
    TANIST_TRY(with_unfinished_directory(copy.out, fill));
    return found;
}

Exit run_move(const Options& options) {
    if (const auto owner = owner_of(options.to); started_by() == 0 && !owner) return owner.error();
    const Layout old(options.target);
    Layout next(options.to);
    const std::optional<GroupFile> from = find_group(old);
    if (next.is_group()) {
        const Layout with_folder(next.path_of(from ? from->name : ""));
        next = Layout(next.path_of(base_name(old.db)));
        if (from && !find_group(next) && find_group(with_folder)) next = with_folder;
    }
    const std::optional<GroupFile> to = find_group(next);
    // Another user's group may be hidden from this one.
    const auto own = owner_of(from ? from->group.directory : old.db);
    const auto other = owner_of(to ? to->group.directory : options.to);
    if (from && own && other && *own != *other) {
        return refused(options.to + " belongs to user " + std::to_string(*other) +
                       ", and the old group to user " + std::to_string(*own) +
                       "; a move needs one owner, so end the database's programs, and copy it with "
                       "tanist backup");
    }
    // Root has become the owner of the file.
    if (from && own && has_left_root() && *own != acting_user()) {
        return refused(old.db + " belongs to user " + std::to_string(acting_user()) +
                       ", and its group to user " + std::to_string(*own) +
                       "; a move needs one owner, so end the database's programs, and run: chown " +
                       std::to_string(*own) + " " + old.db);
    }
    if (!from || !to) {
        return invalid((from ? next.db : old.db) +
                       " matches the patterns of no group; see: tanist init --help");
    }
    if (!options.force) TANIST_TRY(refuse_plain_archive(from->group, to->group));
    static std::atomic<bool> cancelled{false};
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
        if (std::signal(number, [](int) { cancelled = true; }) == SIG_IGN)
            std::signal(number, SIG_IGN);  // as under nohup(1)
    }
    const Moved moved = TANIST_TRY(move_database(linked_sqlite(), *from, *to, cancelled));
    const double seconds = std::chrono::duration<double>(moved.pause).count();
    std::string said =
        old.db + " is " + next.db + " now; writes paused for " + say_seconds(seconds);
    if (moved.ack != moved.ack_before)
        said += "\n  Its commits follow ack=" + moved.ack + " now, not " + moved.ack_before + ".";
    if (!moved.warning.empty()) said += "\nwarning: " + moved.warning;
    return print_done({{"database", next.db},
                       {"from", old.db},
                       {"pause_seconds", seconds},
                       {"ack_before", moved.ack_before},
                       {"ack", moved.ack},
                       {"warning", moved.warning}},
                      said, options.json);
}

}  // namespace tanist
