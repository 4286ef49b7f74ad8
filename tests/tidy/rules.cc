#include "tests/tidy/rules.h"

#include <algorithm>
#include <map>
#include <regex>
#include <set>

namespace tanist::tidy {
namespace {

constexpr size_t kFileLinesMax = 600;
constexpr int kFunctionLinesMax = 70;
constexpr size_t kColumnsMax = 100;
constexpr size_t kFolderFilesMax = 25;

// Which folders a folder may include, besides itself and those of may_use_always(); each only
// folders that stand above it. docs/architecture.md explains the directions.
const std::map<std::string, std::set<std::string>> kAllowed = {
    {"replicator/base", {}},
    {"replicator/os", {}},
    {"replicator/sqlite", {}},
    {"replicator/log", {}},
    {"replicator/wire", {}},
    {"replicator/shm", {}},
    {"replicator/config", {}},
    {"replicator/members", {"replicator/config"}},
    {"replicator/process", {"replicator/config"}},
    {"replicator/status", {"replicator/shm", "replicator/config", "replicator/members"}},
    {"replicator/http", {"replicator/config", "replicator/status"}},
    {"replicator/apply", {"replicator/sqlite", "replicator/log"}},
    {"replicator/sync",
     {"replicator/sqlite", "replicator/log", "replicator/wire", "replicator/apply"}},
    {"replicator/group",
     {"replicator/sqlite", "replicator/shm", "replicator/config", "replicator/sync",
      "replicator/apply"}},
    {"replicator/store", {"replicator/config"}},
    {"replicator/archive",
     {"replicator/sqlite", "replicator/log", "replicator/shm", "replicator/config",
      "replicator/members", "replicator/process", "replicator/sync", "replicator/store"}},
    {"failover/core", {}},
    {"failover/adapters", {"failover/core"}},
    {"replicator/authority", {"replicator/config", "replicator/store", "failover/core"}},
    {"replicator/peer",
     {"replicator/sqlite", "replicator/log", "replicator/wire", "replicator/shm",
      "replicator/config", "replicator/members", "replicator/process", "replicator/apply",
      "replicator/sync", "failover/core"}},
    {"replicator/primary/capture", {"replicator/sqlite", "replicator/log", "replicator/shm"}},
    {"replicator/primary/ship", {"replicator/sqlite", "replicator/log", "replicator/wire"}},
    {"replicator/primary/archive_command",
     {"replicator/log", "replicator/shm", "replicator/config", "replicator/process",
      "replicator/peer"}},
    {"replicator/primary",
     {"replicator/sqlite", "replicator/log", "replicator/wire", "replicator/shm",
      "replicator/config", "replicator/members", "replicator/process", "replicator/status",
      "replicator/apply", "replicator/sync", "failover/core", "replicator/peer",
      "replicator/primary/capture", "replicator/primary/ship", "replicator/primary/archive_command",
      "replicator/archive", "replicator/group"}},
    {"replicator/replica/receive", {"replicator/log", "replicator/wire"}},
    {"replicator/replica",
     {"replicator/sqlite", "replicator/log", "replicator/wire", "replicator/shm",
      "replicator/config", "replicator/members", "replicator/process", "replicator/status",
      "replicator/apply", "replicator/sync", "failover/core", "replicator/peer",
      "replicator/replica/receive", "replicator/archive", "replicator/group"}},
    {"replicator/election",
     {"replicator/wire", "replicator/shm", "replicator/config", "replicator/members",
      "replicator/process", "replicator/status", "failover/core", "failover/adapters",
      "replicator/peer", "replicator/authority"}},
    {"replicator/node",
     {"replicator/sqlite", "replicator/log", "replicator/wire", "replicator/shm",
      "replicator/config", "replicator/members", "replicator/process", "replicator/status",
      "replicator/apply", "failover/core", "failover/adapters", "replicator/peer",
      "replicator/primary", "replicator/replica", "replicator/election", "replicator/archive",
      "replicator/authority", "replicator/group"}},
    {"replicator",
     {"replicator/sqlite", "replicator/shm", "replicator/config", "replicator/members",
      "replicator/process", "replicator/status", "replicator/http", "replicator/peer",
      "replicator/primary", "replicator/node", "replicator/archive", "replicator/store",
      "replicator/wire", "replicator/authority", "replicator/group"}},
    {"extension",
     {"replicator/sqlite", "replicator/shm", "replicator/config", "replicator/members",
      "replicator/status"}},
    {"failover/cli",
     {"replicator/sqlite", "replicator/log", "replicator/wire", "replicator/shm",
      "replicator/config", "replicator/members", "replicator/process", "replicator/status",
      "replicator/apply", "replicator/sync", "failover/core", "failover/adapters",
      "replicator/peer", "replicator/archive", "replicator/authority", "replicator/group"}},
    {"failover", {"failover/cli"}},
};

bool starts(const std::string& text, const std::string& with) { return text.rfind(with, 0) == 0; }

std::string parent_of(const std::string& path) {
    const size_t slash = path.find_last_of('/');
    return slash == std::string::npos ? "" : path.substr(0, slash);
}

bool is_product(const SourceFile& file) {
    return starts(file.folder, "replicator") || starts(file.folder, "extension") ||
           starts(file.folder, "failover");
}

bool is_os_header(const std::string& name) {
    static const std::set<std::string> kOs = {
        "unistd.h", "fcntl.h",  "poll.h",     "signal.h",    "sched.h",   "pthread.h",
        "dirent.h", "dlfcn.h",  "netdb.h",    "spawn.h",     "termios.h", "grp.h",
        "pwd.h",    "syslog.h", "ucontext.h", "semaphore.h", "mqueue.h"};
    return kOs.count(name) != 0 || starts(name, "sys/") || starts(name, "linux/") ||
           starts(name, "netinet/") || starts(name, "arpa/") || starts(name, "net/");
}

using Breaches = std::vector<Breach>;

bool may_use_always(const std::string& folder, const std::string& target) {
    if (folder == "replicator/base") return false;
    const bool is_pure = folder == "failover/core";
    return target == "replicator/base" || (target == "replicator/os" && !is_pure);
}

// A folder without a line of its own counts as its parent. check_folders() finds cycles between the
// two.
std::string listed(const std::string& folder) {
    const std::string parent = parent_of(folder);
    return kAllowed.contains(folder) || parent == "replicator" || parent == "failover" ? folder
                                                                                       : parent;
}

void check_direction(const SourceFile& file, const Include& include, Breaches& out) {
    if (include.name.find("_main.") != std::string::npos) {
        out.push_back({"main", include.line, "nobody includes a main: " + include.name});
    }
    if (!is_product(file) || include.system) return;
    const std::string target = listed(parent_of(include.name));
    const auto rule = kAllowed.find(listed(file.folder));
    if (rule == kAllowed.end()) {
        out.push_back({"direction", include.line, "the table has no folder " + file.folder});
    } else if (target != rule->first && !may_use_always(rule->first, target) &&
               rule->second.count(target) == 0) {
        out.push_back(
            {"direction", include.line, file.folder + " may not include " + include.name});
    }
}

void check_owner(const SourceFile& file, const Include& include, Breaches& out) {
    if (!is_product(file) || !include.system) return;
    if (is_os_header(include.name) &&
        !(starts(file.name, "posix_") && file.name.ends_with(".cc"))) {
        out.push_back({"os header", include.line, "only posix_*.cc may include " + include.name});
    }
    if (starts(include.name, "zmq") && !starts(file.name, "zmq_")) {
        out.push_back({"zmq header", include.line, "only zmq_* may include " + include.name});
    }
    if (starts(include.name, "sodium") && !starts(file.name, "sodium_")) {
        out.push_back({"sodium header", include.line, "only sodium_* may include " + include.name});
    }
    const bool sqlite_owner = starts(file.folder, "extension") ||
                              (file.folder == "replicator/sqlite" && starts(file.name, "sqlite_"));
    if (starts(include.name, "sqlite3") && !sqlite_owner) {
        out.push_back(
            {"sqlite header", include.line,
             "only replicator/sqlite/sqlite_* and extension may include " + include.name});
    }
}

void check_size(const SourceFile& file, Breaches& out) {
    if (file.lines.size() > kFileLinesMax) {
        out.push_back({"file length", static_cast<int>(file.lines.size()),
                       "a file has at most " + std::to_string(kFileLinesMax) + " lines"});
    }
    for (size_t i = 0; i < file.lines.size(); ++i) {
        // Columns, not bytes: UTF-8 continuation bytes do not count.
        size_t columns = 0;
        for (const char c : file.lines[i])
            columns += (static_cast<unsigned char>(c) & 0xc0) != 0x80;
        if (columns > kColumnsMax) {
            out.push_back({"columns", static_cast<int>(i + 1),
                           std::to_string(columns) + " columns, at most 100"});
        }
    }
    for (const Function& function : file.functions) {
        if (function.lines <= kFunctionLinesMax) continue;
        out.push_back({"function length", function.line,
                       "a function of " + std::to_string(function.lines) + " lines, at most 70"});
    }
}

void check_name(const SourceFile& file, Breaches& out) {
    static const std::regex kVague("(^|_)(utils?|common|managers?|helpers?|misc)(_|\\.)");
    if (std::regex_search(file.name, kVague)) {
        out.push_back({"file name", 1, "a name that says nothing: " + file.name});
    }
    static const std::regex kSnake("[a-z0-9_]+\\.(cc|h)");
    if (!std::regex_match(file.name, kSnake)) {
        out.push_back({"file name", 1, "files are named in snake_case: " + file.name});
    }
}

// The parts of libstdc++ 12 that fail us. clang 14 builds the fuzz targets.
void check_library(const SourceFile& file, Breaches& out) {
    for (size_t i = 0; is_product(file) && i < file.lines.size(); ++i) {
        const int line = static_cast<int>(i + 1);
        if (file.lines[i].find("std::views::") != std::string::npos)
            out.push_back({"views", line, "clang 14 cannot build std::views"});
        if (file.lines[i].find("std::ranges::copy(") != std::string::npos)
            out.push_back({"copy", line, "it copies const bytes one by one; use copy_bytes()"});
    }
}

// Messages are for people and may be reworded. A decision needs a code, a kind or a field.
void check_message_search(const SourceFile& file, Breaches& out) {
    static const std::regex kSearch(
        R"re((message|problem|notice|reason|sentence|failing|last_error|\bwhy\w*)_?"?(\(?\))?)re"
        R"re((\.(r?find|starts_with|ends_with|contains|compare)\(| [=!]= "[^"]))re");
    for (size_t i = 0; is_product(file) && i < file.lines.size(); ++i) {
        if (!std::regex_search(file.lines[i], kSearch)) continue;
        out.push_back({"message text", static_cast<int>(i + 1), "a decision reads a message"});
    }
}

}  // namespace

std::vector<std::string> rule_names() {
    return {"direction",     "main",        "os header", "zmq header",      "sodium header",
            "sqlite header", "file length", "columns",   "function length", "file name",
            "cycle",         "views",       "copy",      "message text"};
}

std::vector<Breach> check(const SourceFile& file) {
    Breaches breaches;
    for (const Include& include : file.includes) {
        check_direction(file, include, breaches);
        check_owner(file, include, breaches);
    }
    check_size(file, breaches);
    check_name(file, breaches);
    check_library(file, breaches);
    check_message_search(file, breaches);
    return breaches;
}

std::vector<Breach> check_folders(const std::vector<SourceFile>& files) {
    Breaches breaches;
    std::map<std::string, size_t> counts;
    std::map<std::string, std::set<std::string>> uses;
    for (const SourceFile& file : files) {
        if (++counts[file.folder] == kFolderFilesMax + 1)
            breaches.push_back({"folder size", 0, file.folder + " has more than 25 source files"});
        for (const Include& include : file.includes) {
            if (is_product(file) && !include.system && parent_of(include.name) != file.folder)
                uses[file.folder].insert(parent_of(include.name));
        }
    }
    // Removes each folder that uses none of the remaining ones. Cycles stay.
    const auto is_lowest = [&](const auto& entry) {
        return std::ranges::none_of(entry.second,
                                    [&](const std::string& used) { return uses.contains(used); });
    };
    while (std::erase_if(uses, is_lowest) > 0) {
    }
    for (const auto& [folder, used] : uses)
        breaches.push_back({"cycle", 0, "the includes of " + folder + " lead into a cycle"});
    return breaches;
}

}  // namespace tanist::tidy
