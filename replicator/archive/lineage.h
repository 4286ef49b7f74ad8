// Orders the histories of one archive. A restored database begins a new cluster, and so a new
// history, whose parent has usually ended by then. If both went on, or if a history was not
// restored from the others at all, the operator must choose. The machines' clocks may differ, so
// a known position overrules the times.
#pragma once

#include "replicator/archive/plan.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

struct HistorySpan {
    HistoryFolder history;
    Origin origin;
    UtcTime ended;  // the latest time of its records, at least Origin::began
    bool has_base = false;
    Position end = {};
    bool is_misdated = false;  // its times contradict those of an ancestor or of a child
    bool has_offer = false;    // see Catalog::offers
    std::optional<UtcTime> last_record = {};  // as `ended`, but regardless of the origin

    // Whether this history is the parent of `child`, and grew after the child began.
    bool outgrew(const HistorySpan& child) const {
        return child.origin.parent == history.group() && child.origin.parent_end != Position{} &&
               child.origin.parent_end < end;
    }
    bool overlaps(const HistorySpan& other) const {
        return origin.began < other.ended && other.origin.began < ended;
    }
};

// Leaves out histories without files, and applies order_by_descent(). A damaged origin is reported
// as a note.
Result<std::vector<HistorySpan>> read_spans(const std::vector<HistoryFolder>& histories);
// If a parent has not grown since its child began, the child gets later times than the parent. If
// the parent's times are after `now`, they move back instead. Sorts the oldest first. Pure.
void order_by_descent(std::vector<HistorySpan>& spans, UtcTime now);
// The histories of the database at this path, and all histories linked to them by restores. Pure.
std::vector<HistorySpan> lineage_of(const std::vector<HistorySpan>& spans,
                                    const std::string& database);
// The history that was written last, of those that have a base and reach `target`. not_found: none
// has a base. refused: the choice is ambiguous. Requires: `spans` is not empty. Pure.
Result<const HistorySpan*> choose_history(const std::vector<HistorySpan>& spans,
                                          const RestoreTarget& target);
// The first related history of the same path with a base that began after `own` had ended, or null.
// An ancestor that has begun anew is none. Pure.
const HistorySpan* successor_of(const std::vector<HistorySpan>& spans, const HistorySpan& own);
// refused: `chosen` is of another path, and `database` may have a history of its own. The archive
// does not show whether the database has moved there, or whether that is only a copy. Pure.
Status refuse_other_path(const std::vector<HistorySpan>& spans, const HistorySpan& chosen,
                         const std::string& database);
// "": restore_if_missing can choose among `spans`, and no ancestor of `own` has grown after its
// child was restored. Pure.
std::string describe_conflict(const std::vector<HistorySpan>& spans, const HistorySpan& own);
// "": no history before `own` has commits and lacks a base. The base of an ancestor may expire.
// Pure.
std::string describe_skipped(const std::vector<HistorySpan>& spans, const HistorySpan& own);
// `copy` may descend from a database at another path. Returns its newest history, or null. Pure.
const HistorySpan* original_of(const std::vector<HistorySpan>& spans, const HistorySpan& copy);

// The histories of the same path that ended before `own` began, and that no restore to a moment
// after `horizon` would choose. That horizon is by `keep`; a history with a longer Origin::keep
// stays longer. Remove them in this order. Requires: restores connect all of `spans`. Pure.
std::vector<const HistorySpan*> expired_histories(const std::vector<HistorySpan>& spans,
                                                  const HistorySpan& own, UtcTime horizon,
                                                  std::chrono::milliseconds keep);

// An extended attribute of a restored file says where it comes from. Some file systems keep no such
// attributes, so restore_if_missing writes <db>-tanist/restored, too.
struct RestoredMark {
    GroupId history;         // zero: the file has no mark
    bool unchanged = false;  // nothing was committed to it since
    Position end = {};       // of that history, if restore_if_missing made the file; else zero
};
void mark_restored(const File& file, GroupId history);
// A restored replica begins a new cluster only without its directory, so its file keeps the end.
// A sync outdates that end, and removes it with an empty `mark`.
void mark_restored_end(const std::string& path, const RestoredMark& mark);
// A restored group keeps no pack. So this copies the mark of its pack to Patterns::kOfCopy.
Status mark_restored_group(const std::string& directory);
Result<RestoredMark> read_restored_mark(const std::string& path);
// Writes Layout::restored() before `copy` has its name. It counts only for that file, because the
// restore may still fail, and a program may then make another database.
Status keep_unfinished_mark(const Layout& layout, GroupId history, const std::string& copy);

}  // namespace tanist
