#include "replicator/log/record_delta.h"

#include "replicator/base/limits.h"
#include "replicator/log/page_delta.h"

namespace tanist {
namespace {

Error malformed_run() { return corrupt("the deltas of a message are not whole records"); }

// The lengths of a step have 16 bits, so an image of 64 KiB is two pieces.
size_t piece_bytes(uint32_t page_bytes) { return std::min<size_t>(page_bytes, 32u << 10); }

}  // namespace

// Pages may share a slot. Another page's image is a poor base, but both sides use the same one.
MutableBytes BaseImages::of(uint32_t pgno, uint32_t page_bytes) {
    if (page_bytes != page_bytes_) slots_.clear();
    page_bytes_ = page_bytes;
    const auto slots = static_cast<uint32_t>(kDeltaCacheBytes / page_bytes);
    return slots_.try_emplace(pgno % slots, page_bytes).first->second;
}

Status RunEncoder::add(const RecordHeader& header, const View& view, Bytes& out) {
    const ByteView head = TANIST_TRY(view(0, kRecordHeaderBytes));
    append_delta(head, header_, out);
    if (header.page_count == 0) return ok_status();
    const ByteView list = TANIST_TRY(view(kRecordHeaderBytes, header.list_bytes()));
    const size_t list_at = out.size();
    ByteWriter(out).raw(list);
    for (uint32_t i = 0; i < header.page_count; ++i) {
        const uint32_t pgno = ByteReader(ByteView(out).subspan(list_at + 4 * i)).u32();
        const ByteView image = TANIST_TRY(view(header.image_at(i), header.page_bytes));
        append_delta(image, images_.of(pgno, header.page_bytes), out);
    }
    return ok_status();
}

void RunEncoder::add_chunk(ByteView chunk, ByteView numbers, uint32_t page_bytes, Bytes& out) {
    ByteReader in(chunk);
    const ByteView plain = in.raw(chunk.size() - numbers.size() / 4 * page_bytes);
    ByteWriter(out).fields(page_bytes, static_cast<uint32_t>(plain.size()));
    ByteWriter(out).raw(plain);
    const size_t piece = piece_bytes(page_bytes);
    for (ByteReader list(numbers); list.left() > 0;) {
        const uint32_t pgno = list.u32();
        ByteWriter(out).u32(pgno);
        const MutableBytes base = images_.of(pgno, page_bytes);
        for (size_t at = 0; at < page_bytes; at += piece)
            append_delta(in.raw(piece), base.subspan(at, piece), out);
    }
}

Result<DeltaChunk> split_chunk(ByteView chunk) {
    const auto malformed = [] { return corrupt("the deltas of a chunk are not whole pages"); };
    ByteReader in(chunk);
    const uint32_t page_bytes = in.u32();
    const ByteView plain = in.raw(in.u32());
    if (!in.ok() || !limits::is_page_size(page_bytes)) return malformed();
    DeltaImages images{page_bytes, 0, chunk.subspan(in.at())};
    const size_t piece = piece_bytes(page_bytes);
    do {
        in.u32();
        for (size_t at = 0; at < page_bytes; at += piece) {
            if (!skip_delta(in, piece)) return malformed();
        }
        images.bytes += page_bytes;
        if (plain.size() + images.bytes > kDeltaChunkBytesMax) return malformed();
    } while (in.left() > 0);
    return DeltaChunk{plain, images};
}

Result<std::vector<DeltaRecord>> RunSplitter::split(ByteView run) {
    std::vector<DeltaRecord> records;
    records.reserve(run.size() / kRecordHeaderBytes + 1);  // a usual record takes more
    uint64_t run_bytes = 0;
    for (ByteReader in(run); in.left() > 0;) {
        if (!apply_delta(in, header_)) return malformed_run();
        const RecordHeader header = TANIST_TRY(decode_record_header(header_));
        run_bytes += header.record_bytes();
        if (header.record_bytes() > kRunRecordBytesMax || run_bytes > kRunBytesMax)
            return malformed_run();
        const size_t pages_at = in.at();
        in.raw(header.list_bytes());
        for (uint32_t i = 0; i < header.page_count; ++i) {
            if (!skip_delta(in, header.page_bytes)) return malformed_run();
        }
        records.push_back({header, run.subspan(pages_at, in.at() - pages_at)});
    }
    return records;
}

void RunDecoder::decode(const DeltaRecord& record, const std::function<void(ByteView)>& take) {
    ByteReader in(record.pages);
    const ByteView list = in.raw(record.header.list_bytes());
    take(list);
    for (ByteReader numbers(list); in.left() > 0;) {
        const MutableBytes image = images_.of(numbers.u32(), record.header.page_bytes);
        apply_delta(in, image);
        take(image);
    }
}

void RunDecoder::decode(const DeltaImages& images, const std::function<void(ByteView)>& take) {
    const size_t piece = piece_bytes(images.page_bytes);
    for (ByteReader in(images.pages); in.left() > 0;) {
        const MutableBytes image = images_.of(in.u32(), images.page_bytes);
        for (size_t at = 0; at < image.size(); at += piece)
            apply_delta(in, image.subspan(at, piece));
        take(image);
    }
}

}  // namespace tanist
