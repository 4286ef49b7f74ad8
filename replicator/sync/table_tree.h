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

    // A page, and the rowids that the tree looks for in it.
    struct Span {
        uint32_t pgno = 0;
        int64_t first = INT64_MIN;
        int64_t last = INT64_MAX;
    };
    using Overflows = std::multimap<int64_t, uint32_t>;  // the pages of each rowid
    struct Leaf {
        SqlRows rows;
        std::set<int64_t> unreadable;  // too large, or the overflow pages do not fit
        Overflows overflows;
    };
    // In the order of their rowids. Reads all pages above them.
    std::vector<Span> leaves() const;
    // Nothing: the page is no leaf, or it has rowids outside of `span`.
    std::optional<Leaf> leaf(const Span& span) const;
    SqlRows rows() const;  // all that can be read

  private:
    struct Page;
    std::optional<Page> page(uint32_t pgno) const;
    std::optional<int> depth() const;
    std::optional<Bytes> payload(ByteView cell, size_t at, uint64_t bytes, int64_t rowid,
                                 Overflows& overflows) const;

    PageImages source_;
    uint32_t usable_bytes_;
    uint32_t root_;
};

struct SchemaEntry {
    std::string name;
    uint32_t root = 0;  // 0: it is no table, or a virtual one
    std::string sql;
};
std::vector<SchemaEntry> read_schema(const PageImages& pages, uint32_t usable_bytes);

// Returns the pages that are needed to read the rows of changed leaves. The schema and the interior
// pages name each leaf's table. Overflow pages are included up to 256 MiB.
std::set<uint32_t> context_pages(const PageImages& pages, uint32_t usable_bytes,
                                 const std::function<bool(uint32_t pgno)>& is_changed);
// Returns the page size without the bytes that the database's header reserves.
uint32_t usable_bytes_of(ByteView first_page);

// Nothing: the record is damaged.
std::optional<SqlRow> decode_sql_record(ByteView record);
// The value as an SQL literal.
std::string sql_literal(const SqlValue& value);

}  // namespace tanist
