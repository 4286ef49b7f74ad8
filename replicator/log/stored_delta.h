// Stores a small commit as the changes of its pages. Each page names the record of the same segment
// that has its base, so a reader can begin anywhere. Format: docs/log-format.md, "Delta records".
// Pure.
//
// An object serves the writer or one reader of one segment, and keeps at most 4 MiB of pages.
#pragma once

#include <unordered_map>

#include "replicator/log/record_form.h"

namespace tanist {

// A page is stored whole after this many deltas. Part of the format.
constexpr uint32_t kDeltaChainMax = 128;

class StoredDeltas {
  public:
    // Returns the stored payload for the record at offset `at`, valid until the next call. Empty:
    // deltas save no space, and the record is stored whole. Requires: the record stays in the
    // segment, since later ones build on it.
    ByteView encode(const RecordHeader& header, ByteView payload, uint64_t at);
    // Fills `payload`, which has head.header.payload_bytes. `read` fetches bases that are not
    // cached. Accepts any `stored`, and compares no hash. Errors: corrupt, and those of `read`.
    Status decode(const StoredRead& read, uint64_t at, const StoredHead& head, ByteView stored,
                  MutableBytes payload);
    // The same for the image at `index` alone. It is valid until the next call.
    Result<ByteView> image(const StoredRead& read, uint64_t at, const StoredHead& head,
                           ByteView stored, uint32_t index);

  private:
    struct Page {
        uint32_t pgno = 0;
        uint32_t deltas = 0;  // since it was stored whole; only the writer counts
        uint64_t at = 0;      // of its record; 0: none
        Bytes image;
    };
    Page& slot_of(uint32_t pgno, uint32_t page_bytes);
    Result<Bytes> read_entry(const StoredRead& read, uint64_t at, uint32_t pgno) const;
    Status decode_entry(const StoredRead& read, uint64_t at, ByteView entry, Page& page) const;

    uint32_t page_bytes_ = 0;
    std::unordered_map<uint32_t, Page> slots_;
    Bytes scratch_;
};

}  // namespace tanist
