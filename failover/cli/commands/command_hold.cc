#include "failover/cli/commands.h"
#include "failover/cli/node_command.h"
#include "replicator/config/node_file.h"
#include "replicator/config/state/audit.h"
#include "replicator/config/state/hold.h"
#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kHoldPatience = 20s;

// If no daemon runs, the next one finds the order in a file. Nothing: ask the daemon.
std::optional<int> hold_without_daemon(const HoldOptions& options) {
    if (options.target.find("://") != std::string::npos) return {};
    const Layout layout(options.target);
    const Result<NodeFile> node = read_node_file(layout.node());
    if (!node || node->role != Role::replica || engine_lives(layout.ship_lock())) return {};
    const Status kept = keep_held(layout, !options.release);
    audit_outcome(layout, options.release ? "hold --release" : "hold", layout.db, kept);
    if (!kept) return print_error(kept.error(), options.json);
    if (options.json) {
        print_json({{"done", true}});
    } else {
        print_line(options.target + " is served by no tanistd; the next one " +
                   (options.release ? "applies its log" : "applies nothing"));
    }
    return kExitDone;
}

}  // namespace

int run_hold(const HoldOptions& options) {
    if (const auto code = hold_without_daemon(options)) return *code;
    Result<Json> result =
        command_node({.target = options.target,
                      .command = {.kind = OperatorCommand::Kind::hold, .release = options.release},
                      .as = options.as,
                      .starting = false,
                      .patience = kHoldPatience});
    if (!result) return print_error(result.error(), options.json);
    if (options.json) {
        print_json(*result);
        return kExitDone;
    }
    const std::string record = std::to_string(result->value("applied", uint64_t{0}));
    print_line(options.target + (options.release
                                     ? " applies its log again"
                                     : " stays at record " + record +
                                           "; its log goes on, and applying begins again with: "
                                           "tanist hold --release " +
                                           options.target));
    return kExitDone;
}

}  // namespace tanist
