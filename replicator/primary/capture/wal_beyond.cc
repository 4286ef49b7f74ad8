#include "replicator/primary/capture/wal_beyond.h"

namespace tanist {

namespace {

constexpr uint32_t kCommitsEnough = 2;

}  // namespace

Result<WalBeyond> read_wal_beyond(SqliteHandle& handle, FrameReader& frames,
                                  const WalIndexHeader& now) {
    WalBeyond beyond;
    std::array<uint8_t, kWalHeaderBytes> bytes{};
    TANIST_TRY(handle.read_wal(0, bytes));
    const Result<WalHeader> header = decode_wal_header(bytes);
    if (!header || header->salt != now.salt) {
        // After a restart the file keeps the old header until the next commit.
        beyond.is_other_wal = now.max_frame != 0;
        return beyond;
    }
    const bool empty = now.max_frame == 0;
    WalChecksum running = empty ? header->checksum : now.frame_checksum;
    for (uint32_t frame = now.max_frame + 1; beyond.commits < kCommitsEnough; ++frame) {
        Status loaded = frames.load(frame, 1, header->page_bytes);
        if (!loaded && loaded.error().code == Errc::busy) break;  // the file ends here
        TANIST_TRY(std::move(loaded));
        const WalFrameHeader at = frames.header(frame);
        std::array<uint8_t, kWalFrameHeaderBytes> valid{};
        encode_wal_frame_header(at.pgno, at.db_pages, now.salt, header->big_endian_checksums,
                                frames.image(frame), running, valid);
        if (at.salt != now.salt || at.checksum != running) break;
        if (at.db_pages != 0) ++beyond.commits;
    }
    return beyond;
}

}  // namespace tanist
