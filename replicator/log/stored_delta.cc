#include "replicator/log/stored_delta.h"

#include <algorithm>

#include "replicator/log/page_delta.h"

namespace tanist {
namespace {

constexpr uint32_t kKeptPageBytes = 4u << 20;
constexpr size_t kLengthBytes = 2, kBaseBytes = 4;  // the fields before the content of an entry

Error malformed_delta() { return corrupt("the deltas of a record do not make its pages"); }

// GCC 12's std::ranges::copy copies const bytes one by one.
uint8_t* copy_bytes(ByteView from, uint8_t* to) { return std::copy(from.begin(), from.end(), to); }

// Returns the stored bytes of the page at `index`. Empty: the payload is cut short.
ByteView entry_of(const StoredHead& head, ByteView stored, uint32_t index) {
    ByteReader in(stored);
    in.raw(head.header.list_bytes());
    ByteView entry;
    for (uint32_t i = 0; i <= index; ++i)
        entry = in.raw(head.is_delta() ? in.u16() : head.header.page_bytes);
    return entry;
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
    const ByteView list = in.raw(header.list_bytes());
    scratch_.assign(list.begin(), list.end());
    for (ByteReader numbers(list); in.left() > 0;) {
        const ByteView image = in.raw(header.page_bytes);
        Page& page = slot_of(numbers.u32(), header.page_bytes);
        const bool has_base = page.at != 0 && page.at < at && page.deltas < kDeltaChainMax;
        if (!has_base) std::memset(page.image.data(), 0, page.image.size());
        const size_t entry_at = scratch_.size();
        scratch_.resize(entry_at + kLengthBytes + kBaseBytes);
        const size_t content_at = scratch_.size();
        append_delta(image, page.image, scratch_);
        if (!has_base && scratch_.size() - content_at >= image.size()) {
            scratch_.resize(content_at);
            ByteWriter(scratch_).raw(image);
        }
        SpanWriter(MutableBytes(scratch_).subspan(entry_at))
            .fields(static_cast<uint16_t>(scratch_.size() - entry_at - kLengthBytes),
                    static_cast<uint32_t>(has_base ? page.at : 0));
        page.deltas = has_base ? page.deltas + 1 : 0;
        page.at = at;
    }
    return scratch_.size() < payload.size() ? ByteView(scratch_) : ByteView();
}

Status StoredDeltas::decode(const StoredRead& read, uint64_t at, const StoredHead& head,
                            ByteView stored, MutableBytes payload) {
    uint8_t* out = copy_bytes(ByteReader(stored).raw(head.header.list_bytes()), payload.data());
    for (uint32_t i = 0; i < head.header.page_count; ++i) {
        const ByteView made = TANIST_TRY(image(read, at, head, stored, i));
        out = copy_bytes(made, out);
    }
    return ok_status();
}

Result<ByteView> StoredDeltas::image(const StoredRead& read, uint64_t at, const StoredHead& head,
                                     ByteView stored, uint32_t index) {
    const ByteView entry = entry_of(head, stored, index);
    if (entry.empty()) return malformed_delta();
    Page& page = slot_of(ByteReader(stored.subspan(4 * index)).u32(), head.header.page_bytes);
    if (page.at != at) TANIST_TRY(decode_entry(read, at, entry, page, 0));
    return ByteView(page.image);
}

// Brings `page` to its image in the record at `at`. `depth` later deltas build on that image.
Status StoredDeltas::decode_entry(const StoredRead& read, uint64_t at, ByteView entry, Page& page,
                                  uint32_t depth) {
    ByteReader in(entry);
    const uint64_t base_at = in.u32();
    if (base_at != 0 && (base_at >= at || depth >= kDeltaChainMax)) return malformed_delta();
    if (base_at != 0 && page.at != base_at) TANIST_TRY(load(read, base_at, page, depth + 1));
    page.at = 0;
    if (base_at == 0 && in.left() == page_bytes_) {
        copy_bytes(in.raw(page_bytes_), page.image.data());
    } else {
        if (base_at == 0) std::memset(page.image.data(), 0, page.image.size());
        if (!apply_delta(in, page.image)) return malformed_delta();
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
    ByteReader numbers(stored);
    for (uint32_t i = 0; i < head->header.page_count; ++i) {
        if (numbers.u32() != page.pgno) continue;
        const ByteView entry = entry_of(*head, stored, i);
        if (head->is_delta()) return decode_entry(read, at, entry, page, depth);
        copy_bytes(entry, page.image.data());
        page.at = at;
        return ok_status();
    }
    return malformed_delta();
}

}  // namespace tanist
