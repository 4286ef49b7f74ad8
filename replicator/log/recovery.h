// Finds where a segment ends and why: nothing more was written, a write was torn, or the segment is
// damaged. Rules: docs/log-format.md, "The end". Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "replicator/log/record_form.h"
#include "replicator/log/segment.h"

namespace tanist {

// The bytes of one segment.
struct SegmentSource {
    uint64_t bytes = 0;
    StoredRead read;
};

struct ScanAsk {
    SegmentHeader header;
    RecordForm form;
    // The next segment's first LSN; nullopt: this is the last segment.
    std::optional<Lsn> until;
    Lsn durable;              // records up to here were synced
    bool power_lost = false;  // unsynced records may be missing in any order
    bool check_payloads = false;
    // Called for every good record.
    std::function<void(uint64_t offset, const RecordHeader&)> visit;
};

struct SegmentScan {
    LogPoint end;
    uint64_t end_offset = kRecordsAt;
    uint64_t records = 0;
    uint64_t record_bytes = 0;  // with whole pages
    std::optional<RecordHeader> last;
    uint64_t torn_bytes = 0;
    std::string torn_reason;  // empty: the end is clean
};

// Errors: corrupt (damage before the end, with offset and bytes); version (a record of a later
// version).
Result<SegmentScan> scan_segment(const SegmentSource& source, const ScanAsk& ask);

// Why `header` cannot be the next record after `at`, as one sentence; "" if it can.
std::string why_not_next(const RecordHeader& header, GroupId group, const LogPoint& at);

}  // namespace tanist
