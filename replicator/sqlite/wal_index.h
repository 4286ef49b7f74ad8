// The wal-index: SQLite's shared memory for the WAL (the -shm file). Source:
// https://www.sqlite.org/walformat.html sections 2.1-2.3 and the opening comment of wal.c.
//
// Region 0 (native byte order) has header copies at 0 and 48, and the checkpoint info at 96:
// nBackfill, aReadMark[5], lock bytes at 120, nBackfillAttempted at 128. These are 136 bytes. Then
// come page numbers and a hash table. Each region has 32 KiB and 4096 frames (4062 in region 0).
//
// This file only interprets memory; SqliteHandle does the locking and mapping. Every word is read
// and written atomically, because other processes access it at the same time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "replicator/base/ids.h"
#include "replicator/sqlite/wal_format.h"

namespace tanist {

constexpr size_t kWalIndexRegionBytes = 32768;
constexpr uint32_t kWalIndexVersion = 3007000;
constexpr uint32_t kFramesInFirstRegion = 4062;
constexpr uint32_t kFramesPerRegion = 4096;
constexpr int kReadMarks = 5;
constexpr uint32_t kReadMarkNotUsed = 0xffffffffu;

// Lock slots, for SqliteHandle::lock.
constexpr int kLockWrite = 0;
constexpr int kLockCheckpoint = 1;
constexpr int kLockRecover = 2;
constexpr int lock_read(int mark) { return 3 + mark; }

// One copy of the 48-byte header.
struct WalIndexHeader {
    uint32_t version = 0;
    uint32_t change = 0;  // iChange: +1 per commit; 0 after a recovery
    bool initialised = false;
    bool big_endian_checksums = false;
    uint32_t page_bytes = 0;  // 65536 is stored as 1
    uint32_t max_frame = 0;
    uint32_t db_pages = 0;
    WalChecksum frame_checksum;
    WalSalt salt;
    bool operator==(const WalIndexHeader&) const = default;
};

// Returns the header if both copies agree and the checksum is right. Nothing: a writer is between
// the two copies, or a recovery is needed. Try again, or let SQLite recover.
std::optional<WalIndexHeader> read_wal_index_header(const volatile void* region0);
// Stores copy 1, then copy 0. Requires: the WRITE lock.
void write_wal_index_header(volatile void* region0, const WalIndexHeader& header);

// Capture sets iChange to a marked value to detect recoveries, which reset it. Counting from a
// recovery takes 2^31 commits to reach kChangeMark. The random part makes marks after different
// recoveries differ.
constexpr uint32_t kChangeMark = 0x80000000u;
constexpr bool is_marked(uint32_t change) { return change >= kChangeMark; }
// Leaves room for 2^30 commits above the mark.
constexpr uint32_t mark_change(uint32_t random) { return kChangeMark | (random & 0x3fffffffu); }

struct WalCheckpointInfo {
    uint32_t backfilled = 0;  // nBackfill
    uint32_t backfill_attempted = 0;
    uint32_t read_mark[kReadMarks] = {};
};
WalCheckpointInfo read_checkpoint_info(const volatile void* region0);
// Requires: the CHECKPOINT lock, and that no later frame of this WAL was ever written back.
void store_backfill_attempted(volatile void* region0, uint32_t frames);
void store_backfilled(volatile void* region0, uint32_t frames);
void store_read_mark(volatile void* region0, int mark, uint32_t value);
// Returns the salts of the WAL after a restart.
constexpr WalSalt restarted_salt(WalSalt now, uint32_t salt2) { return {now.salt1 + 1, salt2}; }
// Does the same as walRestartHdr in wal.c: an empty WAL with new salts. `salt2`: a fresh random
// number. Requires: WRITE, CHECKPOINT, READ1..4.
WalIndexHeader restart_wal_index(volatile void* region0, const WalIndexHeader& now, uint32_t salt2);

// The region that has a frame's page number. Pass its mapping to the functions below.
inline uint32_t region_of_frame(uint32_t frame) {
    return frame <= kFramesInFirstRegion
               ? 0
               : 1 + (frame - kFramesInFirstRegion - 1) / kFramesPerRegion;
}
Pgno frame_page(const volatile void* region, uint32_t frame);
// Does the same as walIndexAppend in wal.c: enters frame -> page. First clears entries that a
// killed writer left. False: the hash table has more entries than frames, so the memory is damaged.
// Requires: the WRITE lock; frames are entered in order from max_frame + 1.
bool append_frame_page(volatile void* region, uint32_t frame, Pgno pgno);

// The newest frame of each page, for a reader that does not map the wal-index.
class NewestFrames {
  public:
    struct Entry {
        uint32_t pgno;
        uint32_t frame;
    };
    // `pgnos`: the pages of the frames after `frame`. Requires: all frames that were added before
    // are later ones.
    void add_earlier(uint32_t frame, std::span<const uint32_t> pgnos);
    uint32_t frame_of(uint32_t pgno) const;  // 0: none
    const std::vector<Entry>& by_page() const { return entries_; }

  private:
    std::vector<Entry> entries_;
};

}  // namespace tanist
