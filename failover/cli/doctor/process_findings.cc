// Examines programs through /proc with the standard library only. Another user's process cannot be
// examined, and is not reported.
//
// A program's open files tell more than its loaded libraries. A copy of SQLite opens <db>-shm once
// for all its connections. So two open descriptors mean that two copies of SQLite use the database.
// A connection through Tanist has <db>-tanist/control open.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>

#include "failover/cli/doctor/findings.h"
#include "replicator/base/ack_rule.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/member_list.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/sqlite/foreign_writers.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

namespace fs = std::filesystem;

constexpr size_t kScanBytes = 1u << 20;
// A message that occurs only in SQLite's own code.
constexpr std::string_view kSqliteMark = "malformed database schema (%s)";

// State of the database's replication, the same for every program.
struct Replication {
    bool primary = false;
    bool engine = false;  // an engine runs, and captures commits from outside
    std::string obeyed;   // rules that only connections through Tanist obey, or ""
};

// The paths of the databases that a node replicates, by inode.
using Databases = std::multimap<uint64_t, std::string>;

struct Program {
    std::string name;      // "fossil, process 123,"
    std::string database;  // "the database", or one of a group that it has open; "": none
    bool writes = false;
    bool through_tanist = false;
    int sqlites_at_work = 0;
    bool loaded_tanist = false;
    std::string replaced;        // a file of Tanist that it runs, and that is no longer installed
    std::set<std::string> code;  // the files that it runs, without the extension
};

// The name comes from another user's process. If it is a FIFO now, the open does not wait.
bool contains_sqlite(const std::string& path) {
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    std::string window;
    Bytes block(kScanBytes);
    for (uint64_t at = 0; file;) {
        const Result<size_t> got = file->read_at(at, block);
        if (!got || *got == 0) break;
        at += *got;
        window.append(block.begin(), block.begin() + static_cast<std::ptrdiff_t>(*got));
        if (window.find(kSqliteMark) != std::string::npos) return true;
        // Keeps the end of this block: it may be the beginning of a mark that the next block
        // completes.
        if (window.size() > kSqliteMark.size()) {
            window.erase(0, window.size() - kSqliteMark.size());
        }
    }
    return false;
}

// Reads all of the program's code, which may be hundreds of megabytes.
std::set<std::string> sqlites_of(const Program& program) {
    std::set<std::string> files = program.code;
    std::erase_if(files, [](const std::string& file) { return !contains_sqlite(file); });
    return files;
}

// Compares inodes: in another container the file may have another path.
bool is_same(const fs::path& descriptor, const std::string& path) {
    std::error_code error;
    return fs::equivalent(descriptor, path, error) && !error;
}

bool is_writable(const fs::path& process, const fs::path& descriptor) {
    std::ifstream info(process / "fdinfo" / descriptor.filename());
    for (std::string word; info >> word;) {
        if (word != "flags:" || !(info >> word)) continue;
        return (word.back() - '0') % 4 != 0;  // octal; O_RDONLY is 0
    }
    return false;
}

// The path of the file that the descriptor has open, if it is one of `files`. Else "".
std::string find_among(const Databases& files, const fs::path& descriptor, uint64_t inode) {
    for (auto [at, end] = files.equal_range(inode); at != end; ++at) {
        if (is_same(descriptor, at->second)) return at->second;
    }
    return "";
}

Databases by_inode(const std::vector<std::string>& dbs) {
    Databases files;
    for (const std::string& db : dbs) {
        for (const std::string& path : {db, db + "-shm"}) {
            if (const Result<FileStat> file = stat_path(path)) files.emplace(file->inode, path);
        }
    }
    return files;
}

void read_open_files(const fs::path& process, const Layout& layout, const Databases& files,
                     Program& program) {
    std::map<std::string, int> index_descriptors;
    std::error_code error;
    for (fs::directory_iterator at(process / "fd", error), end; !error && at != end;
         at.increment(error)) {
        std::error_code gone;
        if (!fs::read_symlink(at->path(), gone).string().starts_with('/') || gone) continue;
        if (is_same(at->path(), layout.control())) program.through_tanist = true;
        const Result<FileStat> file = stat_path(at->path());
        const std::string path = file ? find_among(files, at->path(), file->inode) : "";
        if (path.empty()) continue;
        const bool writes = is_writable(process, at->path());
        if (path == layout.db || !path.ends_with("-shm")) {
            if (!program.writes) program.database = layout.is_group() ? path : "the database";
            program.writes = program.writes || writes;
        } else if (writes) {  // the engine has another descriptor, read-only, to see others' locks
            program.sqlites_at_work = std::max(program.sqlites_at_work, ++index_descriptors[path]);
        }
    }
}

void read_mapped_code(const fs::path& process, Program& program) {
    std::set<std::string> files;
    std::ifstream maps(process / "maps");
    for (std::string line; std::getline(maps, line);) {
        const size_t slash = line.find('/');
        if (slash == std::string::npos || line.find(" r-xp ") == std::string::npos) continue;
        files.insert(line.substr(slash));
    }
    for (const std::string& file : files) {
        const std::string path = file.substr(0, file.rfind(" (deleted)"));
        const std::string name = fs::path(path).filename();
        if (path != file && (name == "tanist.so" || name == "tanistd")) program.replaced = path;
        if (name == "tanist.so") {
            program.loaded_tanist = true;
        } else {
            program.code.insert(file);
        }
    }
}

std::string name_of(const fs::path& process) {
    std::ifstream comm(process / "comm");
    std::string name;
    std::getline(comm, name);
    return name + ", process " + process.filename().string() + ",";
}

// True if the program must use a copy of SQLite that LD_PRELOAD does not reach. Requires: not
// through Tanist.
bool has_sqlite_built_in(const Program& program) {
    const auto is_library = [](const std::string& file) {
        return fs::path(file).filename().string().starts_with("libsqlite3.so");
    };
    const std::set<std::string> sqlites = sqlites_of(program);
    const auto libraries = std::ranges::count_if(sqlites, is_library);
    const bool has_other = static_cast<size_t>(libraries) < sqlites.size();
    return has_other && (libraries == 0 || program.loaded_tanist);
}

Finding say(const Program& program, const std::string& sentence) {
    return {"processes", FindingLevel::ok, program.name + " " + sentence, ""};
}

// A writer that does not go through Tanist.
Finding judge_plain_writer(const Program& program, const Layout& layout, const Replication& now) {
    Finding finding = say(program, "has " + program.database + " open without the extension");
    if (!now.primary) return finding;
    if (has_sqlite_built_in(program)) {
        finding.sentence = program.name + " has SQLite built in, which LD_PRELOAD does not reach";
    } else if (program.loaded_tanist) {
        finding.sentence = program.name + " opened " + program.database +
                           " before it loaded the extension or the database was set up, or with "
                           "another vfs or mount";
    }
    if (now.engine && now.obeyed.empty()) {
        if (program.sqlites_at_work > 0)
            finding.sentence += "; its commits are captured from outside";
        return finding;
    }
    if (now.engine) {
        finding.level = FindingLevel::warn;
        finding.sentence +=
            "; its commits are captured from outside, and do not obey " + now.obeyed;
        finding.remedy = "load the extension in it before it opens the database";
        return finding;
    }
    finding.level = FindingLevel::fail;
    finding.sentence += "; nothing replicates its commits";
    finding.remedy = "tanistd --db " + layout.argument();
    return finding;
}

Finding judge(const Program& program, const Layout& layout, const Replication& now) {
    // The engine of a group opens a wal-index beside its own SQLite.
    const bool is_engine = program.through_tanist && !program.loaded_tanist;
    if (program.sqlites_at_work > 1 && !(is_engine && layout.is_group())) {
        std::string copies;
        for (const std::string& file : sqlites_of(program)) {
            copies += (copies.empty() ? "" : ", ") + file;
        }
        return {"processes", FindingLevel::fail,
                program.name + " uses " + program.database + " through " +
                    std::to_string(program.sqlites_at_work) + " copies of SQLite (" + copies +
                    "): when one closes the file, the locks of the other are gone",
                "link that program with one SQLite only"};
    }
    if (is_engine) return say(program, "is the engine");
    if (program.through_tanist) return say(program, "has the database open with the extension");
    if (!program.writes) return say(program, "reads the database");
    return judge_plain_writer(program, layout, now);
}

Replication replication_of(const Layout& layout) {
    const ActingAsOwner owner(layout.db);
    const Json status = status_document(layout);
    Replication now{text(status, "role") == "primary", flag(at(status, "engine"), "alive"), ""};
    const Result<AckRule> ack = parse_ack_rule(text(at(status, "commit_rule"), "ack"));
    const AckRule rule = ack ? *ack : AckRule{};
    if (rule.waits()) now.obeyed = "ack = \"" + to_string(rule) + "\"";
    if (has_voters(layout)) {
        now.obeyed = "the lease of an elected primary" + (rule.waits() ? ", or " + now.obeyed : "");
    }
    return now;
}

// The daemon reports a directory that cannot be listed.
std::vector<std::string> databases_of(const Layout& layout, const std::string& only) {
    if (!layout.is_group()) return {layout.db};
    if (!only.empty()) return {layout.path_of(only)};
    const ActingAsOwner owner(layout.db);
    std::vector<std::string> paths;
    if (const Result<std::vector<std::string>> names = list_files(layout)) {
        for (const std::string& name : *names) paths.push_back(layout.path_of(name));
    }
    return paths;
}

}  // namespace

void find_processes(const Layout& layout, const std::string& only, Findings& findings) {
    const Replication now = replication_of(layout);
    const std::vector<std::string> dbs = databases_of(layout, only);
    const Databases files = by_inode(dbs);
    size_t seen = 0;
    for (const std::string& process : process_directories()) {
        Program program;
        read_open_files(process, layout, files, program);
        if (program.database.empty() && !program.through_tanist) continue;
        program.name = name_of(process);
        read_mapped_code(process, program);
        if (!program.replaced.empty()) {
            findings.warns("processes", program.name + " still runs a former " + program.replaced,
                           "restart it, as docs/tasks/upgrade.md says");
        }
        if (program.database.empty()) continue;
        ++seen;
        findings.push_back(judge(program, layout, now));
    }
    const ForeignWriters foreign = find_foreign_writers_of(dbs, true);
    for (const auto& [db, writers] : foreign) {
        findings.fails("processes", describe_foreign_writers(db, writers),
                       "end that program, or let it use the same path and locks");
    }
    if (foreign.empty() && seen == 0) {
        findings.passes("processes", "none that can be seen from here has the database open");
    }
}

}  // namespace tanist
