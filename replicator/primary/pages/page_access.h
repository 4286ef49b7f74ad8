// This folder reads the database for a sync or a comparison. It may use what primary may use.
//
// Opens a primary's database to read its pages beside capture, and tells capture about it
// (file_use.h). Only one thread uses an object.
#pragma once

#include <memory>
#include <string>

#include "replicator/primary/pages/file_use.h"
#include "replicator/sync/page_source.h"

namespace tanist {

class PageAccess {
  public:
    // `use` must outlive this object.
    PageAccess(const SqliteApi& api, std::string db_path, FileUse& use)
        : api_(api), db_path_(std::move(db_path)), use_(use) {}
    ~PageAccess() { close(); }
    // Opens the database if it is not open. The source lives until close(). busy: another file has
    // taken the path; close() first.
    Result<SyncPageSource*> open();
    void close();
    bool is_open() const { return source_ != nullptr; }
    // Open, and another file has taken the path.
    bool is_stale() const { return is_open() && file_ != use_.replaced.load(); }

  private:
    Status open_source();

    const SqliteApi& api_;
    std::string db_path_;
    FileUse& use_;
    std::unique_ptr<SyncPageSource> source_;
    uint32_t file_ = 0;  // FileUse::replaced when the source was opened
};

}  // namespace tanist
