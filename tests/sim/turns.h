// Nodes lead in turns and change the voters. In each turn one node reaches some of the others.
// A fault of these changes needs several leaders that are each cut off at the right step, which
// the faults of World almost never do.
//
// Real: failover::Node and list_change.h. Modelled: shipping, the handing on of lists, and the
// copies that a removal waits for. Disks are instant and lose nothing. There is no authority.
//
//   M1 OnePrimary   no gate is open in an epoch after another gate was open in it, or in a later
//   one M2 NoLoss       every elected log has all acknowledged commits, unless the group allows a
//   loss M3 ChangesEnd   when all nodes reach each other, a leader changes the voters and commits
#pragma once

#include "tests/sim/world.h"

namespace tanist::sim {

Outcome run_turns(const RunOptions& options);

}  // namespace tanist::sim
