#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cstdlib>
#include <optional>
#include <set>

#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

// Thousands of directories may each have a database of one base name.
using IdsByName = std::map<std::string, std::set<FileId>>;

// A stock connection opens the WAL shortly before it maps the wal-index.
constexpr Nanos kOpeningTakes = 100ms;
constexpr Nanos kCloseTakes = 10s;  // a stop waits meanwhile

// The file may be on another program's dead file server, so this asks only the kernel's cache.
std::optional<FileId> id_of(const std::string& path) {
    struct statx cached {};
    if (::statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &cached) == 0)
        return FileId{makedev(cached.stx_dev_major, cached.stx_dev_minor), cached.stx_ino};
    // A sandbox may deny statx.
    const Result<FileStat> found = stat_path(path);
    return found ? std::optional(found->id()) : std::nullopt;
}

std::vector<std::string> or_none(Result<std::vector<std::string>> found) {
    return found ? std::move(*found) : std::vector<std::string>();
}

bool is_open_for_writing(const std::string& process, const std::string& descriptor) {
    constexpr std::string_view kFlags = "flags:";
    for (const std::string& line : or_none(read_lines(process + "/fdinfo/" + descriptor))) {
        if (line.starts_with(kFlags))
            return (std::strtoul(&line[kFlags.size()], nullptr, 8) & O_ACCMODE) != O_RDONLY;
    }
    return false;
}

// The databases to check, by the files that another process may have open.
struct Databases {
    std::map<FileId, std::string> by_wal;
    std::map<FileId, std::string> by_file;  // empty: other names are not looked for
    std::set<std::string> wal_names;
};

// The database whose own WAL the descriptor is, or "". Compares the name first: that is cheaper
// than stat(), which can also hang if a file server is dead.
std::string owner_of_wal(const Databases& dbs, const std::string& descriptor,
                         const std::string& target) {
    if (!dbs.wal_names.contains(base_name(target))) return "";
    const auto found = dbs.by_wal.find(id_of(descriptor).value_or(FileId{}));
    // The WAL of another database may have got that inode since the scan began.
    const bool is_own =
        found != dbs.by_wal.end() && base_name(target) == base_name(found->second) + "-wal";
    return is_own ? found->second : "";
}

// The database that the process reaches as `its_db`, by another name or directory, or "".
std::string reached_by_other_name(const Databases& dbs, const std::string& process,
                                  const std::string& its_db) {
    if (dbs.by_file.empty()) return "";
    const std::string there = process + "/root" + its_db;
    const auto found = dbs.by_file.find(id_of(there).value_or(FileId{}));
    if (found == dbs.by_file.end()) return "";
    const std::string& db = found->second;
    const bool is_same_name =
        base_name(its_db) == base_name(db) && id_of(directory_of(there)) == id_of(directory_of(db));
    return is_same_name ? "" : db;
}

// Removes the databases whose wal-index the process maps. A forked child inherits the mapping.
void drop_mapped(const std::string& process, std::set<std::string>& dbs) {
    const auto maps = read_lines(process + "/maps");
    if (!maps) return dbs.clear();  // the process has ended or cannot be inspected
    std::set<std::string> mapped;
    for (const std::string& line : *maps) {
        if (line.ends_with("-shm")) mapped.insert(base_name(line));
    }
    std::erase_if(dbs,
                  [&](const std::string& db) { return mapped.contains(base_name(db) + "-shm"); });
}

// The databases that the process writes without their wal-index.
std::set<std::string> written_by(const std::string& process, const Databases& dbs) {
    std::set<std::string> same_wal;
    std::set<std::string> other_wal;
    std::map<std::string, std::string> links;  // by database
    for (const std::string& descriptor : or_none(list_directory(process + "/fd"))) {
        const std::string link = process + "/fd/" + descriptor;
        const std::string target = link_target(link);
        if (!target.ends_with("-wal")) continue;
        std::string db = owner_of_wal(dbs, link, target);
        const bool is_same = !db.empty();
        if (!is_same) db = reached_by_other_name(dbs, process, target.substr(0, target.rfind('-')));
        if (db.empty() || !is_open_for_writing(process, descriptor)) continue;
        (is_same ? same_wal : other_wal).insert(db);
        if (is_same) links[db] = link;
    }
    if (!same_wal.empty()) drop_mapped(process, same_wal);
    // A connection that has closed meanwhile has no mapping either.
    std::erase_if(same_wal, [&](const std::string& db) {
        return owner_of_wal(dbs, links[db], link_target(links[db])) != db;
    });
    same_wal.merge(other_wal);
    return same_wal;
}

std::string name_of_process(const std::string& process) {
    const std::vector<std::string> name = or_none(read_lines(process + "/comm"));
    return "process " + base_name(process) + " (" + (name.empty() ? "" : name.front()) + ")";
}

ForeignWriters scan_processes(const std::vector<std::string>& paths, bool other_names) {
    Databases dbs;
    for (const std::string& db : paths) {
        if (const auto file = other_names ? id_of(db) : std::nullopt) dbs.by_file[*file] = db;
        if (const auto wal = id_of(db + "-wal")) dbs.by_wal[*wal] = db;
        dbs.wal_names.insert(base_name(db) + "-wal");
    }
    ForeignWriters found;
    if (dbs.by_wal.empty() && dbs.by_file.empty()) return found;
    const std::string self = "/proc/" + std::to_string(::getpid());
    for (const std::string& process : process_directories()) {
        if (process == self) continue;
        for (const std::string& db : written_by(process, dbs)) {
            std::string& writers = found[db];
            writers += (writers.empty() ? "" : ", ") + name_of_process(process);
        }
    }
    return found;
}

// Field 22 of /proc/PID/stat has the ticks of the boot clock. Field 2 may contain any character.
Instant start_of_process(const std::string& process) {
    const std::vector<std::string> lines = or_none(read_lines(process + "/stat"));
    const std::string line = lines.empty() ? "" : lines.back();
    size_t at = line.rfind(')');
    for (int field = 2; field < 22 && at != line.npos; ++field) at = line.find(' ', at + 1);
    if (at == line.npos) return {};
    return Instant{(std::atoll(&line[at]) + 1) * (Nanos(1s).count() / ::sysconf(_SC_CLK_TCK))};
}

// A connection opens the WAL at its first read. Names are compared first, as in owner_of_wal().
Result<bool> is_wal_user(const std::string& process, const std::string& control,
                         const PathsByName& paths, IdsByName& ids_by_name) {
    const Result<std::vector<std::string>> descriptors = list_directory(process + "/fd");
    if (!descriptors && may_be_transient(descriptors.error())) return descriptors.error();
    if (!descriptors) return false;  // the process has ended or cannot be inspected
    const auto is_file = [&](const std::string& descriptor, const std::string& path) {
        const std::optional<FileId> id = id_of(path);
        return id && id == id_of(process + "/fd/" + descriptor);
    };
    std::multimap<std::string, std::string> by_target;
    for (const std::string& descriptor : *descriptors) {
        std::string target = link_target(process + "/fd/" + descriptor);
        if (base_name(target) == base_name(control) && is_file(descriptor, control)) return false;
        by_target.emplace(std::move(target), descriptor);
    }
    for (const auto& [target, descriptor] : by_target) {
        if (!by_target.contains(target + "-wal")) continue;
        const auto [ids, is_new] = ids_by_name.try_emplace(base_name(target));
        for (const std::string& db : is_new ? paths(ids->first) : std::vector<std::string>()) {
            if (const std::optional<FileId> id = id_of(db)) ids->second.insert(*id);
        }
        if (ids->second.empty()) continue;
        const std::optional<FileId> id = id_of(process + "/fd/" + descriptor);
        if (id && ids->second.contains(*id) && is_open_for_writing(process, descriptor))
            return true;
    }
    return false;
}

}  // namespace

Result<std::vector<WalUser>> find_wal_users(const std::string& control, const PathsByName& paths) {
    const std::vector<std::string> processes = process_directories();
    if (processes.empty()) return Error{Errc::io, "cannot list /proc"};
    const std::string self = "/proc/" + std::to_string(::getpid());
    std::vector<WalUser> users;
    IdsByName ids_by_name;
    for (const std::string& process : processes) {
        if (process != self && TANIST_TRY(is_wal_user(process, control, paths, ids_by_name)))
            users.push_back({name_of_process(process), start_of_process(process)});
    }
    return users;
}

ForeignWriters find_foreign_writers_of(const std::vector<std::string>& dbs, bool other_names) {
    std::vector<std::string> suspects;
    for (const auto& [db, writers] : scan_processes(dbs, other_names)) suspects.push_back(db);
    if (suspects.empty()) return {};
    pause_for(kOpeningTakes);
    return scan_processes(suspects, other_names);
}

std::string find_foreign_writers(const std::string& db, bool other_names) {
    return find_foreign_writers_of({db}, other_names)[db];
}

UsersOfRemovedWals UsersOfRemovedWals::find() {
    constexpr std::string_view kRemoved = "-wal (deleted)";
    UsersOfRemovedWals users;
    const std::string self = "/proc/" + std::to_string(::getpid());
    for (const std::string& process : process_directories()) {
        if (process == self) continue;
        std::map<std::string, std::string> links;  // by their targets
        for (const std::string& descriptor : or_none(list_directory(process + "/fd"))) {
            const std::string link = process + "/fd/" + descriptor;
            links[link_target(link)] = link;
        }
        for (const auto& [target, link] : links) {
            if (!target.ends_with(kRemoved)) continue;
            const auto db = links.find(target.substr(0, target.size() - kRemoved.size()));
            if (const auto id = db != links.end() ? id_of(db->second) : std::nullopt)
                users.by_database_[*id] = name_of_process(process);
        }
    }
    return users;
}

Status UsersOfRemovedWals::refuse(const std::string& db) const {
    const auto user = by_database_.find(id_of(db).value_or(FileId{}));
    if (user == by_database_.end()) return ok_status();
    return Error{Errc::busy, user->second + " has " + db +
                                 " open, and its -wal is gone; let all programs close it"};
}

std::string describe_foreign_writers(const std::string& db, const std::string& writers) {
    return writers + " writes " + db +
           " without SQLite's shared memory, so its commits cannot be captured; let all programs "
           "use "
           "the same path and SQLite's own locks: no hard link, file mount, FUSE or EXCLUSIVE mode";
}

bool is_other_file(const std::string& path, uint64_t inode) {
    const uint64_t named = inode_at(path);
    return inode != 0 && inode != kNoInode && named != kNoInode && named != inode;
}

// A reader makes an empty WAL, too.
Status refuse_later_wal(const std::string& db, KnownWal ours) {
    const bool has_index = is_other_file(db + "-shm", ours.index);
    const bool has_wal = is_other_file(db + "-wal", ours.wal) && !is_missing_or_empty(db + "-wal");
    if (!has_index && !has_wal) return ok_status();
    return removed_under_program(has_index ? "-shm" : "-wal");
}

Error removed_under_program(const std::string& suffix) {
    return refused("the " + suffix +
                   " was removed under a program, so later programs are not replicated; "
                   "end all programs that have the database open");
}

Status refuse_foreign_writers(const std::string& db, bool other_names) {
    const std::string writers = find_foreign_writers(db, other_names);
    if (writers.empty()) return ok_status();
    return refused(describe_foreign_writers(db, writers));
}

Status refuse_foreign_writers_at_start(const Layout& layout) {
    const auto closes = [&] {
        Result<File> file = File::open(layout.close_lock(), File::Mode::read);
        const Result<bool> is_free = file ? file->try_lock(true) : file.error();
        return is_free && !*is_free;
    };
    for (const Instant give_up = boot_now() + kCloseTakes; boot_now() < give_up;) {
        const bool was_closing = closes();
        const Status none = refuse_foreign_writers(layout.db);
        if (none || (!was_closing && !closes())) return none;
    }
    return Error{Errc::busy, "a program's last close is still writing the WAL of " + layout.db +
                                 " back; try again"};
}

}  // namespace tanist
