#include "replicator/peer/start_checks.h"

#include "replicator/os/notes.h"

namespace tanist {

bool take_shown_fence(const Layout& layout, const Control& control, NodeFile& node) {
    const bool is_shown = static_cast<Role>(control->role.load()) == Role::fenced &&
                          control->epoch.load() == node.epoch.value;
    if (!is_shown || node.role != Role::primary) return false;
    note(NoteLevel::warning, "the node file lacks the last fence, so this node stays fenced",
         {{"file", layout.node()}});
    node.role = Role::fenced;
    return true;
}

Status check_database_is_there(const Layout& layout, const Settings& settings, Control& control) {
    if (layout.is_group() || !is_empty(TANIST_TRY(stat_if_there(layout.db)))) return ok_status();
    // A program that is present without a file still has the deleted one open.
    if (path_exists(layout.db) && !control.nobody_present()) return ok_status();
    const Result<std::vector<Member>> others = read_other_members(layout);
    if (others && others->empty() && !settings.archive.location) return ok_status();
    return Error{Errc::not_found,
                 layout.db +
                     " is missing or empty, and its copies would become empty, too; restore it, or "
                     "let a replica take over, or to begin anew let the application make it"};
}

Status check_needs_no_daemon(const Layout& layout, const NodeFile& node) {
    const std::string start = "tanistd --db " + layout.argument() + " --listen ENDPOINT";
    if (has_voters(layout)) {
        return refused(
            layout.db +
            " is a member of a group that elects its primary, which takes a tanistd: " + start);
    }
    if (node.superseded_by.value != 0) {
        return refused(layout.db + " was superseded by epoch " +
                       std::to_string(node.superseded_by.value) +
                       ", and becomes a replica when its tanistd is started: " + start);
    }
    // The tanistd that ends the promotion takes the read-only mark for proof that nobody has
    // written.
    if (node.role == Role::primary && node.mark_pending)
        return refused(layout.db +
                       " takes no writes until a tanistd has ended its promotion: " + start);
    return ok_status();
}

Result<std::optional<Superseded>> check_start_of_thread(const Layout& layout,
                                                        const Settings& settings, Control& control,
                                                        NodeFile& node, Furthest& furthest) {
    if (take_shown_fence(layout, control, node)) TANIST_TRY(write_node_file(layout.node(), node));
    std::optional<Superseded> news;
    if (!node.boot.empty()) {
        news = TANIST_TRY(find_newer_epoch(layout, settings, node, &furthest));
        if (!news) TANIST_TRY(check_database_is_there(layout, settings, control));
    }
    if (!news && !path_exists(layout.promise())) forget_lease(control);
    return news;
}

// The extension obeys the control block at once, so that comes first. The node file, which outlives
// this boot, follows. In a new boot the control block lets nobody write until the database was
// compared with its log.
void fence_thread(const Layout& layout, Control& control, NodeFile& node, const Superseded& news) {
    if (static_cast<Role>(control->role.load()) == Role::primary)
        control->role.store(static_cast<uint32_t>(Role::fenced), std::memory_order_release);
    control->fence_lacks_mark.store(1);
    node.role = Role::fenced;
    if (!news.behind) node.superseded_by = news.epoch;
    node.behind |= news.behind;
    if (auto written = write_node_file(layout.node(), node); !written)
        note(NoteLevel::error, "node file", {{"reason", written.error().message}});
    // The next service runs on_demote for a later primary, and needs this file for on_fence.
    if (news.behind) static_cast<void>(File::open(layout.missed_hook(), File::Mode::create));
    note(NoteLevel::error,
         news.behind ? kPrimaryIsBehind
                     : "superseded: writes are refused; start its tanistd, to make it a replica",
         {{"database", layout.db},
          {"epoch", std::to_string(node.epoch.value)},
          {"newer", std::to_string(news.epoch.value)},
          {"by", news.by}});
}

}  // namespace tanist
