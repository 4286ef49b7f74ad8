#include "replicator/status/advice.h"

#include "replicator/config/commit_settings.h"
#include "replicator/config/node_file.h"
#include "replicator/members/member_list.h"

namespace tanist {

bool needs_service(const Layout& layout, Role role) {
    return role == Role::replica || role == Role::witness || has_voters(layout);
}

// A start without the last service's settings would end its rule or delay at once.
std::string start_command(const Layout& layout, Role role) {
    const Result<ServiceWords> words = read_service_words(layout);
    ServiceWords last = words ? *words : ServiceWords();
    if (!words) last.options = " <OPTIONS OF THE LAST SERVICE>";  // a shell refuses that
    return rule_as_environment(layout) + last.environment + "tanistd --db " + layout.argument() +
           (role == Role::witness ? " --witness" : "") +
           (needs_service(layout, role) ? " --listen ENDPOINT" : "") + last.options;
}

std::string describe_misfit(const Layout& layout) {
    if (!path_exists(layout.misfit())) return "";
    return layout.db +
           " did not fit its -wal, so it takes no writes; let no program open it, because a close "
           "joins the two";
}

std::string stopped_advice(const Layout& layout, Role role, bool is_superseded) {
    if (is_superseded) {
        return "the epoch of this node has ended, and no tanistd runs; to make it a replica, start "
               "`" +
               start_command(layout, Role::replica) + "`";
    }
    if (const std::string why = describe_misfit(layout); !why.empty() && role != Role::replica)
        return why + "; for the remedy, run `" + start_command(layout, role) + "`";
    if (needs_service(layout, role)) {
        return std::string("no tanistd runs for this ") +
               (role == Role::replica ? "replica" : "voter") + "; start `" +
               start_command(layout, role) + "`";
    }
    if (role == Role::fenced) {
        return "this node is fenced, and no engine runs; to follow a new primary, start `" +
               start_command(layout, Role::replica) + "`, or if there is none: tanist unfence " +
               layout.argument();
    }
    return "the engine does not run, so nothing is shipped; the next commit through the extension "
           "starts it, and so does `tanistd --engine --db " +
           layout.argument() + "`";
}

std::string restart_advice(const Control& control, const Layout& layout) {
    const bool may_hand_over = static_cast<Role>(control->role.load()) == Role::primary &&
                               !control->rule_follows_files.load() && read_own_address(layout);
    return "restart process " + std::to_string(control->engine_pid.load()) +
           (may_hand_over ? " (after `tanist pause`, if it shall stay the primary)" : "");
}

std::string fence_advice(const Control& control, const Layout& layout) {
    if (control->fence_lacks_mark.load() != 0) {
        return "fenced, but programs without the extension may still write; for the reason, run: "
               "tanist fence " +
               layout.argument();
    }
    if (const Result<NodeFile> node = read_node_file(layout.node()); node && node->awaits_member) {
        return "fenced: this primary was moved or restored, and not all members follow it; they "
               "may be starting, or have newer keys; if that lasts: tanist unfence " +
               layout.argument();
    }
    return "fenced: every write is refused; `tanist unfence " + layout.argument() +
           "` restores it, when this node is still the rightful primary";
}

// A group's replica may have followed the restored databases before the restore reached the pack.
std::string set_back_advice(const Layout& layout) {
    return std::string(
               "fenced: a replica has commits that this primary lacks, as after a restore; to keep "
               "them, ") +
           (layout.is_group() ? "save the replica's .group-tanist/removed and " : "") +
           "run `tanist promote` on that replica; to set them aside: tanist unfence " +
           layout.argument();
}

std::string lost_log_advice(const Layout& layout, bool is_set_back) {
    return std::string(is_set_back ? "set back: this node has lost commits, as after a restore, so "
                                     "its log does not count"
                                   : "suspect: this node's log has lost records, so a promotion "
                                     "needs more members") +
           "; that ends when it has followed a primary, so start the primary or promote another "
           "replica; if neither is left, see: tanist promote " +
           layout.argument() + " --dry-run";
}

std::string superseded_advice(const Layout& layout) {
    return "the epoch of " + layout.named() +
           " has ended, and it becomes a replica; until then programs without the extension may "
           "still write; if that lasts, mend the problem that its status names";
}

}  // namespace tanist
