// Sends records as their differences from the records before them. Several short records form a
// run. A long one is cut into chunks. Format: docs/wire-protocol.md, "Deltas". Pure.
//
//   sender: RunEncoder ══> receiver: RunSplitter (headers) ──> RunDecoder (pages)
//
// Each of the three serves one session, and must get all of its records in order. If their states
// differ nevertheless, the hash of a header or a payload is wrong. After an error the session must
// end. The splitter and the decoder may be on different threads.
#pragma once

#include <functional>
#include <unordered_map>

#include "replicator/log/record.h"

namespace tanist {

// These are part of the format, and count whole pages.
constexpr size_t kRunRecordBytesMax = 64u << 10;  // also of a run, for an older replica
constexpr size_t kRunBytesMax = 1u << 20;
constexpr size_t kDeltaChunkBytesMax = 224u << 10;
constexpr size_t kDeltaCacheBytes = 8u << 20;  // of the images that each side keeps

// The bases of one record's pages, in the record's order.
using Bases = std::span<const MutableBytes>;

// The last image in each slot; zeros at first.
class BaseImages {
  public:
    MutableBytes of(uint32_t pgno, uint32_t page_bytes);
    // `list` has the record's page numbers. The result is valid until the next call.
    Bases of(const RecordHeader& header, ByteView list);

  private:
    std::vector<MutableBytes> of_record_;
    uint32_t page_bytes_ = 0;
    std::unordered_map<uint32_t, Bytes> slots_;
};

enum class RunForm { steps, with_moves };

// Copies bytes among the bases before the steps run. So a wrong move only makes the steps longer.
// Offsets count through all the bases, as if they were adjacent.
struct BlockMove {
    uint16_t from;  // equal to `to`: the bytes become zeros
    uint16_t to;
    uint16_t bytes;
};
// The new image of the page at `index`, valid until the next call.
using ImageOf = std::function<Result<ByteView>(uint32_t index)>;
// Proposes moves that make the bases more like the images. Errors: those of ImageOf.
using FindMoves = Result<std::vector<BlockMove>> (*)(Bases, const ImageOf&);

class RunEncoder {
  public:
    // As LogReader::view().
    using View = std::function<Result<ByteView>(uint64_t offset, size_t count)>;
    // Appends one record to `out`. Without its moves, that is at most 3 % longer than the record.
    // The form is RunForm::with_moves unless `find_moves` is null.
    // Requires: the record has at most kRunRecordBytesMax. Errors: those of `view`.
    Status add(const RecordHeader& header, const View& view, FindMoves find_moves, Bytes& out);
    // Appends one chunk of a record to `out`, at most 3 % longer than it is. The chunk ends with
    // one image for each u32 in `numbers`.
    void add_chunk(ByteView chunk, ByteView numbers, uint32_t page_bytes, Bytes& out);

  private:
    std::array<uint8_t, kRecordHeaderBytes> header_{};
    BaseImages images_;
};

struct DeltaRecord {
    RecordHeader header;
    ByteView list, moves, steps;  // within the run
};

struct DeltaImages {
    uint32_t page_bytes = 0;
    uint64_t bytes = 0;  // decoded
    ByteView pages;      // each page's number and steps, within the chunk
};

struct DeltaChunk {
    ByteView plain;  // the record's bytes before `images`
    DeltaImages images = {};
};
// Accepts any input. Errors: corrupt.
Result<DeltaChunk> split_chunk(ByteView chunk);

class RunSplitter {
  public:
    // Accepts any input. Errors: corrupt, and those of decode_record_header().
    Result<std::vector<DeltaRecord>> split(ByteView run, RunForm form);

  private:
    std::array<uint8_t, kRecordHeaderBytes> header_{};
};

class RunDecoder {
  public:
    // Calls `take` with the payload: first the page numbers, then each image. The bytes are valid
    // during that call. Nothing is compared with its hash. Requires: `record` is from split().
    void decode(const DeltaRecord& record, const std::function<void(ByteView)>& take);
    // The same with images alone. Requires: they are from split_chunk().
    void decode(const DeltaImages& images, const std::function<void(ByteView)>& take);

  private:
    BaseImages images_;
};

}  // namespace tanist
