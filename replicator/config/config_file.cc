#include "replicator/config/config_file.h"

#include <algorithm>

namespace tanist {

Result<ConfigFile> ConfigFile::read(const std::string& path) {
    if (!path_exists(path)) return Error{Errc::not_found, path + " does not exist"};
    ConfigFile file;
    file.path_ = path;
    file.entries_ = file.as_written_ = TANIST_TRY(read_named_toml(path));
    file.patterns_ = TANIST_TRY(take_group(path, file.entries_, file.given_root_));
    return file;
}

Status ConfigFile::apply(std::string& db, Settings& settings) const {
    if (!is_given()) return ok_status();
    for (const TomlEntry& entry : entries_) {
        if (entry.table != "database") {
            return toml_error(path_, entry.line,
                              "only [[database]], [[directory]] and [group] tables belong here");
        }
        if (entry.table_index > 0) {
            return toml_error(path_, entry.line,
                              "a second [[database]] needs a [group] table with `path` and the "
                              "settings of all, or another tanistd");
        }
        if (entry.key == "path") {
            if (db.empty()) db = plain_text(entry.value);
            continue;
        }
        Status set = apply_configured(settings, entry.key, entry.value);
        if (!set) return toml_error(path_, entry.line, set.error().message);
    }
    return db.empty() ? invalid(path_ + " names no database") : ok_status();
}

Status ConfigFile::check_unchanged() const {
    if (!is_given() || is_missing_or_empty(path_)) return ok_status();
    const Result<std::vector<TomlEntry>> now = read_named_toml(path_);
    const auto is_same = [](const TomlEntry& one, const TomlEntry& other) {
        return one.table == other.table && one.key == other.key && one.value == other.value;
    };
    if (now ? std::ranges::equal(as_written_, *now, is_same) : now.error().code != Errc::invalid)
        return ok_status();
    const Result<ConfigFile> next = read(path_);
    std::string db = ".";  // an option may name the database
    Settings settings;
    if (const Status valid = next ? next->apply(db, settings) : next.error(); !valid)
        return invalid("the next start will fail: " + valid.error().message);
    return invalid(path_ +
                   " has changed; restart tanistd to put that in force, on a primary between "
                   "tanist pause and tanist resume");
}

}  // namespace tanist
