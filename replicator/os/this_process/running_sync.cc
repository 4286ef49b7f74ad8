#include "replicator/os/running_sync.h"

#include <vector>

#include "replicator/os/this_process/process_table.h"

namespace tanist {
namespace {

struct RunningSyncs {
    // A child of fork() lacks the threads that sync, so it inherits nothing.
    RunningSyncs& operator=(const RunningSyncs&) { return *this; }
    std::vector<const RunningSync*> all;  // the oldest first
};

}  // namespace

RunningSync::RunningSync(const std::string& path) : path_(path) {
    auto& table = process_table<RunningSyncs>();
    const std::lock_guard lock(table.mutex);
    table.content.all.push_back(this);
}

RunningSync::~RunningSync() {
    auto& table = process_table<RunningSyncs>();
    const std::lock_guard lock(table.mutex);
    std::erase(table.content.all, this);
}

std::optional<RunningSync::Report> RunningSync::oldest(const std::string& prefix) {
    auto& table = process_table<RunningSyncs>();
    const std::lock_guard lock(table.mutex);
    for (const RunningSync* sync : table.content.all) {
        if (sync->path_.starts_with(prefix)) return Report{sync->path_, boot_now() - sync->since_};
    }
    return {};
}

}  // namespace tanist
