// Finds the rows that differ between the discarded history and the present database. It covers
// tables with rowids, and only the rows on leaf pages that the discarded commits changed.
//
// Of the discarded history, only the changed pages and their context are known. Without a context
// the present pages stand in. If those do not fit, pages are left out here. The export still has
// them as pages.
#pragma once

#include "replicator/sync/table_tree.h"

namespace tanist {

struct RowDifference {
    std::string table;
    int64_t rowid = 0;
    std::string column;
    const char* kind = "";  // changed; only here; only now; unreadable
    SqlValue here;
    SqlValue now;
    bool doubted = false;  // a part of the row `here` was read from the present database
};

struct Column {
    std::string name;
    bool is_rowid = false;  // an INTEGER PRIMARY KEY is stored as NULL
    bool is_real = false;   // whole numbers are stored as integers
    SqlValue absent = {};   // in rows from before its ALTER TABLE ADD COLUMN
};

struct TableShape {
    std::string name;
    uint32_t root = 0;
    std::vector<Column> columns;  // the stored ones, in order
};

struct RowSide {
    PageImages pages;
    uint32_t usable_bytes = 0;  // of a page; a VACUUM may have changed it
    std::vector<TableShape> tables;
    std::function<bool(uint32_t pgno)> is_saved = {};  // false: `pages` has the present one
};

using TakeDifference = std::function<void(const RowDifference&)>;
// Returns the pages of `changed` whose rows were all read.
std::set<uint32_t> compare_rows(const RowSide& here, const RowSide& now,
                                const std::set<uint32_t>& changed, const TakeDifference& take);

}  // namespace tanist
