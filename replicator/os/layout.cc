#include "replicator/os/layout.h"

#include "replicator/base/text/printable.h"
#include "replicator/os/file.h"

namespace tanist {

Layout::Layout(const std::string& db_path) : db(real_path(db_path)) {
    if (!db.empty() && stat_path(db + "/")) db += kPack;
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
