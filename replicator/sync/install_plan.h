// The plan of a delta sync's install. It is written to <base>/install before the install changes
// anything. If the file exists at startup, the daemon finishes the install. Format:
// docs/log-format.md, "Install".
#pragma once

#include <string>

#include "replicator/log/log.h"
#include "replicator/os/file.h"

namespace tanist {

struct InstallPlan {
    LogPoint base;  // of the sync
    LogPoint end;   // position of the database after the install
    uint32_t page_bytes = 0;
    uint32_t db_pages = 0;  // size of the database after the install
    bool replaces = false;  // the staged pages become the database; else it is updated
    // Tells whether the file is still the one that the install builds on. It covers the pages that
    // stay in place. With `replaces` it is digest_of_file() of the new file. 0: not known.
    uint32_t digest = 0;
    uint32_t staged = 0;  // staged_in_plan() of the number of staged pages. 0: not known
    bool operator==(const InstallPlan&) const = default;
};

// 31 bits that are never all 0. An install compares no hashes, so only this vouches for `have`.
inline uint32_t staged_in_plan(uint32_t pages) { return pages % INT32_MAX + 1; }

// Of inode and mtime. An old copy of the same database may have the same page 1 and size.
uint32_t digest_of_file(const FileStat& file);

bool has_install_plan(const std::string& directory);
// not_found: there is no plan. corrupt: the plan cannot be decoded.
Result<InstallPlan> read_install_plan(const std::string& directory);
// Both are durable on return.
Status write_install_plan(const std::string& directory, const InstallPlan& plan);
Status remove_install_plan(const std::string& directory);

}  // namespace tanist
