#include "replicator/log/record_form.h"

#include <algorithm>
#include <cassert>
#include "replicator/base/hash.h"

namespace tanist {
namespace {

constexpr uint64_t chunks_of(uint64_t payload_bytes) {
    return (payload_bytes + kSealChunkBytes - 1) / kSealChunkBytes;
}

// The data that the seal of a head authenticates without encrypting: the group and the head's open
// part.
Bytes bound_to(GroupId group, ByteView open) {
    Bytes bound;
    ByteWriter out(bound);
    out.fields(group);
    out.raw(open);
    return bound;
}

Error no_seal() {
    return corrupt(
        "the record does not fit its seal: it was damaged, or changed by "
        "somebody without the key");
}

// A delta record uses the header's reserved bytes. The checksum treats them as zeros.
constexpr size_t kDeltaFieldsAt = 152;
constexpr size_t kDeltaFieldsBytes = 16;

Result<StoredHead> open_plain_head(ByteView stored) {
    if (stored.size() < kRecordHeaderBytes) return decode_record_header(stored).error();
    StoredHead head;
    std::array<uint8_t, kRecordHeaderBytes> bytes;
    std::memcpy(bytes.data(), stored.data(), bytes.size());
    ByteReader in(stored.subspan(kDeltaFieldsAt));
    if (const uint32_t length = in.u32(); length != 0 && in.u32() == ~length) {
        head.delta_bytes = length;
        head.delta_hash = in.u64();
        std::fill_n(&bytes[kDeltaFieldsAt], kDeltaFieldsBytes, uint8_t{0});
    }
    head.header = TANIST_TRY(decode_record_header(bytes));
    const uint64_t whole = head.header.payload_bytes;
    if (head.is_delta() && (head.delta_bytes >= whole || whole > kDeltaPayloadBytesMax)) {
        return corrupt("the delta record is too long");
    }
    return head;
}

}  // namespace

Status read_stored(const StoredRead& read, uint64_t offset, MutableBytes out) {
    if (TANIST_TRY(read(offset, out)) == out.size()) return ok_status();
    return corrupt("the file ends within the record");
}

void mark_as_delta(ByteView stored_payload, MutableBytes head) {
    const auto bytes = static_cast<uint32_t>(stored_payload.size());
    SpanWriter(head.subspan(kDeltaFieldsAt)).fields(bytes, ~bytes, hash64(stored_payload));
}

uint64_t RecordForm::stored_payload_bytes(uint64_t payload_bytes) const {
    return sealed() ? payload_bytes + chunks_of(payload_bytes) * kSealTagBytes : payload_bytes;
}

uint64_t RecordForm::stored_bytes(uint64_t payload_bytes) const {
    return head_bytes() + padded(stored_payload_bytes(payload_bytes));
}

Result<StoredHead> RecordForm::open_head(ByteView stored) const {
    if (!sealed()) return open_plain_head(stored);
    StoredHead head;
    if (stored.size() < kSealedHeadBytes) return corrupt("the file ends within a record's head");
    ByteReader in(stored);
    if (in.u32() != kSealedMagic) return corrupt("no sealed record starts here");
    const uint16_t version = in.u16();
    if (version > kSealedVersion)
        return unknown_number("sealed record version", version, kSealedVersion);
    if (in.u16() != kSealedHeadBytes) return no_seal();
    const Lsn lsn(in.u64());
    in.into(head.nonce.bytes);
    const ByteView open = stored.first(kSealedOpenBytes);
    const ByteView seal = stored.subspan(kSealedOpenBytes, kRecordHeaderBytes + kSealTagBytes);
    std::array<uint8_t, kRecordHeaderBytes> bytes;
    if (!cipher_->open(head.nonce, 0, bound_to(group_, open), seal, bytes)) return no_seal();
    head.header = TANIST_TRY(decode_record_header(bytes));
    if (head.header.lsn != lsn) return no_seal();
    return head;
}

Status RecordForm::read_payload(const StoredRead& read, uint64_t record_at, const StoredHead& head,
                                uint64_t from, MutableBytes out) const {
    const uint64_t payload_at = record_at + head_bytes();
    if (!sealed()) return read_stored(read, payload_at + from, out);
    const uint64_t payload_bytes = head.header.payload_bytes;
    Bytes stored;
    Bytes plain;
    while (!out.empty()) {
        const uint64_t chunk = from / kSealChunkBytes;
        const uint64_t begin = chunk * kSealChunkBytes;
        const size_t bytes = static_cast<size_t>(std::min(kSealChunkBytes, payload_bytes - begin));
        stored.resize(bytes + kSealTagBytes);
        plain.resize(bytes);
        TANIST_TRY(read_stored(read, payload_at + begin + chunk * kSealTagBytes, stored));
        if (!cipher_->open(head.nonce, chunk + 1, {}, stored, plain)) return no_seal();
        const size_t skip = static_cast<size_t>(from - begin);
        const size_t count = std::min(out.size(), bytes - skip);
        std::copy_n(plain.begin() + static_cast<ptrdiff_t>(skip), count, out.begin());
        out = out.subspan(count);
        from += count;
    }
    return ok_status();
}

void RecordForm::seal_head(const SealNonce& nonce, Lsn lsn, ByteView header,
                           MutableBytes out) const {
    assert(header.size() == kRecordHeaderBytes && out.size() == kSealedHeadBytes);
    SpanWriter(out).fields(kSealedMagic, kSealedVersion, uint16_t{kSealedHeadBytes}, lsn, nonce);
    const Bytes bound = bound_to(group_, out.first(kSealedOpenBytes));
    cipher_->seal(nonce, 0, bound, header, out.subspan(kSealedOpenBytes));
}

void RecordForm::seal_chunk(const SealNonce& nonce, uint64_t chunk, ByteView plain,
                            Bytes& out) const {
    const size_t before = out.size();
    out.resize(before + plain.size() + kSealTagBytes);
    cipher_->seal(nonce, chunk + 1, {}, plain, MutableBytes(out).subspan(before));
}

}  // namespace tanist
