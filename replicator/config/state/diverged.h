// The diverged commits that wait for an operator's answer. A node's own are in <db>-tanist/diverged
// (peer/local/diverged_tail.h), and wait until they are removed from there. The primary notes how
// many saved sets each member last reported, as one JSON object in <db>-tanist/asks.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "replicator/base/result.h"
#include "replicator/os/layout.h"

namespace tanist {

// io: Layout::diverged() is a link that leads nowhere, as to a disk that is not mounted.
Status check_diverged_is_there(const Layout& layout);
// The paths of this node's saved tails that have commits. In a group: of its saved databases.
Result<std::vector<std::string>> list_diverged(const Layout& layout);
// The number of those paths. A group's folder is read again only after a change. Any thread.
Result<size_t> count_diverged(const Layout& layout);
// A notice if a group keeps a tail of its pack that has commits; otherwise "".
std::string describe_pack_tails(const Layout& layout);

using DivergedOfMembers = std::map<std::string, uint64_t>;  // by name; no value is zero

// An absent or damaged file is empty: each member reports again in its next session. Errors: io.
Result<DivergedOfMembers> read_diverged_of_members(const Layout& layout);
Status keep_diverged_of_members(const Layout& layout, const DivergedOfMembers& members);

}  // namespace tanist
