// Tells whether a database file was truncated to nothing, as `cp` does before it writes. Size,
// times and inotify do not show that: they report the same for `touch -m`.
//
// The watch writes a mark into a private mapping of the file's first page. Linux keeps such a page
// through every write to the file, and discards it at a truncation (truncate_pagecache in
// mm/truncate.c). Thread rule: one thread at a time.
#pragma once

#include <memory>

#include "replicator/sqlite/shared_lock.h"

namespace tanist {

class TruncationWatch {
  public:
    TruncationWatch() = default;
    // The watch may outlive `file`.
    explicit TruncationWatch(const SharedLock& file);
    // True if the file was truncated since the last call. False also if the file system cannot
    // tell.
    bool take();

  private:
    std::shared_ptr<void> page_;
    bool is_marked_ = false;
};

}  // namespace tanist
