// This folder makes the status and its history. It may use shm, config and members.
//
// The status document: the state of a database on this machine as JSON. Every report derives from
// it: `tanist status` and `doctor`, the SQL functions, the answers to other nodes, and HTTP.
//
// The reader builds it from the node's files, the control block and the engine's lock. So it is
// true beside a dead or stopped daemon, too (docs/decisions/0020).
#pragma once

#include <string>

#include "replicator/base/result.h"
#include "replicator/base/text/json_text.h"
#include "replicator/os/layout.h"
#include "replicator/shm/pack_request.h"

namespace tanist {

// Never fails: an unreadable value is null or zero, and "problems" has the reason.
Json status_document(const Layout& layout);
std::string status_json(const Layout& layout);  // the same as one line
// Adds the state of one database to the status of its group. `bytes`: its size in the pack.
// Leaves out the problems of other directories.
void add_database(Json& status, const Layout& layout, const std::string& name,
                  const Result<uint64_t>& bytes);

// The "members" of the status, and the "operators" that it hides. The primary comes first. On the
// primary each member has the state that the engine last saw.
Result<Json> membership_json(const Layout& layout);

}  // namespace tanist
