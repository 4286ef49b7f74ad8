// The syncs that this process has under way. A disk that hangs reports no error, so only the age of
// a sync shows it. Any thread. this_process/running_sync.cc has the table.
#pragma once

#include <optional>
#include <string>

#include "replicator/os/clock.h"

namespace tanist {

// Lives for the time of one call that syncs.
class RunningSync {
  public:
    explicit RunningSync(const std::string& path);
    ~RunningSync();
    RunningSync(const RunningSync&) = delete;
    RunningSync& operator=(const RunningSync&) = delete;

    struct Report {
        std::string path;
        Nanos age;
    };
    // Only paths that begin with `prefix` count.
    static std::optional<Report> oldest(const std::string& prefix);

  private:
    const std::string& path_;  // the caller owns it
    const Instant since_ = boot_now();
};

}  // namespace tanist
