#include "replicator/primary/pages/page_changes.h"

#include <algorithm>

namespace tanist {

Status PageChanges::follow(LogReader& log, Lsn end) {
    while (through_ < end) {
        const Result<RecordHeader> record = log.header_of(through_.next());
        if (!record) return record.error();
        if (record->kind == RecordKind::gap) {
            return Error{Errc::refused,
                         "the database was changed in a way that the log did not see"};
        }
        if (record->kind == RecordKind::commit) TANIST_TRY(take(log, *record));
        through_ = record->lsn;
    }
    return ok_status();
}

Status PageChanges::take(LogReader& log, const RecordHeader& commit) {
    Bytes list(size_t{commit.page_count} * 4);
    TANIST_TRY(log.read(commit.lsn, kRecordHeaderBytes, list));
    const Result<std::vector<Pgno>> pages = decode_page_list(commit, list);
    if (!pages) return pages.error();
    for (const Pgno pgno : *pages) last_[pgno.value] = commit.lsn;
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
