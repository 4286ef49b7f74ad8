// One entry of the replication log. Plain logs store the same bytes that go over the wire. Format:
// docs/log-format.md (a unit test compares its offset table with this code). Pure.
//
// A record is a header of kRecordHeaderBytes and a payload. The payload has `page_count` page
// numbers (u32), zero padding to a multiple of 8, then `page_count` images of `page_bytes` in the
// same order. Each page occurs at most once, and no page is beyond `db_pages`. Applying the records
// in LSN order gives the database. Pages are replaced whole, so applying a record twice changes
// nothing.
//
// chain = hash128(header bytes before the chain field). These bytes hold the previous chain and the
// payload's hash, so equal (lsn, chain) means equal history.
#pragma once

#include <span>

#include "replicator/base/bytes.h"
#include "replicator/base/ids.h"
#include "replicator/base/result.h"

namespace tanist {

constexpr uint32_t kRecordMagic = 0x4352'4E54;  // "TNRC"
constexpr uint16_t kRecordVersion = 1;
constexpr size_t kRecordHeaderBytes = 192;
constexpr size_t kRecordChainAt = 168;

// Stored on disk and sent on the wire: never renumber. Zero is never valid: new segments are zeros.
enum class RecordKind : uint8_t {
    commit = 1,  // one SQLite transaction
    abort = 2,   // the prepared commit `subject` will never be visible
    epoch = 3,   // a new epoch begins
    gap = 4,     // a break in the captured history; replicas compare all pages
};
enum class Encoding : uint8_t { raw = 1, zstd = 2, delta_zstd = 3 };  // 2 and 3: reserved

// The engine's position in the WAL just after this commit. A new engine resumes capture there. For
// other readers it is only information.
struct WalPoint {
    uint32_t salt1 = 0;
    uint32_t salt2 = 0;
    uint32_t frame = 0;   // mxFrame
    uint32_t change = 0;  // iChange
    uint32_t checksum_a = 0;
    uint32_t checksum_b = 0;
    bool operator==(const WalPoint&) const = default;
};

// Offset of image `index` within a raw payload.
constexpr uint64_t page_image_offset(uint32_t page_count, uint32_t page_bytes, uint32_t index) {
    return padded(uint64_t{page_count} * 4) + uint64_t{index} * page_bytes;
}

struct RecordHeader {
    RecordKind kind = RecordKind::commit;
    Encoding encoding = Encoding::raw;
    uint32_t database = 0;  // number of the database in the group
    GroupId group;
    Epoch epoch;
    Lsn lsn;
    Lsn subject;  // abort: the LSN taken back; otherwise zero
    Chain previous;
    int64_t commit_time_ns = 0;  // wall clock, information only
    uint32_t page_bytes = 0;
    uint32_t db_pages = 0;  // database size after the commit
    uint32_t page_count = 0;
    WalPoint wal;
    uint64_t payload_bytes = 0;  // as stored
    uint64_t raw_bytes = 0;      // decoded; equal to payload_bytes for raw
    Hash128 payload_hash;
    Chain chain;

    Position position() const { return {epoch, lsn}; }
    LogPoint point() const { return {position(), chain}; }
    // Header and payload, padded to a multiple of 8.
    uint64_t record_bytes() const { return kRecordHeaderBytes + padded(payload_bytes); }
    // The length of the page numbers and their padding.
    uint64_t list_bytes() const { return page_image_offset(page_count, page_bytes, 0); }
    // The offset of image `index` in the record.
    uint64_t image_at(uint32_t index) const {
        return kRecordHeaderBytes + page_image_offset(page_count, page_bytes, index);
    }
    bool operator==(const RecordHeader&) const = default;
};

uint64_t raw_payload_bytes(uint32_t page_count, uint32_t page_bytes);

// Fills `chain` and writes the bytes. Requires: payload_hash set; why_invalid() is empty.
void seal_record(RecordHeader& header, std::span<uint8_t, kRecordHeaderBytes> out);
// Checks magic, version, checksum and every field. Errors: corrupt; version (the message has both
// numbers).
Result<RecordHeader> decode_record_header(ByteView bytes);
// Why the header is not acceptable, as one sentence; "" if it is.
std::string why_invalid(const RecordHeader& header);

// Headers of records and segments begin with magic, version and length, and end with a checksum.
// Checks these. `what`: "record" or "segment". Errors: as decode_record_header().
Status check_header_frame(ByteView header, const char* what, uint32_t magic, uint16_t version_max);
Error unknown_number(const std::string& what, uint64_t found, uint64_t known);  // Errc::version

// The page numbers of a raw payload. Each must be in range and occur once. `payload` may be only
// the number list (its first page_count * 4 bytes).
Result<std::vector<Pgno>> decode_page_list(const RecordHeader& header, ByteView payload);

}  // namespace tanist
