#include <utility>

#include "replicator/members/setup.h"
#include "replicator/node/node.h"
#include "replicator/os/notes.h"
#include "replicator/os/this_process/program.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/process/daemonize.h"

namespace tanist {
namespace {

constexpr Nanos kTryEvery = std::chrono::seconds(1);

// While the service waits, a program's last close locks the database to write its WAL back.
bool may_pass(const Error& error, bool served_before, bool has_waited) {
    if (error.code == Errc::no_space || (error.code == Errc::busy && has_waited)) return true;
    return served_before && (error.code == Errc::io || error.code == Errc::unknown_outcome ||
                             error.code == Errc::busy || error.code == Errc::refused);
}

// Shows a problem in the status, which reads the control block only while ship.lock is held.
Result<ShipLock> show_problem(const Layout& layout, const std::string& problem) {
    ShipLock lock = TANIST_TRY(ShipLock::take(layout.ship_lock()));
    Control control = TANIST_TRY(Control::open(layout.control(), true, false));
    control->engine_state.store(static_cast<uint32_t>(EngineState::starting));
    control->engine_pid.store(static_cast<uint32_t>(process_id()));
    control->engine_beat_ns.store(boot_now().ns);
    control.reset_problems(Topic::start, problem);
    return lock;
}

}  // namespace

Result<std::unique_ptr<Node>> start_when_disk_allows(const SqliteApi& api,
                                                     const NodeOptions& options, bool served_before,
                                                     int stop_fd,
                                                     const std::function<void()>& waits) {
    const Layout layout(options.db_path);
    std::string logged;
    for (;;) {
        // Without its file the node would begin as a new replica, or wait here for good.
        if (served_before && !path_exists(layout.node())) TANIST_TRY(read_set_up_node(layout));
        auto node = Node::start(api, options);
        if (node || !may_pass(node.error(), served_before, !logged.empty())) return node;
        const std::string why = "the daemon cannot begin yet: " + node.error().message;
        if (std::exchange(logged, why) != why) {
            note(NoteLevel::error, "waits", {{"database", layout.db}, {"reason", why}});
            waits();
        }
        const Result<ShipLock> shown = show_problem(layout, why);
        if (wait_readable(stop_fd, kTryEvery)) return std::unique_ptr<Node>();
    }
}

}  // namespace tanist
