#include "replicator/archive/log_file.h"

#include <algorithm>

#include "replicator/base/hash.h"

namespace tanist {
namespace {

constexpr uint64_t kFileFullAtBytes = 64u << 20;
constexpr size_t kPieceBytes = 256u << 10;

struct ArchivedRecord {
    RecordHeader header;
    bool aborted = false;  // the next record takes this commit back
};

// Calls `each` with every stored field of two records, in the order of the format.
template <class Record, class Each>
void each_field(Record& record, const ArchivedRecord& before, Each each) {
    auto& a = record.header;
    const RecordHeader& b = before.header;
    each(record.aborted, before.aborted);
    each(a.kind, b.kind);
    each(a.database, b.database);
    each(a.epoch.value, b.epoch.value);
    each(a.lsn.value, b.lsn.value);
    each(a.subject.value, b.subject.value);
    each(a.page_bytes, b.page_bytes);
    each(a.wal.salt1, b.wal.salt1);
    each(a.wal.salt2, b.wal.salt2);
    each(a.wal.change, b.wal.change);
    each(a.wal.frame, b.wal.frame);
    each(a.db_pages, b.db_pages);
    each(a.page_count, b.page_count);
    each(a.commit_time_ns, b.commit_time_ns);
    each(a.wal.checksum_a, b.wal.checksum_a);
    each(a.wal.checksum_b, b.wal.checksum_b);
}

// A field is stored as its difference from the record before: zigzag, then LEB128.
Bytes encode_fields(const ArchivedRecord& record, const ArchivedRecord& before) {
    Bytes out;
    each_field(record, before, [&](auto now, auto then) {
        const uint64_t change = static_cast<uint64_t>(now) - static_cast<uint64_t>(then);
        uint64_t rest = change << 1 ^ (0 - (change >> 63));
        for (; rest >= 0x80; rest >>= 7) out.push_back(static_cast<uint8_t>(rest | 0x80));
        out.push_back(static_cast<uint8_t>(rest));
    });
    return out;
}

Status copy_payload(LogReader& log, const RecordHeader& record, Bytes& piece, FileWriter& out) {
    Hasher128 hasher;
    for (uint64_t done = 0; done < record.payload_bytes; done += piece.size()) {
        piece.resize(std::min<uint64_t>(kPieceBytes, record.payload_bytes - done));
        TANIST_TRY(log.read(record.lsn, kRecordHeaderBytes + done, piece));
        hasher.update(piece);
        TANIST_TRY(out.write(piece));
    }
    if (hasher.digest() == record.payload_hash) return ok_status();
    return corrupt("record " + to_string(record.position()) + " of the log is damaged");
}

uint64_t take_change(FileReader& in) {
    uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
        const uint8_t byte = ByteReader(in.take(1)).u8();
        value |= uint64_t{byte & 0x7fu} << shift;
        if (byte < 0x80) break;
    }
    return value >> 1 ^ (0 - (value & 1));
}

// Replaces `record` by the one that follows it.
Status read_record(FileReader& in, ArchivedRecord& record, const LogVisitor& visitor) {
    RecordHeader& header = record.header;
    each_field(record, record, [&](auto& now, auto then) {
        now = static_cast<decltype(then)>(static_cast<uint64_t>(then) + take_change(in));
    });
    header.previous = header.chain;
    header.payload_bytes = header.raw_bytes =
        raw_payload_bytes(header.page_count, header.page_bytes);
    if (const std::string why = why_invalid(header); !why.empty()) in.fail("is damaged: " + why);
    Hasher128 hasher;
    const ByteView list = in.take(page_image_offset(header.page_count, header.page_bytes, 0));
    TANIST_TRY(in.status());
    hasher.update(list);
    const Result<std::vector<Pgno>> pages = decode_page_list(header, list);
    if (!pages) in.fail("is damaged: " + pages.error().message);
    TANIST_TRY(in.status());
    for (const Pgno page : *pages) {
        const ByteView image = in.take(header.page_bytes);
        TANIST_TRY(in.status());
        hasher.update(image);
        if (visitor.page && !record.aborted) TANIST_TRY(visitor.page(header, page, image));
    }
    header.payload_hash = hasher.digest();
    std::array<uint8_t, kRecordHeaderBytes> sealed;
    seal_record(header, sealed);
    return ok_status();
}

}  // namespace

Result<ArchivedFile> write_log_file(const HistoryFolder& history, LogReader& log, Position after,
                                    Lsn last, uint64_t sequence) {
    FileWriter out(history, ArchivedFile::Kind::log);
    ArchivePoint from{after};
    ArchivedRecord before;
    Bytes piece;
    const Lsn first = after.lsn.next();
    // No file ends between a commit and its ABORT. A new primary that lacks the ABORT would
    // continue that file, and the commit counts there.
    for (Lsn lsn = first; before.aborted || (lsn <= last && out.bytes() < kFileFullAtBytes);
         lsn = lsn.next()) {
        const RecordHeader header = TANIST_TRY(log.header_of(lsn));
        const bool is_gap = header.kind == RecordKind::gap;
        if (lsn != first && is_gap) break;
        if (lsn == first && !is_gap) from = ArchivePoint::of({after, header.previous});
        if (lsn == first) TANIST_TRY(out.write(header.previous.bytes));
        const bool aborted = TANIST_TRY(log.is_aborted(header));
        const ArchivedRecord record{header, aborted};
        TANIST_TRY(out.write(encode_fields(record, before)));
        TANIST_TRY(copy_payload(log, header, piece, out));
        before = record;
    }
    return out.finish(from, point_of(before.header), utc_time_of(before.header.commit_time_ns),
                      sequence);
}

Status read_log_file(const HistoryFolder& history, const ArchivedFile& file,
                     Result<PartReader> first, const LogVisitor& visitor) {
    if (!first) return std::move(first).error();
    FileReader in(history, file, std::move(*first));
    ArchivedRecord record;
    record.header.group = history.group();
    ByteReader(in.take(sizeof(Chain))).into(record.header.chain.bytes);
    for (Lsn lsn = file.from.lsn(); lsn < file.last.lsn(); lsn = lsn.next()) {
        TANIST_TRY(read_record(in, record, visitor));
        if (visitor.record) visitor.record(record.header);
    }
    if (point_of(record.header) != file.last) in.fail("is damaged, or of another cluster");
    return in.status();
}

}  // namespace tanist
