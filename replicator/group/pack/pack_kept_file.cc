// A long update reads one state of its file through many short transactions.
//
// No checkpoint passes an open transaction. So the pack's WAL would grow as long as the work lasts,
// and all databases would then wait for its write-back. Instead, two connections take turns. Before
// the older transaction ends, it copies the pages that differ in the newer one.
#include "replicator/group/pack/pack.h"
#include "replicator/os/clock.h"

namespace tanist {
namespace {

constexpr Nanos kFirstRenewalAfter = 50ms;  // shorter work needs no second connection
constexpr Nanos kRenewEvery = 5ms;
constexpr Nanos kRetryRenewalAfter = 1s;
constexpr uint64_t kImageBytesMax = 32u << 20;

}  // namespace

void Pack::keep_file(std::string name) {
    kept_ = KeptFile{.name = std::move(name), .renewal_due = boot_now() + kFirstRenewalAfter};
}

void Pack::release_file() {
    if (!kept_) return;
    kept_.reset();
    static_cast<void>(commit());  // failed() reports it
}

Status Pack::renew_when_due(const PackedFile& file) {
    if (!kept_ || boot_now() < kept_->renewal_due) return ok_status();
    const Result<bool> renewed = renew_transaction(file);
    if (!renewed && failed()) return renewed.error();
    // After any other failure, the present transaction still serves.
    const bool goes_on = renewed && *renewed;
    if (!goes_on) kept_->spare.reset();
    kept_->renewal_due = boot_now() + (goes_on ? kRenewEvery : kRetryRenewalAfter);
    return ok_status();
}

Status Pack::read_kept(const PackedFile& file, uint32_t pgno, MutableBytes image) {
    TANIST_TRY(renew_when_due(file));
    const auto found = kept_->images.find(pgno);
    if (found == kept_->images.end())
        return read_stored(kept_->newest.value_or(file), pgno, image, nullptr);
    copy_bytes(found->second, image.data());
    return ok_status();
}

// False: the file is gone, or too many of its pages have changed.
Result<bool> Pack::renew_transaction(const PackedFile& file) {
    KeptFile& kept = *kept_;
    if (!kept.spare) kept.spare = TANIST_TRY(open(api_, path()));
    Pack& next = *kept.spare;
    TANIST_TRY(next.begin_read());
    const PackedFile before = kept.newest.value_or(file);
    const std::optional<PackedFile> after = TANIST_TRY(next.find(kept.name));
    if (!after || after->page_bytes != file.page_bytes) return false;
    std::optional<PageList> pages = TANIST_TRY(next.changed_since(*after, before.tag));
    if (!pages) return false;
    add_range(*pages, after->pages, before.pages);
    std::erase_if(*pages,
                  [&](uint32_t pgno) { return pgno > file.pages || kept.images.contains(pgno); });
    if (kept.images.size() + pages->size() > kImageBytesMax / file.page_bytes) return false;
    for (const uint32_t pgno : *pages) {
        Bytes image(file.page_bytes);
        TANIST_TRY(read_stored(before, pgno, image, nullptr));
        kept.images.emplace(pgno, std::move(image));
    }
    std::swap(handle_, next.handle_);
    sql_.swap(next.sql_);
    kept.newest = after;
    TANIST_TRY(next.commit());
    return true;
}

}  // namespace tanist
