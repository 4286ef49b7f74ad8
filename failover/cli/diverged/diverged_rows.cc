#include "failover/cli/diverged/diverged_rows.h"

#include <algorithm>

namespace tanist {
namespace {

SqlValue value_in(const TableShape& shape, const SqlRow* row, int64_t rowid,
                  const std::string& name) {
    const auto column = std::ranges::find(shape.columns, name, &Column::name);
    if (row == nullptr || column == shape.columns.end()) return {};
    const auto index = static_cast<size_t>(column - shape.columns.begin());
    const SqlValue& value = index < row->size() ? (*row)[index] : column->absent;
    if (column->is_rowid && value == SqlValue()) return rowid;
    const auto* number = std::get_if<int64_t>(&value);
    return column->is_real && number != nullptr ? SqlValue(static_cast<double>(*number)) : value;
}

// One table in both histories. Page numbers mean nothing across them, so rows meet by their rowids.
class TableComparison {
  public:
    TableComparison(const TableShape& here, const TableShape& now, TableTree present,
                    const TakeDifference& take)
        : here_(here), now_(now), present_(std::move(present)), take_(take) {}

    // False: a row of either history could not be read.
    bool compare(const TableTree::Span& span, TableTree::Leaf old, std::set<int64_t> mixed) {
        mixed_ = std::move(mixed);
        bool is_whole = old.unreadable.empty();
        for (const int64_t rowid : old.unreadable) report_unreadable(rowid);
        const auto counts = [&](int64_t rowid) {
            return span.first <= rowid && rowid <= span.last && !old.unreadable.contains(rowid);
        };
        auto at = std::ranges::lower_bound(spans_, span.first, {}, &TableTree::Span::last);
        for (; at != spans_.end() && at->first <= span.last; ++at) {
            const std::optional<TableTree::Leaf> leaf = present_.leaf(*at);
            is_whole = is_whole && leaf && std::ranges::none_of(leaf->unreadable, counts);
            if (!leaf) continue;
            for (const int64_t rowid : leaf->unreadable) {
                if (counts(rowid)) report_unreadable(rowid);
            }
            for (const auto& [rowid, row] : leaf->rows) {
                const auto other = old.rows.extract(rowid);
                if (counts(rowid)) report(rowid, other ? &other.mapped() : nullptr, &row);
            }
        }
        for (const auto& [rowid, row] : old.rows) report(rowid, &row, nullptr);
        return is_whole;
    }

  private:
    void report(int64_t rowid, const SqlRow* old_row, const SqlRow* new_row) const {
        const char* kind = !old_row ? "only now" : !new_row ? "only here" : "changed";
        for (const Column& column : (old_row != nullptr ? here_ : now_).columns) {
            SqlValue old_value = value_in(here_, old_row, rowid, column.name);
            SqlValue new_value = value_in(now_, new_row, rowid, column.name);
            if (old_row != nullptr && new_row != nullptr && old_value == new_value) continue;
            take_({here_.name, rowid, column.name, kind, std::move(old_value), std::move(new_value),
                   mixed_.contains(rowid)});
        }
    }
    void report_unreadable(int64_t rowid) const {
        take_({here_.name, rowid, "", "unreadable", {}, {}, true});
    }

    const TableShape& here_;
    const TableShape& now_;
    const TableTree present_;
    const std::vector<TableTree::Span> spans_ = present_.leaves();
    const TakeDifference& take_;
    std::set<int64_t> mixed_;  // rows with an overflow page from the present database
};

}  // namespace

std::set<uint32_t> compare_rows(const RowSide& here, const RowSide& now,
                                const std::set<uint32_t>& changed, const TakeDifference& take) {
    std::set<uint32_t> understood;
    for (const TableShape& shape : here.tables) {
        const auto found = std::ranges::find(now.tables, shape.name, &TableShape::name);
        const TableShape other = found == now.tables.end() ? TableShape{} : *found;
        TableComparison table(shape, other, {now.pages, now.usable_bytes, other.root}, take);
        const TableTree tree(here.pages, here.usable_bytes, shape.root);
        for (const TableTree::Span& span : tree.leaves()) {
            auto leaf = changed.contains(span.pgno) ? tree.leaf(span) : std::nullopt;
            if (!leaf) continue;
            std::set<int64_t> mixed;
            std::set<uint32_t> pages = {span.pgno};
            for (const auto& [rowid, pgno] : leaf->overflows) {
                if (!here.is_saved(pgno)) mixed.insert(rowid);
                if (changed.contains(pgno)) pages.insert(pgno);
            }
            if (table.compare(span, std::move(*leaf), std::move(mixed))) understood.merge(pages);
        }
    }
    return understood;
}

}  // namespace tanist
