#include "replicator/peer/local/without_daemon.h"

#include "replicator/members/member_list.h"

namespace tanist {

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

}  // namespace tanist
