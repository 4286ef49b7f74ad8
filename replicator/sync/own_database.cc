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
    if (may_differ) may_differ = !TANIST_TRY(has_durable_mark(database.path(), note.durable));
    if (may_differ && note.is_in_range)
        may_differ = !TANIST_TRY(note.is_in_range(reader->page_bytes()));
    return std::string(pages == differs || may_differ ? kNotOurs : "");
}

Result<bool> accept_moved_database(const Layout& layout) {
    const std::optional<Intent> last = peek_intent(layout.intent());
    const FileStat file = TANIST_TRY(stat_if_there(layout.db));
    if (!last || last->syncing || last->inode == 0 || last->inode == file.inode) return true;
    IntentFile intent = TANIST_TRY(IntentFile::open(layout.intent()));
    // The new intent has the id of this boot, so a power cut must have left no doubt.
    const bool is_at_rest = last->target == last->durable && !last->fsync_failed &&
                            TANIST_TRY(stat_if_there(layout.db + "-wal")).bytes == 0;
    if (!is_at_rest || !TANIST_TRY(has_durable_mark(layout.db, last->durable))) return false;
    intent.set_database(layout.db);
    TANIST_TRY(sync_file_and_name(layout.db));
    TANIST_TRY(intent.write_at_rest(*last, true));
    return true;
}

}  // namespace tanist
