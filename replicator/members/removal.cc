#include "replicator/members/removal.h"

#include "replicator/config/state/alarm.h"
#include "replicator/os/file.h"

namespace tanist {

std::string why_removed(const Layout& layout) {
    const Result<Bytes> bytes = read_file(layout.removal(), kMemberListBytesMax);
    if (!bytes && bytes.error().code == Errc::not_found) return "";
    const Result<MemberList> removal = bytes ? decode_member_list(*bytes) : bytes.error();
    if (!removal) {
        return layout.removal() +
               " cannot be read, so this node may be removed; if the primary lists it, delete "
               "that file";
    }
    const Result<MemberList> held = read_member_list(layout);
    if (held && held->version != 0 &&
        (held->cluster != removal->cluster || held->is_later_than(*removal)))
        return "";
    // Until a voter has lost its vote, it may have the only other copy of a confirmed commit.
    const bool may_be_needed = has_voters(layout, held);
    // With keys, the node admits only the primary and the key that it knew.
    return std::string("this node was removed, and its cluster goes on without it; ") +
           (may_be_needed ? "when a primary no longer lists it among its voters, " : "") +
           (removal->has_keys() ? "stop it, and to use it again move " + layout.directory +
                                      " away and add it as a new node"
                                : "stop it, or run `tanist members add` on the primary");
}

void report_undone_removal(const Layout& layout, const std::string& elected) {
    raise_alarm(layout, "tanistd",
                elected +
                    " was removed, and was elected before it lost its vote; that undoes its "
                    "removal and later changes, so check `tanist members list` on the primary");
}

}  // namespace tanist
