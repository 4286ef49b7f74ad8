// Whole records in memory, to and from the deltas of the wire.
#pragma once

#include "replicator/log/record_delta.h"

namespace tanist {

inline bool encode_record(RunEncoder& encoder, ByteView record, Bytes& run,
                          FindMoves find_moves = nullptr) {
    const auto view = [&](uint64_t at, size_t count) -> Result<ByteView> {
        return record.subspan(at, count);
    };
    return encoder.add(decode_record_header(record).value(), view, find_moves, run).ok();
}

inline Bytes decode_record(RunDecoder& decoder, DeltaRecord record) {
    Bytes whole(kRecordHeaderBytes);
    seal_record(record.header, std::span(whole).first<kRecordHeaderBytes>());
    decoder.decode(record, [&](ByteView part) { ByteWriter(whole).raw(part); });
    return whole;
}

inline Bytes decode_chunk(RunDecoder& decoder, const DeltaChunk& chunk) {
    Bytes whole(chunk.plain.begin(), chunk.plain.end());
    decoder.decode(chunk.images, [&](ByteView image) { ByteWriter(whole).raw(image); });
    return whole;
}

}  // namespace tanist
