#include "failover/cli/diverged/diverged_rows.h"

#include <algorithm>

namespace tanist {
namespace {

const TableShape* shape_of(const RowSide& side, const std::string& name) {
    const auto found = std::ranges::find(side.tables, name, &TableShape::name);
    return found == side.tables.end() ? nullptr : &*found;
}

// Rows from before an ALTER TABLE ADD COLUMN lack the new column.
SqlValue column_of(const SqlRow* row, const TableShape& shape, size_t column, int64_t rowid) {
    if (row == nullptr) return std::monostate{};
    const SqlValue value = column < row->size() ? (*row)[column] : SqlValue();
    const bool is_rowid = static_cast<int>(column) == shape.rowid_column;
    if (is_rowid && std::holds_alternative<std::monostate>(value)) return rowid;
    return value;
}

void compare_table(const TableShape& shape, const TableTree* here, const TableTree* now,
                   const std::set<uint32_t>& changed, RowComparison& out) {
    std::set<int64_t> mixed;
    const auto differ = [&](int64_t rowid, const SqlRow* old_row, const SqlRow* new_row) {
        const char* kind = !old_row ? "only now" : !new_row ? "only here" : "changed";
        for (size_t i = 0; i < shape.columns.size(); ++i) {
            SqlValue old_value = column_of(old_row, shape, i, rowid);
            SqlValue new_value = column_of(new_row, shape, i, rowid);
            if (old_row != nullptr && new_row != nullptr && old_value == new_value) continue;
            out.differences.push_back({shape.name, rowid, shape.columns[i], kind,
                                       std::move(old_value), std::move(new_value),
                                       mixed.contains(rowid)});
        }
    };
    SqlRows old_rows;
    SqlRows new_rows;
    std::set<uint32_t> present;
    if (here != nullptr) old_rows = here->rows(&changed, out.understood, &mixed);
    if (now != nullptr) new_rows = now->rows(&changed, present);
    for (const auto& [rowid, row] : old_rows) {
        const auto other = now != nullptr ? now->find(rowid) : std::nullopt;
        if (!other || *other != row) differ(rowid, &row, other ? &*other : nullptr);
    }
    for (const auto& [rowid, row] : new_rows) {
        if (old_rows.count(rowid) != 0) continue;
        // The tail did not delete a row whose leaf it did not change.
        if (here == nullptr || out.understood.contains(here->leaf_of(rowid)))
            differ(rowid, nullptr, &row);
    }
}

}  // namespace

RowComparison compare_rows(const RowSide& here, const RowSide& now, uint32_t usable_bytes,
                           const std::set<uint32_t>& changed) {
    RowComparison out;
    std::set<std::string> names;
    for (const RowSide* side : {&here, &now}) {
        for (const TableShape& shape : side->tables) names.insert(shape.name);
    }
    for (const std::string& name : names) {
        const TableShape* old_shape = shape_of(here, name);
        const TableShape* new_shape = shape_of(now, name);
        std::optional<TableTree> old_tree;
        std::optional<TableTree> new_tree;
        if (old_shape != nullptr) old_tree.emplace(here.pages, usable_bytes, old_shape->root);
        if (new_shape != nullptr) new_tree.emplace(now.pages, usable_bytes, new_shape->root);
        compare_table(old_shape != nullptr ? *old_shape : *new_shape,
                      old_tree ? &*old_tree : nullptr, new_tree ? &*new_tree : nullptr, changed,
                      out);
    }
    return out;
}

}  // namespace tanist
