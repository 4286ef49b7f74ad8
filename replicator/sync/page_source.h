// Delta sync, the primary's side: reads pages of the live database without ever blocking writers or
// checkpointers.
//
// The copy is fuzzy. Each page has some committed state between the sync's base LSN and its end; a
// page that is just being written back may even be torn. This is sufficient: every page that
// changed after the base is in the log as a whole image, and the replica replays the log from the
// base over the received pages. So no read transaction is needed, whatever the size of the
// database. While a sync runs, the engine keeps the log from the base on.
//
// One thread. Memory: the pages of one SyncAsk.
#pragma once

#include <functional>
#include <memory>
#include <span>

#include "replicator/sync/page_reader.h"
#include "replicator/wire/message.h"

namespace tanist {

class SyncPageSource {
  public:
    // Only this object uses `handle`.
    static Result<std::unique_ptr<SyncPageSource>> open(std::unique_ptr<SqliteHandle> handle);
    PageReader& pages() { return reader_; }
    uint32_t page_bytes() const { return reader_.page_bytes(); }
    Result<uint32_t> db_pages();
    // See sync/page_hashes.h.
    Result<std::vector<Hash128>> hashes(uint32_t first, uint32_t count);
    // Sends the pages that differ from the hashes in `ask`, in chunks of at most `chunk_bytes`. The
    // last chunk is marked. Pages beyond the end of the database are skipped. If `send` returns
    // false (the link is full or closed), answer() stops.
    using Send = std::function<bool(uint32_t ask, bool last, std::span<const uint32_t> pages,
                                    ByteView images)>;
    Status answer(const SyncAsk& ask, const Send& send, size_t chunk_bytes = limits::kBodyBytesMax);

  private:
    SyncPageSource(std::unique_ptr<SqliteHandle> handle, PageReader reader)
        : handle_(std::move(handle)), reader_(std::move(reader)) {}

    std::unique_ptr<SqliteHandle> handle_;
    PageReader reader_;
    // The chunk being filled. It has room for one more read.
    std::vector<uint32_t> pages_;
    Bytes images_;
};

}  // namespace tanist
