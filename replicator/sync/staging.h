// The pages of a delta sync in progress: `pages` (sparse, each page at its own place, in a
// StagedForm), `have` (one bit per page) and `meta` (the page size and key of the staged pages).
// All files are 0600. A page is written before its bit. If a power failure takes a page but not its
// bit, no harm is done: staged pages are compared by hash before they are used.
//
// Memory: one bit per page.
#pragma once

#include <functional>
#include <span>
#include <string>

#include "replicator/os/file.h"
#include "replicator/sqlite/shared_lock.h"
#include "replicator/sync/staged_form.h"

namespace tanist {

class Staging {
  public:
    // `directory` holds the staged pages, which may become the database `db_path`.
    Staging(std::string directory, std::string db_path, StagedForm form)
        : directory_(std::move(directory)), db_path_(std::move(db_path)), form_(std::move(form)) {}
    // Opens the pages that an earlier sync left. Starts anew if there are none, or if their page
    // size, form or key differs. Forgets pages beyond `db_pages`. A disk may never return a block,
    // so pages that cannot be read are removed, unless an install needs them.
    // corrupt: `for_install` is set, and the file ends before its last staged page.
    Status begin(uint32_t page_bytes, uint32_t db_pages, bool for_install = false);
    // Removes the pages that an earlier sync left if their form or key differs.
    Status keep_own_form();
    // Whether begin() would find staged pages with this page size, in this form.
    Result<bool> is_whole(uint32_t page_bytes) const;
    // Makes the staged pages durable. io: another call would prove nothing, so begin() again.
    Status sync();
    bool has(uint32_t pgno) const;
    bool has_any(uint32_t first, uint32_t count) const;
    bool empty() const { return staged_ == 0; }
    uint64_t page_count() const { return staged_; }
    // The pages may come in any order. A run of consecutive pages is one write.
    Status put(std::span<const uint32_t> pages, ByteView images);
    // Reads whole pages from `first` on. Pages that are not staged are zeros. corrupt: the seal of
    // a page does not match.
    Status read(uint32_t first, MutableBytes images) const;
    // The same for pages that an earlier sync left. A page whose seal does not match is no longer
    // staged. The others are written again: after a failed sync() they may be only in memory.
    // If the file cannot be read, all pages are removed.
    Status resume(uint32_t first, MutableBytes images);
    // Staged pages up to `last`, ascending.
    std::vector<uint32_t> list(uint32_t last) const;
    uint32_t count(uint32_t last) const;  // of that list
    // Turns the staged pages into the database; afterwards nothing is staged. Plain pages are
    // renamed. Sealed pages, and pages on another file system, are first copied beside the
    // database, so for a while both exist. After an error they are still staged. `announce` gets
    // the finished file before any program can reach it. Its inode and mtime are durable then.
    // refused, no_space: `is_first` is set, and a program has a file at the path open by now.
    using Announce = std::function<Status(const FileStat&)>;
    Status become_database(uint32_t db_pages, bool is_first, const Announce& announce);
    // The file that has reached the database's path, also after an error. Not open: there is none.
    SharedLock take_published() { return std::move(published_); }
    Status remove();

  private:
    std::string pages_path() const { return directory_ + "/pages"; }
    std::string have_path() const { return directory_ + "/have"; }
    std::string meta_path() const { return directory_ + "/meta"; }
    // Beside the database, not in `directory_`: on an encrypted file system, plain pages must not
    // leave it.
    std::string copy_path() const { return db_path_ + "-tanist-copy"; }
    uint64_t place_of(uint32_t pgno) const {
        return uint64_t{pgno - 1} * form_.slot_bytes(page_bytes_);
    }
    Status refuse_truncated() const;
    Status start_anew();
    Error give_up(Error cause);
    Status save_bits(uint32_t first, uint32_t last);
    Status write_run(uint32_t first, ByteView images);
    Status read_pages(uint32_t first, MutableBytes images, std::vector<uint32_t>& damaged) const;
    Status write_copy(uint32_t db_pages) const;
    Status copy_pages(File& copy, uint32_t db_pages) const;
    Status give_permissions(const std::string& path) const;

    std::string directory_;
    std::string db_path_;
    StagedForm form_;
    uint32_t page_bytes_ = 0;
    uint32_t db_pages_ = 0;
    uint64_t staged_ = 0;
    uint64_t file_bytes_ = 0;       // the least size of `pages_`
    uint64_t unwritten_bytes_ = 0;  // put since the last write-back began
    File pages_;
    File have_;
    SharedLock published_;
    Bytes bits_;
};

}  // namespace tanist
