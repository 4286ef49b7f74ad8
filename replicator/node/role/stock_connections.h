// Names the processes without the extension that may stay read-only when this node takes writes.
//
// If SQLite has seen the read-only mark, the connection keeps BTS_READ_ONLY (lockBtree() in
// btree.c). No other process can clear that flag, or see it. So a process counts if it has read a
// database through a writable connection, and is older than the end of the mark. It counts until a
// search finds it without such a connection.
#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <vector>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {

class StockConnections {
  public:
    // Searches /proc if that is due, and updates the notice. Only one thread calls this. Neither a
    // commit nor a change of role may wait for that thread.
    void maintain(const Layout& layout, Control& control, Role role);

    // -- any thread
    void mark_has_ended() { mark_ended_ns_.store(boot_now().ns); }
    // As of the last search; "": it found no process. A replica searches sooner after a call.
    std::string warning();

  private:
    void search(const Layout& layout, Role role);

    std::atomic<int64_t> mark_ended_ns_{0};  // 0: a search has followed
    std::atomic<bool> is_asked_{false};      // since the last search
    Instant searched_;
    Instant urgent_until_;  // a process that has reconnected may stay named for months
    Nanos search_took_{0};
    std::mutex mutex_;  // guards found_; only maintain() changes it
    std::vector<WalUser> found_;
};

}  // namespace tanist
