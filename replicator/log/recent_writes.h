// Keeps the buffers that a log has written last, so that its readers need not read them back from
// the file. Each buffer holds whole records. Any thread may call.
#pragma once

#include <deque>
#include <mutex>

#include "replicator/base/bytes.h"
#include "replicator/base/ids.h"

namespace tanist {

class RecentWrites {
  public:
    struct Place {
        uint64_t generation;  // of the log
        Lsn segment;          // its first LSN
        uint64_t offset;
        auto operator<=>(const Place&) const = default;
    };
    // Takes `written`, and leaves an empty buffer there. Requires: places ascend.
    void keep(const Place& at, Bytes& written, size_t bytes_max);
    // Copies the contiguous kept bytes from `at` on, and returns their number.
    size_t read(Place at, MutableBytes out) const;
    // Frees the memory if nothing was written since the last call.
    void release_if_idle();

  private:
    struct Write {
        Place at;
        Bytes bytes;
    };
    mutable std::mutex mutex_;
    std::deque<Write> writes_;
    size_t capacity_ = 0;
    bool is_idle_ = true;
};

}  // namespace tanist
