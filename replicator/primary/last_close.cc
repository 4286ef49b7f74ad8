#include "replicator/primary/last_close.h"

#include "replicator/config/node_file.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/primary/capture_loop.h"

namespace tanist {
namespace {

constexpr Nanos kCloseLook = std::chrono::milliseconds(1);
constexpr Nanos kClosePatience = std::chrono::seconds(1);

bool is_awaited(const Control& control) {
    return control->last_closes.load() != control->last_closes_done.load();
}

// Only a tanistd may compare database and log after a boot, or find that the log lost records. It
// does both by what the control block says, so that must stay as it is.
Status capture_and_close(const SqliteApi& api, const Layout& layout, const Settings& settings,
                         Control& control) {
    const Error unchecked{Errc::refused, "only its tanistd can compare it with its log"};
    const NodeFile node = TANIST_TRY(read_node_file(layout.node()));
    const bool has_run = static_cast<Role>(control->role.load()) == Role::primary;
    if (!has_run || node.role != Role::primary || node.mark_pending || !path_exists(layout.log()))
        return unchecked;
    const LogOptions options = TANIST_TRY(log_options(layout, settings));
    const auto log = TANIST_TRY(Log::open(layout.log(), node.group, options));
    const Lsn reached = std::max(control.captured().position.lsn, Lsn(control->durable_lsn.load()));
    if (log->end().position.lsn < reached) return unchecked;
    CaptureLoop capture(api,
                        {.layout = layout,
                         .settings = settings,
                         .epoch = node.epoch,
                         .archiver_needs = [] { return Lsn(1); }},
                        *log, control, [] {});
    TANIST_TRY(capture.start());
    for (const Instant give_up = boot_now() + kClosePatience;
         is_awaited(control) && boot_now() < give_up;)
        pause_for(kCloseLook);
    return ok_status();
}

}  // namespace

Status finish_last_close(const SqliteApi& api, const Layout& layout, const Settings& settings) {
    Control control = TANIST_TRY(Control::open(layout.control(), false, false));
    if (!is_awaited(control)) return ok_status();
    const Result<ShipLock> lock = ShipLock::take(layout.ship_lock());
    if (!lock) return ok_status();  // its holder answers
    Status closed = capture_and_close(api, layout, settings, control);
    control->engine_beat_ns.store(0);
    control->last_closes_done.store(control->last_closes.load());
    futex_wake_all(&control->last_closes_done);
    return closed;
}

}  // namespace tanist
