#include "replicator/sync/page_hashes.h"

#include <algorithm>

#include "replicator/apply/wal_writer.h"
#include "replicator/base/hash.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr size_t kBytesTogether = 1u << 20;

// A page that fails a second read gets hash zero, like a missing one.
Result<std::vector<Hash128>> hash_readable_pages(PageReader& pages, uint32_t first,
                                                 uint32_t count) {
    if (auto all = hash_pages(pages, first, count); all || !all.error().is_bad_read) return all;
    std::vector<Hash128> hashes;
    for (uint32_t i = 0; i < count && first + i <= pages.db_pages(); ++i) {
        const auto one = hash_pages(pages, first + i, 1);
        if (!one && !one.error().is_bad_read) return one;
        hashes.push_back(one && !one->empty() ? one->front() : Hash128{});
    }
    return hashes;
}

}  // namespace

uint32_t used_pages(PageReader& pages) {
    Bytes first(pages.page_bytes());
    if (!pages.read(1, first)) return pages.db_pages();
    return std::min(pages.db_pages(), used_pages_in(first).value_or(UINT32_MAX));
}

Result<std::vector<Hash128>> hash_pages(PageReader& pages, uint32_t first, uint32_t count) {
    TANIST_TRY(pages.refresh());
    const uint32_t last = used_pages(pages);
    const uint32_t there = first > last ? 0 : std::min(count, last - first + 1);
    const size_t page_bytes = pages.page_bytes();
    const auto together = static_cast<uint32_t>(kBytesTogether / page_bytes);
    std::vector<Hash128> hashes(there);
    Bytes images;
    for (uint32_t done = 0; done < there;) {
        const uint32_t part = std::min(together, there - done);
        images.resize(part * page_bytes);
        TANIST_TRY(pages.read_as_stored(first + done, images));
        for (uint32_t i = 0; i < part; ++i, ++done) {
            if (first + done == pages.lock_page()) continue;  // SQLite never uses it
            const MutableBytes image = MutableBytes(images).subspan(i * page_bytes, page_bytes);
            if (!TANIST_TRY(pages.is_stored(first + done, image))) continue;
            if (first + done == 1) set_primary_page_1(image);
            hashes[done] = hash128(image);
        }
    }
    return hashes;
}

Result<std::vector<uint32_t>> find_differing(PageReader& pages, const SyncAsk& ask) {
    const std::vector<Hash128> here = TANIST_TRY(hash_readable_pages(pages, ask.first, ask.count));
    const auto hash_at = [](const std::vector<Hash128>& hashes, size_t i) {
        return i < hashes.size() ? hashes[i] : Hash128{};
    };
    std::vector<uint32_t> differing;
    for (uint32_t i = 0; i < std::max(here.size(), ask.hashes.size()); ++i) {
        // Two databases that have both lost a page are not equal.
        const bool is_lost =
            i < here.size() && here[i].is_zero() && ask.first + i != pages.lock_page();
        if (is_lost || hash_at(here, i) != hash_at(ask.hashes, i))
            differing.push_back(ask.first + i);
    }
    return differing;
}

}  // namespace tanist
