#include "replicator/log/recent_writes.h"

#include <algorithm>
#include <utility>

namespace tanist {

// The oldest buffer becomes the next one, so a steady load allocates nothing.
void RecentWrites::keep(const Place& at, Bytes& written, size_t bytes_max) {
    // Readers are only a few writes behind. More buffers would only cause CPU cache misses.
    constexpr size_t kWritesMax = 32;
    const std::lock_guard lock(mutex_);
    is_idle_ = false;
    capacity_ += written.capacity();
    writes_.push_back({at, std::exchange(written, {})});
    while (capacity_ > bytes_max || writes_.size() > kWritesMax) {
        written = std::move(writes_.front().bytes);
        capacity_ -= written.capacity();
        writes_.pop_front();
    }
    written.clear();
}

size_t RecentWrites::read(Place at, MutableBytes out) const {
    const std::lock_guard lock(mutex_);
    auto write = std::ranges::upper_bound(writes_, at, {}, &Write::at);
    if (write == writes_.begin()) return 0;
    size_t done = 0;
    for (--write; write != writes_.end() && done < out.size(); ++write) {
        const uint64_t skip = at.offset + done - write->at.offset;  // wraps at a hole
        if (write->at.generation != at.generation || write->at.segment != at.segment ||
            skip >= write->bytes.size())
            break;
        const size_t count = std::min<size_t>(out.size() - done, write->bytes.size() - skip);
        std::copy_n(&write->bytes[skip], count, &out[done]);
        done += count;
    }
    return done;
}

void RecentWrites::release_if_idle() {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(is_idle_, true)) return;
    writes_.clear();
    capacity_ = 0;
}

}  // namespace tanist
