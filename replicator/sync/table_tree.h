// Reads the rows of a table's b-tree from page images. SQLite cannot open a discarded history,
// because only the pages that it changed were kept. Format: sqlite.org/fileformat2.html, sections
// 1.6 and 2.1. Pure. Everything from a page is checked before use. A page that does not fit is left
// out, never guessed at.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "replicator/base/bytes.h"

namespace tanist {

struct SqlText {
    std::string bytes;
    bool operator==(const SqlText&) const = default;
};
using SqlValue = std::variant<std::monostate, int64_t, double, SqlText, Bytes>;
using SqlRow = std::vector<SqlValue>;
using SqlRows = std::map<int64_t, SqlRow>;  // by rowid

// Returns the image of a page, or nothing if there is no such page.
using PageImages = std::function<std::optional<Bytes>(uint32_t pgno)>;

class TableTree {
  public:
    TableTree(PageImages source, uint32_t usable_bytes, uint32_t root)
        : source_(std::move(source)), usable_bytes_(usable_bytes), root_(root) {}

    // The rows on the leaves that `wanted` names; null: on all leaves. Other leaves are not read,
    // nor is one whose rowids the tree looks for elsewhere. Adds to `seen` the leaves that were
    // read, and to `mixed` the rows that have an overflow page outside of `wanted`.
    SqlRows rows(const std::set<uint32_t>* wanted, std::set<uint32_t>& seen,
                 std::set<int64_t>* mixed = nullptr) const;
    std::optional<SqlRow> find(int64_t rowid) const;
    // The leaf that would have the row. 0: the way to it is broken.
    uint32_t leaf_of(int64_t rowid) const;
    // The pages that are `height` levels above the leaves, or the root. Reads all pages above them.
    std::vector<uint32_t> level(int height) const;

  private:
    struct Page;
    std::optional<Page> page(uint32_t pgno) const;
    std::optional<int> depth() const;
    using Overflows = std::multimap<int64_t, uint32_t>;  // the pages of each rowid
    SqlRows read_leaf(const Page& leaf, Overflows& overflows) const;
    std::optional<Bytes> payload(ByteView cell, size_t at, uint64_t bytes, int64_t rowid,
                                 Overflows& overflows) const;

    PageImages source_;
    uint32_t usable_bytes_;
    uint32_t root_;
};

// Name, root and SQL of the tables in a schema, without virtual tables.
struct SchemaEntry {
    std::string name;
    uint32_t root = 0;
    std::string sql;
};
std::vector<SchemaEntry> tables_in_schema(const PageImages& pages, uint32_t usable_bytes);

// Returns the schema's pages and each table's interior pages. These pages name each leaf's table.
std::set<uint32_t> context_pages(const PageImages& pages, uint32_t usable_bytes);
// Returns the page size without the bytes that the database's header reserves.
uint32_t usable_bytes_of(ByteView first_page);

// Nothing: the record is damaged.
std::optional<SqlRow> decode_sql_record(ByteView record);
// The value as an SQL literal.
std::string sql_literal(const SqlValue& value);

}  // namespace tanist
