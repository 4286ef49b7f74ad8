#include "replicator/group/whole_group.h"

#include <algorithm>
#include <filesystem>

#include "replicator/base/text/printable.h"
#include "replicator/base/text/utc_time.h"
#include "replicator/config/node_file.h"
#include "replicator/config/state/moves.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/pack_job.h"
#include "replicator/os/clock.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr int kFilePolls = 20;
constexpr Nanos kBetweenPolls = 5ms;
constexpr Nanos kCommitEvery = 100ms;

bool may_pass_soon(const Error& error) {
    return error.code == Errc::busy || error.code == Errc::refused;
}

Result<Patterns> patterns_in(const SqliteApi& api, const std::string& pack) {
    const auto opened = Pack::open_to_read(api, pack);
    return opened ? (*opened)->patterns() : opened.error();
}

// If the pack is lost, the replicas still have its databases.
Result<std::vector<std::string>> replicated_names(const SqliteApi& api, const Layout& layout) {
    if (path_exists(layout.db)) return TANIST_TRY(Pack::open_to_read(api, layout.db))->names();
    const Ledger ledger(layout);
    TANIST_TRY(ledger.loaded());
    std::vector<std::string> names;
    for (const auto& [name, known] : ledger.files()) names.push_back(name);
    return names;
}

// `unfinished`: see PackJob::reuse(). The pack never shrinks, so each try must take the same room.
Result<KnownFile> pack_file(Pack& pack, FileView& view, const std::string& name,
                            PackedFile& unfinished, Instant& committed) {
    TANIST_TRY(view.refresh_steadily());
    const Result<bool> marked = view.is_marked();
    PackJob job = TANIST_TRY(marked ? PackJob::begin(pack, view, name, {}, {}) : marked.error());
    job.spare_no_room();
    job.reuse(unfinished);
    for (RoomRefusal refusal;;) {
        if (boot_now() - committed >= kCommitEvery) {
            TANIST_TRY(pack.commit());
            TANIST_TRY(pack.begin_write());
            committed = boot_now();
        }
        const Result<bool> done = job.step(pack, view, refusal);
        unfinished = job.file();
        if (TANIST_TRY(done))
            return KnownFile{job.file().tag, view.place(), *marked, job.file().life,
                             job.file().change};
    }
}

Status fill_pack(const SqliteApi& api, const Layout& layout, Pack& pack) {
    const Result<Patterns> patterns = Patterns::read(layout);
    const Result<std::vector<std::string>> names = list_files(layout);
    if (!patterns || !names) return patterns ? names.error() : patterns.error();
    Ledger ledger(layout);
    TANIST_TRY(ledger.loaded());
    TANIST_TRY(pack.begin_write());
    TANIST_TRY(pack.set_patterns(*patterns));
    NameSet missing;
    for (const auto& [name, known] : ledger.files()) {
        if (patterns->match(name)) missing.insert(name);
    }
    Instant committed = boot_now();
    for (const std::string& name : *names) {
        if (!check_name(name) || !ledger.refuse_if_served(name)) continue;
        FileView view(api, layout.path_of(name));
        PackedFile unfinished;
        // The packer goes on trying, and reports the file.
        for (int polls = 0; polls < kFilePolls; ++polls, pause_for(kBetweenPolls)) {
            const Result<KnownFile> known = pack_file(pack, view, name, unfinished, committed);
            if (pack.failed() || (!known && known.error().code == Errc::no_space))
                return known.error();
            if (known) ledger.set(name, *known);
            if (known) missing.erase(name);
            if (known || !may_pass_soon(known.error())) break;
        }
    }
    if (!missing.empty()) {
        return refused(
            "the replicas would delete each database that is missing or cannot be read: " +
            say_names(missing) +
            "; promote a replica, fetch those with `tanist backup`, or give all up by removing " +
            layout.ledger());
    }
    ledger.save();
    if (TANIST_TRY(read_names(layout.directories())).empty()) {
        const NameSet directories = TANIST_TRY(identify_directories(layout, *patterns));
        TANIST_TRY(write_names(layout.directories(), directories));
    }
    return pack.commit();
}

Status write_pack(const SqliteApi& api, const Layout& layout, const std::string& path) {
    TANIST_TRY(Pack::create(api, path));
    auto pack = TANIST_TRY(Pack::open(api, path));
    TANIST_TRY(fill_pack(api, layout, *pack));
    pack.reset();
    if (!path_exists(path + "-wal")) return ok_status();
    return Error{Errc::no_space, path + " could not be completed; make room on its disk"};
}

Status remove_unfinished_pack(const std::string& path) {
    TANIST_TRY(remove_path(path));
    return remove_wal_of(path);
}

// Extracting a database would delete the WAL of its name.
Status refuse_wals(const Layout& layout) {
    const std::vector<std::string> wals = TANIST_TRY(list_files(layout, "-wal"));
    if (wals.empty()) return ok_status();
    return refused(layout.path_of(wals.front()) +
                   " may have later commits; put its database back, or move it away");
}

// The WAL may still have a mark.
bool has_writable_header(const std::string& path) {
    DatabaseHeader header;
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    return file && file->read_exactly_at(0, header) &&
           std::equal(kDatabaseMagic.begin(), kDatabaseMagic.end(), header.begin()) &&
           header[kWriteVersionAt] <= 2;  // SQLite writes no higher version
}

Status extract_named(Pack& pack, const std::string& name, const Extraction& how) {
    const auto packed = TANIST_TRY(pack.find(name));
    if (packed) return extract(pack, *packed, how);
    const std::string absent = "the group has no database " + name + " at that position; ";
    const std::vector<std::string> names = TANIST_TRY(pack.names());
    for (const std::string& other : names) {
        if (base_name(other) == base_name(name)) return invalid(absent + "it has " + other);
    }
    return invalid(absent + "if it was deleted or renamed, choose an earlier position");
}

Status extract_missing(const SqliteApi& api, const std::string& pack, const Layout& layout) {
    const auto opened = TANIST_TRY(Pack::open_to_read(api, pack));
    const std::vector<std::string> names = TANIST_TRY(opened->names());
    for (const std::string& name : names) {
        TANIST_TRY(check_name(name));
        TANIST_TRY(make_parents(layout.root(), name));
        if (TANIST_TRY(is_there(layout.path_of(name)))) continue;
        TANIST_TRY(extract_named(*opened, name, {layout.path_of(name)}));
    }
    return ok_status();
}

}  // namespace

Result<std::vector<std::string>> list_files(const Layout& layout, std::string_view suffix,
                                            const Patterns& more, const std::string& beside) {
    const Patterns own = TANIST_TRY(Patterns::read(layout));
    const Patterns patterns = TANIST_TRY(own.with(more));
    std::vector<std::string> names;
    for (const std::string& directory : patterns.directories()) {
        if (!beside.empty() && directory != directory_part(beside)) continue;
        TANIST_TRY(check_group_directory(real_path(layout.path_of(directory))));
        if (!path_exists(layout.path_of(directory))) continue;  // the packer reports it
        const auto files = TANIST_TRY(list_without_directories(layout.path_of(directory)));
        for (const std::string& file : files) {
            const std::string stem = file.substr(0, file.size() - suffix.size());
            if (file.ends_with(suffix) && patterns.match(directory + stem))
                names.push_back(directory + file);
        }
    }
    return names;
}

Status make_pack(const SqliteApi& api, const Layout& layout) {
    // The note of a clean stop describes the former pack. With it, a start would refuse a new pack.
    if (path_exists(layout.db)) {
        if (TANIST_TRY(is_there(layout.restoring()))) TANIST_TRY(remove_path(layout.clean_stop()));
        TANIST_TRY(remove_path(layout.restoring()));
        return check_pack(api, layout.db);
    }
    if (path_exists(layout.restoring())) {
        return refused("a restore of " + layout.root() +
                       " was interrupted, so databases may be missing; start tanistd again with "
                       "restore_if_missing, or move " +
                       layout.directory + " away, and keep it: it may have the key of the archive");
    }
    const Result<NodeFile> node = read_node_file(layout.node());
    if (node && node->role != Role::replica && TANIST_TRY(is_there(layout.follows()))) {
        return refused(
            "a promotion has not ended, so each database may lack commits that only the pack had; "
            "put the pack back, promote another node, or give those commits up by removing " +
            layout.follows());
    }
    if (const NameSet behind = TANIST_TRY(read_behind(layout)); !behind.empty()) {
        return refused(say_names(behind) +
                       " may lack commits that only the pack had; put the pack back, promote "
                       "another node, or give those commits up by removing " +
                       layout.behind());
    }
    const std::string unfinished = layout.db + "-new";
    TANIST_TRY(remove_unfinished_pack(unfinished));
    if (Status written = write_pack(api, layout, unfinished); !written) {
        static_cast<void>(remove_unfinished_pack(unfinished));  // it may have filled the disk
        return written;
    }
    TANIST_TRY(remove_wal_of(layout.db));
    TANIST_TRY(remove_path(layout.clean_stop()));
    TANIST_TRY(rename_to_new(unfinished, layout.db));
    return sync_directory(layout.root());
}

Status check_pack(const SqliteApi& api, const std::string& path) {
    if (!path_exists(path))
        return invalid(path + " is missing; make it anew: tanist init " +
                       shell_word(directory_of(path)));
    TANIST_TRY(check_group_directory(directory_of(path)));
    const Result<FileStat> found = stat_path(path);
    if (real_path(path) != path ||
        (found && (!is_trusted_user(found->owner) || (found->mode & 077) != 0)))
        TANIST_TRY(make_private(path));
    const auto opened = Pack::open_to_read(api, path);
    if (opened) return ok_status();
    const bool is_empty = is_missing_or_empty(path);
    if (!is_empty && !is_damage(opened.error())) return opened.error();
    return Error{opened.error().code,
                 (is_empty ? path + " is empty" : opened.error().message) +
                     "; let a replica take over, or move that file away and run tanist init"};
}

Result<bool> has_pack(const SqliteApi& api, const std::string& path) {
    const Status usable = check_pack(api, path);
    if (usable) return true;
    const bool is_lost = is_damage(usable.error()) || usable.error().code == Errc::version ||
                         is_missing_or_empty(path);
    return is_lost ? Result<bool>(false) : usable.error();
}

// A cut or older file would delete databases from the replicas. So a pattern leaves the pack only
// if an operator has dropped it.
Result<Patterns> patterns_of_primary(const SqliteApi& api, const Layout& layout) {
    const Result<Patterns> own = Patterns::read(layout);
    const bool has_own = path_exists(layout.patterns()) && !path_exists(layout.follows()) &&
                         (own || own.error().code != Errc::corrupt);
    if (has_own && (!own || !path_exists(layout.db))) return own;
    const Result<Patterns> packed = patterns_in(api, layout.db);
    if (!packed)
        return has_own && is_damage(packed.error()) ? own : packed;  // the packer reports it
    Patterns all = *packed;
    if (has_own) {
        const Patterns kept = all.without(TANIST_TRY(read_names(layout.dropped())));
        all = TANIST_TRY(own->with(kept));
        if (all == *own) return all;
        note(NoteLevel::warning, "the patterns are completed from the pack",
             {{"file", layout.patterns()}});
    }
    TANIST_TRY(all.write(layout));
    return all;
}

Result<Patterns> keep_packed_patterns(const SqliteApi& api, const Layout& layout) {
    const Patterns own = TANIST_TRY(patterns_of_primary(api, layout));
    const Patterns packed = TANIST_TRY(patterns_in(api, layout.db));
    if (own != packed) TANIST_TRY(replace_patterns(api, layout, packed));
    return own.without(packed.as_set());
}

Status replace_patterns(const SqliteApi& api, const Layout& layout, const Patterns& patterns) {
    const Patterns packed =
        path_exists(layout.db) ? TANIST_TRY(patterns_in(api, layout.db)) : Patterns();
    TANIST_TRY(write_names(layout.dropped(), packed.without(patterns.as_set()).as_set()));
    return patterns.write(layout);
}

Status check_directories_of(const Layout& layout, const Patterns& patterns) {
    for (const std::string& directory : patterns.directories()) {
        TANIST_TRY(refuse_inner_group(layout.root(), directory));
        for (size_t end = 0; (end = directory.find('/', end + 1)) != std::string::npos;) {
            const std::string path = layout.path_of(directory.substr(0, end));
            if (std::error_code absent; std::filesystem::is_regular_file(path, absent))
                return invalid(
                    path +
                    " is a file, but a pattern takes it for a directory; correct that pattern");
        }
    }
    return ok_status();
}

Status change_patterns(const SqliteApi& api, const Layout& layout, const Patterns& patterns) {
    const Result<Patterns> before = Patterns::read(layout);
    if (before && *before == patterns) return patterns.write(layout);
    const std::vector<std::string> names = TANIST_TRY(replicated_names(api, layout));
    for (const std::string& name : names) {
        if (patterns.match(name) || (before && !before->match(name))) continue;
        return refused("the new patterns leave out " + layout.path_of(name) +
                       ", so the replicas would delete it; add its pattern, or "
                       "give the new ones to: tanist init --drop --pattern");
    }
    return replace_patterns(api, layout, patterns);
}

Status add_patterns(const SqliteApi& api, const Layout& layout, const Patterns& configured) {
    if (!path_exists(layout.db) && !path_exists(layout.patterns())) {
        TANIST_TRY(check_directories_of(layout, configured));
        return configured.write(layout);
    }
    const Result<Patterns> present = patterns_of_primary(api, layout);
    if (!present) return ok_status();  // the engine meets the same error, and reports it
    // A stored pattern stays after the configuration is corrected, so this check comes first.
    TANIST_TRY(check_directories_of(layout, configured.without(present->as_set())));
    // If the list is full, the present databases must go on. The packer reports the other patterns.
    const Result<Patterns> all = present->with(configured);
    return (all ? *all : *present).write(layout);
}

Result<uint64_t> packed_bytes(const SqliteApi& api, const Layout& layout, const std::string& name) {
    const auto pack = Pack::open_to_read(api, layout.db);
    const auto packed = TANIST_TRY(pack ? (*pack)->find(name) : pack.error());
    if (!packed) return Error{Errc::not_found, "the group has no such database, or not yet"};
    if (packed->pages != 0) {
        Bytes page(packed->page_bytes);
        TANIST_TRY((*pack)->read(*packed, 1, page));
        if (page[kWriteVersionAt] == kWriteVersionMoved) {
            TANIST_TRY(refuse_open_move(layout, name));
            // Another database may have taken the name. A stat() keeps this process's locks.
            const Result<FileStamp> file = stamp_of(layout.path_of(name));
            const bool is_that_file =
                file &&
                (file->identity() == packed->identity ||
                 file->identity() == Ledger(layout).get(name).place.stamp.identity()) &&
                !path_exists(layout.follows()) && engine_lives(layout.ship_lock());
            return refused(is_that_file ? "it was moved to another group; remove this empty file"
                                        : "by this node's pack, it was moved to another group; see "
                                          "the status of the running primary");
        }
    }
    return uint64_t{packed->pages} * packed->page_bytes;
}

Status refuse_databases(const Layout& layout, const std::optional<Patterns>& configured) {
    if (configured) TANIST_TRY(check_directories_of(layout, *configured));
    auto names = TANIST_TRY(list_files(layout, "", configured.value_or(Patterns())));
    // A reader that comes too early leaves an empty file.
    std::erase_if(
        names, [&](const std::string& name) { return is_missing_or_empty(layout.path_of(name)); });
    if (names.empty()) return ok_status();
    if (const Result<NodeFile> node = read_node_file(layout.node());
        node && node->role == Role::primary) {
        return refused(layout.root() + " holds " + names.front() +
                       "; to restore the group, move its databases away and start again; to go on "
                       "with only these files, run tanist init");
    }
    return refused(layout.root() + " holds " + names.front() +
                   "; choose an empty directory, make it a primary with tanist "
                   "init, or a replica with --replace");
}

Status refuse_unmarked_databases(const SqliteApi& api, const Layout& layout,
                                 const std::optional<Patterns>& configured) {
    const Result<Patterns> packed = patterns_in(api, layout.db);
    Patterns patterns = packed ? *packed : configured.value_or(Patterns());
    if (configured) patterns = TANIST_TRY(patterns.with(*configured));
    const std::vector<std::string> names = TANIST_TRY(list_files(layout, "", patterns));
    for (const std::string& name : names) {
        const std::string path = layout.path_of(name);
        if (!patterns.match(name) || !refuse_own_node(path) || !has_writable_header(path) ||
            TANIST_TRY(is_marked_file(api, path)))
            continue;
        return refused(path +
                       " is no file of a replica, and may be in use; --replace sets it aside, and "
                       "tanist init makes this directory a primary");
    }
    return ok_status();
}

Status refuse_pack_with_missing_file(const SqliteApi& api, const Layout& layout) {
    if (is_missing_or_empty(layout.db)) return ok_status();
    const std::vector<std::string> names = TANIST_TRY(replicated_names(api, layout));
    for (const std::string& name : names) {
        if (!is_missing_or_empty(layout.path_of(name))) continue;
        return refused(layout.db + " is left from a primary, and " + name +
                       " is missing; to get the pack's state, run `tanist backup " +
                       layout.argument() +
                       " NEW`; for a restore, move the pack and all databases away");
    }
    return ok_status();
}

Status write_patterns_of_copy(const Patterns& patterns, const std::string& directory) {
    return write_new_file(directory + Patterns::kOfCopy, true,
                          [&](File& file) { return file.write_at(0, view_of(patterns.lines())); });
}

// A copy of a running node may have a torn pack. So if the two differ, the operator chooses.
Status check_files_of_former_replica(const SqliteApi& api, const Layout& layout) {
    if (!path_exists(layout.db)) return ok_status();
    const bool has_followed = path_exists(layout.follows()) || path_exists(layout.behind()) ||
                              TANIST_TRY(is_marked_file(api, layout.db));
    const std::string give_up = "; to use the files as they are, remove " + layout.db;
    Result<std::vector<std::string>> names = replicated_names(api, layout);
    if (!names) return has_followed ? refused(names.error().message + give_up) : ok_status();
    if (!has_followed) {
        // Without the node's directory, only its mark tells that a promotion has left a file
        // behind.
        std::erase_if(*names, [&](const std::string& name) {
            const Result<bool> marked = is_marked_file(api, layout.path_of(name));
            return marked && !*marked;
        });
        if (names->empty()) return ok_status();
    }
    // The pack may have the only copy of the patterns.
    const Patterns patterns = TANIST_TRY(patterns_in(api, layout.db));
    TANIST_TRY(write_patterns_of_copy(patterns, layout.root()));
    const auto exists = [&](const std::string& name) {
        return !is_missing_or_empty(layout.path_of(name));
    };
    if (std::ranges::none_of(*names, exists)) {
        TANIST_TRY(refuse_wals(layout));
        TANIST_TRY(extract_all(api, layout.db, layout.root(), ""));
        return ok_status();
    }
    const FilesCompared files = TANIST_TRY(compare_files(api, layout, ""));
    for (const std::string& name : *names) {
        if (!files.differing.contains(name)) continue;
        if (files.locked.contains(name))
            return refused(layout.path_of(name) +
                           " is locked, so it cannot be compared with the pack; end its program, "
                           "and repeat this");
        return refused(layout.path_of(name) +
                       " differs from the pack of this former replica, and may lack commits; to "
                       "get the pack's state, run `tanist backup " +
                       layout.argument() + " NEW`" + give_up);
    }
    return ok_status();
}

Result<std::vector<std::string>> extract_all(const SqliteApi& api, const std::string& pack,
                                             const std::string& directory,
                                             const std::string& only) {
    const auto opened = TANIST_TRY(Pack::open_to_read(api, pack));
    const auto names = only.empty() ? opened->names() : std::vector{only};
    if (!names) return names;
    for (const std::string& name : *names) {
        TANIST_TRY(check_name(name));
        TANIST_TRY(remove_empty_database(directory + "/" + name));  // a program's open leaves one
    }
    for (const std::string& name : *names) {
        const std::string path = directory + "/" + name;
        TANIST_TRY(make_parents(directory, name));
        if (path_exists(path)) return refused(path + " exists already; move it away");
        TANIST_TRY(extract_named(*opened, name, {path}));
    }
    const Patterns patterns = TANIST_TRY(opened->patterns());
    std::map<uint64_t, std::string> by_device{{TANIST_TRY(stat_path(directory)).device, directory}};
    for (const std::string& below : patterns.directories()) {
        const std::string path = directory + "/" + below;
        TANIST_TRY(make_parents(directory, below));
        by_device.emplace(TANIST_TRY(stat_path(path)).device, path);
    }
    TANIST_TRY(write_patterns_of_copy(patterns, directory));
    for (const auto& [device, path] : by_device) TANIST_TRY(sync_file_system(path));
    return names;
}

std::string describe_unpacked(const SqliteApi& api, const std::string& pack,
                              const std::string& only) {
    const auto opened = Pack::open_to_read(api, pack);
    const Result<UnpackedChanges> found = opened ? (*opened)->unpacked() : opened.error();
    if (!found)
        return "the pack does not tell whether it has all changes: " + found.error().message;
    const UnpackedChanges& list = *found;
    std::string names;
    int64_t since_ns = INT64_MAX;
    for (const auto& [name, since] : list.files) {
        if (!only.empty() && name != only && (!list.has_more || list.files.contains(only)))
            continue;
        names += (names.empty() ? "" : " ") + name;
        since_ns = std::min(since_ns, since);
    }
    if (names.empty()) return names;
    if (list.has_more) names += " and more";
    return (only.empty() ? names : only) +
           " may lack changes, which the primary had not packed since " +
           to_string(utc_time_of(since_ns));
}

Status extract_restored(const SqliteApi& api, const std::string& pack, const Layout& layout) {
    const Result<Patterns> patterns = patterns_in(api, pack);
    TANIST_TRY(patterns ? patterns->write(layout) : patterns.error());
    if (const std::string late = describe_unpacked(api, pack, ""); !late.empty())
        note(NoteLevel::warning, "the restore may be incomplete", {{"reason", late}});
    // The files of the first try may be torn or written since. The packer saves those that differ.
    if (TANIST_TRY(is_there(layout.restoring()))) {
        TANIST_TRY(replace_file(layout.follows(), {}));
        return extract_missing(api, pack, layout);
    }
    TANIST_TRY(refuse_databases(layout));
    TANIST_TRY(refuse_wals(layout));
    TANIST_TRY(replace_file(layout.restoring(), {}));
    TANIST_TRY(extract_all(api, pack, layout.root(), ""));
    return write_names(layout.directories(), TANIST_TRY(identify_directories(layout, *patterns)));
}

}  // namespace tanist
