#include "replicator/os/layout.h"

#include <cerrno>

#include "replicator/base/text/printable.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

// A constructor cannot report an error. So after a failed call, the group's own files decide.
bool is_directory(const std::string& path) {
    const Result<FileStat> found = stat_path(path + "/");
    if (found || found.error().code == Errc::not_found) return found.ok();
    return found.error().os_code != ENOTDIR && stat_path(path + Layout::kPack + "-tanist");
}

}  // namespace

Layout::Layout(const std::string& db_path) : db(real_path(db_path)) {
    if (!db.empty() && is_directory(db)) db += kPack;
    directory = db + "-tanist";
}

Layout Layout::of_group(const std::string& root) {
    Layout layout(root);
    if (!layout.is_group()) layout.db += kPack;
    layout.directory = layout.db + "-tanist";
    return layout;
}

std::string database_of_directory(const std::string& directory) {
    const std::string end = "-tanist";
    const bool is_one = directory.size() > end.size() && directory.ends_with(end);
    return is_one ? directory.substr(0, directory.size() - end.size()) : std::string();
}

std::string Layout::argument() const { return shell_word(named()); }

}  // namespace tanist
