// The primary ships records before it syncs them. So after a power cut a replica may have records
// that the primary's log has lost. The primary takes them back before its new epoch begins.
#include "replicator/base/hash.h"
#include "replicator/os/notes.h"
#include "replicator/peer/call.h"
#include "replicator/peer/find_newer_epoch.h"

namespace tanist {
namespace {

constexpr size_t kLostBytesMax = 64u << 20;  // they are held in memory
// The member has just answered, and no later start can take these records. One answer needs 8 s on
// the slowest supported link.
constexpr Nanos kRecordsPatience = 10s;

struct LostRecords {
    std::vector<RecordHeader> headers;
    std::vector<Bytes> payloads;
};

Result<LostRecords> fetch_records(const Layout& layout, const Furthest& from, LogPoint after) {
    const Identity self = TANIST_TRY(Identity::load(layout.identity()));
    const NodeKey key = from.member.server_key();
    Call call = TANIST_TRY(Call::open(from.member.endpoint, key.is_zero() ? nullptr : &self, key));
    LostRecords lost;
    for (size_t bytes = 0; after.position < from.end;) {
        call.ask(RecordsAsk{after});
        const Records run =
            TANIST_TRY(call.answer<Records>(kRecordsPatience, "it does not answer"));
        bytes += run.bytes.size();
        if (run.bytes.empty() || bytes > kLostBytesMax)
            return Error{Errc::refused, "they are too long, or not in its log"};
        for (ByteReader in(run.bytes); in.left() != 0;) {
            const RecordHeader next = TANIST_TRY(decode_record_header(in.raw(kRecordHeaderBytes)));
            const ByteView payload = in.raw(next.payload_bytes);
            in.raw(padded(next.payload_bytes) - next.payload_bytes);
            if (!in.ok() || hash128(payload) != next.payload_hash || next.previous != after.chain ||
                next.position() != Position{from.end.epoch, after.position.lsn.next()})
                return corrupt("they do not continue this node's log");
            lost.headers.push_back(next);
            lost.payloads.emplace_back(payload.begin(), payload.end());
            after = next.point();
        }
    }
    return lost;
}

}  // namespace

Status take_lost_records(const Layout& layout, const Furthest& from, Log& log,
                         const CanCatchUp& can_catch_up) {
    const Result<LostRecords> lost = fetch_records(layout, from, log.end());
    const Result<bool> fits = lost ? can_catch_up(lost->headers, lost->payloads) : lost.error();
    if (!fits || !*fits) {
        note(
            NoteLevel::warning, "records that the log has lost are not taken from a replica",
            {{"replica", from.member.name},
             {"reason", fits ? "the database's WAL does not lead to them" : fits.error().message}});
        return ok_status();
    }
    for (size_t i = 0; i < lost->headers.size(); ++i) {
        TANIST_TRY(log.begin(lost->payloads[i].size()));
        TANIST_TRY(log.write(lost->payloads[i]));
        TANIST_TRY(log.finish_received(lost->headers[i]));
    }
    TANIST_TRY(log.publish());
    TANIST_TRY(log.sync());
    note(NoteLevel::warning, "the log had lost records, and has them again from a replica",
         {{"replica", from.member.name}, {"records", std::to_string(lost->headers.size())}});
    return ok_status();
}

}  // namespace tanist
