// Sets up a database for replication: directory, identity, node file and settings. Called by
// `tanist init`, by the extension on first use, and by tanistd for a new replica.
#pragma once

#include <functional>

#include "replicator/config/node_file.h"
#include "replicator/config/settings.h"
#include "replicator/members/member_list.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

// Creates the directory for Tanist's files. invalid: a network file system (NFS, SMB, 9p, FUSE...),
// a directory that cannot be written, or why_commits_are_hidden().
Status check_place(const Layout& layout);
// invalid: a new file would take the place of the link, or lie apart from its directory.
Status refuse_link_to_nothing(const Layout& layout);
// refused: a copy, which would be a second node with the same identity.
Status refuse_copy(const Layout& layout, const NodeFile& node);
// Renames the directory of a copy, so that the database can be set up anew. Returns the new path.
Result<std::string> set_copy_aside(const Layout& layout);
// Returns the node file; Role::unknown: the node is not set up. Call this before anything else in
// the directory is read. The directory of a copied replica or witness is set aside. refused: a copy
// of a primary; files that Tanist did not make here; or another user made the directory, or can
// write it.
Result<NodeFile> find_node(const Layout& layout);
// The node file. not_found: the message says how to set the database up.
Result<NodeFile> read_set_up_node(const Layout& layout);
// A container sees the same directory at another path, or on another machine. A node that records
// such a view counts as moved, and takes its next power cut for a restore. So only one view counts.
enum class Viewer {
    service,  // or an operator's order; its view is recorded
    engine,   // one that a program has started; its view counts if the node never had a service
    other     // it records only a directory that was made anew
};
// Accepts the directory on the operator's order: it was moved, or its settings were written before
// the set-up. Without a node file, a new primary begins with it.
Result<NodeFile> keep_directory(const Layout& layout, Viewer by = Viewer::service);
// Idempotent. A fenced primary stays fenced. refused: the node file says "replica", or as
// refuse_copy(). invalid: as check_place().
Result<NodeFile> set_up_primary(const Layout& layout, Viewer by = Viewer::other);
// refused: the path holds a primary, or a database that is not a replica. With `replace` such a
// database will be overwritten; Layout::replace() keeps that permission for the first sync.
Result<NodeFile> set_up_replica(const Layout& layout, bool replace = false);
// True if that permission was given for the file that is at the path now.
Result<bool> may_replace_database(const Layout& layout);
// Sets up a voter without data: a directory and no database. refused: the path is in use.
Result<NodeFile> set_up_witness(const Layout& layout);
// Serialises changes to the files of a directory between processes, with a flock on the directory
// itself. The lock lasts as long as the File. busy: another process kept it for 5 s.
Result<File> lock_directory(const std::string& directory);
// overlayfs copies a file of an image when it is first opened for writing. Earlier readers go on
// mapping the image's file, and would mix its pages with new ones. This makes the copies, once for
// each container. refused: a program has a replica open then. Requires: this process has no
// connection to the database. `list` returns the names of a group's databases.
using ListFiles = std::function<Result<std::vector<std::string>>(const Layout& group)>;
Status leave_image_layer(const Layout& layout, Role role, const ListFiles& list);
// Returns "" or why SQLite cannot see another program's commits to this database, and the remedy.
std::string why_commits_are_hidden(const std::string& db);

}  // namespace tanist
