// The file <db>-tanist/hold: while it exists, the replica applies nothing, by order of an operator.
#pragma once

#include "replicator/base/result.h"
#include "replicator/os/layout.h"

namespace tanist {

Result<bool> is_held(const Layout& layout);
// Durable on return. A running daemon does not look at the file again: see Replica::hold().
Status keep_held(const Layout& layout, bool held);

}  // namespace tanist
