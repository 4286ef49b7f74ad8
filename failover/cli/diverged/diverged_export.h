// This folder is `tanist diverged`. It may use what failover/cli may use.
//
// Writes a diverged tail as a SQLite database, for people with the sqlite3 shell.
#pragma once

#include "replicator/base/result.h"
#include "replicator/os/layout.h"

namespace tanist {

// Writes the commits of the tail in `directory` and their page images into a new database, beside
// the present content of those pages. An empty `key_file` means the node's own key.
Status export_diverged(const Layout& layout, const std::string& directory,
                       const std::string& key_file, const std::string& path);
// The same for a group: writes what differs between the copy `saved` and the present `database`.
// The export has no commits. invalid: a file is not in WAL mode, or their page sizes differ.
Status export_saved_database(const std::string& saved, const std::string& database,
                             const std::string& path);

}  // namespace tanist
