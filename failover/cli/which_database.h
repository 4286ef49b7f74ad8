// Finds the database of a command, and enters its place.
#pragma once

#include "failover/cli/commands.h"
#include "replicator/base/role.h"

namespace tanist {

// For a command that names no database, so that a printed command can be pasted as it is.
// The only database of this role in the current directory. If there is none, the only one that a
// program on this machine serves. Role::unknown: any role. invalid: none, or several; the message
// names them.
Result<std::string> only_database(Role role);

// Call this before a command looks at a database or a directory: root becomes its owner, and the
// directory beside a database must not be another user's.
Status enter_place(const std::string& place);

// `node`: the command uses or changes the directory, so that must be no copy.
enum class Enter { nothing, place, node };
// A command's behaviour if its target is one database of a group.
enum class FileOfGroup { refused, selected, means_all, taken };
struct TargetRules {
    Enter enter = Enter::node;
    FileOfGroup file = FileOfGroup::refused;
};
// Does nothing for a target on another machine. May set `target` and `only` to a group and its
// file.
Status enter_target(Options& options, TargetRules rules);

// For a database that a command is about to write.
Status refuse_file_of_replica(const std::string& out);

// Root writes a copy as the owner of its directory. Returns that user. refused: the copy would give
// the data of `data_owner` to a third user. Nothing: the data has no owner here. Requires: root.
Result<uint32_t> owner_of_copy(std::string out, std::optional<uint32_t> data_owner);

}  // namespace tanist
