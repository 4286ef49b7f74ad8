#include <algorithm>
#include <array>

#include <utility>
#include "replicator/log/log_state.h"

namespace tanist {
namespace {

// One offset is kept per this many records. A step back reads half as many headers.
constexpr uint64_t kIndexEvery = 4;
constexpr uint64_t kReadAheadBytes = 32u << 10;

Error gone(Lsn lsn) {
    return {Errc::not_found, "LSN " + std::to_string(lsn.value) + " is not in the log"};
}

}  // namespace

// One segment is open at a time. The log may retire its file and reuse it at any moment. Data read
// from it counts only if present() confirms afterwards that the LSN is still in the log.
struct LogReader::State {
    const Log::State& log;
    File file;
    Lsn first;                // of the open segment
    uint64_t generation = 0;  // of the log when the segment was opened
    struct Mark {
        Lsn lsn;
        uint64_t offset;
    };
    std::vector<Mark> index;  // of the open segment, ascending; never empty while file is open
    std::optional<StoredHead> cached;
    uint64_t cached_at = 0;
    std::optional<StoredHead> peeked;  // by is_aborted(); the next seek() usually wants it
    RecordForm form;                   // of the open segment
    Bytes stored;                      // read from the open segment; it only grows
    StoredDeltas deltas;
    Bytes decoded;            // the payload of a delta record...
    uint64_t decoded_at = 0;  // ...and its offset; 0: none
    const StoredRead from_segment = [this](uint64_t at, MutableBytes out) {
        return read_at(at, out);
    };

    explicit State(const Log::State& l) : log(l) {}

    struct Place {
        Lsn first;
        Lsn last;  // last published record of the segment
        uint64_t generation;
        RecordForm form;
    };
    std::optional<Place> place_of(Lsn lsn) const {
        std::lock_guard lock(log.mutex);
        if (lsn > log.published.position.lsn || lsn < log.segments.front().first()) {
            return std::nullopt;
        }
        const auto after = std::ranges::upper_bound(log.segments, lsn, {}, &LiveSegment::first);
        const Lsn last =
            after == log.segments.end() ? log.published.position.lsn : after->previous.position.lsn;
        const LiveSegment& segment = *std::prev(after);
        return Place{segment.first(), last, log.generation, segment.form};
    }

    bool present(Lsn lsn) const {
        std::optional<Place> place = place_of(lsn);
        return place && place->first == first && place->generation == generation;
    }

    void forget() {
        file.close();
        index.clear();
        deltas = {};
        decoded_at = 0;
        cached.reset();
        peeked.reset();
    }

    Status open_place(const Place& place) {
        if (file.is_open() && place.first == first && place.generation == generation) {
            return ok_status();
        }
        forget();
        const std::string name = log.directory + "/" + segment_name(place.first);
        file = TANIST_TRY(File::open(name, File::Mode::read));
        first = place.first;
        generation = place.generation;
        form = place.form;
        index = {{first, kRecordsAt}};
        return ok_status();
    }

    // May end early, at the end of a record.
    Result<size_t> read_at(uint64_t offset, MutableBytes out) const {
        const size_t kept = log.recent.read({generation, first, offset}, out);
        return kept > 0 ? kept : file.read_at(offset, out);
    }

    Result<StoredHead> decode_at(uint64_t offset, Lsn lsn) {
        if (peeked && peeked->header.lsn == lsn) return *peeked;
        std::array<uint8_t, kSealedHeadBytes> bytes;
        const MutableBytes head = MutableBytes(bytes).first(form.head_bytes());
        if (log.recent.read({generation, first, offset}, head) < head.size())
            TANIST_TRY(file.read_exactly_at(offset, head));
        return decode(head, offset, lsn);
    }

    Result<StoredHead> decode(ByteView bytes, uint64_t offset, Lsn lsn) const {
        Result<StoredHead> head = form.open_head(bytes);
        if (head.ok() && head->header.lsn == lsn) return head;
        const std::string where = file.path() + " at byte " + std::to_string(offset);
        if (!head.ok()) return Error(head.error()).in(where);
        return corrupt(where + ": LSN " + std::to_string(head->header.lsn.value) +
                       " stands where LSN " + std::to_string(lsn.value) + " belongs");
    }

    uint64_t behind_cached() const { return cached_at + form.stored_bytes(*cached); }

    MutableBytes room_for(size_t bytes) {
        if (stored.size() < bytes) stored.resize(bytes);
        return MutableBytes(stored).first(bytes);
    }

    // Reads from the record in `cached`. The page numbers of a delta record need no decoding.
    Status read_payload(uint64_t from, MutableBytes out) {
        const RecordHeader& header = cached->header;
        if (!cached->is_delta() || from + out.size() <= uint64_t{header.page_count} * 4) {
            return form.read_payload(from_segment, cached_at, *cached, from, out);
        }
        if (out.size() == header.payload_bytes) return decode_payload(out);
        if (std::exchange(decoded_at, 0) != cached_at) {
            decoded.resize(header.payload_bytes);
            TANIST_TRY(decode_payload(decoded));
            // A base from the disk may be damaged, and a caller that reads a part cannot check
            // that.
            if (from != 0 && hash128(decoded) != header.payload_hash)
                return corrupt("the payload does not fit its hash");
        }
        decoded_at = cached_at;
        std::copy_n(&decoded[from], out.size(), out.begin());
        return ok_status();
    }

    Status decode_payload(MutableBytes payload) {
        const MutableBytes bytes = room_for(cached->delta_bytes);
        TANIST_TRY(form.read_payload(from_segment, cached_at, *cached, 0, bytes));
        return deltas.decode(from_segment, cached_at, *cached, bytes, payload);
    }

    // Reads bytes of the record in `cached` as on the wire, however it is stored.
    Status read_wire(uint64_t offset, MutableBytes out) {
        if (offset < kRecordHeaderBytes) {
            const size_t count = std::min<size_t>(out.size(), kRecordHeaderBytes - offset);
            std::copy_n(cached->bytes.begin() + static_cast<ptrdiff_t>(offset), count, out.begin());
            out = out.subspan(count);
            offset += count;
        }
        const uint64_t payload_end = kRecordHeaderBytes + cached->header.payload_bytes;
        if (offset < payload_end && !out.empty()) {
            const size_t count = std::min<uint64_t>(out.size(), payload_end - offset);
            Status got = read_payload(offset - kRecordHeaderBytes, out.first(count));
            if (!got.ok()) return Error(got.error()).in(file.path());
            out = out.subspan(count);
        }
        std::ranges::fill(out, uint8_t{0});
        return ok_status();
    }

    // Walks forward from the nearest record with a known offset.
    Status seek(Lsn lsn) {
        Mark from = index.back();
        if (lsn < from.lsn) from = *std::prev(std::ranges::upper_bound(index, lsn, {}, &Mark::lsn));
        if (cached && cached->header.lsn < lsn && cached->header.lsn >= from.lsn)
            from = {cached->header.lsn.next(), behind_cached()};
        uint64_t offset = from.offset;
        for (Lsn at = from.lsn;; at = at.next()) {
            Result<StoredHead> head = decode_at(offset, at);
            if (!head.ok()) {
                cached.reset();
                return std::move(head).error();
            }
            if (at.value >= index.back().lsn.value + kIndexEvery) index.push_back({at, offset});
            cached = *head;
            cached_at = offset;
            if (at == lsn) return ok_status();
            offset = behind_cached();
        }
    }

    Result<LogReader::Run> read_records(Lsn from, Lsn end, size_t bytes_max, Bytes& out);
    Status open_cached(ByteView record, Bytes& out);

    // Makes `cached` the header of `lsn`.
    Status locate(Lsn lsn) {
        std::optional<Place> place = place_of(lsn);
        if (!place) return gone(lsn);
        Status opened = open_place(*place);
        if (opened.ok() && cached && cached->header.lsn == lsn) return ok_status();
        Status sought = opened.ok() ? seek(lsn) : std::move(opened);
        if (present(lsn)) return sought;
        forget();
        return gone(lsn);
    }
};

LogReader::LogReader(std::unique_ptr<State> state) : state_(std::move(state)) {}
LogReader::~LogReader() = default;

std::unique_ptr<LogReader> Log::reader() {
    return std::unique_ptr<LogReader>(new LogReader(std::make_unique<LogReader::State>(*state_)));
}

Result<RecordHeader> LogReader::header_of(Lsn lsn) {
    TANIST_TRY(state_->locate(lsn));
    return state_->cached->header;
}

Status LogReader::read(Lsn lsn, uint64_t offset, MutableBytes out) {
    State& s = *state_;
    TANIST_TRY(s.locate(lsn));
    const uint64_t bytes = s.cached->header.record_bytes();
    if (offset > bytes || out.size() > bytes - offset) {
        return invalid("LSN " + std::to_string(lsn.value) + " has only " + std::to_string(bytes) +
                       " bytes");
    }
    Status got = s.read_wire(offset, out);
    if (s.present(lsn)) return got;
    s.forget();
    return gone(lsn);
}

Result<LogReader::Run> LogReader::read_run(Lsn from, Lsn last, size_t bytes_max, Bytes& out) {
    State& s = *state_;
    TANIST_TRY(s.locate(from));
    const std::optional<State::Place> place = s.place_of(from);
    if (!place) return gone(from);
    if (s.cached->header.record_bytes() > bytes_max) return Run{from, 0};
    const size_t before = out.size();
    Result<Run> run = s.read_records(from, std::min(last, place->last), bytes_max, out);
    if (run.ok()) out.resize(before + run->bytes);
    if (s.present(from)) return run;
    s.forget();
    return gone(from);
}

// Requires: `cached` is the header of `from`. Bytes in `out` after the run have no meaning. An
// error counts only if the segment still belongs to the log.
Result<LogReader::Run> LogReader::State::read_records(Lsn from, Lsn end, size_t bytes_max,
                                                      Bytes& out) {
    const uint64_t start = cached_at;
    // Bytes after the last record may be anything, so a single record is read alone. For several
    // records, the first one gives an estimate of the stored size.
    const uint64_t first_bytes = form.stored_bytes(*cached);
    const uint64_t records =
        std::min(end.value - from.value + 1, bytes_max / cached->header.record_bytes());
    const uint64_t guess = cached->is_delta() ? records * first_bytes + kReadAheadBytes : bytes_max;
    const MutableBytes bytes = room_for(from == end ? first_bytes : std::max(first_bytes, guess));
    const size_t got = TANIST_TRY(read_at(start, bytes));
    out.reserve(out.size() + records * cached->header.record_bytes());
    Run run{from, 0};
    uint64_t at = 0;  // offset of the next record in `bytes`
    for (Lsn lsn = from; lsn <= end; lsn = lsn.next()) {
        const ByteView left = bytes.first(got).subspan(at);
        if (left.size() < form.head_bytes()) break;
        Result<StoredHead> head = decode(left.first(form.head_bytes()), start + at, lsn);
        if (!head.ok()) {
            if (lsn == from || present(from)) return std::move(head).error();
            break;
        }
        const uint64_t whole = form.stored_bytes(*head);
        if (whole > left.size() || run.bytes + head->header.record_bytes() > bytes_max) break;
        cached = *head;
        cached_at = start + at;
        TANIST_TRY(open_cached(left.first(whole), out));
        run = {lsn, run.bytes + head->header.record_bytes()};
        at += whole;
    }
    if (run.bytes == 0) return gone(from);
    return run;
}

// Appends the record in `cached` to `out`, as on the wire. `record`: its stored bytes.
Status LogReader::State::open_cached(ByteView record, Bytes& out) {
    const StoredHead& head = *cached;
    if (!form.sealed() && !head.is_delta()) {
        ByteWriter(out).raw(record);
        return ok_status();
    }
    const auto from_memory = [record](uint64_t at, MutableBytes bytes) -> Result<size_t> {
        const size_t count = std::min<size_t>(bytes.size(), record.size() - at);
        std::copy_n(record.begin() + static_cast<ptrdiff_t>(at), count, bytes.begin());
        return count;
    };
    const size_t at = out.size();
    out.resize(at + head.header.record_bytes());
    std::copy(head.bytes.begin(), head.bytes.end(), &out[at]);
    const MutableBytes payload = MutableBytes(out).subspan(
        at + kRecordHeaderBytes, static_cast<size_t>(head.header.payload_bytes));
    Status opened =
        form.sealed()
            ? form.read_payload(from_memory, 0, head, 0, payload)
            : deltas.decode(from_segment, cached_at, head,
                            record.subspan(kRecordHeaderBytes, head.delta_bytes), payload);
    return opened.ok() ? std::move(opened) : Status(Error(opened.error()).in(file.path()));
}

// The cursor stays at `record`, because its payload is read next.
Result<bool> LogReader::is_aborted(const RecordHeader& record) {
    State& s = *state_;
    TANIST_TRY(s.locate(record.lsn));
    const Lsn next_lsn = record.lsn.next();
    Result<StoredHead> next = gone(next_lsn);
    if (s.present(next_lsn)) {
        next = s.decode_at(s.behind_cached(), next_lsn);
        if (!s.present(next_lsn)) return gone(next_lsn);
        if (next) s.peeked = *next;
    } else {
        State other(s.log);
        Status located = other.locate(next_lsn);
        if (!located && located.error().code == Errc::not_found) return false;
        TANIST_TRY(std::move(located));
        next = *other.cached;
    }
    if (!next) return std::move(next).error();
    return next->header.kind == RecordKind::abort && next->header.subject == record.lsn;
}

Result<bool> LogReader::takes_effect(const RecordHeader& record) {
    if (record.kind != RecordKind::commit) return false;
    const bool aborted = TANIST_TRY(is_aborted(record));
    return !aborted;
}

Result<std::vector<Pgno>> LogReader::page_list(const RecordHeader& record) {
    Bytes list(size_t{record.page_count} * 4);
    TANIST_TRY(read(record.lsn, kRecordHeaderBytes, list));
    return decode_page_list(record, list);
}

Status LogReader::read_image(const RecordHeader& record, uint32_t index, MutableBytes image) {
    const uint64_t at = page_image_offset(record.page_count, record.page_bytes, index);
    return read(record.lsn, kRecordHeaderBytes + at, image);
}

Result<Bytes> LogReader::payload(const RecordHeader& header) {
    State& s = *state_;
    TANIST_TRY(s.locate(header.lsn));
    if (s.cached->header != header) return gone(header.lsn);
    Bytes payload(static_cast<size_t>(header.payload_bytes));
    TANIST_TRY(read(header.lsn, kRecordHeaderBytes, payload));
    if (hash128(payload) != header.payload_hash) {
        return corrupt(s.file.path() + ": the payload of LSN " + std::to_string(header.lsn.value) +
                       " does not fit its hash");
    }
    return payload;
}

}  // namespace tanist
