// Nodes lead in turns and change the voters. In each turn one node reaches some of the others.
// A fault of these changes needs several leaders that are each cut off at the right step, which
// the faults of World almost never do.
//
// Each of these is in about a third of the runs: an authority, key rotations, releases, and
// crashes.
//
// Real: failover::Node and list_change.h. Modelled: shipping, the handing on of lists, the change
// of a key, and the daemon's choice of the next list. Disks are instant and lose nothing. The
// authority may be late, silent or emptied, but never goes back. An operator promotes only at the
// end, if nobody is elected and a listed key is given up.
//
// - M0 OneHolder: an epoch has one token.
// - M1 OnePrimary: no gate is open beside another one, or after that of a later epoch.
// - M2 NoLoss: each leader has all acknowledged commits, unless the group allows a loss.
// - M3 ChangesEnd: when all nodes reach each other, a leader changes the voters and commits.
// - M4 NoRival: a leader with an open gate has the newest of all lists from earlier epochs.
#pragma once

#include "tests/sim/world.h"

namespace tanist::sim {

Outcome run_turns(const RunOptions& options);

}  // namespace tanist::sim
