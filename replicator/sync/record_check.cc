#include "replicator/sync/record_check.h"

#include <set>

#include "replicator/apply/wal_writer.h"

#include "replicator/sync/page_hashes.h"

namespace tanist {

Result<bool> may_be_at(SqliteHandle& handle, LogReader& log, const RecordHeader& record,
                       Lsn since) {
    if (record.encoding != Encoding::raw) {
        return Error{Errc::version, "the record's encoding is not known"};
    }
    PageReader reader = TANIST_TRY(PageReader::open(handle));
    if (reader.page_bytes() != record.page_bytes || used_pages(reader) > record.db_pages) {
        return false;
    }
    Bytes image(record.page_bytes), present(record.page_bytes);
    std::set<Pgno> compared;
    uint32_t db_pages = record.db_pages;
    // The record's own pages prove little: it may have given them an earlier content back.
    for (Lsn lsn = record.lsn; lsn > since; lsn = Lsn(lsn.value - 1)) {
        const RecordHeader one = TANIST_TRY(log.header_of(lsn));
        if (lsn != record.lsn && !TANIST_TRY(log.takes_effect(one))) continue;
        if (one.page_bytes != record.page_bytes) break;
        db_pages = std::min(db_pages, one.db_pages);
        const std::vector<Pgno> pages = TANIST_TRY(log.page_list(one));
        for (uint32_t i = 0; i < pages.size(); ++i) {
            if (pages[i].value > db_pages || !compared.insert(pages[i]).second) continue;
            TANIST_TRY(log.read_image(one, i, image));
            TANIST_TRY(reader.read(pages[i].value, present));
            if (pages[i].value == 1) set_primary_page_1(image);  // a fence logs its mark
            if (image != present) return false;
        }
    }
    return true;
}

}  // namespace tanist
