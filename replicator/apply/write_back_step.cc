// The rules of a checkpoint: https://sqlite.org/walformat.html, section 2.3.
#include "replicator/apply/write_back_step.h"

#include <algorithm>
#include <vector>

#include "replicator/os/running_sync.h"

namespace tanist {
namespace {

using Frames = std::vector<NewestFrames::Entry>;

// The frames from `first` to `last` that no later frame replaces. The newest one comes first.
// Readers that need a replaced frame have begun before this step, so they still find it in the WAL.
Result<Frames> frames_in_force(SqliteHandle& database, const WalIndexHeader& wal, uint32_t first,
                               uint32_t last) {
    Frames frames;
    std::vector<bool> is_replaced(size_t{wal.db_pages} + 1);
    volatile void* region = nullptr;
    for (uint32_t frame = wal.max_frame; frame >= first; --frame) {
        if (region == nullptr || region_of_frame(frame) != region_of_frame(frame + 1))
            region = TANIST_TRY(database.region(region_of_frame(frame), false));
        const uint32_t pgno = region == nullptr ? 0 : frame_page(region, frame).value;
        if (pgno == 0) return corrupt(database.path() + "-shm lacks a frame's page number");
        if (pgno > wal.db_pages || is_replaced[pgno]) continue;
        is_replaced[pgno] = true;
        if (frame <= last) frames.push_back({pgno, frame});
    }
    return frames;
}

// The WAL is synced first, because a recovery must find each commit with a page in the file.
Status copy_to_file(SqliteHandle& database, uint32_t page_bytes, Frames frames) {
    const RunningSync running(database.path());
    TANIST_TRY(database.sync_wal());
    std::ranges::sort(frames, {}, &NewestFrames::Entry::pgno);
    Bytes image(page_bytes);
    for (const auto& [pgno, frame] : frames) {
        const uint64_t at = wal_frame_offset(frame, page_bytes) + kWalFrameHeaderBytes;
        if (TANIST_TRY(database.read_wal(at, image)) != image.size())
            return Error{Errc::io, database.path() + "-wal is shorter than its wal-index says"};
        TANIST_TRY(database.write_db(uint64_t{pgno - 1} * page_bytes, image));
    }
    return database.sync_db();
}

// Requires: CHECKPOINT. Readers that ignore the WAL hold READ0.
Result<bool> step_under_lock(SqliteHandle& database, uint64_t step_bytes) {
    const std::optional<WalIndexHeader> wal = TANIST_TRY(database.header());
    const uint32_t before = TANIST_TRY(database.checkpoint_info()).backfilled;
    const uint32_t allowed = TANIST_TRY(database.frames_to_write_back());
    const uint64_t long_bytes = step_bytes + kShortCheckpointBytes;
    if (!wal || uint64_t{allowed} * wal->page_bytes <= long_bytes) return false;
    Frames frames = TANIST_TRY(frames_in_force(database, *wal, before + 1, before + allowed));
    if (frames.size() * wal->page_bytes <= long_bytes) return false;
    frames.erase(frames.begin(), frames.end() - step_bytes / wal->page_bytes);
    const uint32_t end = frames.front().frame;
    volatile void* index = TANIST_TRY(database.region(0, true));
    if (!database.lock(lock_read(0), 1, true)) return false;
    store_backfill_attempted(index, std::max(end, read_checkpoint_info(index).backfill_attempted));
    const Status copied = copy_to_file(database, wal->page_bytes, std::move(frames));
    if (copied) store_backfilled(index, end);
    database.unlock(lock_read(0), 1, true);
    return copied ? Result<bool>(true) : copied.error();
}

}  // namespace

Result<bool> write_back_step(SqliteHandle& database, uint64_t step_bytes) {
    const std::optional<WalIndexHeader> wal = TANIST_TRY(database.header());
    const bool is_short =
        !wal || uint64_t{wal->max_frame} * wal->page_bytes <= kShortCheckpointBytes;
    if (is_short || !database.lock(kLockCheckpoint, 1, true)) return false;
    Result<bool> stepped = step_under_lock(database, step_bytes);
    database.unlock(kLockCheckpoint, 1, true);
    return stepped;
}

}  // namespace tanist
