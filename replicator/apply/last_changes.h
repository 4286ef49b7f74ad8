// The hashes of a few pages that have changed last in one database of a group. A checkpoint
// explains a new time of the file, but another program may have overwritten the file, too.
//
// An older copy lacks the last change of some page. If the copy follows the checkpoint, the newest
// pages differ. Otherwise the checkpoint repairs its own pages, and those of the checkpoint before
// differ. A copy that has all these pages is not noticed.
//
// Unlike RecentPages, this is small enough for thousands of files, and is not saved.
#pragma once

#include <functional>
#include <vector>

#include "replicator/apply/recent_pages.h"

namespace tanist {

class LastChanges {
  public:
    // Ignores those bytes of page 1 that a read-only mark changes.
    static PageHash hash_of(uint32_t pgno, ByteView image);

    bool empty() const { return pending_.empty() && stored_.empty(); }
    // A commit has changed these pages, and has left `db_pages` pages. The last one is the newest.
    void record(const std::vector<PageHash>& changed, uint32_t db_pages);
    // Drops the pages that have changed again, and those beyond the end. `changed` is ascending.
    void forget(const std::vector<uint32_t>& changed, uint32_t db_pages);

    // Reads the file without its WAL. Returns the number of bytes that the file has there.
    using Read = std::function<Result<size_t>(uint64_t offset, MutableBytes image)>;
    // The pages that the file must have and lacks, ascending. An unreadable page is among them.
    // `is_written_back`: a checkpoint has covered every recorded commit.
    std::vector<uint32_t> find_lacking(bool is_written_back, uint32_t page_bytes,
                                       const Read& read) const;
    void record_write_back();  // of every recorded commit

  private:
    // The newest page is the last. No page is listed twice.
    std::vector<PageHash> pending_;  // perhaps only the WAL has them
    std::vector<PageHash> stored_;
};

}  // namespace tanist
