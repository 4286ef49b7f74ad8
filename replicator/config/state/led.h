// The last epoch in which this node was the primary, unless the node handed over. The node's log
// may have been lost or restored in that epoch. Two records may then have the same position.
#pragma once

#include "replicator/base/ids.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

// Zero: none. Errors: corrupt, and those of read_file().
inline Result<Epoch> read_led(const Layout& layout) {
    if (!TANIST_TRY(has_state_file(layout.led()))) return Epoch(0);
    const Bytes bytes = TANIST_TRY(read_file(layout.led(), 4096));
    if (bytes.size() != sizeof(uint64_t))
        return corrupt(layout.led() + " is damaged; back the database up, and remove that file");
    return Epoch(ByteReader(bytes).u64());
}

// Durable on return.
inline Status keep_led(const Layout& layout, Epoch epoch) {
    Bytes bytes;
    ByteWriter(bytes).u64(epoch.value);
    return replace_file(layout.led(), bytes);
}

}  // namespace tanist
