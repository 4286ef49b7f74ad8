// Finds the last record that changed a page. The verifier uses it to tell a page that is being
// changed from one that differs. Memory: 16 bytes for each page that has changed.
#pragma once

#include <unordered_map>

#include "replicator/log/log.h"

namespace tanist {

class PageChanges {
  public:
    // Knows the records after `since`. `db_pages`: the database's size then or later.
    PageChanges(Lsn since, uint32_t db_pages) : through_(since), fewest_pages_(db_pages) {}
    // Takes the records up to `end`. not_found: the log has dropped one of them. refused: a GAP is
    // among them, so the log does not say what has changed.
    Status follow(LogReader& log, Lsn end);
    // Zero: none of these records changed the page.
    Lsn last_change(uint32_t pgno) const;

  private:
    Status take(LogReader& log, const RecordHeader& commit);

    Lsn through_;
    uint32_t db_pages_ = 0;  // not known before the first commit, which may have changed it
    // A page beyond this size may have come or gone without an image of its own.
    uint32_t fewest_pages_;
    Lsn resized_;
    std::unordered_map<uint32_t, Lsn> last_;
};

}  // namespace tanist
