// How the histories of one archive follow each other. A restored database begins a new cluster, and
// so a new history. Usually the older one has ended by then. If both went on, one of them is a
// copy, and only a person knows which.
#pragma once

#include "replicator/archive/history.h"
#include "replicator/os/file.h"

namespace tanist {

struct HistorySpan {
    HistoryFolder history;
    Origin origin;
    UtcTime ended;  // the time of its last record, at least Origin::began
    bool has_base = false;

    bool overlaps(const HistorySpan& other) const {
        return origin.began < other.ended && other.origin.began < ended;
    }
};

// Leaves out histories without files. The oldest comes first. A damaged origin is reported as a
// note.
Result<std::vector<HistorySpan>> read_spans(const std::vector<HistoryFolder>& histories);
// The histories that began with the database at this path, and those restored from them. Pure.
std::vector<HistorySpan> lineage_of(const std::vector<HistorySpan>& spans,
                                    const std::string& database);
// The history that was written last, of those that have a base and had begun at `time`. not_found:
// none has a base. refused: another one was written beside it. Requires: `spans` is not empty.
// Pure.
Result<const HistorySpan*> choose_history(const std::vector<HistorySpan>& spans, UtcTime time);

// An extended attribute of a restored file says where it comes from. If the file system keeps no
// such attributes, the file counts as any other database.
struct RestoredMark {
    GroupId history;         // zero: the file has no mark
    bool unchanged = false;  // nothing was committed to it since
};
void mark_restored(const File& file, GroupId history);
RestoredMark read_restored_mark(const std::string& path);

}  // namespace tanist
