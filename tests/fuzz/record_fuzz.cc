// Arbitrary bytes as a record header, as a page list, and as a segment: every answer is allowed
// except a crash, a read out of bounds, or a record that is not what its bytes say.
#include <algorithm>
#include <array>
#include <cstdlib>

#include "replicator/log/recovery.h"
#include "replicator/log/stored_delta.h"
#include "replicator/primary/ship/moved_cells.h"
#include "tests/support/whole_records.h"

namespace {

using namespace tanist;

SegmentSource source_of(ByteView bytes) {
    return {bytes.size(), [bytes](uint64_t offset, MutableBytes out) -> Result<size_t> {
                if (offset >= bytes.size()) return size_t{0};
                const size_t count = std::min<size_t>(out.size(), bytes.size() - offset);
                std::copy_n(bytes.begin() + static_cast<ptrdiff_t>(offset), count, out.begin());
                return count;
            }};
}

void require(bool holds) {
    if (!holds) std::abort();
}

void try_record(ByteView bytes) {
    Result<RecordHeader> header = decode_record_header(bytes);
    if (!header.ok()) return;
    RecordHeader copy = *header;
    std::array<uint8_t, kRecordHeaderBytes> again;
    seal_record(copy, again);
    require(std::equal(again.begin(), again.end(), bytes.begin()));
    static_cast<void>(decode_page_list(*header, bytes.subspan(kRecordHeaderBytes)).ok());
}

void try_deltas(ByteView bytes, RunForm form) {
    const auto records = RunSplitter().split(bytes, form);
    if (!records) return;
    RunEncoder encoder;
    RunSplitter splitter;
    RunDecoder decoder, second;
    for (const DeltaRecord& record : *records) {
        const Bytes whole = decode_record(decoder, record);
        Bytes again;
        require(whole.size() == record.header.record_bytes() && whole.size() <= kRunRecordBytesMax);
        require(encode_record(encoder, whole, again, find_moved_cells));
        require(decode_record(second, splitter.split(again, RunForm::with_moves)->at(0)) == whole);
    }
}

void try_delta_chunk(ByteView bytes) {
    const Result<DeltaChunk> chunk = split_chunk(bytes);
    if (!chunk) return;
    RunDecoder decoder, second;
    const Bytes whole = decode_chunk(decoder, *chunk);
    require(whole.size() == chunk->plain.size() + chunk->images.bytes);
    const uint32_t page_bytes = chunk->images.page_bytes;
    Bytes again;
    RunEncoder().add_chunk(whole, Bytes(chunk->images.bytes / page_bytes * 4), page_bytes, again);
    require(decode_chunk(second, split_chunk(again).value()) == whole);
}

// A scan stops at the hash of the stored bytes, but a reader decodes without it.
void try_stored_deltas(ByteView bytes) {
    const StoredRead read = source_of(bytes).read;
    for (size_t at = kRecordsAt; at + kRecordHeaderBytes < bytes.size(); at += 8) {
        const Result<StoredHead> head = RecordForm().open_head(bytes.subspan(at));
        if (!head || !head->is_delta()) continue;
        Bytes payload(head->header.payload_bytes);
        static_cast<void>(StoredDeltas().decode(read, at, *head,
                                                bytes.subspan(at + kRecordHeaderBytes), payload));
    }
}

void try_segment(ByteView bytes) {
    Result<SegmentHeader> header = decode_segment_header(bytes);
    ScanAsk ask;
    if (header.ok()) ask.header = *header;
    if (header.ok() && header->sealed_by != 0) {
        static const auto cipher = std::make_shared<const LogCipher>(LogKey{});
        ask.form = RecordForm(cipher, header->group);
    }
    if (bytes.size() >= kRecordsAt) {
        if (auto found = newest_mark(bytes, {})) ask.durable = found->mark.durable;
        // When the head is not one, records are still looked for, after any group.
        Result<RecordHeader> first = decode_record_header(bytes.subspan(kRecordsAt));
        if (!header.ok() && first.ok()) {
            ask.header = {first->group, {{Epoch(0), Lsn(first->lsn.value - 1)}, first->previous}};
        }
    }
    for (bool power_lost : {false, true}) {
        ask.power_lost = power_lost;
        ask.check_payloads = power_lost;
        Result<SegmentScan> scan = scan_segment(source_of(bytes), ask);
        if (!scan.ok()) continue;
        require(scan->end_offset <= bytes.size());
        require(scan->end_offset + scan->torn_bytes <= bytes.size());
        require(scan->end.position.lsn.value ==
                ask.header.previous.position.lsn.value + scan->records);
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const ByteView bytes(data, size);
    try_record(bytes);
    try_segment(bytes);
    try_deltas(bytes, RunForm::steps);
    try_deltas(bytes, RunForm::with_moves);
    try_delta_chunk(bytes);
    try_stored_deltas(bytes);
    return 0;
}
