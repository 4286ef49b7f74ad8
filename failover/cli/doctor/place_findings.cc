#include <filesystem>

#include "failover/cli/doctor/findings.h"
#include "failover/cli/output.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/members/setup.h"
#include "replicator/os/disk.h"
#include "replicator/process/file_watch.h"

namespace tanist {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kFreeBytesLeast = 64u << 20;

void find_directory(const Layout& layout, Findings& findings) {
    const std::string directory =
        path_exists(layout.directory) ? layout.directory : directory_of(layout.db);
    // Creates a file to find out, because permissions, read-only mounts and quotas all count.
    const std::string probe = directory + "/.tanist-doctor";
    Result<File> made = File::open(probe, File::Mode::create_new);
    if (made && !set_attribute(made->fd(), "user.tanist.probe", "1")) {
        findings.warns("attributes",
                       directory +
                           " keeps no extended attributes, so a replica does not notice that its "
                           "state directory was restored, and a restored file forgets its archive",
                       "use a file system with user attributes, such as ext4, XFS or btrfs");
    }
    if (made && remove_path(probe)) return findings.passes("directory", directory + " is writable");
    findings.fails("directory",
                   directory + " is not writable: " +
                       (made ? "a file cannot be removed" : made.error().message),
                   is_mounted_read_only(directory)
                       ? kMountAgain
                       : "let the user of the application and of tanistd write there");
}

void find_untrusted_files(const Layout& layout, Findings& findings) {
    std::error_code failed;
    for (fs::recursive_directory_iterator at(layout.directory, failed), end; !failed && at != end;
         at.increment(failed)) {
        // No decision reads the message logs or the replaced WAL.
        const std::string name = at->path().filename();
        std::error_code gone;
        if (!at->is_regular_file(gone) || name == "replaced-wal" ||
            name.starts_with("engine.log") || name.starts_with("audit.log"))
            continue;
        const Result<File> file = File::open(at->path(), File::Mode::read);
        if (file || file.error().code == Errc::not_found) continue;
        findings.fails("directory", file.error().message,
                       "chown -R --reference=" + shell_word(layout.db) + " " +
                           shell_word(layout.directory) + " && chmod -R go-w " +
                           shell_word(layout.directory));
        return;
    }
}

void find_space(const Layout& layout, Findings& findings) {
    Result<uint64_t> free = free_bytes(directory_of(layout.db));
    if (!free) return findings.warns("disk space", free.error().message, "look there");
    Result<Settings> settings = read_settings(layout.settings());
    const uint64_t wanted = settings ? settings->log_bytes_max + settings->wal_bytes_max : 0;
    const std::string sentence = say_bytes(*free) + " free";
    if (*free < kFreeBytesLeast) {
        findings.fails("disk space", sentence, "make room");
    } else if (*free < wanted) {
        findings.warns("disk space",
                       sentence + ", less than log and WAL may take (" + say_bytes(wanted) + ")",
                       "make room, or lower log_bytes_max in " + layout.settings());
    } else {
        findings.passes("disk space", sentence);
    }
    if (!settings) {
        findings.fails("settings", settings.error().message, "correct that line");
    }
}

// Finds files that a program created because it did not let SQLite read a URI.
void find_literal_uris(const Layout& layout, const std::string& directory, Findings& findings) {
    const std::string stem = layout.is_group() ? "file:" : "file:" + base_name(layout.db) + "?";
    Result<std::vector<std::string>> names = list_directory(directory);
    if (!names) return;
    for (const std::string& name : *names) {
        const size_t query = name.find('?');
        if (!name.starts_with(stem) || query == std::string::npos || name.ends_with("-wal") ||
            name.ends_with("-shm"))
            continue;
        const std::string meant = layout.is_group() ? name.substr(5, query - 5) : layout.db;
        findings.fails("URI",
                       "a program that does not read URIs wrote to a file named \"" + name +
                           "\" and not to the database",
                       "let that program open " + meant +
                           " without parameters, and check that file's contents");
    }
}

// A group's subdirectories may lie on other disks than its pack.
void find_subdirectories(const Layout& layout, const std::string& only, Findings& findings) {
    const Result<Patterns> patterns = Patterns::read(layout);
    const Result<FileStat> root = stat_path(layout.root());
    if (!patterns || !root) return;  // other findings report that
    std::set<uint64_t> devices{root->device};
    for (const std::string& below : patterns->directories()) {
        if (!only.empty() && below != directory_part(only)) continue;
        const std::string directory = layout.path_of(below);
        const Result<FileStat> found = stat_path(directory);
        if (below.empty() || !found) continue;
        find_literal_uris(layout, directory, findings);
        if (is_mounted_read_only(directory))
            findings.fails("directory", directory + " is on a read-only file system", kMountAgain);
        if (!devices.insert(found->device).second) continue;
        if (const Result<uint64_t> free = free_bytes(directory); free && *free < kFreeBytesLeast)
            findings.fails("disk space", say_bytes(*free) + " free in " + directory, "make room");
    }
}

}  // namespace

void find_place(const Layout& layout, const std::string& only, Findings& findings) {
    const std::string unsafe = why_file_system_is_unsafe(layout.db);
    if (unsafe.empty()) {
        findings.passes("file system", "local");
    } else {
        findings.fails("file system", unsafe, "move the database to a local file system");
    }
    if (std::string hidden = why_commits_are_hidden(layout.db); !hidden.empty()) {
        findings.fails("side files", hidden, "as it says");
    }
    find_literal_uris(layout, directory_of(layout.db), findings);
    if (layout.is_group()) find_subdirectories(layout, only, findings);
    find_directory(layout, findings);
    find_untrusted_files(layout, findings);
    find_space(layout, findings);
    if (!FileWatch().works()) {
        findings.warns("inotify",
                       "commits of programs without the extension are captured some "
                       "milliseconds later, or up to a second if no program had the file open",
                       FileWatch::why_none());
    }
}

}  // namespace tanist
