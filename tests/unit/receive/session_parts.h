// What travels and waits in the world of session_world.h.
#pragma once

#include <deque>

#include "replicator/base/hash.h"
#include "replicator/log/record_delta.h"
#include "replicator/wire/link.h"

namespace tanist {

struct Record {
    RecordHeader header;
    Bytes bytes;  // as stored
};

inline Record sealed_record(RecordHeader header, ByteView payload) {
    header.payload_hash = hash128(payload);
    Bytes bytes(header.record_bytes());
    seal_record(header, std::span(bytes).first<kRecordHeaderBytes>());
    std::copy(payload.begin(), payload.end(), bytes.begin() + kRecordHeaderBytes);
    return {header, std::move(bytes)};
}

// Appends `count` bytes of the record. True: they end with whole images, which became deltas.
inline bool fill_chunk(const Record& record, size_t from, size_t count, RunEncoder& encoder,
                       Bytes& body) {
    const RecordHeader& header = record.header;
    const ByteView chunk = ByteView(record.bytes).subspan(from, count);
    uint32_t first = 0, end = 0;
    for (uint32_t i = 0; i < header.page_count; ++i) {
        first += header.image_at(i) < from;
        if (header.image_at(i + 1) == from + count) end = i + 1;
    }
    if (first >= end) {
        ByteWriter(body).raw(chunk);
        return false;
    }
    const ByteView list = ByteView(record.bytes).subspan(kRecordHeaderBytes, 4 * end);
    encoder.add_chunk(chunk, list.subspan(4 * first), header.page_bytes, body);
    return true;
}

struct Packet {
    Bytes envelope, body;
};

// A connection delivers in order, and loses only its tail.
struct Connection {
    LinkId link = 0;
    bool primary_open = true;  // the primary still has its socket
    bool broken = false;
    std::deque<Packet> to_replica, to_primary;
};

// What the log thread of a replica would do, in order.
struct StoreCommand {
    // `whole`: a record of a run; `number` counts down to 1. `skip`: a run without any.
    enum Kind { begin, part, finish, whole, skip, abandon, begin_sync, drop_sync, keep_sync } kind;
    RecordHeader header;
    Bytes bytes;
    LogPoint base;
    uint64_t number = 0;
};

}  // namespace tanist
