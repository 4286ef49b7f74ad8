// Finds the segment files of a log directory, orders them and checks that they fit together.
// Read-only: Log::open() acts on the result, and walk_log() reports it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "replicator/log/log.h"
#include "replicator/log/recovery.h"

namespace tanist {

// reset() first makes a complete new segment with this name. While the file exists, it is the whole
// log.
constexpr const char* kResetName = "reset.log";
constexpr const char* kSparePrefix = "spare-";   // a retired segment, to be reused
constexpr const char* kFreshName = "fresh.tmp";  // a segment that is being made

struct FoundSegment {
    std::string name;
    SegmentHeader header;
    RecordForm form;
    uint64_t file_bytes = 0;
    uint64_t end_offset = kRecordsAt;  // after its last record
    uint64_t record_bytes = 0;         // with whole pages
};

struct FoundLog {
    std::vector<FoundSegment> segments;
    std::vector<std::string> spares;
    std::string unfinished;  // name of a last segment whose header was never written
    // After a power failure the log ended in the last of `segments`. These segments came after that
    // one.
    std::vector<std::string> dropped;
    bool power_lost = false;  // the newest mark is from another boot
    Lsn durable;              // the highest LSN in any mark
    bool resetting = false;   // segments holds only kResetName
    uint64_t records = 0;
    LogPoint end;
    std::optional<RecordHeader> last;
    std::optional<FoundMark> mark;  // of the last segment
    uint64_t torn_bytes = 0;
    std::string torn_reason;
};

// The id that the marks of this log get: boot_id_of() its node.
BootId boot_id_of_log(const std::string& directory);

// not_found: no directory or no segment. Other errors as for Log::open(). A zero group accepts any
// group.
Result<FoundLog> find_log(const std::string& directory,
                          const std::shared_ptr<const LogCipher>& cipher, GroupId group,
                          bool check_payloads, const RecordVisit& visit);

}  // namespace tanist
