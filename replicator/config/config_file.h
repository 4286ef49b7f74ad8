// The file of `tanistd --config`. Only a start puts its settings in force.
#pragma once

#include "replicator/config/patterns.h"
#include "replicator/config/settings.h"

namespace tanist {

class ConfigFile {
  public:
    ConfigFile() = default;  // the daemon has none
    // Call this before root becomes the owner of the database, who may have no right to the file.
    static Result<ConfigFile> read(const std::string& path);

    bool is_given() const { return !path_.empty(); }
    const std::optional<Patterns>& patterns() const { return patterns_; }  // of a group
    const std::string& given_root() const { return given_root_; }  // of a group, with its links
    // Applies the settings. If `db` is empty, it gets the path of the database or the group.
    Status apply(std::string& db, Settings& settings) const;
    // invalid: the file has other entries by now. A file that cannot be read counts as unchanged,
    // and so does a pipe.
    Status check_unchanged() const;

  private:
    std::string path_;
    std::vector<TomlEntry> as_written_;
    std::vector<TomlEntry> entries_;  // a group is one [[database]] table here
    std::optional<Patterns> patterns_;
    std::string given_root_;
};

}  // namespace tanist
