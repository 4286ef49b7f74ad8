#include "failover/cli/doctor/findings.h"
#include "replicator/group/pack/pack.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/setup.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

// Nothing: the file is no database, or cannot be read. A FIFO has no size, so it is not opened.
std::optional<DatabaseHeader> read_header(const std::string& path) {
    const Result<FileStat> found = stat_path(path);
    if (!found || found->bytes < limits::kPageBytesMin) return std::nullopt;
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    DatabaseHeader header;
    if (!file || !file->read_exactly_at(0, header) ||
        !std::equal(kDatabaseMagic.begin(), kDatabaseMagic.end(), header.begin()))
        return std::nullopt;
    return header;
}

void find_checksums(const Layout& layout, const std::vector<std::string>& names,
                    Findings& findings) {
    NameSet found;
    for (const std::string& name : names) {
        const auto header = read_header(layout.is_group() ? layout.path_of(name) : layout.db);
        if (header && may_have_checksums(*header)) found.insert(name);
    }
    if (found.empty()) return;
    // The daemon's notice says the same of one file.
    for (const std::string& name : found)
        std::erase_if(findings, [&](auto& one) { return one.sentence == checksums_at_risk(name); });
    findings.warns("checksums", checksums_at_risk(say_names(found)),
                   "if reads fail with SQLITE_IOERR_DATA, do not load cksumvfs");
}

// If the pack has such a file, its removal would be a deletion on every node.
void report_foreign(const Layout& group, NameSet foreign, Findings& findings) {
    NameSet damaged;
    const auto pack = Pack::open_to_read(linked_sqlite(), group.db);
    if (!pack && path_exists(group.db)) {
        return findings.fails("group",
                              "the pack cannot be read, and these files are no SQLite databases: " +
                                  say_names(foreign),
                              "do not delete them; a replica may have their last state");
    }
    for (const std::string& name : pack ? foreign : NameSet()) {
        if (const auto packed = (*pack)->find(name); !packed || *packed) damaged.insert(name);
    }
    for (const std::string& name : damaged) foreign.erase(name);
    if (!damaged.empty()) {
        findings.fails("group",
                       "these files are no SQLite databases any more, and the pack has their "
                       "last state: " +
                           say_names(damaged),
                       path_exists(group.follows())
                           ? "let tanistd run, which writes them again"
                           : "do not delete them, or the replicas do, too; run `tanist backup " +
                                 group.argument() + " DIR`, and replace them by those copies");
    }
    if (foreign.empty()) return;
    findings.warns(
        "group",
        "these files are encrypted or are no SQLite databases, and are not replicated: " +
            say_names(foreign),
        "move them out of the patterns");
}

// For a single database, these stop the set-up. In a group, the other databases go on.
void find_unusable(const Layout& group, const std::string& only,
                   const std::vector<std::string>& names, Findings& findings) {
    NameSet foreign;
    for (const std::string& name : names) {
        const std::string path = group.path_of(name);
        if (const std::string why = why_commits_are_hidden(path); !why.empty())
            findings.fails("side files", why, "as it says");
        const Result<FileStat> found = stat_path(path);
        if (found && found->bytes >= limits::kPageBytesMin && !read_header(path) &&
            File::open_unchecked(path, File::Mode::read) && !path_exists(Layout(path).node()))
            foreign.insert(name);
    }
    const Result<Patterns> patterns = Patterns::read(group);
    for (const std::string& directory : patterns ? patterns->directories() : NameSet()) {
        if (!only.empty() && directory != directory_part(only)) continue;
        if (directory.empty() || !path_exists(group.path_of(directory))) continue;
        const std::string why = why_file_system_is_unsafe(group.path_of(directory));
        if (why.empty()) continue;
        std::erase_if(findings, [&](auto& one) { return one.sentence == why; });  // the daemon's
        findings.fails("file system", why, "move its databases to a local file system");
    }
    if (!foreign.empty()) report_foreign(group, std::move(foreign), findings);
}

// A last close, or a commit with a rollback journal, has that lock only for a moment.
void find_exclusive_locks(const Layout& group, const std::vector<std::string>& names,
                          Findings& findings) {
    NameSet locked(names.begin(), names.end());
    const auto is_free = [&](const std::string& name) {
        if (!read_header(group.path_of(name))) return true;
        const Result<File> file = File::open_unchecked(group.path_of(name), File::Mode::read);
        return !file || lock_on(*file, kDatabaseLocks) != LockKind::exclusive;
    };
    for (const Instant end = boot_now() + 1s; boot_now() < end; pause_for(10ms)) {
        std::erase_if(locked, is_free);
        if (locked.empty()) return;
    }
    findings.fails("locking mode",
                   "a program holds an exclusive lock on " + say_names(locked) +
                       ", so a switchover or a fence cannot finish",
                   kRemedyForExclusive);
}

// The tree below a group may be huge, so the search ends `depth` levels below `directory`.
void collect_unmatched(const Layout& layout, const Patterns& patterns, const std::string& directory,
                       int depth, NameSet& found) {
    const auto entries = list_directory(layout.path_of(directory));
    if (!entries) return;
    for (const std::string& entry : *entries) {
        const std::string name = directory + entry;
        const std::string path = layout.path_of(name);
        if (entry.starts_with('.') || entry.ends_with("-tanist") || !link_target(path).empty())
            continue;
        if (depth > 0) collect_unmatched(layout, patterns, name + "/", depth - 1, found);
        if (patterns.match(name) || !read_header(path)) continue;
        if (const Layout own(path); !path_exists(own.node()) && !find_group(own))
            found.insert(name);
    }
}

void find_unmatched(const Layout& layout, Findings& findings) {
    const Result<Patterns> patterns = Patterns::read(layout);
    if (!patterns) return;  // the daemon reports that
    NameSet directories{""}, found;
    // A new or renamed tenant has a directory beside those of the patterns.
    for (std::string directory : patterns->directories()) {
        while (directories.insert(directory).second)
            directory = directory_part(directory.substr(0, directory.size() - 1));
    }
    for (const std::string& directory : directories)
        collect_unmatched(layout, *patterns, directory, 1, found);
    if (found.empty()) return;
    findings.warns(
        "group", "these databases match no pattern, and are not replicated: " + say_names(found),
        std::ranges::all_of(found, [](const auto& name) { return check_name(name).ok(); })
            ? "if they should be, pause and stop the primary's tanistd, and give all patterns "
              "there to: tanist init --pattern"
            : "if they should be, rename them; no pattern matches a name that ends in -wal, -shm "
              "or -journal");
}

}  // namespace

void find_files(const Layout& layout, const std::string& only, Findings& findings) {
    std::vector<std::string> names{layout.is_group() ? only : base_name(layout.db)};
    if (layout.is_group() && only.empty()) {
        const auto listed = list_files(layout);
        names = listed ? *listed : std::vector<std::string>();  // the daemon reports that failure
    }
    find_checksums(layout, names, findings);
    if (!layout.is_group()) return;
    find_unusable(layout, only, names, findings);
    find_exclusive_locks(layout, names, findings);
    find_unmatched(layout, findings);
}

}  // namespace tanist
