#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>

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
    bool operator==(const FileId&) const = default;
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

enum class WalUse { none, same_wal, other_wal };

// Whether the process reaches the file of `db` as `its_db`, by another name or directory.
bool is_other_name(const fs::path& process, const fs::path& its_db, const fs::path& db) {
    const fs::path there = process / "root" / its_db.relative_path();
    const std::optional<FileId> file = id_of(there);
    if (!file || file != id_of(db)) return false;
    return its_db.filename() != db.filename() ||
           id_of(there.parent_path()) != id_of(directory_of(db));
}

// Which WAL of `db` the process has open for writing. `wal` is the right one.
WalUse wal_use(const fs::path& process, const std::string& db, const std::optional<FileId>& wal,
               bool other_names) {
    std::error_code error;
    for (fs::directory_iterator at(process / "fd", error), end; !error && at != end;
         at.increment(error)) {
        // Compare the name first. That is cheaper than stat(), which can also hang if a file server
        // is dead.
        std::error_code gone;
        const std::string target = fs::read_symlink(at->path(), gone).string();
        if (gone || !target.ends_with("-wal")) continue;
        const bool is_same = wal && target.ends_with(fs::path(db + "-wal").filename().string()) &&
                             id_of(at->path()) == wal;
        const std::string its_db = target.substr(0, target.rfind('-'));
        if (!is_same && !(other_names && is_other_name(process, its_db, db))) continue;
        if (is_open_for_writing(process, at->path().filename().string()))
            return is_same ? WalUse::same_wal : WalUse::other_wal;
    }
    return WalUse::none;
}

// True also for a forked child that closed nothing: it inherits the parent's mapping.
bool maps(const fs::path& process, const std::string& name) {
    std::ifstream maps(process / "maps");
    if (!maps) return true;  // the process has ended or cannot be inspected
    for (std::string line; std::getline(maps, line);) {
        if (line.ends_with(name)) return true;
    }
    return false;
}

std::string name_of_process(const fs::path& process) {
    std::ifstream comm(process / "comm");
    std::string name;
    std::getline(comm, name);
    return "process " + process.filename().string() + " (" + name + ")";
}

std::string scan_processes(const std::string& db, bool other_names) {
    const std::optional<FileId> wal = id_of(db + "-wal");
    if (!wal && !other_names) return "";
    const std::string base = fs::path(db).filename().string();
    const std::string self = "/proc/" + std::to_string(::getpid());
    std::string found;
    for (const std::string& process : process_directories()) {
        const WalUse use = process == self ? WalUse::none : wal_use(process, db, wal, other_names);
        if (use == WalUse::none || (use == WalUse::same_wal && maps(process, base + "-shm")))
            continue;
        found += (found.empty() ? "" : ", ") + name_of_process(process);
    }
    return found;
}

}  // namespace

std::string find_foreign_writers(const std::string& db, bool other_names) {
    if (scan_processes(db, other_names).empty()) return "";
    pause_for(kOpeningTakes);
    return scan_processes(db, other_names);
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
