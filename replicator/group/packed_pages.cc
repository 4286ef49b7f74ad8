#include "replicator/group/packed_pages.h"

#include "replicator/group/ledger.h"
#include "replicator/os/random.h"

namespace tanist {

Result<Pgno> PackedPages::page(uint32_t index, MutableBytes image) {
    TANIST_TRY(pack_.read(file_, pages_[index], image));
    if (pages_[index] == 1) TANIST_TRY(keep_change_counter(image, target_));
    hashes_.push_back(LastChanges::hash_of(pages_[index], image));
    return Pgno(pages_[index]);
}

Result<Bytes> PackedPages::make_wal() {
    const uint32_t count = page_count();
    Bytes wal(wal_frame_offset(count + 1, page_bytes()));
    const uint64_t random = random_u64();
    WalHeader header;
    header.page_bytes = page_bytes();
    header.salt = {static_cast<uint32_t>(random >> 32), static_cast<uint32_t>(random)};
    WalChecksum sum = encode_wal_header(header, MutableBytes(wal).first(kWalHeaderBytes));
    for (uint32_t i = 0; i < count; ++i) {
        const auto frame = MutableBytes(wal).subspan(wal_frame_offset(i + 1, page_bytes()));
        const MutableBytes image = frame.subspan(kWalFrameHeaderBytes, page_bytes());
        const Pgno pgno = TANIST_TRY(page(i, image));
        if (pgno == Pgno(1)) set_replica_page_1(image);
        encode_wal_frame_header(pgno, i + 1 == count ? db_pages() : 0, header.salt,
                                header.big_endian_checksums, image, sum,
                                frame.first(kWalFrameHeaderBytes));
    }
    return wal;
}

}  // namespace tanist
