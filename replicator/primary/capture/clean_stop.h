// The note of a cleanly stopped engine: where the log ended, and marks that show whether the
// database file is unchanged since. With this note the next start needs no GAP, although SQLite
// deleted or recreated the WAL meanwhile. The note names the end of the log, so appending anything
// voids it.
//
// File: magic, version, the fields below in order, hash64 over all of it; little-endian.
#pragma once

#include <optional>

#include "replicator/log/log.h"

namespace tanist {

struct CleanStop {
    LogPoint log_end;
    WalPoint wal;  // an empty WAL: everything was written back
    uint32_t page_bytes = 0;
    uint64_t db_bytes = 0;
    uint64_t db_inode = 0;
    int64_t db_modified_ns = 0;
    int64_t db_changed_ns = 0;
    uint64_t db_header_hash = 0;  // of the file's first 100 bytes, with SQLite's change counters
    bool operator==(const CleanStop&) const = default;
};

Bytes encode_clean_stop(const CleanStop& stop);
std::optional<CleanStop> decode_clean_stop(ByteView bytes);

}  // namespace tanist
