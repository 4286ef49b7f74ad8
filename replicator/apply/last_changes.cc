#include "replicator/apply/last_changes.h"

#include <algorithm>

#include "replicator/base/hash.h"

namespace tanist {
namespace {

constexpr size_t kPendingChangesMax = 32;
constexpr size_t kStoredChangesMax = 48;
constexpr size_t kStoredCompared = 4;  // one page may have got its former content back

}  // namespace

PageHash LastChanges::hash_of(uint32_t pgno, ByteView image) {
    constexpr size_t kSizeAt = 28, kVersionsAt = 92, kHeaderEnd = 100;
    if (pgno != 1) return {pgno, hash64(image)};
    return {pgno, hash64(image.subspan(kSizeAt, kVersionsAt - kSizeAt)) ^
                      hash64(image.subspan(kHeaderEnd))};
}

void LastChanges::record(const std::vector<PageHash>& changed, uint32_t db_pages) {
    for (const PageHash& page : changed) {
        for (auto* list : {&pending_, &stored_})
            std::erase_if(*list, [&](const PageHash& one) { return one.pgno == page.pgno; });
        // The oldest pages stay, because the next checkpoint will least likely repair them.
        if (pending_.size() == kPendingChangesMax)
            pending_.erase(pending_.begin() + kPendingChangesMax / 2);
        pending_.push_back(page);
    }
    forget({}, db_pages);
}

void LastChanges::forget(const std::vector<uint32_t>& changed, uint32_t db_pages) {
    for (auto* list : {&pending_, &stored_}) {
        std::erase_if(*list, [&](const PageHash& one) {
            return one.pgno > db_pages || std::ranges::binary_search(changed, one.pgno);
        });
    }
}

std::vector<uint32_t> LastChanges::find_lacking(bool is_written_back, uint32_t page_bytes,
                                                const Read& read) const {
    std::vector<uint32_t> lacking;
    Bytes image(page_bytes);
    const auto compare = [&](const PageHash& page) {
        const Result<size_t> bytes = read(uint64_t{page.pgno - 1} * page_bytes, image);
        if (!bytes || *bytes != page_bytes || hash_of(page.pgno, image).hash != page.hash)
            lacking.push_back(page.pgno);
    };
    std::for_each_n(stored_.rbegin(), std::min(stored_.size(), kStoredCompared), compare);
    if (is_written_back) std::ranges::for_each(pending_, compare);
    std::ranges::sort(lacking);
    return lacking;
}

void LastChanges::record_write_back() {
    const size_t kept = std::min(stored_.size(), kStoredChangesMax - pending_.size());
    stored_.erase(stored_.begin(), stored_.end() - static_cast<ptrdiff_t>(kept));
    stored_.insert(stored_.end(), pending_.begin(), pending_.end());
    pending_.clear();
}

}  // namespace tanist
