#include "replicator/replica/receive/assembly.h"

#include <algorithm>

namespace tanist {

Status RecordAssembly::check_order(const From& from, const LogPoint& previous) const {
    const Lsn lsn = open_ ? header_.lsn : previous.position.lsn.next();
    if (from.lsn == lsn && from.offset == (open_ ? offset_ : 0)) return ok_status();
    return invalid("a chunk of record " + std::to_string(from.lsn.value) + " came out of order");
}

Status RecordAssembly::check_whole(const From& from, const RecordHeader& header,
                                   const LogPoint& previous, GroupId group) const {
    if (open_) return invalid("a whole record came between the chunks of another one");
    TANIST_TRY(check_order(from, previous));
    if (header.lsn != from.lsn || header.group != group) {
        return corrupt("a record is not the one its envelope announces");
    }
    if (header.previous != previous.chain || header.epoch < previous.position.epoch ||
        header.epoch > from.epoch) {
        return Error{Errc::refused, "record " + to_string(header.position()) +
                                        " does not continue the history here, which ends at " +
                                        to_string(previous.position)};
    }
    return ok_status();
}

Result<RecordAssembly::Step> RecordAssembly::take(const From& from, ByteView bytes,
                                                  const LogPoint& previous, GroupId group) {
    Step step;
    step.begins = !open_;
    TANIST_TRY(check_order(from, previous));
    if (step.begins) {
        if (bytes.size() < kRecordHeaderBytes)
            return corrupt("the first chunk of a record lacks its header");
        const RecordHeader header = TANIST_TRY(decode_record_header(bytes));
        TANIST_TRY(check_whole(from, header, previous, group));
        header_ = header;
        offset_ = 0;
        open_ = true;
    }
    uint64_t total = header_.record_bytes();
    step.used = std::min<uint64_t>(bytes.size(), total - offset_);
    uint64_t end = offset_ + step.used;
    uint64_t payload_end = kRecordHeaderBytes + header_.payload_bytes;
    uint64_t begin_at = std::min(std::max<uint64_t>(offset_, kRecordHeaderBytes), end);
    uint64_t end_at = std::max(begin_at, std::min(end, payload_end));
    step.part = bytes.subspan(begin_at - offset_, end_at - begin_at);
    for (uint64_t at = std::max(offset_, payload_end); at < end; ++at) {
        if (bytes[at - offset_] != 0) {
            open_ = false;
            return corrupt("the padding of a record is not zero");
        }
    }
    offset_ = end;
    step.finishes = end == total;
    if (step.finishes) open_ = false;
    return step;
}

Status RecordAssembly::take_images(const From& from, uint64_t bytes) {
    if (!open_ || offset_ < header_.image_at(0) || bytes > header_.record_bytes() - offset_)
        return corrupt("the deltas of a chunk are not images of its record");
    TANIST_TRY(check_order(from, {}));
    offset_ += bytes;
    open_ = offset_ < header_.record_bytes();
    return ok_status();
}

}  // namespace tanist
