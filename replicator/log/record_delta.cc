#include "replicator/log/record_delta.h"

#include <algorithm>

#include "replicator/base/limits.h"
#include "replicator/log/page_delta.h"

namespace tanist {
namespace {

Error malformed_run() { return corrupt("the deltas of a message are not whole records"); }

// The lengths of a step have 16 bits, so an image of 64 KiB is two pieces.
size_t piece_bytes(uint32_t page_bytes) { return std::min<size_t>(page_bytes, 32u << 10); }

constexpr size_t kMoveBytes = 6;

BlockMove read_move(ByteReader& in) { return {in.u16(), in.u16(), in.u16()}; }

// Each range lies within one page. No more bytes move than the pages have, which bounds the work.
bool are_valid_moves(ByteView moves, const RecordHeader& header) {
    const size_t all = size_t{header.page_count} * header.page_bytes;
    size_t moved = 0;
    for (ByteReader in(moves); in.left() > 0;) {
        const BlockMove move = read_move(in);
        for (const size_t at : {move.from, move.to}) {
            if (at >= all || at % header.page_bytes + move.bytes > header.page_bytes) return false;
        }
        moved += move.bytes;
    }
    return moved <= all;
}

// One move may overwrite the source of another. So the first pass puts the bytes aside.
void apply_moves(ByteView moves, Bases bases) {
    const auto range = [&](size_t at, size_t bytes) {
        return bases[at / bases[0].size()].subspan(at % bases[0].size(), bytes);
    };
    Bytes moved;
    for (ByteReader in(moves); in.left() > 0;) {
        const BlockMove move = read_move(in);
        if (move.from == move.to)
            moved.resize(moved.size() + move.bytes);
        else
            ByteWriter(moved).raw(range(move.from, move.bytes));
    }
    for (ByteReader in(moves), aside(moved); in.left() > 0;) {
        const BlockMove move = read_move(in);
        copy_bytes(aside.raw(move.bytes), range(move.to, move.bytes).data());
    }
}

// Appends and applies the moves. A page that only looks like a b-tree's may give invalid ones.
void append_moves(std::span<const BlockMove> proposed, const RecordHeader& header, Bases bases,
                  Bytes& out) {
    Bytes moves;
    for (const BlockMove& move : proposed) ByteWriter(moves).fields(move.from, move.to, move.bytes);
    if (moves.size() > UINT16_MAX || !are_valid_moves(moves, header)) moves.clear();
    ByteWriter(out).u16(static_cast<uint16_t>(moves.size() / kMoveBytes));
    ByteWriter(out).raw(moves);
    apply_moves(moves, bases);
}

// The next header repeats this one's chain.
void move_chain(std::array<uint8_t, kRecordHeaderBytes>& header) {
    constexpr size_t kPreviousAt = 56;
    std::memcpy(&header[kPreviousAt], &header[kRecordChainAt], sizeof(Chain));
}

}  // namespace

// Pages may share a slot. Another page's image is a poor base, but both sides use the same one.
MutableBytes BaseImages::of(uint32_t pgno, uint32_t page_bytes) {
    if (page_bytes != page_bytes_) slots_.clear();
    page_bytes_ = page_bytes;
    const auto slots = static_cast<uint32_t>(kDeltaCacheBytes / page_bytes);
    return slots_.try_emplace(pgno % slots, page_bytes).first->second;
}

Bases BaseImages::of(const RecordHeader& header, ByteView list) {
    of_record_.clear();
    for (ByteReader numbers(list); of_record_.size() < header.page_count;)
        of_record_.push_back(of(numbers.u32(), header.page_bytes));
    return of_record_;
}

Status RunEncoder::add(const RecordHeader& header, const View& view, FindMoves find_moves,
                       Bytes& out) {
    const ByteView head = TANIST_TRY(view(0, kRecordHeaderBytes));
    if (find_moves != nullptr) move_chain(header_);
    append_delta(head, header_, out);
    if (header.page_count == 0) return ok_status();
    const ByteView list = TANIST_TRY(view(kRecordHeaderBytes, header.list_bytes()));
    ByteWriter(out).raw(list);
    const Bases bases = images_.of(header, list);
    const auto image_of = [&](uint32_t i) { return view(header.image_at(i), header.page_bytes); };
    if (find_moves != nullptr) {
        const std::vector<BlockMove> moves = TANIST_TRY(find_moves(bases, image_of));
        append_moves(moves, header, bases, out);
    }
    for (uint32_t i = 0; i < header.page_count; ++i) {
        const ByteView image = TANIST_TRY(image_of(i));
        append_delta(image, bases[i], out);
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

Result<std::vector<DeltaRecord>> RunSplitter::split(ByteView run, RunForm form) {
    std::vector<DeltaRecord> records;
    records.reserve(run.size() / kRecordHeaderBytes + 1);  // a usual record takes more
    uint64_t run_bytes = 0;
    for (ByteReader in(run); in.left() > 0;) {
        if (form == RunForm::with_moves) move_chain(header_);
        if (!apply_delta(in, header_)) return malformed_run();
        const RecordHeader header = TANIST_TRY(decode_record_header(header_));
        run_bytes += header.record_bytes();
        if (header.record_bytes() > kRunRecordBytesMax || run_bytes > kRunBytesMax)
            return malformed_run();
        const ByteView list = in.raw(header.list_bytes());
        const bool has_moves = form == RunForm::with_moves && header.page_count != 0;
        const ByteView moves = in.raw(has_moves ? in.u16() * kMoveBytes : 0);
        if (!are_valid_moves(moves, header)) return malformed_run();
        const size_t steps_at = in.at();
        for (uint32_t i = 0; i < header.page_count; ++i) {
            if (!skip_delta(in, header.page_bytes)) return malformed_run();
        }
        records.push_back({header, list, moves, run.subspan(steps_at, in.at() - steps_at)});
    }
    return records;
}

void RunDecoder::decode(const DeltaRecord& record, const std::function<void(ByteView)>& take) {
    take(record.list);
    const Bases bases = images_.of(record.header, record.list);
    apply_moves(record.moves, bases);
    ByteReader steps(record.steps);
    for (const MutableBytes image : bases) {
        apply_delta(steps, image);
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
