// The cells of one b-tree page. Source: sqlite.org/fileformat2.html, section 1.6. Pure.
// Any bytes are accepted, and nothing outside the image is read.
#pragma once

#include <optional>

#include "replicator/base/bytes.h"

namespace tanist {

// Advances `at`. Nothing: the bytes end before the number does.
inline std::optional<uint64_t> read_varint(ByteView bytes, size_t& at) {
    uint64_t value = 0;
    for (int i = 0; at < bytes.size(); ++i) {
        const uint8_t byte = bytes[at++];
        if (i == 8) return value << 8 | byte;
        value = value << 7 | (byte & 0x7f);
        if (byte < 0x80) return value;
    }
    return std::nullopt;
}

enum class BtreeKind : uint8_t {
    none = 0,
    index_interior = 2,
    table_interior = 5,
    index_leaf = 10,
    table_leaf = 13
};

// The part of a payload that its cell holds. Overflow pages have the rest.
inline uint64_t local_payload_bytes(BtreeKind kind, uint64_t payload, uint64_t usable_bytes) {
    const uint64_t most =
        kind == BtreeKind::table_leaf ? usable_bytes - 35 : (usable_bytes - 12) * 64 / 255 - 23;
    if (payload <= most) return payload;
    const uint64_t least = (usable_bytes - 12) * 32 / 255 - 23;
    const uint64_t fitting = least + (payload - least) % (usable_bytes - 4);
    return fitting <= most ? fitting : least;
}

// A view of an image. Page 1 has no cells here, because its header comes later. If the database
// reserves bytes in each page, a cell that overflows may get a wrong length.
class BtreePage {
  public:
    static constexpr size_t kPointerBytes = 2;

    // Requires: `image` has one of SQLite's page sizes.
    explicit BtreePage(ByteView image) : image_(image), kind_(BtreeKind{image[0]}) {
        const size_t count = image[3] << 8 | image[4];
        if ((is_leaf() || is_interior()) && pointer_at(count) <= image.size()) cells_ = count;
    }
    ByteView image() const { return image_; }
    size_t cells() const { return cells_; }
    // The offset of a cell's pointer. The pointers are adjacent, in the order of the keys.
    size_t pointer_at(size_t index) const { return (is_leaf() ? 8 : 12) + index * kPointerBytes; }
    // The offset of a cell. Requires: index < cells().
    size_t cell_at(size_t index) const {
        return image_[pointer_at(index)] << 8 | image_[pointer_at(index) + 1];
    }
    // Empty: the cell does not fit into the page. Requires: index < cells().
    ByteView cell(size_t index) const {
        const size_t begin = cell_at(index);
        size_t end = begin + (is_leaf() ? 0 : 4);
        const std::optional<uint64_t> payload = read_varint(image_, end);  // or an interior rowid
        if (!payload || (kind_ == BtreeKind::table_leaf && !read_varint(image_, end))) return {};
        if (kind_ != BtreeKind::table_interior) {
            const uint64_t local = local_payload_bytes(kind_, *payload, image_.size());
            end += local + (local < *payload ? 4 : 0);
        }
        return end <= image_.size() ? image_.subspan(begin, end - begin) : ByteView();
    }

  private:
    bool is_leaf() const {
        return kind_ == BtreeKind::index_leaf || kind_ == BtreeKind::table_leaf;
    }
    bool is_interior() const {
        return kind_ == BtreeKind::index_interior || kind_ == BtreeKind::table_interior;
    }

    ByteView image_;
    BtreeKind kind_;
    size_t cells_ = 0;
};

}  // namespace tanist
