// How a segment stores records: as on the wire ("plain"), as deltas (stored_delta.h), or sealed by
// a LogCipher. Format: docs/log-format.md, "Sealed records". Pure; the caller supplies the nonce.
//
// A RecordForm is a value that may be copied freely. Copies share the immutable cipher.
#pragma once

#include <functional>
#include <memory>

#include "replicator/log/record.h"
#include "replicator/os/log_cipher.h"

namespace tanist {

constexpr uint32_t kSealedMagic = 0x5253'4E54;  // "TNSR"
constexpr uint16_t kSealedVersion = 1;
// Magic, version, length, LSN and nonce; then the record's header and its tag.
constexpr size_t kSealedOpenBytes = 32;
constexpr size_t kSealedHeadBytes = kSealedOpenBytes + kRecordHeaderBytes + kSealTagBytes;

// A commit with a longer payload is stored whole. Part of the format.
constexpr size_t kDeltaPayloadBytesMax = 64u << 10;

// The head of a stored record, opened.
struct StoredHead {
    RecordHeader header;
    SealNonce nonce;           // zeros when plain
    uint32_t delta_bytes = 0;  // of the stored payload; 0: the record is stored whole
    uint64_t delta_hash = 0;
    bool is_delta() const { return delta_bytes != 0; }
};

// Reads stored bytes of the segment. Returns fewer than requested only at the end.
using StoredRead = std::function<Result<size_t>(uint64_t offset, MutableBytes out)>;

// corrupt: the segment ends before `out` is full.
Status read_stored(const StoredRead& read, uint64_t offset, MutableBytes out);
// Marks the header in `head` as a delta record with this stored payload.
void mark_as_delta(ByteView stored_payload, MutableBytes head);

class RecordForm {
  public:
    RecordForm() = default;  // plain
    RecordForm(std::shared_ptr<const LogCipher> cipher, GroupId group)
        : cipher_(std::move(cipher)), group_(group) {}

    bool sealed() const { return cipher_ != nullptr; }
    uint64_t key_id() const { return sealed() ? cipher_->id() : 0; }
    uint32_t magic() const { return sealed() ? kSealedMagic : kRecordMagic; }
    size_t head_bytes() const { return sealed() ? kSealedHeadBytes : kRecordHeaderBytes; }
    // Stored size of the payload alone, without padding.
    uint64_t stored_payload_bytes(uint64_t payload_bytes) const;
    // Stored size of head and payload, padded to a multiple of 8.
    uint64_t stored_bytes(uint64_t payload_bytes) const;
    uint64_t stored_bytes(const StoredHead& head) const {
        return stored_bytes(head.is_delta() ? head.delta_bytes : head.header.payload_bytes);
    }

    // Errors as for decode_record_header(); also corrupt if the seal does not match. Requires:
    // `stored` has head_bytes() bytes, or the rest of the segment.
    Result<StoredHead> open_head(ByteView stored) const;
    // Payload bytes [from, from + out.size()) of the record whose head is at `record_at`.
    // Deltas are not decoded.
    Status read_payload(const StoredRead& read, uint64_t record_at, const StoredHead& head,
                        uint64_t from, MutableBytes out) const;

    // -- sealing. Requires: sealed().
    void seal_head(const SealNonce& nonce, Lsn lsn, ByteView header, MutableBytes out) const;
    // Seals chunk number `chunk`, counted from 0, and appends it to `out`.
    void seal_chunk(const SealNonce& nonce, uint64_t chunk, ByteView plain, Bytes& out) const;

  private:
    std::shared_ptr<const LogCipher> cipher_;
    GroupId group_;
};

}  // namespace tanist
