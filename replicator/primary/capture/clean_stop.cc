#include "replicator/primary/capture/clean_stop.h"

namespace tanist {

namespace {
constexpr uint32_t kCleanStopMagic = 0x5343'4E54;  // "TNCS"
constexpr uint32_t kCleanStopVersion = 1;

void transfer(auto& io, Is<CleanStop> auto& stop) {
    auto& wal = stop.wal;
    uint32_t reserved = 0;
    io.fields(stop.log_end, wal.salt1, wal.salt2, wal.frame, wal.change, wal.checksum_a,
              wal.checksum_b, stop.page_bytes, reserved, stop.db_bytes, stop.db_inode,
              stop.db_modified_ns, stop.db_changed_ns, stop.db_header_hash);
    io.checksum();
}
}  // namespace

Bytes encode_clean_stop(const CleanStop& stop) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kCleanStopMagic, kCleanStopVersion);
    transfer(out, stop);
    return bytes;
}

std::optional<CleanStop> decode_clean_stop(ByteView bytes) {
    ByteReader in(bytes);
    if (in.u32() != kCleanStopMagic || in.u32() != kCleanStopVersion) return std::nullopt;
    CleanStop stop;
    transfer(in, stop);
    return in.ok() && in.left() == 0 ? std::optional(stop) : std::nullopt;
}

}  // namespace tanist
