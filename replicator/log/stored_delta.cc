#include "replicator/log/stored_delta.h"

#include <algorithm>

#include "replicator/log/record_delta.h"

namespace tanist {
namespace {

constexpr uint32_t kKeptPageBytes = 4u << 20;

Error malformed_delta() { return corrupt("the deltas of a record do not make its pages"); }

// GCC 12's std::ranges::copy copies const bytes one by one.
uint8_t* copy_bytes(ByteView from, uint8_t* to) { return std::copy(from.begin(), from.end(), to); }

size_t list_bytes(const RecordHeader& header) {
    return page_image_offset(header.page_count, header.page_bytes, 0);
}

}  // namespace

StoredDeltas::Page& StoredDeltas::slot_of(uint32_t pgno, uint32_t page_bytes) {
    if (page_bytes != page_bytes_) slots_.clear();
    page_bytes_ = page_bytes;
    Page& page = slots_[pgno % (kKeptPageBytes / page_bytes)];
    if (page.pgno != pgno) page.at = 0;
    page.pgno = pgno;
    page.image.resize(page_bytes);
    return page;
}

ByteView StoredDeltas::encode(const RecordHeader& header, ByteView payload, uint64_t at) {
    if (header.page_count == 0 || payload.size() > kDeltaPayloadBytesMax || at > UINT32_MAX)
        return {};
    ByteReader in(payload);
    const ByteView list = in.raw(list_bytes(header));
    scratch_.assign(list.begin(), list.end());
    ByteWriter out(scratch_);
    for (ByteReader numbers(list); in.left() > 0;) {
        const ByteView image = in.raw(header.page_bytes);
        Page& page = slot_of(numbers.u32(), header.page_bytes);
        const bool has_base = page.at != 0 && page.at < at && page.deltas < kDeltaChainMax;
        out.u16(0);
        const size_t entry_at = out.size();
        out.u32(has_base ? static_cast<uint32_t>(page.at) : 0);
        has_base ? append_delta(image, page.image, out) : out.raw(image);
        const size_t entry_bytes = out.size() - entry_at;
        scratch_[entry_at - 2] = static_cast<uint8_t>(entry_bytes);
        scratch_[entry_at - 1] = static_cast<uint8_t>(entry_bytes >> 8);
        page.deltas = has_base ? page.deltas + 1 : 0;
        page.at = at;
        copy_bytes(image, page.image.data());
    }
    return scratch_.size() < payload.size() ? ByteView(scratch_) : ByteView();
}

Status StoredDeltas::decode(const StoredRead& read, uint64_t at, const StoredHead& head,
                            ByteView stored, MutableBytes payload) {
    ByteReader in(stored);
    const ByteView list = in.raw(list_bytes(head.header));
    if (!in.ok()) return malformed_delta();
    uint8_t* out = copy_bytes(list, payload.data());
    for (ByteReader numbers(list); out != payload.data() + payload.size();) {
        Page& page = slot_of(numbers.u32(), head.header.page_bytes);
        const ByteView entry = in.raw(in.u16());
        if (page.at != at) TANIST_TRY(decode_entry(read, at, entry, page, 0));
        out = copy_bytes(page.image, out);
    }
    return ok_status();
}

// Brings `page` to its image in the record at `at`. `depth` later deltas build on that image.
Status StoredDeltas::decode_entry(const StoredRead& read, uint64_t at, ByteView entry, Page& page,
                                  uint32_t depth) {
    ByteReader in(entry);
    const uint64_t base_at = in.u32();
    if (base_at == 0) {
        if (!in.ok() || in.left() != page_bytes_) return malformed_delta();
        copy_bytes(in.raw(page_bytes_), page.image.data());
    } else {
        if (base_at >= at || depth >= kDeltaChainMax) return malformed_delta();
        if (page.at != base_at) TANIST_TRY(load(read, base_at, page, depth + 1));
        scratch_.clear();
        scratch_.reserve(page_bytes_);
        if (!apply_delta(in, page.image, scratch_)) return malformed_delta();
        page.image.swap(scratch_);
    }
    page.at = at;
    return ok_status();
}

// Like decode_entry(), but reads the record from the segment first.
Status StoredDeltas::load(const StoredRead& read, uint64_t at, Page& page, uint32_t depth) {
    Bytes stored(kRecordHeaderBytes);
    TANIST_TRY(read_stored(read, at, stored));
    const Result<StoredHead> head = RecordForm().open_head(stored);
    if (!head || head->header.page_bytes != page_bytes_ ||
        head->header.payload_bytes > kDeltaPayloadBytesMax)
        return malformed_delta();
    stored.resize(head->is_delta() ? head->delta_bytes : head->header.payload_bytes);
    TANIST_TRY(read_stored(read, at + kRecordHeaderBytes, stored));
    ByteReader in(stored);
    ByteReader numbers(in.raw(list_bytes(head->header)));
    for (uint32_t i = 0; i < head->header.page_count; ++i) {
        const ByteView entry = in.raw(head->is_delta() ? in.u16() : page_bytes_);
        if (numbers.u32() != page.pgno) continue;
        if (head->is_delta()) return decode_entry(read, at, entry, page, depth);
        copy_bytes(entry, page.image.data());
        page.at = at;
        return ok_status();
    }
    return malformed_delta();
}

}  // namespace tanist
