// The note of a cleanly stopped engine: where the log ended, and marks that show whether the
// database file is unchanged since. With this note the next start needs no GAP, although SQLite
// deleted or recreated the WAL meanwhile. The note names the end of the log, so appending anything
// voids it. A running engine writes the note, too, while the WAL file is empty. So the existence of
// the note does not prove a stop.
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

inline constexpr uint32_t kCleanStopMagic = 0x5343'4E54;  // "TNCS"
inline constexpr uint32_t kCleanStopVersion = 1;
inline constexpr size_t kCleanStopBytesMax = 4096;

void transfer_clean_stop(auto& io, Is<CleanStop> auto& stop) {
    auto& wal = stop.wal;
    uint32_t reserved = 0;
    io.fields(stop.log_end, wal.salt1, wal.salt2, wal.frame, wal.change, wal.checksum_a,
              wal.checksum_b, stop.page_bytes, reserved, stop.db_bytes, stop.db_inode,
              stop.db_modified_ns, stop.db_changed_ns, stop.db_header_hash);
    io.checksum();
}

inline Bytes encode_clean_stop(const CleanStop& stop) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kCleanStopMagic, kCleanStopVersion);
    transfer_clean_stop(out, stop);
    return bytes;
}

inline std::optional<CleanStop> decode_clean_stop(ByteView bytes) {
    ByteReader in(bytes);
    if (in.u32() != kCleanStopMagic || in.u32() != kCleanStopVersion) return std::nullopt;
    CleanStop stop;
    transfer_clean_stop(in, stop);
    return in.ok() && in.left() == 0 ? std::optional(stop) : std::nullopt;
}

}  // namespace tanist
