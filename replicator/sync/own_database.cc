#include "replicator/sync/own_database.h"

#include "replicator/apply/intent.h"
#include "replicator/apply/wal_writer.h"
#include "replicator/os/file.h"
#include "replicator/sync/page_reader.h"

namespace tanist {

Result<std::string> why_not_ours(SqliteHandle& database, RecentPages& recent,
                                 const DatabaseNote& note) {
    const Result<FileStat> file = stat_path(database.path());
    if (!file && file.error().code != Errc::not_found) return file.error();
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
    using enum RecentPages::Verdict;
    const RecentPages::Verdict pages =
        TANIST_TRY(recent.compare(database, reader->page_bytes(), note.compared));
    const bool touched = note.written_ns != 0 && file->changed_ns >= note.written_ns;
    bool may_differ = pages == unknown && !reader->has_wal() && touched;
    if (may_differ && note.durable != Lsn(0))
        may_differ = TANIST_TRY(read_durable_mark(database.path())) != note.durable;
    if (may_differ && note.is_in_range)
        may_differ = !TANIST_TRY(note.is_in_range(reader->page_bytes()));
    return std::string(pages == differs || may_differ ? kNotOurs : "");
}

}  // namespace tanist
