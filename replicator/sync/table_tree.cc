#include "replicator/sync/table_tree.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdio>
#include <utility>

#include "replicator/sqlite/btree/btree_page.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr int kDepthMax = 20;
constexpr size_t kSchemaColumns = 5;  // type, name, tbl_name, rootpage, sql
constexpr uint64_t kPayloadBytesMax = 64u << 20;
constexpr uint64_t kContextOverflowBytesMax = 256u << 20;

// Big-endian; Requires: at + count <= bytes.size().
uint64_t big_endian(ByteView bytes, size_t at, size_t count) {
    uint64_t value = 0;
    for (size_t i = 0; i < count; ++i) value = value << 8 | bytes[at + i];
    return value;
}

size_t bytes_of_type(uint64_t type) {
    constexpr std::array<size_t, 12> kBytes = {0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0};
    return type < kBytes.size() ? kBytes[type] : (type - 12) / 2;
}

SqlValue value_of(uint64_t type, ByteView bytes) {
    if (type == 0) return std::monostate{};
    if (type == 8 || type == 9) return static_cast<int64_t>(type - 8);
    if (type == 7) return std::bit_cast<double>(big_endian(bytes, 0, 8));
    if (type < 7) {
        const size_t bits = bytes.size() * 8;
        const uint64_t raw = big_endian(bytes, 0, bytes.size()) << (64 - bits);
        return static_cast<int64_t>(raw) >> (64 - bits);
    }
    if (type % 2 == 0) return Bytes(bytes.begin(), bytes.end());
    return SqlText{std::string(bytes.begin(), bytes.end())};
}

}  // namespace

struct TableTree::Page {
    Bytes bytes;
    size_t header = 0;  // 100 on page 1
    bool leaf = false;

    size_t cells() const { return big_endian(bytes, header + 3, 2); }
    uint32_t right_child() const { return static_cast<uint32_t>(big_endian(bytes, header + 8, 4)); }
    // Offset of cell `index`; nothing if it is outside of the page.
    std::optional<size_t> cell(size_t index) const {
        const size_t pointer = header + (leaf ? 8 : 12) + index * 2;
        if (pointer + 2 > bytes.size()) return std::nullopt;
        const size_t at = big_endian(bytes, pointer, 2);
        if (at + 4 > bytes.size()) return std::nullopt;
        return at;
    }
    std::optional<uint32_t> child(size_t index) const {
        if (index == cells()) return right_child();
        const auto at = cell(index);
        if (!at) return std::nullopt;
        return static_cast<uint32_t>(big_endian(bytes, *at, 4));
    }
    // The highest rowid below child `index`; nothing for the right child.
    std::optional<int64_t> key(size_t index) const {
        auto at = index < cells() ? cell(index) : std::nullopt;
        const auto found = at ? read_varint(bytes, *at += 4) : std::nullopt;
        return found ? std::optional(static_cast<int64_t>(*found)) : std::nullopt;
    }
};

std::optional<TableTree::Page> TableTree::page(uint32_t pgno) const {
    if (pgno == 0) return std::nullopt;
    std::optional<Bytes> bytes = source_(pgno);
    if (!bytes || bytes->size() < 512 || usable_bytes_ > bytes->size()) return std::nullopt;
    Page page;
    page.bytes = std::move(*bytes);
    page.header = pgno == 1 ? 100 : 0;
    const BtreeKind kind{page.bytes[page.header]};
    page.leaf = kind == BtreeKind::table_leaf;
    if (!page.leaf && kind != BtreeKind::table_interior) return std::nullopt;
    return page;
}

// The number of levels above the leaves. All leaves are on one level.
std::optional<int> TableTree::depth() const {
    uint32_t pgno = root_;
    for (int level = 0; level < kDepthMax; ++level) {
        const auto here = page(pgno);
        if (!here) return std::nullopt;
        if (here->leaf) return level;
        const auto first = here->child(0);
        if (!first) return std::nullopt;
        pgno = *first;
    }
    return std::nullopt;
}

// Goes level by level. The pages of two histories may form no tree at all, so no page is entered
// twice.
std::vector<TableTree::Span> TableTree::leaves() const {
    const auto levels = depth();
    if (!levels) return {};
    std::vector<Span> spans = {{root_}};
    std::set<uint32_t> entered = {root_};
    for (int above = *levels; above > 0; --above) {
        for (const Span& span : std::exchange(spans, {})) {
            const auto here = page(span.pgno);
            if (!here || here->leaf) continue;
            int64_t first = span.first;
            for (size_t i = 0; i <= here->cells(); ++i) {
                const auto child = here->child(i);
                const int64_t last = std::min(here->key(i).value_or(span.last), span.last);
                if (last < first) continue;
                if (child && entered.insert(*child).second) spans.push_back({*child, first, last});
                if (last == span.last) break;
                first = last + 1;
            }
        }
    }
    return spans;
}

std::optional<TableTree::Leaf> TableTree::leaf(const Span& span) const {
    const auto here = page(span.pgno);
    if (!here || !here->leaf) return std::nullopt;
    Leaf found;
    for (size_t i = 0; i < here->cells(); ++i) {
        size_t at = here->cell(i).value_or(here->bytes.size());
        const auto bytes = read_varint(here->bytes, at);
        const auto key = read_varint(here->bytes, at);
        if (!bytes || !key) return std::nullopt;
        const auto rowid = static_cast<int64_t>(*key);
        // The other history may have given this page to another table.
        if (rowid < span.first || rowid > span.last) return std::nullopt;
        const auto record = payload(here->bytes, at, *bytes, rowid, found.overflows);
        if (auto row = record ? decode_sql_record(*record) : std::nullopt) {
            found.rows[rowid] = std::move(*row);
        } else {
            found.unreadable.insert(rowid);
        }
    }
    return found;
}

SqlRows TableTree::rows() const {
    SqlRows rows;
    for (const Span& span : leaves()) rows.merge(leaf(span).value_or(Leaf{}).rows);
    return rows;
}

// The part of a payload that does not fit on the leaf is in a chain of overflow pages.
std::optional<Bytes> TableTree::payload(ByteView leaf, size_t at, uint64_t bytes, int64_t rowid,
                                        Overflows& overflows) const {
    if (bytes > kPayloadBytesMax) return std::nullopt;
    const uint64_t local = local_payload_bytes(BtreeKind::table_leaf, bytes, usable_bytes_);
    const size_t link = local < bytes ? 4 : 0;
    if (at + local + link > leaf.size()) return std::nullopt;
    Bytes whole(leaf.begin() + static_cast<ptrdiff_t>(at),
                leaf.begin() + static_cast<ptrdiff_t>(at + local));
    uint32_t next = link != 0 ? static_cast<uint32_t>(big_endian(leaf, at + local, 4)) : 0;
    while (whole.size() < bytes) {
        const auto more = next != 0 ? source_(next) : std::nullopt;
        if (!more || more->size() < usable_bytes_) return std::nullopt;
        overflows.emplace(rowid, next);
        const uint64_t part = std::min<uint64_t>(bytes - whole.size(), usable_bytes_ - 4);
        whole.insert(whole.end(), more->begin() + 4,
                     more->begin() + static_cast<ptrdiff_t>(4 + part));
        next = static_cast<uint32_t>(big_endian(*more, 0, 4));
    }
    return whole;
}

std::vector<SchemaEntry> read_schema(const PageImages& pages, uint32_t usable_bytes) {
    std::vector<SchemaEntry> entries;
    for (const auto& [rowid, row] : TableTree(pages, usable_bytes, 1).rows()) {
        if (row.size() < kSchemaColumns) continue;
        const auto* name = std::get_if<SqlText>(&row[1]);
        const auto* root = std::get_if<int64_t>(&row[3]);
        const auto* sql = std::get_if<SqlText>(&row[4]);
        if (name == nullptr || root == nullptr || sql == nullptr) continue;
        const bool is_table =
            row[0] == SqlValue(SqlText{"table"}) && *root >= 2 && *root <= UINT32_MAX;
        entries.push_back({name->bytes, is_table ? static_cast<uint32_t>(*root) : 0, sql->bytes});
    }
    return entries;
}

std::set<uint32_t> context_pages(const PageImages& pages, uint32_t usable_bytes,
                                 const std::function<bool(uint32_t pgno)>& is_changed) {
    std::set<uint32_t> context;
    const PageImages noting = [&](uint32_t pgno) {
        std::optional<Bytes> image = pages(pgno);
        if (image) context.insert(pgno);
        return image;
    };
    uint64_t room = kContextOverflowBytesMax / usable_bytes;
    for (const SchemaEntry& table : read_schema(noting, usable_bytes)) {
        if (table.root == 0 || context.contains(table.root)) continue;
        const TableTree tree(pages, usable_bytes, table.root);
        for (const auto& span : TableTree(noting, usable_bytes, table.root).leaves()) {
            const auto leaf = room > 0 && is_changed(span.pgno) ? tree.leaf(span) : std::nullopt;
            if (!leaf) continue;
            for (const auto& [rowid, pgno] : leaf->overflows) {
                if (room > 0 && !is_changed(pgno)) room -= context.insert(pgno).second;
            }
        }
    }
    return context;
}

uint32_t usable_bytes_of(ByteView first_page) {
    return static_cast<uint32_t>(first_page.size()) - first_page[kReservedBytesAt];
}

std::optional<SqlRow> decode_sql_record(ByteView record) {
    size_t at = 0;
    const auto header_bytes = read_varint(record, at);
    if (!header_bytes || *header_bytes > record.size()) return std::nullopt;
    size_t content = *header_bytes;
    SqlRow row;
    while (at < *header_bytes) {
        const auto type = read_varint(record.first(*header_bytes), at);
        if (!type || *type == 10 || *type == 11) return std::nullopt;
        const size_t bytes = bytes_of_type(*type);
        if (bytes > record.size() - content) return std::nullopt;
        row.push_back(value_of(*type, record.subspan(content, bytes)));
        content += bytes;
    }
    return row;
}

std::string sql_literal(const SqlValue& value) {
    if (const auto* number = std::get_if<int64_t>(&value)) {
        // INT64_MIN has no literal of its own.
        if (*number == INT64_MIN) return "(-9223372036854775807 - 1)";
        return std::to_string(*number);
    }
    if (const auto* real = std::get_if<double>(&value)) {
        if (std::isinf(*real)) return *real > 0 ? "9e999" : "-9e999";
        std::array<char, 32> text;
        std::snprintf(text.data(), text.size(), "%.17e", *real);
        return text.data();
    }
    if (const auto* blob = std::get_if<Bytes>(&value)) {
        return "x'" + hex(blob->data(), blob->size()) + "'";
    }
    if (const auto* text = std::get_if<SqlText>(&value)) {
        const auto* bytes = reinterpret_cast<const uint8_t*>(text->bytes.data());
        return "CAST(x'" + hex(bytes, text->bytes.size()) + "' AS TEXT)";
    }
    return "NULL";
}

}  // namespace tanist
