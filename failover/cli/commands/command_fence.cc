// The commands that stop something: fence, pause, degrade and hold, and their opposites.
#include "failover/cli/node_command.h"
#include "replicator/apply/intent.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/node_file.h"
#include "replicator/config/state/audit.h"
#include "replicator/config/state/hold.h"
#include "replicator/shm/control_block.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/wire/address/endpoint_probe.h"
#include "replicator/wire/admin_endpoint.h"

namespace tanist {
namespace {

constexpr Nanos kFencePatience = 30s;
constexpr Nanos kHoldPatience = 20s;

Exit run(const Options& options, Kind kind, const std::string& done, const std::string& already) {
    Json result = TANIST_TRY(command_node_when_ready(options, kind, kFencePatience));
    if (const std::string stock = result.value("stock_processes", ""); !stock.empty()) {
        print_done(result,
                   options.target +
                       " is fenced only for processes with the extension; the others are " + stock,
                   options.json);
        return kExitFailed;
    }
    if (const std::string why = result.value("unpacked", ""); !why.empty()) {
        print_done(result,
                   options.target + " is fenced, but its replicas may lack earlier commits: " +
                       why + "; repeat `tanist fence` before you promote a replica",
                   options.json);
        return kExitFailed;
    }
    if (at(result, "takes_writes") == false) {
        return print_done(
            result,
            options.target +
                " is not fenced, but takes no writes just now; `tanist status` says why",
            options.json);
    }
    if (flag(result, "manual")) {
        return print_done(
            result,
            options.target + (kind == Kind::pause ? " keeps its role at the next stop of its daemon"
                                                  : " is not paused; failover is manual"),
            options.json);
    }
    return print_done(result, options.target + (flag(result, "already") ? already : done),
                      options.json);
}

// "": a held start changes no database.
std::string why_start_may_apply(const Layout& layout) {
    const std::optional<Intent> last = peek_intent(layout.intent());
    if (last && !last->syncing && !last->bounded)
        return "the last daemon has not stopped cleanly, so after a boot the next one applies the "
               "whole log";
    if (last && last->is_open()) return "the next daemon completes a commit that was interrupted";
    const Result<Control> control = Control::open(layout.control(), false, false);
    // A reader makes an empty block after a boot.
    const bool is_counted = control && (*control)->group.shown_lsn != 0;
    if (!layout.is_group() || (is_counted && (*control)->group.pending == 0)) return "";
    return "some databases may lack commits that the pack has, and get those at the start";
}

// If no daemon runs, the next one finds the order in a file.
Exit hold_without_daemon(const Options& options, const Layout& layout) {
    const Status kept = keep_held(layout, !options.release);
    audit_outcome(layout, options.release ? "hold --release" : "hold", layout.db, kept);
    TANIST_TRY(kept);
    Json result{{"done", true}};
    std::string said = options.target + " is served by no tanistd; the next one " +
                       (options.release ? "applies its log" : "applies nothing");
    if (const std::string why = options.release ? "" : why_start_may_apply(layout); !why.empty()) {
        result["warning"] = why + "; copy the files that you need before you start tanistd";
        said += "\nwarning: " + text(result, "warning");
    }
    return print_done(result, said, options.json);
}

// An engine inside an application (ship=thread) takes no commands. It obeys the control block.
bool is_served_by_application(const Layout& layout) {
    const Result<AdminEndpoint> admin = AdminEndpoint::in(layout.directory);
    return engine_lives(layout.ship_lock()) && admin && refuses_connections(admin->text());
}

Status degrade_without_daemon(const Options& options, const Layout& layout) {
    const Control control = TANIST_TRY(Control::open(layout.control(), false, false));
    if (static_cast<Role>(control->role.load()) != Role::primary)
        return refused(options.target + " is not the primary, or is just starting");
    if (options.release) release_degrade(control);
    const Status done = options.release ? ok_status() : order_degrade(control);
    audit_outcome(layout, options.release ? "degrade --release" : "degrade", layout.db, done);
    return done;
}

}  // namespace

Exit run_fence(const Options& options) {
    return run(options, Kind::fence,
               " is fenced: it can be read, and every write is refused.\n"
               "  Restore it with: tanist unfence DATABASE\n"
               "  With automatic failover, `tanist pause` keeps the others from taking over.\n"
               "  Connections without the extension that saw the fence must be opened anew then.",
               " is fenced already");
}

Exit run_unfence(const Options& options) {
    return run(options, Kind::unfence,
               " takes writes again.\n"
               "  Connections without the extension that were refused a write must be opened anew.",
               " is not fenced");
}

Exit run_pause(const Options& options) {
    const std::string done = ": no node is elected without an operator until `tanist resume`";
    return run(options, Kind::pause, done, ": already so" + done);
}

Exit run_resume(const Options& options) {
    const std::string done = ": failover is automatic";
    return run(options, Kind::resume, done, ": already so" + done);
}

Exit run_degrade(const Options& options) {
    const std::string done =
        options.release
            ? ": new transactions wait for replicas again"
            : ": commits pass if too few replicas follow, and are lost with this node.\n"
              "  They wait again when enough replicas have caught up, or after a boot.";
    if (!options.is_here() || !is_served_by_application(Layout(options.target)))
        return run(options, Kind::degrade, done, done);
    TANIST_TRY(degrade_without_daemon(options, Layout(options.target)));
    return print_done({{"done", true}}, options.target + done, options.json);
}

Exit run_hold(const Options& options) {
    if (const Layout layout(options.target); options.is_here()) {
        const Result<NodeFile> node = read_node_file(layout.node());
        if (node && node->role == Role::replica &&
            !TANIST_TRY(is_ship_lock_held(layout.ship_lock())))
            return hold_without_daemon(options, layout);
    }
    const Json result = TANIST_TRY(command_node(options, Kind::hold, kHoldPatience));
    const std::string held =
        " stays at record " + std::to_string(number(result, "applied")) +
        "; its log goes on, and applying begins again with: tanist hold --release " +
        shell_word(options.target);
    std::string said = options.target + (options.release ? " applies its log again" : held);
    if (result.contains("warning")) said += "\nwarning: " + text(result, "warning");
    return print_done(result, said, options.json);
}

}  // namespace tanist
