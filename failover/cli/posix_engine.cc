// Starts the daemon for the commands that may do so.
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>

#include "failover/cli/node_command.h"
#include "replicator/config/commit_settings.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"
#include "replicator/os/owner.h"
#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

constexpr Nanos kLocksWithin = 2s;

// tanistd beside this program, else from PATH.
std::string daemon_path() {
    const std::string beside = directory_of(real_path("/proc/self/exe")) + "/tanistd";
    return ::access(beside.c_str(), X_OK) == 0 ? beside : "tanistd";
}

}  // namespace

Status start_engine(const std::string& db) {
    const std::string daemon = daemon_path();
    std::string words[] = {daemon, "--engine", "--db", db};
    char* argv[] = {words[0].data(), words[1].data(), words[2].data(), words[3].data(), nullptr};
    std::vector<char*> environment = environment_for_daemon();
    std::erase_if(environment,
                  [](char* entry) { return entry != nullptr && !is_for_engine(entry); });
    pid_t child = 0;
    const int failed =
        ::posix_spawnp(&child, daemon.c_str(), nullptr, nullptr, argv, environment.data());
    if (failed != 0) {
        return Error{Errc::unreachable, "cannot start " + daemon + ": " + std::strerror(failed)};
    }
    int state = 0;
    TEMP_FAILURE_RETRY(::waitpid(child, &state, 0));
    if (!WIFEXITED(state) || WEXITSTATUS(state) != 0)
        return Error{Errc::unreachable,
                     daemon + " did not start; see " + db + "-tanist/engine.log"};
    const Instant give_up = boot_now() + kLocksWithin;
    while (!engine_lives(Layout(db).ship_lock()) && boot_now() < give_up) pause_for(1ms);
    return ok_status();
}

}  // namespace tanist
