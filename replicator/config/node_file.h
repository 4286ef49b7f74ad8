// This node's role and identifiers for one database, in <db>-tanist/node. Text (TOML), replaced
// atomically and durably, only by `tanist init`, the first start, a first HELLO, a new boot, and
// role changes.
#pragma once

#include <string>

#include "replicator/base/ids.h"
#include "replicator/base/result.h"
#include "replicator/base/role.h"
#include "replicator/os/layout.h"

namespace tanist {

struct NodeFile {
    // fenced: a primary that refuses writes until `tanist unfence`, or until it has become a
    // replica. witness: a voter without data.
    Role role = Role::unknown;
    // The name under which the cluster knows this node. "": it was not told.
    std::string name;
    ClusterId cluster;  // zero: a replica that belongs to no cluster yet
    GroupId group;
    Epoch epoch;  // highest seen
    // fenced: the epoch of the new primary, whose replica this node must become. Zero: an operator
    // fenced this node.
    Epoch superseded_by;
    // primary: a promotion was interrupted, and page 1 may still mark the database as read-only.
    bool mark_pending = false;
    // primary: the directory was moved or restored, and no engine has run since.
    bool moved = false;
    // fenced: only because no member answered after a move. Any change of role ends this state.
    bool awaits_member = false;
    // A voter's directory is a copy of the one that it last served, and no daemon has run since.
    bool made_anew = false;
    // fenced: a replica has records of this primary that its own log lacks. Nothing is shipped.
    bool behind = false;
    // primary: the former epoch and the log's end, when a boot last began an epoch.
    Position before_boot;
    std::string place;  // where the directory was created or last served; see config/trust.h
    std::string boot;   // boot id of the engine's last run, in hex; "": never
    bool operator==(const NodeFile&) const = default;
};

// not_found: no node is set up. corrupt: the file is damaged, or missing beside a log.
Result<NodeFile> read_node_file(const std::string& path);
Status write_node_file(const std::string& path, const NodeFile& node);

// True if the directory is a copy: it is not where the node file says. Also true if the node file
// records no place, as in earlier versions. io: as is_place().
Result<bool> is_copy(const Layout& layout, const NodeFile& node);
// Cause and remedy for a copy, as one sentence. "" if the directory is not a copy.
std::string describe_copy(const Layout& layout, const NodeFile& node);

}  // namespace tanist
