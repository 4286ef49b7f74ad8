// The pages of consecutive commit records, each with its last image: the content of one local
// commit. The caller lends memory for the images of the first records, so that they are read only
// once. A page that many records write takes the room of one image. The images of the other records
// stay in the log and are read in log order, in large pieces. Further memory: 16 bytes per distinct
// page, whatever the size of the records.
#pragma once

#include <unordered_map>
#include <vector>

#include "replicator/apply/wal_writer.h"
#include "replicator/base/hash.h"
#include "replicator/log/log.h"

namespace tanist {

class LogPages : public PageSource {
  public:
    // `log` and `kept` must outlive this object. `kept` stores as many images as fit.
    LogPages(LogReader& log, MutableBytes kept) : log_(log), kept_(kept) {}
    // Adds the next record. Reads its payload once and verifies its hash. corrupt: the hash does
    // not match. After an error, discard the object. Requires: a commit with the same page size
    // as the records before.
    Status add(const RecordHeader& record);
    // Call after the last add(). Drops pages beyond the end of the database and fixes the order.
    void finish();

    size_t pages_added() const { return places_.size(); }  // distinct, before finish()
    size_t room() const { return kept_.size() - kept_bytes_; }
    bool contains(Pgno pgno) const { return places_.contains(pgno.value); }
    uint32_t index_of(Pgno pgno) const;  // for page(). Requires: contains(), after finish()

    uint32_t page_count() const override { return static_cast<uint32_t>(order_.size()); }
    uint32_t page_bytes() const override { return page_bytes_; }
    uint32_t db_pages() const override { return db_pages_; }
    Result<Pgno> page(uint32_t index, MutableBytes image) override;

  private:
    static constexpr uint32_t kKept = UINT32_MAX;
    struct Place {
        uint32_t record = 0;  // index into records_, or kKept
        uint32_t image = 0;   // index within the record, or within kept_
        auto operator<=>(const Place&) const = default;
    };
    struct Entry {
        Place place;
        Pgno pgno;
    };
    struct Record {
        Lsn lsn;
        uint32_t page_count = 0;
    };
    Status keep_images(const RecordHeader& record);
    Status leave_images_in_log(const RecordHeader& record);
    Status fill_from(uint32_t index);

    LogReader& log_;
    MutableBytes kept_;
    size_t kept_bytes_ = 0;
    Hasher128 hasher_;
    std::vector<Record> records_;  // whose images are not kept
    std::unordered_map<uint32_t, Place> places_;
    std::vector<Entry> order_;
    uint32_t page_bytes_ = 0;
    uint32_t db_pages_ = 0;
    // Images [buffered_from_, buffered_from_ + n) of order_, read in one piece.
    Bytes buffer_;
    uint32_t buffered_from_ = 0;
    uint32_t buffered_count_ = 0;
};

}  // namespace tanist
