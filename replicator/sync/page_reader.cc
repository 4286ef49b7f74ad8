#include "replicator/sync/page_reader.h"

#include <algorithm>

#include "replicator/apply/wal_writer.h"
#include "replicator/base/limits.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr int kHeaderTries = 1000;
constexpr int kReadTries = 100;

// Whether the WAL has only grown between the two headers. All frames of the earlier one are then in
// place.
bool has_only_grown(const WalIndexHeader& earlier, const WalIndexHeader& later) {
    return later.salt == earlier.salt && later.max_frame >= earlier.max_frame &&
           later.change >= earlier.change;
}

}  // namespace

Result<bool> is_page_stored(const PageOrigin& origin, ByteView image,
                            const std::function<Result<size_t>(MutableBytes)>& read_in_file) {
    if (origin.frame > origin.backfilled || origin.pgno == lock_page_of(image.size())) return true;
    if (origin.frame == 0 && origin.pgno <= origin.file_bytes / image.size()) return true;
    Bytes in_file(image.size());
    return TANIST_TRY(read_in_file(in_file)) == image.size() && std::ranges::equal(in_file, image);
}

Result<PageReader> PageReader::open(SqliteHandle& handle) {
    PageReader reader(handle);
    TANIST_TRY(reader.refresh());
    return reader;
}

// If the two copies of the header differ, the writer is about to complete them. If that writer
// died, the next read of any connection repairs the header.
Result<WalIndexHeader> PageReader::stable_header() {
    for (int tries = 0; tries < kHeaderTries; ++tries) {
        const std::optional<WalIndexHeader> header = TANIST_TRY(handle_->header());
        if (header.has_value()) return *header;
        TANIST_TRY(handle_->touch());
    }
    return Error{Errc::busy, handle_->path() + ": the wal-index does not settle"};
}

// The read transaction keeps the frames of this moment, and SQLite writes no later frame back. But
// if the whole WAL is written back already, a writer may restart it. The file then has every page.
Status PageReader::freeze() {
    for (;;) {
        TANIST_TRY(refresh());
        const WalCheckpointInfo info = TANIST_TRY(handle_->checkpoint_info());
        const WalIndexHeader now = TANIST_TRY(stable_header());
        if (now.salt != seen_.salt) continue;  // restarted since refresh(), which happens once
        if (info.backfilled >= seen_.max_frame) newest_frame_.clear();
        frozen_ = true;
        return ok_status();
    }
}

Status PageReader::refresh() {
    if (frozen_) return ok_status();
    const Result<WalCheckpointInfo> info = handle_->checkpoint_info();
    backfilled_ = info ? info->backfilled : UINT32_MAX;
    const WalIndexHeader now = TANIST_TRY(stable_header());
    if (page_bytes_ == 0 || !has_only_grown(seen_, now)) {
        newest_frame_.clear();
        seen_ = {};
    }
    volatile void* memory = nullptr;
    uint32_t mapped = 0;
    for (uint32_t frame = seen_.max_frame + 1; frame <= now.max_frame; ++frame) {
        if (memory == nullptr || region_of_frame(frame) != mapped) {
            mapped = region_of_frame(frame);
            volatile void* region = TANIST_TRY(handle_->region(mapped, false));
            if (region == nullptr) return Error{Errc::busy, handle_->path() + ": no wal-index"};
            memory = region;
        }
        newest_frame_[frame_page(memory, frame).value] = frame;
    }
    seen_ = now;

    if (seen_.max_frame != 0) {
        page_bytes_ = seen_.page_bytes;
        db_pages_ = seen_.db_pages;
        return ok_status();
    }
    DatabaseHeader start;
    TANIST_TRY(handle_->read_db(0, start));
    page_bytes_ = page_bytes_in(start);
    if (page_bytes_ < limits::kPageBytesMin) {
        return invalid(handle_->path() + " has no readable header");
    }
    const uint64_t bytes = TANIST_TRY(handle_->db_bytes());
    db_pages_ = static_cast<uint32_t>(bytes / page_bytes_);
    return ok_status();
}

// Replaces pages in `images` by their newest frames. False: the WAL was restarted or recovered
// meanwhile.
Result<bool> PageReader::read_frames(uint32_t first, MutableBytes images) {
    bool any = false;
    for (uint32_t i = 0; i < images.size() / page_bytes_; ++i) {
        const auto found = newest_frame_.find(first + i);
        if (found == newest_frame_.end()) continue;
        any = true;
        const MutableBytes image = images.subspan(size_t{i} * page_bytes_, page_bytes_);
        const uint64_t at = wal_frame_offset(found->second, page_bytes_) + kWalFrameHeaderBytes;
        const size_t bytes = TANIST_TRY(handle_->read_wal(at, image));
        if (bytes != page_bytes_) return false;
    }
    if (!any) return true;
    const WalIndexHeader now = TANIST_TRY(stable_header());
    return has_only_grown(seen_, now);
}

Status PageReader::read(uint32_t first, MutableBytes images) {
    TANIST_TRY(read_as_stored(first, images));
    if (first == 1) set_primary_page_1(images.first(page_bytes_));
    return ok_status();
}

Status PageReader::read_as_stored(uint32_t first, MutableBytes images) {
    const uint32_t page_bytes = page_bytes_;
    for (int tries = 0; tries < kReadTries; ++tries) {
        TANIST_TRY(refresh());
        if (page_bytes_ != page_bytes) {
            return refused(handle_->path() + ": the page size changed");
        }
        TANIST_TRY(handle_->read_db(uint64_t{first - 1} * page_bytes, images));
        if (TANIST_TRY(read_frames(first, images))) return ok_status();
    }
    return Error{Errc::busy, handle_->path() + ": the WAL restarts faster than it can be read"};
}

Result<bool> PageReader::is_stored(uint32_t pgno, ByteView image) {
    if (pgno > db_pages_) return false;
    const auto frame = newest_frame_.find(pgno);
    const uint64_t end = uint64_t{pgno} * page_bytes_;
    if (end > file_bytes_) file_bytes_ = TANIST_TRY(handle_->db_bytes());
    const PageOrigin origin{.pgno = pgno,
                            .frame = frame == newest_frame_.end() ? 0 : frame->second,
                            .backfilled = backfilled_,
                            .file_bytes = file_bytes_};
    return is_page_stored(
        origin, image, [&](MutableBytes out) { return handle_->read_db(end - page_bytes_, out); });
}

}  // namespace tanist
