// The primary's synced log position, as a replica last heard it. These records survive a power cut,
// so a primary that lacks one was restored. The file is not synced: an older value, or none, only
// detects fewer restores.
#pragma once

#include "replicator/base/ids.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

inline Result<Position> read_primary_synced(const Layout& layout) {
    const Bytes bytes = TANIST_TRY(read_if_there(layout.primary_synced(), 4096));
    if (bytes.size() != 16) return Position();
    ByteReader in(bytes);
    return Position{Epoch(in.u64()), Lsn(in.u64())};
}

// A heartbeat may follow every commit, and an open costs ten system calls. So `file` stays open
// between calls. The caller closes it now and then, because somebody may have removed the file.
inline Status keep_primary_synced(const Layout& layout, File& file, Position synced) {
    Bytes bytes;
    ByteWriter(bytes).fields(synced);
    if (!file.is_open()) file = TANIST_TRY(File::open(layout.primary_synced(), File::Mode::create));
    return file.write_at(0, bytes);
}

}  // namespace tanist
