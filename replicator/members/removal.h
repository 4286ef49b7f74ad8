// A removed node keeps the primary's list without it in <db>-tanist/removal. That file counts until
// the node's own list is later: the node was added again, or a failover has undone the removal.
// A replica also deletes the file when its primary streams to it again. Any thread.
#pragma once

#include "replicator/members/member_list.h"

namespace tanist {

// Returns a sentence for the operator, also if the file cannot be read. "": no removal is known.
std::string why_removed(const Layout& layout);

// Raises an alarm. The list of an elected node counts, and lacks all changes from its removal on.
void report_undone_removal(const Layout& layout, const std::string& elected);

}  // namespace tanist
