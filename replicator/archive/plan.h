// Decides which files lead to a wanted state of the database, or says what is missing.
//
// Log files form a tree: each begins where another one ends, unless there is a gap. A failover that
// discards commits makes a branch. Retention and restore use the same plans, so retention never
// removes what a restore needs.
#pragma once

#include <variant>

#include "replicator/archive/history.h"

namespace tanist {

// A path through that tree, from a root to a leaf.
struct Timeline {
    std::vector<const ArchivedFile*> logs;  // never empty; they point into the Catalog
    size_t shared = 0;                      // this many first files belong to a later timeline, too
    // A later timeline has discarded the other files. A branch that begins with a GAP shares none.
    bool is_branch = false;

    // Whether these may belong to this timeline, judged by names. Only the records can prove it.
    bool has(const ArchivePoint& point) const;
    bool spans(const ArchivedFile& base) const { return has(base.from) && has(base.last); }
    const ArchivedFile* first_base(const Catalog& catalog) const;  // that it spans; null: none
};
// The first one ends at Catalog::tip(). Pure.
std::vector<Timeline> timelines_of(const Catalog& catalog);

struct RecordMark {
    ArchivePoint point;
    UtcTime time;
    bool is_epoch = false;  // known only if the record was read
};

// The last record that is no EPOCH. A following gap begins at this record, because after a boot
// an engine writes its EPOCH before it notices a change. A file that cannot be read counts by its
// name.
RecordMark last_change(const HistoryFolder& history, const Timeline& timeline);

// The offers from which the last timeline leads on, or that it has yet to reach. No other offer can
// be checked. It may be an accepted base whose hashes have come back from a copy. Pure.
std::vector<ArchivedFile> open_offers(const Catalog& catalog);

// The end of the history; the last record up to a time; or a position. Commits that a failover
// discarded are found only by their position. If a clock has gone back, the history may pass a time
// more than once. The record that is nearest before that time counts then.
struct Latest {};
using RestoreTarget = std::variant<Latest, UtcTime, Position>;

struct RestorePlan {
    ArchivedFile base;
    std::vector<ArchivedFile> logs;  // with the records after base.from, through `target`
    Position target;
    UtcTime time;  // of the record at `target`
    // The first of `logs`, or else the file with `target`. No later target needs an earlier file.
    ArchivedFile oldest_log = {};
    std::vector<Position> rivals = {};      // other records that the wanted time may mean
    std::vector<std::string> remarks = {};  // sentences on other timelines that the target may mean
};

// Reads the log files in which the target and the base lie. not_found: the archive cannot lead
// there; the message says where the gap is.
Result<RestorePlan> plan_restore(const HistoryFolder& history, const Catalog& catalog,
                                 const RestoreTarget& target);

}  // namespace tanist
