// The content of the WAL file beyond the end that the wal-index knows.
//
// Frames without a commit are a transaction that was rolled back. One commit may come from a writer
// that was killed before it made the commit visible. More than one commit, or another WAL in the
// file, comes from a program that does not share the wal-index.
#pragma once

#include "replicator/primary/capture/frame_reader.h"

namespace tanist {

struct WalBeyond {
    bool is_other_wal = false;  // the file begins with other salts than the wal-index has
    uint32_t commits = 0;       // complete and valid ones; counting stops at two
    bool nothing() const { return !is_other_wal && commits == 0; }
};

// Requires: WRITE, which excludes writers that share the wal-index, and `now` read under WRITE.
Result<WalBeyond> read_wal_beyond(SqliteHandle& handle, FrameReader& frames,
                                  const WalIndexHeader& now);

}  // namespace tanist
