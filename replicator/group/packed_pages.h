// Some pages of a packed file, as one commit to a replica's copy of it. One thread at a time.
#pragma once

#include "replicator/apply/wal_writer.h"
#include "replicator/group/pack/pack.h"

namespace tanist {

class PackedPages final : public PageSource {
  public:
    // `pack` must outlive this object. `target` reads the file that gets the pages.
    PackedPages(Pack& pack, const PackedFile& file, PageList pages, LastChanges::Read target)
        : pack_(pack), file_(file), pages_(std::move(pages)), target_(std::move(target)) {}
    uint32_t page_count() const override { return static_cast<uint32_t>(pages_.size()); }
    uint32_t page_bytes() const override { return file_.page_bytes; }
    uint32_t db_pages() const override { return file_.pages; }
    Result<Pgno> page(uint32_t index, MutableBytes image) override;
    const std::vector<PageHash>& hashes() const { return hashes_; }  // of the pages that were read
    // A whole WAL with this commit. Page 1 has the replica's mark.
    Result<Bytes> make_wal();

  private:
    Pack& pack_;
    const PackedFile file_;
    const PageList pages_;
    const LastChanges::Read target_;
    std::vector<PageHash> hashes_;
};

}  // namespace tanist
