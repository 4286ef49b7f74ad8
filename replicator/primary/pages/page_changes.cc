#include "replicator/primary/pages/page_changes.h"

#include <algorithm>

namespace tanist {

Status PageChanges::follow(LogReader& log, Lsn end) {
    while (through_ < end) {
        const RecordHeader record = TANIST_TRY(log.header_of(through_.next()));
        if (record.kind == RecordKind::gap) {
            return refused("the database was changed in a way that the log did not see");
        }
        if (TANIST_TRY(log.takes_effect(record))) TANIST_TRY(take(log, record));
        through_ = record.lsn;
    }
    return ok_status();
}

Status PageChanges::take(LogReader& log, const RecordHeader& commit) {
    const std::vector<Pgno> pages = TANIST_TRY(log.page_list(commit));
    for (const Pgno pgno : pages) last_[pgno.value] = commit.lsn;
    if (commit.db_pages != db_pages_) resized_ = commit.lsn;
    db_pages_ = commit.db_pages;
    fewest_pages_ = std::min(fewest_pages_, commit.db_pages);
    return ok_status();
}

Lsn PageChanges::last_change(uint32_t pgno) const {
    const auto found = last_.find(pgno);
    const Lsn written = found == last_.end() ? Lsn(0) : found->second;
    return pgno > fewest_pages_ ? std::max(written, resized_) : written;
}

}  // namespace tanist
