#include "replicator/sync/page_source.h"

#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/sync/page_hashes.h"

namespace tanist {
namespace {

constexpr size_t kSourceReadBytes = 1u << 20;

}  // namespace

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

Status SyncPageSource::answer(const SyncAsk& ask, const Send& send) {
    const size_t page_bytes = reader_.page_bytes();
    const size_t chunk_pages = limits::kBodyBytesMax / page_bytes;
    if (ask.first == 0 || ask.count > limits::kSyncAskPagesMax ||
        ask.first > UINT32_MAX - ask.count) {
        return invalid("a sync asks for pages that cannot be");
    }
    pages_.clear();
    images_.clear();
    for (uint32_t done = 0; done < ask.count;) {
        const uint32_t part =
            std::min(ask.count - done, static_cast<uint32_t>(kSourceReadBytes / page_bytes));
        read_.resize(part * page_bytes);
        TANIST_TRY(reader_.read(ask.first + done, read_));
        for (uint32_t i = 0; i < part; ++i) {
            const uint32_t pgno = ask.first + done + i;
            if (pgno > reader_.db_pages() || pgno == reader_.lock_page()) continue;
            const ByteView image = ByteView(read_).subspan(i * page_bytes, page_bytes);
            if (done + i < ask.hashes.size() && hash128(image) == ask.hashes[done + i]) continue;
            if (pages_.size() == chunk_pages) {
                if (!send(ask.ask, false, pages_, images_)) return ok_status();
                pages_.clear();
                images_.clear();
            }
            pages_.push_back(pgno);
            images_.insert(images_.end(), image.begin(), image.end());
        }
        done += part;
    }
    send(ask.ask, true, pages_, images_);
    return ok_status();
}

}  // namespace tanist
