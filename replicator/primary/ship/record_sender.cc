#include "replicator/primary/ship/record_sender.h"

#include <algorithm>
#include <utility>

#include "replicator/primary/ship/moved_cells.h"

namespace tanist {
namespace {

using limits::kSentChunkBytes;
using replica_progress_action::SendRecords;
using replica_progress_event::Sent;

constexpr size_t kSmallBodyBytes = 1000;  // the deltas of a usual commit fit
// A run of deltas is closed before it fills a chunk, because its last record may add as much.
constexpr size_t kRunClosedAtBytes = 24u << 10;

// Each function below fills `body` after its prefix. It returns the bytes that count against the
// credit, without the prefix. Zero: the next record is too long for it, or the budget is short.

// Small records travel together: a message costs about as much as 16 KiB of bytes.
Result<uint64_t> take_run(LogReader& log, Lsn last, uint64_t budget, Sent& sent, Bytes& body) {
    const size_t bytes_max = std::min<uint64_t>(budget, kRunRecordBytesMax);
    const auto run = TANIST_TRY(log.read_run(sent.next, last, bytes_max, body));
    if (run.bytes != 0) sent.next = run.through.next();
    return run.bytes;
}

Result<uint64_t> take_deltas(LogReader& log, Lsn last, uint64_t budget, Sent& sent, Bytes& body,
                             SessionDeltas& deltas) {
    const uint64_t bytes_max = std::min<uint64_t>(budget, deltas.run_bytes_max);
    const RunEncoder::View view = [&](uint64_t offset, size_t count) {
        return log.view(sent.next, offset, count);
    };
    const FindMoves find_moves = deltas.with_moves ? find_moved_cells : nullptr;
    uint64_t bytes = 0;
    for (; sent.next <= last && body.size() <= kRunClosedAtBytes; sent.next = sent.next.next()) {
        const Result<RecordHeader> header = log.header_of(sent.next);
        // The encoder has the records so far, so they must be sent. The next call meets the error.
        if (!header) return bytes != 0 ? Result<uint64_t>(bytes) : header.error();
        const uint64_t more = header->record_bytes();
        if (more > kRunRecordBytesMax || bytes + more > bytes_max) break;
        // The encoder has a part of this record, so even a dropped record must end the session.
        if (Status added = deltas.encoder.add(*header, view, find_moves, body); !added)
            return Error{Errc::io, added.error().message};
        bytes += more;
        if (header->page_count != 0) deltas.db_pages = header->db_pages;
    }
    return bytes;
}

// Appends the chunk [from, to) as deltas. The encoder gets nothing unless all of it can be read.
Status encode_chunk(LogReader& log, const RecordHeader& header, uint64_t from, uint64_t to,
                    RunEncoder& encoder, Bytes& body) {
    const auto number_at = [&](uint64_t offset) {
        const uint64_t images = offset - std::min(offset, header.image_at(0));
        return kRecordHeaderBytes + images / header.page_bytes * 4;
    };
    Bytes numbers(number_at(to) - number_at(from));
    Bytes chunk(to - from);
    TANIST_TRY(log.read(header.lsn, number_at(from), numbers));
    TANIST_TRY(log.read(header.lsn, from, chunk));
    encoder.add_chunk(chunk, numbers, header.page_bytes, body);
    return ok_status();
}

// Deltas do not pay for a bulk load. Its new pages have no base, and a record beyond the cache
// would displace its own bases.
bool has_delta_chunks(const RecordHeader& header, const SessionDeltas* deltas) {
    if (deltas == nullptr || !deltas->in_chunks) return false;
    const uint64_t new_pages = header.db_pages - std::min(header.db_pages, deltas->db_pages);
    return header.record_bytes() <= kDeltaCacheBytes &&
           new_pages * 4 < uint64_t{header.page_count} * 3;
}
static_assert(kRecordHeaderBytes + kDeltaCacheBytes / limits::kPageBytesMin * 4 + kSentChunkBytes <=
                  kDeltaChunkBytesMax,
              "the first chunk has the page numbers, too");

Result<uint64_t> take_chunk(LogReader& log, uint64_t budget, Sent& sent, Bytes& body,
                            SessionDeltas* deltas, uint16_t& flags) {
    const RecordHeader header = TANIST_TRY(log.header_of(sent.next));
    const bool as_deltas = has_delta_chunks(header, deltas);
    const uint64_t from = sent.next_offset;
    // A chunk with deltas has whole images.
    const uint64_t counted_from = as_deltas ? std::max(from, header.image_at(0)) : from;
    const uint64_t to = std::min(header.record_bytes(), counted_from + kSentChunkBytes);
    // No smaller chunks: credit returns long before it is used up, and the first chunk must hold
    // the whole header.
    if (to - from > budget) return uint64_t{0};
    if (as_deltas) {
        flags |= kDataDeltaChunk;
        TANIST_TRY(encode_chunk(log, header, from, to, deltas->encoder, body));
    } else {
        body.resize(kDataPrefixBytes + to - from);
        TANIST_TRY(log.read(sent.next, from, MutableBytes(body).subspan(kDataPrefixBytes)));
    }
    sent.next_offset = to % header.record_bytes();
    if (sent.next_offset == 0) {
        sent.next = sent.next.next();
        if (deltas != nullptr) deltas->db_pages = header.db_pages;
    }
    return to - from;
}

}  // namespace

Result<Sent> send_records(LogReader& log, const SendRecords& action,
                          const std::function<bool(ByteView, Bytes)>& send, SessionDeltas* deltas) {
    Sent sent{0, action.lsn, action.offset};
    uint64_t wire_bytes = 0;
    while (sent.next <= action.last && sent.body_bytes + kDataPrefixBytes < action.budget_bytes &&
           wire_bytes < action.room_bytes) {
        const uint64_t budget = action.budget_bytes - sent.body_bytes - kDataPrefixBytes;
        Envelope envelope = action.envelope;
        envelope.lsn = sent.next;
        envelope.offset = sent.next_offset;
        Bytes body;
        body.reserve(kSmallBodyBytes);
        body.resize(kDataPrefixBytes);
        Result<uint64_t> taken = uint64_t{0};
        if (sent.next_offset == 0) {
            taken = deltas != nullptr ? take_deltas(log, action.last, budget, sent, body, *deltas)
                                      : take_run(log, action.last, budget, sent, body);
        }
        if (taken.ok() && *taken != 0 && deltas != nullptr) {
            envelope.flags |= kDataDeltas;
            if (deltas->with_moves) envelope.flags |= kDataMoves;
        }
        if (taken.ok() && *taken == 0)
            taken = take_chunk(log, budget, sent, body, deltas, envelope.flags);
        if (!taken.ok() && taken.error().code != Errc::not_found) return std::move(taken).error();
        if (!taken.ok() || *taken == 0) break;
        Bytes sealed = encode_data(envelope, action.committed, sent.next_offset == 0, body);
        wire_bytes += body.size();
        if (!send(sealed, std::move(body))) {
            return Error{Errc::unreachable, "the connection takes nothing"};
        }
        sent.body_bytes += kDataPrefixBytes + *taken;
    }
    return sent;
}

}  // namespace tanist
