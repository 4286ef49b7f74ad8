// What verifications have found: replicas that differ from the primary, and files of a group that
// differ from their pack. Both results are in the node's files, so they outlast its daemon.
#pragma once

#include <string>

#include "replicator/base/result.h"
#include "replicator/base/role.h"
#include "replicator/base/text/json_text.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// The progress of the regular comparison (primary/pages/verify_schedule.h). No object: none is
// kept.
Json verifying_json(const Layout& layout);
// Its entries for the replicas in a primary's status.
Json unfinished_replicas(const Layout& layout, const Json& status);
// The result of the last comparison of the replicas' databases. Null: there was none.
// An error means that a replica may differ. `control` is null if no engine has run in this boot.
Result<Json> verified_json(const Layout& layout, const Control* control);
// Makes `result` that last one, also if this call fails. The control block has the result until
// Layout::verified() has it. Only the primary's verifier may call this.
Status keep_verified(const Layout& layout, Control& control, ComparisonResult result);
// The last result, if Layout::verified() still lacks it.
std::optional<ComparisonResult> unkept_result(const Layout& layout, const Control& control);
// The pages in which one replica differed then.
uint64_t differing_pages_of(const Json& verified, const std::string& endpoint);
// True if that replica differed, and may not know of it.
bool is_untold(const Json& verified, const std::string& endpoint);
// True if this primary has Layout::differs(), or if a replica differs and none is equal.
bool may_be_damaged_side(const Layout& layout, const Control& control);
// "" if no replica in a primary's status is known to differ.
std::string why_unequal(const Json& status);
// Sets `differing_pages` and `uncompared` in a primary's `verified`, for its present replicas.
void count_verified(Json& status);
// Keeps a primary's verdict on this node's database. Durable on return.
Status keep_differs(const Layout& layout, bool differs);
// "" if neither this node's database nor a file of its group is known to differ.
std::string why_node_differs(const Layout& layout, Role role);
// The problem "differs" of a status. With a name `only`, the group's other files do not count.
std::string why_differs(const Layout& layout, const Json& status, const std::string& only);
// The first few names of Layout::differing().
Json differing_files(const Layout& group, size_t count);
// For a database that the pack has. "" if its file is there, and is not known to differ.
std::string why_file_differs(const Layout& group, const std::string& name);
// "" unless a single primary owes a gap for a change of its file. Without proof of a restore, that
// gap waits for the last close.
std::string describe_changed_file(const Layout& layout, Role role);

}  // namespace tanist
