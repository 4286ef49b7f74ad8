#include "replicator/primary/ship/record_sender.h"

#include <algorithm>
#include <utility>

namespace tanist {
namespace {

// Small records travel together: a message costs about as much as 16 KiB of bytes. False: the next
// one is long, or the budget is short.
Result<bool> take_run(LogReader& log, const replica_progress_action::SendRecords& action,
                      replica_progress_event::Sent& sent, Bytes& body) {
    const uint64_t left = action.budget_bytes - sent.body_bytes;
    if (sent.next_offset != 0 || left < kDataPrefixBytes + kRunBytesMax) return false;
    body.resize(kDataPrefixBytes);
    auto run = TANIST_TRY(log.read_run(sent.next, action.last, kRunBytesMax, body));
    if (run.bytes == 0) return false;
    sent.next = run.through.next();
    return true;
}

// Takes a chunk of one record. False: a whole chunk does not fit the budget.
Result<bool> take_chunk(LogReader& log, const replica_progress_action::SendRecords& action,
                        replica_progress_event::Sent& sent, Bytes& body) {
    auto header = TANIST_TRY(log.header_of(sent.next));
    const uint64_t left = header.record_bytes() - sent.next_offset;
    const uint64_t count = std::min<uint64_t>(left, limits::kBodyBytesMax);
    // No smaller chunks: credit returns long before it is used up, and the first chunk must hold
    // the whole header.
    if (sent.body_bytes + kDataPrefixBytes + count > action.budget_bytes) return false;
    body.resize(kDataPrefixBytes + count);
    TANIST_TRY(log.read(sent.next, sent.next_offset, MutableBytes(body).subspan(kDataPrefixBytes)));
    sent.next_offset += count;
    if (count == left) {
        sent.next = sent.next.next();
        sent.next_offset = 0;
    }
    return true;
}

}  // namespace

Result<replica_progress_event::Sent> send_records(
    LogReader& log, const replica_progress_action::SendRecords& action,
    const std::function<bool(ByteView, Bytes)>& send, RecordDeltas* deltas) {
    replica_progress_event::Sent sent{0, action.lsn, action.offset};
    while (sent.next <= action.last) {
        Envelope envelope = action.envelope;
        envelope.lsn = sent.next;
        envelope.offset = sent.next_offset;
        Bytes body;
        auto taken = take_run(log, action, sent, body);
        const bool is_run = taken.ok() && *taken;
        if (taken.ok() && !*taken) taken = take_chunk(log, action, sent, body);
        if (!taken.ok()) {
            if (taken.error().code == Errc::not_found) break;
            return std::move(taken).error();
        }
        if (!*taken) break;
        const uint64_t body_bytes = body.size();
        if (is_run && deltas != nullptr) {
            const Bytes run = std::exchange(body, Bytes(kDataPrefixBytes));
            body.reserve(run.size() / 8);
            TANIST_TRY(deltas->encode(ByteView(run).subspan(kDataPrefixBytes), body));
            envelope.flags |= kDataDeltas;
        }
        Bytes sealed = encode_data(envelope, action.committed, sent.next_offset == 0, body);
        if (!send(sealed, std::move(body))) {
            return Error{Errc::unreachable, "the connection takes nothing"};
        }
        sent.body_bytes += body_bytes;
    }
    return sent;
}

}  // namespace tanist
