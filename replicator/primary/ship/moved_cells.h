// Finds the cells that SQLite has moved within the pages of one commit. It moves cells when it
// splits, balances or defragments b-tree pages. Reasons: docs/decisions/0023. Pure.
//
// Only whole cells match. So the length of a message does not show whether a new row has a part of
// another row.
#pragma once

#include "replicator/log/record_delta.h"

namespace tanist {

// A FindMoves. Accepts any bytes as pages.
Result<std::vector<BlockMove>> find_moved_cells(Bases bases, const ImageOf& image_of);

}  // namespace tanist
