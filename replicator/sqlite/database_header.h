// The fields of page 1 of a database that Tanist uses. Source:
// https://www.sqlite.org/fileformat2.html#storage
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "replicator/base/bytes.h"

namespace tanist {

// The first bytes of every unencrypted SQLite database.
inline constexpr std::string_view kDatabaseMagic{"SQLite format 3\0", 16};
inline constexpr size_t kWriteVersionAt = 18;  // 1 rollback journal, 2 WAL, 3 read-only for SQLite
inline constexpr size_t kReadVersionAt = 19;   // 1 rollback journal, 2 WAL
inline constexpr size_t kReservedBytesAt = 20;
inline constexpr size_t kSchemaCookieAt = 40;
inline constexpr unsigned char kWalModeVersion = 2;
// The write version of what `tanist move` leaves behind. It is read-only in every role.
inline constexpr unsigned char kWriteVersionMoved = 4;
// The read version of a deleted file that a connection may still have open. SQLite then refuses
// every statement. A write version stops no checkpoint, which would empty the next file's WAL.
inline constexpr unsigned char kReadVersionDeleted = 3;
inline constexpr size_t kSuccessorAt = 128;  // 8 bytes in the unused space of that page 1

using DatabaseHeader = std::array<uint8_t, 100>;

// The result is not checked.
inline uint32_t page_bytes_in(const DatabaseHeader& header) {
    const uint32_t stored = load_be16(&header[16]);
    return stored == 1 ? 65536 : stored;
}

// False for an encrypted page, also if its first 32 bytes are left in plain text.
inline bool is_unencrypted(ByteView page) {
    constexpr size_t kSchemaFormatAt = 44;
    return as_text(page.first(kDatabaseMagic.size())) == kDatabaseMagic &&
           load_be32(&page[kSchemaFormatAt]) <= UINT8_MAX;
}

// SQLite uses no page beyond this count. With SQLITE_FCNTL_CHUNK_SIZE the file is longer, and a
// commit may state that length as the database's size. Nothing: the header has no valid count.
inline std::optional<uint32_t> used_pages_in(ByteView header) {
    const uint32_t count = load_be32(&header[28]);
    if (count == 0 || load_be32(&header[24]) != load_be32(&header[92])) return std::nullopt;
    return count;
}

// Returns the pages of the database without rows which `tanist move` leaves behind. `image` is its
// page 1. `successor` is the identity of the file that has its data. `views` is empty, or a
// database of the same page size and encoding that has views and nothing else. Source:
// https://www.sqlite.org/fileformat2.html#b_tree_pages
inline Bytes moved_database(Bytes image, int64_t successor, ByteView views) {
    constexpr size_t kTreeAt = sizeof(DatabaseHeader);
    constexpr uint8_t kInterior = 0x05, kLeaf = 0x0D;
    const size_t page_bytes = image.size();
    // Only page 1 may be an interior page without cells. If the views have such a root, it goes.
    const bool keeps_root = !views.empty() && load_be16(&views[kTreeAt + 3]) != 0;
    const auto pages =
        static_cast<uint32_t>(std::max<size_t>(views.size() / page_bytes, 1) + keeps_root);
    image.resize(kTreeAt);
    image.resize(kSuccessorAt);
    ByteWriter(image).u64(successor);
    image.resize(page_bytes);
    image[kWriteVersionAt] = kWriteVersionMoved;
    store_be32(&image[28], pages);
    for (const size_t at : {32, 36, 52, 64}) store_be32(&image[at], 0);  // free list, auto_vacuum
    store_be32(&image[kSchemaCookieAt], load_be32(&image[kSchemaCookieAt]) + 1);
    if (!views.empty()) image[kReservedBytesAt] = views[kReservedBytesAt];
    image[kTreeAt] = views.empty() ? kLeaf : kInterior;
    store_be32(&image[kTreeAt + 3], (page_bytes - image[kReservedBytesAt]) & 0xFFFF);  // no cells
    if (views.empty()) return image;
    store_be32(&image[kTreeAt + 8], keeps_root ? pages : load_be32(&views[kTreeAt + 8]));
    image.insert(image.end(), views.begin() + page_bytes, views.end());
    if (!keeps_root) return image;
    // Cell pointers would cover the successor, so the root of the views becomes the last page.
    const auto root = image.insert(image.end(), views.begin(), views.begin() + page_bytes);
    const size_t header_bytes = views[kTreeAt] == kLeaf ? 8 : 12;
    std::copy_n(&views[kTreeAt], header_bytes + 2 * load_be16(&views[kTreeAt + 3]), root);
    return image;
}

// SQLite's cksumvfs reserves 8 bytes of each page. A write without that VFS spoils the checksum.
inline bool may_have_checksums(const DatabaseHeader& header) {
    return header[kReservedBytesAt] == 8;
}
inline constexpr const char* kSwitchWithChecksums =
    "its pages may have the checksums of cksumvfs; read docs/hosts.md, and set PRAGMA "
    "journal_mode=WAL without Tanist";

inline std::string checksums_at_risk(const std::string& name) {
    return name +
           " may have the checksums of cksumvfs, which replication can spoil on every node; read "
           "docs/hosts.md";
}

inline std::string not_a_database(const std::string& path) {
    return path +
           " is not a SQLite database, or it is encrypted; an encrypted database cannot be "
           "replicated";
}

}  // namespace tanist
