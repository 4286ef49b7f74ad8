#include "replicator/log/record.h"

#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/base/limits.h"

namespace tanist {
namespace {

// The offset table of docs/log-format.md, "Record header"; tests/unit/log compares the two.
constexpr size_t kFieldsAt = 8;
static_assert(kRecordChainAt + sizeof(Chain) + 8 == kRecordHeaderBytes);

// The parts of a header that must be zero.
struct Unused {
    uint16_t flags = 0;
    uint32_t padding = 0;
    std::array<uint8_t, 16> reserved{};
};

// The fields between the length and the chain.
void transfer(auto& io, Is<RecordHeader> auto& h, Unused& unused) {
    io.fields(h.kind, h.encoding, unused.flags, h.database, h.group);
    io.fields(h.epoch, h.lsn, h.subject, h.previous, h.commit_time_ns);
    io.fields(h.page_bytes, h.db_pages, h.page_count);
    io.fields(h.wal.salt1, h.wal.salt2, h.wal.frame, h.wal.change);
    io.fields(h.wal.checksum_a, h.wal.checksum_b, unused.padding);
    io.fields(h.payload_bytes, h.raw_bytes, h.payload_hash, unused.reserved);
}

std::string why_pages_invalid(const RecordHeader& h) {
    const bool is_commit = h.kind == RecordKind::commit;
    if ((is_commit || h.page_bytes != 0) && !limits::is_page_size(h.page_bytes)) {
        return "page size " + std::to_string(h.page_bytes) + " is not one of SQLite's";
    }
    if (!is_commit && h.page_count != 0) return "only a commit has pages";
    if (is_commit && h.page_count == 0) return "a commit has no pages";
    if (h.page_count > limits::kRecordPagesMax) return "a commit has too many pages";
    if (h.page_count > h.db_pages) {
        return std::to_string(h.page_count) + " pages in a database of " +
               std::to_string(h.db_pages);
    }
    if (h.raw_bytes != raw_payload_bytes(h.page_count, h.page_bytes)) {
        return "raw bytes " + std::to_string(h.raw_bytes) + " do not fit the page count";
    }
    if (h.encoding == Encoding::raw && h.payload_bytes != h.raw_bytes) {
        return "payload bytes " + std::to_string(h.payload_bytes) + " differ from raw bytes";
    }
    return {};
}

}  // namespace

Error unknown_number(const std::string& what, uint64_t found, uint64_t known) {
    return {Errc::version, what + " " + std::to_string(found) +
                               " is not known; this Tanist knows up to " + std::to_string(known)};
}

Status check_header_frame(ByteView header, const char* what, uint32_t magic, uint16_t version_max) {
    ByteReader in(header);
    if (in.u32() != magic) return corrupt("no " + std::string(what) + " starts here");
    const uint16_t version = in.u16();
    if (version > version_max)
        return unknown_number(what + std::string(" version"), version, version_max);
    if (version == 0 || in.u16() != header.size())
        return corrupt("the " + std::string(what) + " header's length or version is wrong");
    in.raw(in.left() - sizeof(uint64_t));
    in.checksum();
    if (in.ok()) return ok_status();
    return corrupt("the " + std::string(what) + " header does not fit its checksum");
}

uint64_t raw_payload_bytes(uint32_t page_count, uint32_t page_bytes) {
    return page_image_offset(page_count, page_bytes, page_count);
}

// Encodes in place: every commit seals a header, and sealing must not allocate.
void seal_record(RecordHeader& h, std::span<uint8_t, kRecordHeaderBytes> out) {
    SpanWriter w(out);
    Unused zeros;
    w.fields(kRecordMagic, kRecordVersion, uint16_t{kRecordHeaderBytes});
    transfer(w, h, zeros);
    h.chain.bytes = hash128(out.first(kRecordChainAt)).bytes;
    w.fields(h.chain);
    w.checksum();
}

Result<RecordHeader> decode_record_header(ByteView bytes) {
    if (bytes.size() < kRecordHeaderBytes) {
        return corrupt("a record header needs " + std::to_string(kRecordHeaderBytes) +
                       " bytes, there are " + std::to_string(bytes.size()));
    }
    bytes = bytes.first(kRecordHeaderBytes);
    TANIST_TRY(check_header_frame(bytes, "record", kRecordMagic, kRecordVersion));
    ByteReader in(bytes.subspan(kFieldsAt));
    RecordHeader h;
    Unused unused;
    transfer(in, h, unused);
    in.fields(h.chain);
    if (h.kind > RecordKind::gap)
        return unknown_number("record kind", static_cast<uint8_t>(h.kind), 4);
    if (h.encoding > Encoding::raw) {
        return unknown_number("record encoding", static_cast<uint8_t>(h.encoding), 1);
    }
    if (unused.flags != 0) return unknown_number("record flags", unused.flags, 0);
    if (unused.padding != 0 || unused.reserved != Unused().reserved)
        return corrupt("reserved bytes of a record are not zero");
    if (h.chain.bytes != hash128(bytes.first(kRecordChainAt)).bytes) {
        return corrupt("the record header does not fit its chain");
    }
    if (std::string why = why_invalid(h); !why.empty()) return corrupt(why);
    return h;
}

std::string why_invalid(const RecordHeader& h) {
    if (h.kind < RecordKind::commit || h.kind > RecordKind::gap) {
        return "record kind " + std::to_string(static_cast<int>(h.kind)) + " does not exist";
    }
    if (h.encoding != Encoding::raw) {
        return "encoding " + std::to_string(static_cast<int>(h.encoding)) + " is not in use";
    }
    if (h.group.is_zero()) return "the record names no group";
    if (h.epoch.value == 0) return "the record has epoch 0";
    if (h.lsn.value == 0) return "the record has LSN 0";
    if (h.kind == RecordKind::abort && (h.subject.value == 0 || h.subject >= h.lsn)) {
        return "an abort must name an earlier record";
    }
    if (h.kind != RecordKind::abort && h.subject.value != 0) return "only an abort has a subject";
    if (h.lsn.value == 1 && !h.previous.is_zero()) return "the first record has a previous chain";
    return why_pages_invalid(h);
}

Result<std::vector<Pgno>> decode_page_list(const RecordHeader& header, ByteView payload) {
    if (payload.size() / 4 < header.page_count) {
        return corrupt("the page list of LSN " + std::to_string(header.lsn.value) +
                       " is cut short");
    }
    ByteReader in(payload);
    std::vector<Pgno> pages;
    pages.reserve(header.page_count);
    bool ascending = true;
    for (uint32_t i = 0; i < header.page_count; ++i) {
        const Pgno page(in.u32());
        if (page.value == 0 || page.value > header.db_pages) {
            return corrupt("LSN " + std::to_string(header.lsn.value) + " has page " +
                           std::to_string(page.value) + " of a database of " +
                           std::to_string(header.db_pages));
        }
        ascending = ascending && (pages.empty() || pages.back() < page);
        pages.push_back(page);
    }
    if (ascending) return pages;
    std::vector<Pgno> sorted = pages;
    std::ranges::sort(sorted);
    if (std::ranges::adjacent_find(sorted) != sorted.end()) {
        return corrupt("LSN " + std::to_string(header.lsn.value) + " has a page twice");
    }
    return pages;
}

}  // namespace tanist
