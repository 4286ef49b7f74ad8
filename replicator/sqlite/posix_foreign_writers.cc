#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>

#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

namespace fs = std::filesystem;

// A stock connection opens the WAL shortly before it maps the wal-index.
constexpr Nanos kOpeningTakes = 100ms;

struct FileId {
    dev_t device = 0;
    ino_t inode = 0;
    auto operator<=>(const FileId&) const = default;
};

std::optional<FileId> id_of(const std::string& path) {
    struct stat got {};
    if (::stat(path.c_str(), &got) != 0) return std::nullopt;
    return FileId{got.st_dev, got.st_ino};
}

bool is_open_for_writing(const fs::path& process, const std::string& descriptor) {
    std::ifstream info(process / "fdinfo" / descriptor);
    for (std::string word; info >> word;) {
        if (word != "flags:") continue;
        info >> word;
        return (std::strtoul(word.c_str(), nullptr, 8) & O_ACCMODE) != O_RDONLY;
    }
    return false;
}

// The databases to check, by the files that another process may have open.
struct Databases {
    std::map<FileId, std::string> by_wal;
    std::map<FileId, std::string> by_file;  // empty: other names are not looked for
    std::set<fs::path> wal_names;
};

// The database whose own WAL the descriptor is, or "". Compares the name first: that is cheaper
// than stat(), which can also hang if a file server is dead.
std::string owner_of_wal(const Databases& dbs, const fs::path& descriptor, const fs::path& target) {
    if (!dbs.wal_names.contains(target.filename())) return "";
    const auto found = dbs.by_wal.find(id_of(descriptor).value_or(FileId{}));
    return found == dbs.by_wal.end() ? "" : found->second;
}

// The database that the process reaches as `its_db`, by another name or directory, or "".
std::string reached_by_other_name(const Databases& dbs, const fs::path& process,
                                  const fs::path& its_db) {
    if (dbs.by_file.empty()) return "";
    const fs::path there = process / "root" / its_db.relative_path();
    const auto found = dbs.by_file.find(id_of(there).value_or(FileId{}));
    if (found == dbs.by_file.end()) return "";
    const fs::path db = found->second;
    const bool is_same_name =
        its_db.filename() == db.filename() && id_of(there.parent_path()) == id_of(directory_of(db));
    return is_same_name ? "" : db;
}

// Removes the databases whose wal-index the process maps. A forked child inherits the mapping.
void drop_mapped(const fs::path& process, std::set<std::string>& dbs) {
    std::ifstream maps(process / "maps");
    if (!maps) return dbs.clear();  // the process has ended or cannot be inspected
    std::set<std::string> mapped;
    for (std::string line; std::getline(maps, line);) {
        if (line.ends_with("-shm")) mapped.insert(line.substr(line.rfind('/') + 1));
    }
    std::erase_if(dbs, [&](const std::string& db) {
        return mapped.contains(fs::path(db + "-shm").filename());
    });
}

// The databases that the process writes without their wal-index.
std::set<std::string> written_by(const fs::path& process, const Databases& dbs) {
    std::set<std::string> same_wal;
    std::set<std::string> other_wal;
    std::error_code error;
    for (fs::directory_iterator at(process / "fd", error), end; !error && at != end;
         at.increment(error)) {
        std::error_code gone;
        const std::string target = fs::read_symlink(at->path(), gone).string();
        if (gone || !target.ends_with("-wal")) continue;
        std::string db = owner_of_wal(dbs, at->path(), target);
        const bool is_same = !db.empty();
        if (!is_same) db = reached_by_other_name(dbs, process, target.substr(0, target.rfind('-')));
        if (!db.empty() && is_open_for_writing(process, at->path().filename().string()))
            (is_same ? same_wal : other_wal).insert(db);
    }
    if (!same_wal.empty()) drop_mapped(process, same_wal);
    same_wal.merge(other_wal);
    return same_wal;
}

std::string name_of_process(const fs::path& process) {
    std::ifstream comm(process / "comm");
    std::string name;
    std::getline(comm, name);
    return "process " + process.filename().string() + " (" + name + ")";
}

ForeignWriters scan_processes(const std::vector<std::string>& paths, bool other_names) {
    Databases dbs;
    for (const std::string& db : paths) {
        if (const auto file = other_names ? id_of(db) : std::nullopt) dbs.by_file[*file] = db;
        if (const auto wal = id_of(db + "-wal")) dbs.by_wal[*wal] = db;
        dbs.wal_names.insert(fs::path(db + "-wal").filename());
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

}  // namespace

ForeignWriters find_foreign_writers_of(const std::vector<std::string>& dbs, bool other_names) {
    if (scan_processes(dbs, other_names).empty()) return {};
    pause_for(kOpeningTakes);
    return scan_processes(dbs, other_names);
}

std::string find_foreign_writers(const std::string& db, bool other_names) {
    return find_foreign_writers_of({db}, other_names)[db];
}

std::string describe_foreign_writers(const std::string& db, const std::string& writers) {
    return writers + " writes " + db +
           " without SQLite's shared memory, so its commits cannot be captured; let all programs "
           "use "
           "the same path and SQLite's own locks: no hard link, file mount, FUSE or EXCLUSIVE mode";
}

Status refuse_foreign_writers(const std::string& db, bool other_names) {
    const std::string writers = find_foreign_writers(db, other_names);
    if (writers.empty()) return ok_status();
    return refused(describe_foreign_writers(db, writers));
}

}  // namespace tanist
