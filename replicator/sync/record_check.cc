#include "replicator/sync/record_check.h"

#include "replicator/sync/page_hashes.h"

namespace tanist {

Result<bool> may_be_at(SqliteHandle& handle, LogReader& log, const RecordHeader& record) {
    if (record.encoding != Encoding::raw) {
        return Error{Errc::version, "the record's encoding is not known"};
    }
    PageReader reader = TANIST_TRY(PageReader::open(handle));
    if (reader.page_bytes() != record.page_bytes || used_pages(reader) > record.db_pages) {
        return false;
    }
    const std::vector<Pgno> pages = TANIST_TRY(log.page_list(record));
    Bytes image(record.page_bytes);
    Bytes present(record.page_bytes);
    for (uint32_t i = 0; i < pages.size(); ++i) {
        TANIST_TRY(log.read_image(record, i, image));
        TANIST_TRY(reader.read(pages[i].value, present));
        if (image != present) return false;
    }
    return true;
}

}  // namespace tanist
