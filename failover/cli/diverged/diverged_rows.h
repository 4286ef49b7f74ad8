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
    const char* kind = "";  // changed; only here; only now
    SqlValue here;
    SqlValue now;
    bool doubted = false;  // a part of the row `here` was read from the present database
};

struct TableShape {
    std::string name;
    uint32_t root = 0;
    std::vector<std::string> columns;  // the stored ones, in order
    int rowid_column = -1;             // INTEGER PRIMARY KEY, which is stored as NULL; -1: none
};

struct RowSide {
    PageImages pages;
    std::vector<TableShape> tables;
};

struct RowComparison {
    std::vector<RowDifference> differences;
    std::set<uint32_t> understood;  // pages of `changed` whose rows were read
};

RowComparison compare_rows(const RowSide& here, const RowSide& now, uint32_t usable_bytes,
                           const std::set<uint32_t>& changed);

}  // namespace tanist
