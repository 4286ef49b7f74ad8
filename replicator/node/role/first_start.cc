#include "replicator/node/role/first_start.h"

#include "replicator/archive/restore.h"
#include "replicator/config/trust.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/identity.h"
#include "replicator/members/setup.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/wire/link.h"

namespace tanist {
namespace {

constexpr Nanos kFirstMarkPatience = std::chrono::seconds(10);

// A file that is no database has no mark.
Result<bool> holds_replica(const std::string& db) {
    if (TANIST_TRY(stat_if_there(db)).bytes == 0) return false;
    const Result<bool> marked = is_marked_read_only(linked_sqlite(), db);
    return marked || marked.error().code == Errc::io ? marked : false;
}

// Without the mark, the file would take writes that its first sync then undoes. The mark precedes
// the role, because only a first start gets here.
Result<NodeFile> follow_with_restored(const Layout& layout) {
    TANIST_TRY(check_place(layout));
    TANIST_TRY(mark_read_only(linked_sqlite(), layout.db, kFirstMarkPatience));
    NodeFile node = TANIST_TRY(set_up_replica(layout, true));
    note(NoteLevel::info, "a restored database waits for its primary",
         {{"otherwise", "to begin a new cluster, stop this, move " + layout.directory +
                            " away, and run: tanist init " + layout.argument()}});
    return node;
}

// Nobody is admitted or answered, so no primary takes this for the node.
Status check_endpoints(const Layout& layout, const Settings& settings) {
    const std::unique_ptr<Link> link = TANIST_TRY(Link::create());
    const Identity nobody = TANIST_TRY(Identity::create());
    TANIST_TRY(link->secure(nobody.curve(), {}));
    for (const std::string& endpoint : settings.listen) {
        const bool is_path = endpoint.starts_with("ipc://");
        if (is_path && endpoint.find(base_name(layout.directory) + "/") != std::string::npos)
            continue;  // the set-up makes that directory
        TANIST_TRY(is_path && !settings.curve ? link->bind(endpoint)
                                              : link->bind_secured(endpoint));
    }
    return ok_status();
}

// A copy of a replica, and an unchanged restored file, need no `replace`.
Result<NodeFile> become_new_replica(const Layout& layout, bool replace,
                                    const std::optional<Patterns>& patterns) {
    if (TANIST_TRY(read_restored_mark(layout.db)).unchanged) return follow_with_restored(layout);
    const bool may_replace = replace || TANIST_TRY(holds_replica(layout.db));
    if (patterns && may_replace) TANIST_TRY(check_directories_of(layout, *patterns));
    if (layout.is_group() && !replace)
        TANIST_TRY(may_replace ? refuse_unmarked_databases(linked_sqlite(), layout, patterns)
                               : refuse_databases(layout, patterns));
    NodeFile node = TANIST_TRY(set_up_replica(layout, may_replace));
    // The extension then refuses writes to these files before the first sync, too.
    if (patterns) TANIST_TRY(patterns->write(layout));
    return node;
}

// A new node that listens joins a cluster, whose primary may be running. So it never becomes a
// primary here, and the archive only shortens its first sync.
Result<NodeFile> fill_empty_machine(const Layout& layout, const NodeFile& node,
                                    const Settings& settings, const NewNode& wanted) {
    const std::optional<Patterns>& patterns = wanted.patterns;
    const bool joins = node.role == Role::unknown && !settings.listen.empty();
    if (layout.is_group() && !path_exists(layout.db) && node.role != Role::replica &&
        !path_exists(layout.restoring())) {
        const Status is_empty = refuse_databases(layout, patterns);
        if (!is_empty) return joins && wanted.replaces ? Result<NodeFile>(node) : is_empty.error();
    }
    if (node.role == Role::primary || (node.role == Role::unknown && !joins)) {
        if (layout.is_group() && node.role == Role::unknown &&
            TANIST_TRY(holds_replica(layout.db))) {
            return refused(
                layout.db +
                " is left from a replica, and may have more than the archive; for a restore, move "
                "it and all databases away; to go on from it: tanist init " +
                layout.argument());
        }
        if (layout.is_group() && node.role == Role::unknown)
            TANIST_TRY(refuse_pack_with_missing_file(linked_sqlite(), layout));
        TANIST_TRY(restore_missing(layout, settings, RestoreFor::primary, [&](const auto& copy) {
            return layout.is_group() ? extract_restored(linked_sqlite(), copy, layout)
                                     : ok_status();
        }));
        Result<NodeFile> primary = set_up_primary(layout);
        if (!primary || !layout.is_group()) return primary;
        if (patterns && !path_exists(layout.db))
            TANIST_TRY(add_patterns(linked_sqlite(), layout, *patterns));
        TANIST_TRY(make_pack(linked_sqlite(), layout));
        return primary;
    }
    if (node.role != Role::unknown) return node;
    const Result<Missing> found = restore_missing(layout, settings, RestoreFor::replica);
    if (!found)
        note(NoteLevel::warning, "nothing is restored", {{"reason", found.error().message}});
    return found && *found == Missing::restored ? follow_with_restored(layout) : node;
}

}  // namespace

Result<NodeFile> find_served_node(const Layout& layout, const Settings& given,
                                  const std::function<Status()>& check_new_node) {
    TANIST_TRY(check_directory(layout.db, layout.directory));
    const Result<NodeFile> node = read_node_file(layout.node());
    const bool follows = node && (node->role == Role::replica || node->role == Role::witness);
    if (follows && TANIST_TRY(is_copy(layout, *node))) {
        if (given.listen.empty() && !given.archive.restore_if_missing)
            TANIST_TRY(refuse_copy(layout, *node));
        TANIST_TRY(check_new_node());
        TANIST_TRY(check_endpoints(layout, given));
    }
    return find_node(layout);
}

Result<NodeFile> prepare_service(const Layout& layout, NodeFile node, const Settings& settings,
                                 const NewNode& wanted) {
    if (node.role == Role::unknown) {
        TANIST_TRY(check_endpoints(layout, settings));
        if (!wanted.is_witness && !settings.encrypt_at_rest_key.empty())
            TANIST_TRY(log_cipher(layout, settings));
    }
    if (settings.archive.restore_if_missing && !wanted.is_witness)
        node = TANIST_TRY(fill_empty_machine(layout, node, settings, wanted));
    if (node.role != Role::unknown) return node;
    return wanted.is_witness ? set_up_witness(layout)
                             : become_new_replica(layout, wanted.replaces, wanted.patterns);
}

Status refuse_missed_settings(const Layout& layout, const Settings& settings) {
    if (settings.has_file || TANIST_TRY(read_settings(layout.settings())).named.empty())
        return ok_status();
    return Error{Errc::io, layout.settings() + " has come during this start; start tanistd again"};
}

}  // namespace tanist
