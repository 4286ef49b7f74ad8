#include "replicator/apply/log_pages.h"

#include <algorithm>

namespace tanist {
namespace {

constexpr size_t kReplayReadBytes = 1u << 20;

Error wrong_payload(const RecordHeader& record) {
    return corrupt("the payload of record " + to_string(record.position()) +
                   " does not have its hash");
}

}  // namespace

Status LogPages::keep_images(const RecordHeader& record) {
    const ByteView list =
        TANIST_TRY(log_.view(record.lsn, kRecordHeaderBytes, record.list_bytes()));
    hasher_.reset();
    hasher_.update(list);
    const std::vector<Pgno> pages = TANIST_TRY(decode_page_list(record, list));
    for (uint32_t i = 0; i < record.page_count; ++i) {
        const ByteView image = TANIST_TRY(log_.view(record.lsn, record.image_at(i), page_bytes_));
        hasher_.update(image);
        Place& place = places_[pages[i].value];
        if (place.record != kKept) {
            place = {kKept, static_cast<uint32_t>(kept_bytes_ / page_bytes_)};
            kept_bytes_ += page_bytes_;
        }
        std::memcpy(&kept_[size_t{place.image} * page_bytes_], image.data(), page_bytes_);
    }
    if (hasher_.digest() != record.payload_hash) return wrong_payload(record);
    return ok_status();
}

Status LogPages::leave_images_in_log(const RecordHeader& record) {
    TANIST_TRY(log_.check_payload(record));
    const std::vector<Pgno> pages = TANIST_TRY(log_.page_list(record));
    const auto number = static_cast<uint32_t>(records_.size());
    records_.push_back({record.lsn, record.page_count});
    for (uint32_t i = 0; i < pages.size(); ++i) places_[pages[i].value] = {number, i};
    return ok_status();
}

Status LogPages::add(const RecordHeader& record) {
    if (record.encoding != Encoding::raw) {
        return Error{Errc::version, "the record's encoding is not known"};
    }
    page_bytes_ = record.page_bytes;
    db_pages_ = record.db_pages;
    return record.payload_bytes <= room() ? keep_images(record) : leave_images_in_log(record);
}

void LogPages::finish() {
    std::erase_if(places_, [this](const auto& entry) { return entry.first > db_pages_; });
    order_.clear();
    order_.reserve(places_.size());
    for (const auto& [pgno, place] : places_) order_.push_back({place, Pgno(pgno)});
    std::ranges::sort(order_, {}, &Entry::place);
    buffered_count_ = 0;
}

uint32_t LogPages::index_of(Pgno pgno) const {
    const auto found = std::ranges::lower_bound(order_, places_.at(pgno.value), {}, &Entry::place);
    return static_cast<uint32_t>(found - order_.begin());
}

// Reads this entry and the following ones that are adjacent to it in the same record.
Status LogPages::fill_from(uint32_t index) {
    const Place first = order_[index].place;
    const size_t most = std::max<size_t>(1, kReplayReadBytes / page_bytes_);
    uint32_t count = 1;
    while (count < most && index + count < order_.size() &&
           order_[index + count].place.record == first.record &&
           order_[index + count].place.image == first.image + count) {
        count += 1;
    }
    const Record& record = records_[first.record];
    buffer_.resize(size_t{count} * page_bytes_);
    buffered_count_ = 0;
    TANIST_TRY(log_.read(
        record.lsn,
        kRecordHeaderBytes + page_image_offset(record.page_count, page_bytes_, first.image),
        buffer_));
    buffered_from_ = index;
    buffered_count_ = count;
    return ok_status();
}

Result<Pgno> LogPages::page(uint32_t index, MutableBytes image) {
    const Place place = order_[index].place;
    if (place.record == kKept) {
        std::memcpy(image.data(), &kept_[size_t{place.image} * page_bytes_], page_bytes_);
        return order_[index].pgno;
    }
    if (index < buffered_from_ || index - buffered_from_ >= buffered_count_) {
        TANIST_TRY(fill_from(index));
    }
    const size_t at = size_t{index - buffered_from_} * page_bytes_;
    std::copy_n(buffer_.begin() + static_cast<std::ptrdiff_t>(at), page_bytes_, image.begin());
    return order_[index].pgno;
}

}  // namespace tanist
