#include "replicator/primary/last_close.h"

#include "replicator/config/node_file.h"
#include "replicator/log/directory.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/primary/capture_loop.h"

namespace tanist {
namespace {

// Only a tanistd may compare database and log after a boot, or find that the log lost records. The
// evidence must stay as it is, so the log is read before it is opened.
Status capture_and_close(const SqliteApi& api, const Layout& layout, const Settings& settings,
                         Control& control) {
    const NodeFile node = TANIST_TRY(read_node_file(layout.node()));
    const LogOptions options = TANIST_TRY(log_options(layout, settings));
    const FoundLog found =
        TANIST_TRY(find_log(layout.log(), options.cipher, node.group, false, {}));
    const Lsn reached = std::max(control.captured().position.lsn, Lsn(control->durable_lsn.load()));
    const bool has_run = static_cast<Role>(control->role.load()) != Role::unknown;
    const bool was_primary =
        node.role == Role::fenced || (node.role == Role::primary && !node.mark_pending);
    if (!has_run || !was_primary || found.power_lost || found.end.position.lsn < reached)
        return refused("only its tanistd can compare it with its log");
    const auto log = TANIST_TRY(Log::open(layout.log(), node.group, options));
    CaptureLoop capture(api,
                        {.layout = layout,
                         .settings = settings,
                         .epoch = node.epoch,
                         .archiver_needs = [] { return Lsn(1); }},
                        *log, control, [] {});
    return capture.start();  // its stop does the work
}

}  // namespace

Status finish_last_close(const SqliteApi& api, const Layout& layout, const Settings& settings) {
    Control control = TANIST_TRY(Control::open(layout.control(), false, false));
    const Result<ShipLock> lock = ShipLock::take(layout.ship_lock());
    if (!lock) return ok_status();  // its holder does it
    // A service that starts now waits longer for a draining engine.
    const uint32_t state =
        control->engine_state.exchange(static_cast<uint32_t>(EngineState::draining));
    Status closed = capture_and_close(api, layout, settings, control);
    control->engine_beat_ns.store(0);
    control->engine_state.store(state);
    return closed;
}

}  // namespace tanist
