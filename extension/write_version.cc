#include "extension/write_version.h"

#include <cstring>

#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr int kAt = static_cast<int>(kWriteVersionAt);
constexpr uint8_t kWal = 2;
constexpr uint8_t kReadOnly = 3;
// Only page 1 begins with these bytes. On any other page they would be an invalid type of b-tree
// page, or the number of a page beyond any database.

bool is_page_1(const void* bytes, int count) {
    return count > kAt && std::memcmp(bytes, kDatabaseMagic.data(), kDatabaseMagic.size()) == 0;
}

}  // namespace

void WriteVersion::show_from_wal(void* out, int count) {
    if (!is_page_1(out, count)) return;
    auto* page = static_cast<uint8_t*>(out);
    hidden_ = page[kAt] == kReadOnly;
    if (hidden_) page[kAt] = kWal;
}

void WriteVersion::show_from_database(void* out, int count, int64_t offset) {
    if (offset != 0 || !is_page_1(out, count)) return;
    auto* page = static_cast<uint8_t*>(out);
    if (page[kAt] == kReadOnly) page[kAt] = kWal;
}

const void* WriteVersion::restore(const void* in, int count, int64_t offset) {
    if (!hidden_ || offset != 0 || !is_page_1(in, count)) return in;
    const auto* page = static_cast<const uint8_t*>(in);
    copy_.assign(page, page + count);
    copy_[kAt] = kReadOnly;
    return copy_.data();
}

bool has_read_only_mark(sqlite3_file* file) {
    uint8_t header[kAt + 2];
    return file->pMethods->xRead(file, header, sizeof header, 0) == SQLITE_OK &&
           is_page_1(header, sizeof header) && header[kAt] == kReadOnly &&
           header[kAt + 1] != kReadOnly;  // SQLite's branch wal2 has 3 in both bytes
}

void mend_copy_of_replica(sqlite3_file* file) {
    const sqlite3_io_methods& io = *file->pMethods;
    bool alone = true;
    for (const int level : {SQLITE_LOCK_SHARED, SQLITE_LOCK_RESERVED, SQLITE_LOCK_EXCLUSIVE}) {
        alone = alone && io.xLock(file, level) == SQLITE_OK;
    }
    if (alone) io.xWrite(file, &kWal, sizeof kWal, kAt);
    io.xUnlock(file, SQLITE_LOCK_NONE);
}

}  // namespace tanist
