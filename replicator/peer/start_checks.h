// A primary runs these checks before its engine serves. A tanistd runs them in RoleChange. An
// engine on an application's threads (ship = "thread") has no tanistd, so its counterparts are
// here, too.
//
// Requires: the caller holds ship.lock, except for check_needs_no_daemon().
#pragma once

#include "replicator/peer/find_newer_epoch.h"

namespace tanist {

// Within one boot, the control block shows a fence that an older or unwritten node file lacks.
// True: `node` is fenced now, and the caller must write it. Requires: this node does not vote.
bool take_shown_fence(const Layout& layout, const Control& control, NodeFile& node);
// An engine makes a missing database, and the replicas and the archive would follow it. Only a
// program may begin anew. The error is no refusal, so that a service manager tries again.
Status check_database_is_there(const Layout& layout, const Settings& settings, Control& control);

// -- for an engine thread

// refused: this node votes, or is in the middle of a change of its role.
Status check_needs_no_daemon(const Layout& layout, const NodeFile& node);
// Runs the checks above, and asks the members. Returns the news of a later primary.
Result<std::optional<Superseded>> check_start_of_thread(const Layout& layout,
                                                        const Settings& settings, Control& control,
                                                        NodeFile& node, Furthest& furthest);
// Refuses writes through the extension, and records that in `node` and its file. The caller must
// write the read-only mark, and then clear ControlBlock::fence_lacks_mark.
void fence_thread(const Layout& layout, Control& control, NodeFile& node, const Superseded& news);

}  // namespace tanist
