// Finds the database of a command that names none, so that a printed command can be pasted as it
// is.
#pragma once

#include <string>

#include <optional>
#include "replicator/base/result.h"
#include "replicator/base/role.h"

namespace tanist {

// The only database of this role in the current directory. If there is none, the only one that a
// program on this machine serves. Role::unknown: any role. invalid: none, or several; the message
// names them.
Result<std::string> only_database(Role role);

// Call this before a command looks at a database or a directory: root becomes its owner, and the
// directory beside a database must not be another user's.
Status enter_place(const std::string& place);
// The same for a command that uses or changes the directory. refused: also if it is a copy.
Status enter_node(const std::string& place);

// Root writes a copy as the owner of its directory. Returns that user. refused: the copy would give
// the data of `data_owner` to a third user. Nothing: the data has no owner here. Requires: root.
Result<uint32_t> owner_of_copy(const std::string& out, std::optional<uint32_t> data_owner);

}  // namespace tanist
