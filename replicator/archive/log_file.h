// The records in an archived log file. Format: docs/archive-format.md, "Log file".
//
// The hashes of a record cannot be compressed, and would be most of a small commit. So they are
// left out and computed again. If the chain at the file's end is the one in its name, every record
// is the one that the primary logged.
#pragma once

#include "replicator/archive/history.h"
#include "replicator/log/log.h"

namespace tanist {

inline ArchivePoint point_of(const RecordHeader& record) {
    return ArchivePoint::of(record.point());
}

// Archives the records after `after`, at most through `last`. The file ends before a GAP, or when
// it is large. Requires: after.lsn < last; `last` is committed. not_found, corrupt: the log has
// lost one of the records.
Result<ArchivedFile> write_log_file(const HistoryFolder& history, LogReader& log, Position after,
                                    Lsn last, uint64_t sequence);

struct LogVisitor {
    // A page of a commit that was not taken back. The record's hashes are not set yet.
    std::function<Status(const RecordHeader& record, Pgno page, ByteView image)> page = {};
    // Each record, after its pages.
    std::function<void(const RecordHeader& record)> record = {};
};
// Visits the whole file. The visits count only if this succeeds. `first` is the result of
// reading the file's first part, so that a caller can read ahead.
Status read_log_file(const HistoryFolder& history, const ArchivedFile& file,
                     Result<PartReader> first, const LogVisitor& visitor);

}  // namespace tanist
