// `<db>-tanist/waited`. If this file exists, a commit of this database has waited for replicas.
// After a power cut the database must then be found in its own log (recovery/local_log.h).
//
// The file names the WAL that was begun last, and where the WAL before it ended. If another
// connection restarted the WAL, the connection that begins it draws random salts (sqlite3WalFrames,
// where nCkpt is 0). Only this file then tells two cases apart: a later WAL, before which
// everything is in the database file, and a WAL that came with a restored backup.
//
// File: magic, version, the fields of WalBegun, hash64 over all of it; little-endian; written in
// place, within one sector. Empty or damaged: nothing is known.
#pragma once

#include <optional>

#include "replicator/base/bytes.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

Bytes encode_wal_begun(const WalBegun& begun);
std::optional<WalBegun> decode_wal_begun(ByteView bytes);

// Creates the file. Durable on return. Any processes and threads may call it at the same time.
Status make_waited(const Layout& layout, const Control& control);
// Durable on return. Does nothing if no commit has waited. Requires: SQLite's WRITE lock, and that
// the control block already has `begun`.
Status record_wal_begun(const Layout& layout, const WalBegun& begun);
Result<std::optional<WalBegun>> read_wal_begun(const Layout& layout);

}  // namespace tanist
