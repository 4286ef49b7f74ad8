#include "replicator/sync/page_source.h"

#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/sync/page_hashes.h"

namespace tanist {
Result<std::unique_ptr<SyncPageSource>> SyncPageSource::open(std::unique_ptr<SqliteHandle> handle) {
    PageReader reader = TANIST_TRY(PageReader::open(*handle));
    return std::unique_ptr<SyncPageSource>(
        new SyncPageSource(std::move(handle), std::move(reader)));
}

Result<uint32_t> SyncPageSource::db_pages() {
    TANIST_TRY(reader_.refresh());
    return reader_.db_pages();
}

Result<std::vector<Hash128>> SyncPageSource::hashes(uint32_t first, uint32_t count) {
    return hash_pages(reader_, first, count);
}

Status SyncPageSource::answer(const SyncAsk& ask, const Send& send, size_t chunk_bytes) {
    const size_t page_bytes = reader_.page_bytes();
    const size_t chunk_pages = chunk_bytes / page_bytes;
    if (ask.first == 0 || ask.count > limits::kSyncAskPagesMax ||
        ask.first > UINT32_MAX - ask.count) {
        return invalid("a sync asks for pages that cannot be");
    }
    pages_.clear();
    // Pages are read to the place from which they are sent. They move only if some are left out.
    images_.resize(2 * chunk_pages * page_bytes);
    const auto images = [&](size_t first, size_t count) {
        return MutableBytes(images_).subspan(first * page_bytes, count * page_bytes);
    };
    for (uint32_t done = 0; done < ask.count;) {
        const auto part = static_cast<uint32_t>(std::min<size_t>(ask.count - done, chunk_pages));
        const size_t read_at = pages_.size();
        TANIST_TRY(reader_.read(ask.first + done, images(read_at, part)));
        for (uint32_t i = 0; i < part; ++i, ++done) {
            const uint32_t pgno = ask.first + done;
            if (pgno > reader_.db_pages() || pgno == reader_.lock_page()) continue;
            const ByteView image = images(read_at + i, 1);
            if (done < ask.hashes.size() && hash128(image) == ask.hashes[done]) continue;
            if (pages_.size() != read_at + i) copy_bytes(image, images(pages_.size(), 1).data());
            pages_.push_back(pgno);
        }
        const bool fits_last = done == ask.count && pages_.size() == chunk_pages;
        if (pages_.size() < chunk_pages || fits_last) continue;
        if (!send(ask.ask, false, std::span(pages_).first(chunk_pages), images(0, chunk_pages)))
            return ok_status();
        pages_.erase(pages_.begin(), pages_.begin() + static_cast<std::ptrdiff_t>(chunk_pages));
        copy_bytes(images(chunk_pages, pages_.size()), images_.data());
    }
    send(ask.ask, true, pages_, images(0, pages_.size()));
    return ok_status();
}

}  // namespace tanist
