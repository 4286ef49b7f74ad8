// The hashes of the pages that a replica has written last. They show whether another program has
// put an older state into the database file, whatever the file's times say.
//
// An older state lacks the last write to some page. That harms only if the WAL does not hide the
// page. The newest page outside the WAL then differs too, so a few pages give the proof. But if
// another program has written a WAL back since, any of the pages may be the newest that differs.
//
// Format of the file: docs/log-format.md, section "Recent pages". One thread at a time.
#pragma once

#include <list>
#include <optional>
#include <string>
#include <unordered_map>

#include "replicator/log/log.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

struct PageHash {
    uint32_t pgno = 0;
    uint64_t hash = 0;  // hash64 of the primary's image
};

class RecentPages {
  public:
    // More than a WAL holds, unless a reader or one large commit keeps it long.
    static constexpr size_t kPagesMax = 8192;
    enum class Verdict { equal, differs, unknown };
    // `sample`: about 20 pages outside the WAL, and as many inside.
    enum class Extent { sample, all };

    RecentPages() = default;  // empty, and never saved
    // Empty; save() writes to `path`.
    explicit RecentPages(std::string path) : path_(std::move(path)) {}
    RecentPages(RecentPages&&) = default;
    RecentPages& operator=(RecentPages&&) = default;
    // The pages of a database that has everything up to `at`, and perhaps up to `through`. They
    // come from the file at `path`, and from the log after that file's point. A file that is
    // missing, torn or of another history is left out.
    static Result<RecentPages> load(const std::string& path, LogReader& log, const LogPoint& at,
                                    Lsn through);
    // Whether the file has each recent page as of `at`, or as a record up to `through` has left it.
    // It also compares the pages that load() leaves out. False without any page. Requires: no WAL.
    static Result<bool> is_between(const std::string& path, LogReader& log, const LogPoint& at,
                                   Lsn through, SqliteHandle& database, uint32_t page_bytes);
    // Not durable. A failure is ignored: load() can go on from an older file, or without one.
    void save(const LogPoint& at) const;
    // For the pages of a sync, which no log has.
    void save_durably(const LogPoint& at) const;

    // A commit has become visible. It has left `db_pages` pages.
    void record(const std::vector<PageHash>& written, uint32_t db_pages);
    // Call it before a sync's pages are recorded. The file may have been another one, so the
    // hashes are taken from it anew. Without entries, the pages of the saved file are taken. Pages
    // in the WAL are left out.
    Status hash_anew(SqliteHandle& database, uint32_t page_bytes);
    // Compares pages with the file: those outside the WAL, and the others if the whole WAL is
    // written back. unknown: there was no such page. Requires: nobody commits meanwhile.
    Result<Verdict> compare(SqliteHandle& database, uint32_t page_bytes, Extent extent);

  private:
    struct Entry {
        PageHash page;
        bool is_in_wal = false;  // as of the last mark_wal_pages()
    };
    class Loader;
    void add_oldest(const PageHash& page);
    Result<bool> mark_wal_pages(SqliteHandle& database);

    std::string path_;
    std::list<Entry> entries_;  // newest first
    std::unordered_map<uint32_t, std::list<Entry>::iterator> by_pgno_;
    uint32_t highest_ = 0;  // no entry has a higher page number
};

}  // namespace tanist
