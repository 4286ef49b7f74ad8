// The last epoch in which this node was the primary, unless the node handed over. The node's log
// may have been lost or restored in that epoch. Two records may then have the same position.
#pragma once

#include "replicator/base/ids.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

// Zero: none, or the file cannot be read.
inline Epoch read_led(const Layout& layout) {
    const Result<Bytes> bytes = read_file(layout.led(), sizeof(uint64_t));
    return bytes ? Epoch(ByteReader(*bytes).u64()) : Epoch();
}

// Durable on return.
inline Status keep_led(const Layout& layout, Epoch epoch) {
    Bytes bytes;
    ByteWriter(bytes).u64(epoch.value);
    return replace_file(layout.led(), bytes);
}

}  // namespace tanist
