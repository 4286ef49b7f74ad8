// Reads committed pages of a live WAL-mode database in large pieces, without locks, beside writers
// and checkpointers. Both sides of a delta sync use it.
//
// A page comes from its newest frame that was visible at refresh(), or else from the database file.
// - A frame neither changes nor moves until the WAL restarts or is recovered. Both change the
//   wal-index header before any frame is overwritten. The header is therefore read again after the
//   frames: if it has only advanced, the frames are valid.
// - A page without such a frame is complete in the file, with one exception: if a commit after
//   refresh() is just being written back, the page may be torn. A sync tolerates this, because such
//   a commit is in the log after the sync's base.
// Page 1 is returned as on the primary (write version 2), so that both sides compare equal.
//
// Memory: 8 bytes per page that has a frame in the WAL, and the caller's buffer.
#pragma once

#include <functional>
#include <unordered_map>

#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

// Whether a database stores a page as `image`, which was read with its stored write version. An
// overwritten file may end before that page, or lack a frame that SQLite counts as written back.
// `read_in_file` reads the page without the WAL, and returns the number of bytes that the file has.
struct PageOrigin {
    uint32_t pgno = 0;
    uint32_t frame = 0;  // 0: the image is from the file
    uint32_t backfilled = 0;
    uint64_t file_bytes = 0;  // the file may have grown since
};
Result<bool> is_page_stored(const PageOrigin& origin, ByteView image,
                            const std::function<Result<size_t>(MutableBytes)>& read_in_file);

// SQLite's lock-byte page, which never holds data.
constexpr uint32_t lock_page_of(size_t page_bytes) {
    return static_cast<uint32_t>(0x40000000u / page_bytes + 1);
}

class PageReader {
  public:
    // `handle` must outlive this object.
    static Result<PageReader> open(SqliteHandle& handle);
    uint32_t page_bytes() const { return page_bytes_; }
    // As of the last refresh() or read().
    uint32_t db_pages() const { return db_pages_; }
    // Adds the frames that became visible since the last call.
    Status refresh();
    // Reads pages first, first + 1, ... into `images` (whole pages). Pages beyond the end of the
    // database are zeros. Refreshes first.
    Status read(uint32_t first, MutableBytes images);
    // The same, but page 1 keeps its stored write version.
    Status read_as_stored(uint32_t first, MutableBytes images);
    // is_page_stored() for a page of the last read_as_stored().
    Result<bool> is_stored(uint32_t pgno, ByteView image);
    // From now on read() shows the database as it is at this moment, whatever is committed later.
    // Requires: a read transaction is open on the handle's connection, until the last read().
    Status freeze();
    // The newest commit that read() shows, as of the last refresh(), read() or freeze().
    const WalIndexHeader& shows() const { return seen_; }
    // As of the last refresh() or read().
    bool has_wal() const { return !newest_frame_.empty(); }
    uint32_t lock_page() const { return lock_page_of(page_bytes_); }

  private:
    explicit PageReader(SqliteHandle& handle) : handle_(&handle) {}
    Result<WalIndexHeader> stable_header();
    Result<bool> read_frames(uint32_t first, MutableBytes images);

    SqliteHandle* handle_;
    uint32_t page_bytes_ = 0;
    uint32_t db_pages_ = 0;
    WalIndexHeader seen_;
    uint32_t backfilled_ = 0;  // read before `seen_`, because a restart of the WAL clears it
    uint64_t file_bytes_ = 0;  // as is_stored() has last seen them
    bool frozen_ = false;
    std::unordered_map<uint32_t, uint32_t> newest_frame_;
};

}  // namespace tanist
