// The file `suspect`. With manual failover, it says that this node's log has lost records. The file
// ends when the node has all records of a primary again, or leads.
//
// A primary that was set back has put other records into the place of the lost ones. Its file names
// that epoch. The log counts as empty until it ends in a later one.
#pragma once

#include "replicator/base/ids.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

// Zero: the node was not set back. A damaged file may have named any epoch, so it stands for the
// highest one. Errors: those of read_state_file().
inline Result<Epoch> read_set_back(const Layout& layout) {
    const Bytes bytes = TANIST_TRY(read_state_file(layout.suspect(), 4096));
    if (bytes.empty()) return Epoch(0);
    return Epoch(bytes.size() == sizeof(uint64_t) ? ByteReader(bytes).u64() : UINT64_MAX);
}

// Durable on return. `set_back_in` may be zero.
inline Status keep_suspect(const Layout& layout, Epoch set_back_in) {
    if (set_back_in <= TANIST_TRY(read_set_back(layout)) && path_exists(layout.suspect()))
        return ok_status();  // the disk may be full
    Bytes bytes;
    if (set_back_in != Epoch(0)) ByteWriter(bytes).u64(set_back_in.value);
    return replace_file(layout.suspect(), bytes);
}

}  // namespace tanist
