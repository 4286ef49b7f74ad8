// Finds proof that another file was copied over a database file. Size, times and inotify are no
// proof: they report the same for `touch -m`.
//
// `cp` truncates first. The watch writes a mark into a private mapping of the file's first page.
// Linux keeps such a page through every write, and discards it at a truncation (truncate_pagecache
// in mm/truncate.c).
//
// `rsync --inplace` and `dd conv=notrunc` only write. The watch samples the file for them. An older
// backup lacks the pages that were written last, and another database has other first pages.
// Thread rule: one thread at a time.
#pragma once

#include <array>
#include <memory>
#include <vector>

#include "replicator/sqlite/shared_lock.h"

namespace tanist {

struct FileSample {
    std::array<uint8_t, 20> counters{};  // of the header: changes, pages, free pages, schema
    uint32_t page_bytes = 0;
    std::vector<std::pair<uint32_t, uint64_t>> pages;  // number and hash
};

class TruncationWatch {
  public:
    TruncationWatch() = default;
    explicit TruncationWatch(int fd);  // `fd` may be closed afterwards
    // True if the file was truncated since the last call. False also if the file system cannot
    // tell.
    bool take();

  private:
    std::shared_ptr<void> first_page_;
    bool is_marked_ = false;
};

class OverwriteWatch {
  public:
    // Watches this file from now on. `file` must stay open until the next call.
    void follow(const SharedLock& file);
    bool take_truncation() { return truncation_.take(); }
    // Tells the watch that a commit has changed this page.
    void record_page(uint32_t pgno, uint32_t page_bytes);
    FileSample sample() const;
    // True if the counters differ, or at least two pages. One page may be a stray write.
    // Requires: SQLite has not written the file since the sample.
    bool differs_from(const FileSample& sample) const;
    // Whether the WAL of `db` was written after the file was overwritten, which happened after
    // `since_ns` (file_clock_ns()). Within one tick of that clock the answer is `if_unknown`.
    bool wal_is_newer(const std::string& db, int64_t since_ns, bool if_unknown) const;

  private:
    static constexpr uint32_t kPages = 16;
    FileSample read_pages(const FileSample& wanted) const;

    int fd_ = -1;
    TruncationWatch truncation_;
    uint32_t page_bytes_ = 4096;              // a guess until the first commit
    std::array<uint32_t, kPages> written_{};  // by page number modulo kPages
};

}  // namespace tanist
