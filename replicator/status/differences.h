// What verifications have found: replicas that differ from the primary, and files of a group that
// differ from their pack. Both results are in the node's files, so they outlast its daemon.
#pragma once

#include <string>

#include "replicator/base/role.h"
#include "replicator/base/text/json_text.h"
#include "replicator/os/layout.h"

namespace tanist {

// The result of the last comparison of the replicas' databases. Null: there was none.
Json verified_json(const Layout& layout);
// The pages in which one replica differed then.
uint64_t differing_pages_of(const Json& verified, const std::string& endpoint);
// "" if no replica in a primary's status is known to differ.
std::string why_unequal(const Json& status);
// "" if no file of this node is known to differ from its pack.
std::string why_files_differ(const Layout& group, Role role);

}  // namespace tanist
