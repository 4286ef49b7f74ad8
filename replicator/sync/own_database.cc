#include "replicator/sync/own_database.h"

#include <algorithm>
#include <unordered_set>

#include "replicator/apply/wal_writer.h"
#include "replicator/os/file.h"
#include "replicator/sync/page_reader.h"

namespace tanist {
namespace {

// Compares this much of the newest commits. An older state of the database would lack a part of it.
constexpr uint64_t kComparedBytesMax = 1u << 20;

class ContentCheck {
  public:
    ContentCheck(PageReader& reader, LogReader& log) : reader_(reader), log_(log) {}

    // Excludes the pages of later commits, which the database may have or not.
    Status leave_out(const RecordHeader& record) {
        const std::vector<Pgno> pages = TANIST_TRY(log_.page_list(record));
        for (Pgno pgno : pages) newer_.insert(pgno.value);
        db_pages_ = std::min(db_pages_, record.db_pages);
        return ok_status();
    }
    // Whether the database has the record's pages. Call it from the newest commit to older ones.
    Result<bool> has(const RecordHeader& record) {
        const std::vector<Pgno> pages = TANIST_TRY(log_.page_list(record));
        db_pages_ = std::min(db_pages_, record.db_pages);
        if (record.page_bytes != reader_.page_bytes()) return false;
        Bytes image(record.page_bytes);
        Bytes present(record.page_bytes);
        for (uint32_t i = 0; i < pages.size(); ++i) {
            const uint32_t pgno = pages[i].value;
            if (pgno > db_pages_ || !newer_.insert(pgno).second) continue;
            // A page in the WAL hides the file's page, so it proves nothing about the file.
            if (reader_.is_in_wal(pgno)) continue;
            TANIST_TRY(log_.read_image(record, i, image));
            TANIST_TRY(reader_.read(pgno, present));
            if (image != present) return false;
            compared_ += image.size();
        }
        return true;
    }
    bool is_enough() const { return compared_ >= kComparedBytesMax; }
    bool proves_nothing() const { return compared_ == 0; }

  private:
    PageReader& reader_;
    LogReader& log_;
    std::unordered_set<uint32_t> newer_;  // older records do not have the last image of these
    uint32_t db_pages_ = UINT32_MAX;
    uint64_t compared_ = 0;
};

}  // namespace

Result<std::string> why_not_ours(SqliteHandle& database, LogReader& log, const DatabaseNote& note) {
    const Result<FileStat> file = stat_path(database.path());
    if (!file) return std::string("was removed");
    if (note.inode != 0 && file->inode != note.inode) {
        return std::string("was replaced by another file");
    }
    Result<PageReader> reader = PageReader::open(database);
    // For example, the file was emptied.
    if (!reader && reader.error().code == Errc::invalid) return std::string(kNotOurs);
    if (!reader) return std::move(reader).error();
    // A fresh copy of the primary has all pages, but every program could write to it.
    Bytes page_1(reader->page_bytes());
    TANIST_TRY(reader->read_as_stored(1, page_1));
    if (!is_replica_page_1(page_1)) return std::string(kNotOurs);
    ContentCheck check(*reader, log);
    for (Lsn lsn = note.at.next(); lsn <= note.through; lsn = lsn.next()) {
        const Result<RecordHeader> record = log.header_of(lsn);
        if (!record) break;
        if (record->kind == RecordKind::commit) TANIST_TRY(check.leave_out(*record));
    }
    const uint64_t first = note.at.value - std::min(note.at.value, note.records_max);
    for (Lsn lsn = note.at; lsn.value > first && !check.is_enough(); lsn = Lsn(lsn.value - 1)) {
        const Result<RecordHeader> record = log.header_of(lsn);
        if (!record || record->kind == RecordKind::gap) break;
        if (!TANIST_TRY(log.takes_effect(*record))) continue;
        if (!TANIST_TRY(check.has(*record))) return std::string(kNotOurs);
    }
    const bool touched = note.written_ns != 0 && file->changed_ns >= note.written_ns;
    return std::string(check.proves_nothing() && !reader->has_wal() && touched ? kNotOurs : "");
}

}  // namespace tanist
