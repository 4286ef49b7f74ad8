// The log of a delta sync (log/next) until the sync is installed, and how it then replaces the log
// of the earlier database.
//
// keep() begins when the database is at the end of the install plan:
//   1. the old log's files are removed
//   2. base/install becomes base/moving, by rename
//   3. the files in log/next move to log/; log/next and base/moving are removed
// Each step is durable before the next one begins. If keep() is interrupted, another call completes
// it; a start makes that call if base/install or base/moving exists. Without these files log/next
// has no meaning, and drop() removes it. Directories are never renamed: log/ may be a mount point.
#pragma once

#include <memory>
#include <string>

#include "replicator/log/log.h"

namespace tanist {

class SyncLogFiles {
  public:
    // `log` is the directory of the database's log, `base` the directory of the sync.
    SyncLogFiles(std::string log, std::string base)
        : log_(std::move(log)), base_(std::move(base)) {}
    std::string path() const { return log_ + kNextLog; }
    // Creates an empty log and removes any earlier one in its place.
    Result<std::unique_ptr<Log>> begin(GroupId group, const LogPoint& from,
                                       const LogOptions& options) const;
    Status drop() const;
    Status keep() const;
    Result<bool> is_moving() const;  // keep() was interrupted in its third step

  private:
    std::string moving() const { return base_ + "/moving"; }
    Status remove_files_of(const std::string& directory) const;
    Status remove(const std::string& directory) const;

    std::string log_;
    std::string base_;
};

}  // namespace tanist
