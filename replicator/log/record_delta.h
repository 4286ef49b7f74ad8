// Writes whole records as their differences from the records before them. A small commit changes
// a few bytes of each page. Format: docs/wire-protocol.md, "Deltas". Pure.
//
// Sender and receiver each keep one object for a session, and give it the same runs in the same
// order. If their states differ nevertheless, the hash of a header or a payload is wrong. After an
// error the object must be discarded.
#pragma once

#include <unordered_map>

#include "replicator/log/record.h"

namespace tanist {

// Both are part of the format.
constexpr size_t kRunBytesMax = 64u << 10;     // of the records of one call
constexpr size_t kDeltaCacheBytes = 8u << 20;  // of the images that an object keeps

// Appends the steps that turn `base` into `image`. Requires: equal sizes, below 64 KiB.
void append_delta(ByteView image, ByteView base, ByteWriter& out);
// Takes the steps of one image from `steps`, and appends that image. False: they are malformed.
bool apply_delta(ByteReader& steps, ByteView base, Bytes& out);

class RecordDeltas {
  public:
    // Appends the deltas of `run` to `out`. They are at most 3 % longer than the run. corrupt: the
    // run is too long, or does not consist of whole records.
    Status encode(ByteView run, Bytes& out);
    // Returns the run. Accepts any input. Payloads are not compared with their hashes. Errors: as
    // decode_record_header().
    Result<Bytes> decode(ByteView deltas);

  private:
    template <class Coder>
    Status walk(Coder& coder);
    Bytes& base_of(uint32_t page, uint32_t page_bytes);

    Bytes run_;
    Bytes header_ = Bytes(kRecordHeaderBytes);
    uint32_t page_bytes_ = 0;
    std::unordered_map<uint32_t, Bytes> images_;  // by slot
};

}  // namespace tanist
