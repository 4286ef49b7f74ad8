#include "replicator/log/stored_delta.h"

#include <algorithm>
#include <utility>

#include "replicator/log/page_delta.h"

namespace tanist {
namespace {

constexpr uint32_t kKeptPageBytes = 4u << 20;
constexpr size_t kLengthBytes = 2, kBaseBytes = 4;  // the fields before the content of an entry

Error malformed_delta() { return corrupt("the deltas of a record do not make its pages"); }

// Returns the stored bytes of the page at `index`. Empty: the payload is cut short.
ByteView entry_of(const StoredHead& head, ByteView stored, uint32_t index) {
    ByteReader in(stored);
    in.raw(head.header.list_bytes());
    ByteView entry;
    for (uint32_t i = 0; i <= index; ++i)
        entry = in.raw(head.is_delta() ? in.u16() : head.header.page_bytes);
    return entry;
}

// The offset of the record that has the entry's base; 0: it has none.
uint64_t base_of(ByteView entry) { return ByteReader(entry).u32(); }

// Requires: `image` is the entry's base, if it has one.
bool apply_entry(ByteView entry, MutableBytes image) {
    ByteReader in(entry);
    if (in.u32() != 0) return apply_delta(in, image);
    if (in.left() == image.size()) {
        copy_bytes(in.raw(image.size()), image.data());
        return true;
    }
    std::memset(image.data(), 0, image.size());
    return apply_delta(in, image);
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
    if (page.at != at) TANIST_TRY(decode_entry(read, at, entry, page));
    return ByteView(page.image);
}

// Brings `page` to its image in the record at `at`. This must not recurse along the bases, because
// apply_delta() takes 64 KiB of stack.
Status StoredDeltas::decode_entry(const StoredRead& read, uint64_t at, ByteView entry,
                                  Page& page) const {
    std::vector<Bytes> bases;  // the entries between the cached image and this one, newest first
    for (uint64_t later = at, base = base_of(entry); base != 0;) {
        if (base >= later || bases.size() >= kDeltaChainMax) return malformed_delta();
        if (base == page.at) break;
        bases.push_back(TANIST_TRY(read_entry(read, base, page.pgno)));
        later = std::exchange(base, base_of(bases.back()));
    }
    page.at = 0;
    for (; !bases.empty(); bases.pop_back()) {
        if (!apply_entry(bases.back(), page.image)) return malformed_delta();
    }
    if (!apply_entry(entry, page.image)) return malformed_delta();
    page.at = at;
    return ok_status();
}

// The entry of a page in the record at `at`. A page of a whole record becomes an entry without a
// base.
Result<Bytes> StoredDeltas::read_entry(const StoredRead& read, uint64_t at, uint32_t pgno) const {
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
        if (numbers.u32() != pgno) continue;
        Bytes entry(head->is_delta() ? 0 : kBaseBytes);
        ByteWriter(entry).raw(entry_of(*head, stored, i));
        return entry;
    }
    return malformed_delta();
}

}  // namespace tanist
