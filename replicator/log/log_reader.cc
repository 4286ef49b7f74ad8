#include <algorithm>
#include <array>
#include <utility>

#include "replicator/log/log_state.h"

namespace tanist {
namespace {

// One offset is kept per this many records. A step back reads half as many headers.
constexpr uint64_t kIndexEvery = 4;
// The next reader is likely to look at the records just before this reader's first one.
constexpr uint64_t kLookedBack = 32;
// A read takes more bytes than it needs. The surplus doubles while the reads go straight on.
constexpr size_t kReadAheadMin = 1u << 10;
constexpr size_t kReadAheadMax = 64u << 10;
constexpr uint64_t kCheckedTogether = 1u << 20;

Error wrong_payload(const File& segment, Lsn lsn) {
    return corrupt(segment.path() + ": the payload of LSN " + std::to_string(lsn.value) +
                   " does not fit its hash");
}

Error gone(Lsn lsn) {
    return {Errc::not_found, "LSN " + std::to_string(lsn.value) + " is not in the log"};
}

}  // namespace

// One segment is open at a time. The log may retire its file and reuse it at any moment. Data read
// from it counts only if present() confirms afterwards that the LSN is still in the log.
struct LogReader::State {
    struct Place {
        Lsn first;
        Lsn last;                 // last published record of the segment
        uint64_t end_offset = 0;  // the bytes before it no longer change
        uint64_t generation = 0;
        uint64_t drops = 0;
        RecordForm form;
        RecordOffset walked;
    };

    const Log::State& log;
    File file;
    Place open;  // of `file`, as last seen
    using Mark = RecordOffset;
    std::vector<Mark> index;  // of the open segment, ascending; never empty while file is open
    std::optional<StoredHead> cached;
    uint64_t cached_at = 0;
    std::optional<StoredHead> peeked;  // by is_aborted(); the next seek() usually wants it
    Bytes room;                        // it only grows
    ByteView window;                   // the part of `room` that has bytes of the segment...
    uint64_t window_at = 0;            // ...from this offset on
    size_t read_ahead = kReadAheadMin;
    std::array<uint8_t, kSealedHeadBytes> lone_head{};  // read or made outside the window
    StoredDeltas deltas;
    Bytes decoded;            // the payload of a delta or sealed record...
    uint64_t decoded_at = 0;  // ...and its offset; 0: none
    const StoredRead from_segment = [this](uint64_t at, MutableBytes out) {
        return read_at(at, out);
    };

    explicit State(const Log::State& l) : log(l) {}

    std::optional<Place> place_of(Lsn lsn) const {
        std::lock_guard lock(log.mutex);
        if (lsn > log.published.position.lsn || lsn < log.segments.front().first()) {
            return std::nullopt;
        }
        const auto after = std::ranges::upper_bound(log.segments, lsn, {}, &LiveSegment::first);
        const LiveSegment& segment = *std::prev(after);
        const bool is_tail = after == log.segments.end();
        const Lsn published = log.published.position.lsn;
        return Place{segment.first(),
                     is_tail ? published : std::min(published, after->previous.position.lsn),
                     is_tail ? log.published_to : segment.end_offset,
                     log.generation,
                     log.drops.load(),
                     segment.form,
                     segment.walked};
    }

    bool is_open(const Place& place) const {
        return file.is_open() && place.first == open.first && place.generation == open.generation;
    }

    // Whether the open segment has this record, and is still in the log.
    bool present(Lsn lsn) {
        if (!file.is_open() || lsn < open.first) return false;
        if (lsn <= open.last && log.drops.load() == open.drops) return true;
        const std::optional<Place> place = place_of(lsn);
        if (!place || !is_open(*place)) return false;
        open = *place;
        return true;
    }

    // Returns `outcome` if the record `lsn` is still present, else not_found.
    template <class T>
    Result<T> confirm(Lsn lsn, Result<T> outcome) {
        if (!outcome) window = {};  // the next try reads the file again
        if (present(lsn)) return outcome;
        forget();
        return gone(lsn);
    }

    void forget() {
        file.close();
        index.clear();
        window = {};
        deltas = {};
        decoded_at = 0;
        cached.reset();
        peeked.reset();
    }

    Status open_segment_of(Lsn lsn) {
        const std::optional<Place> place = place_of(lsn);
        if (!place) return gone(lsn);
        forget();
        Result<File> opened = File::open(log.segment_path(place->first), File::Mode::read);
        if (!opened) {
            const std::optional<Place> now = place_of(lsn);
            if (!now || now->generation != place->generation) return gone(lsn);
            if (opened.error().code != Errc::not_found) return opened.error();
            // Without the node's directory, a missing file proves nothing about the log.
            const std::string path = log.segment_path(place->first);
            const std::string node = directory_of(directory_of(path));
            return path_exists(node) ? corrupt(path + " was removed")
                                     : Error{Errc::io, node + " is away"};
        }
        file = std::move(*opened);
        open = *place;
        index = {{open.first, kRecordsAt}};
        if (open.walked.offset != 0) index.push_back(open.walked);
        return ok_status();
    }

    bool in_window(uint64_t offset, size_t count) const {
        return offset >= window_at && offset + count <= window_at + window.size();
    }

    // May end early, at the end of a record.
    Result<size_t> read_at(uint64_t offset, MutableBytes out) const {
        if (in_window(offset, out.size())) {
            std::copy_n(window.data() + (offset - window_at), out.size(), out.data());
            return out.size();
        }
        const size_t kept = log.recent.read({open.generation, open.first, offset}, out);
        const Result<size_t> got = kept > 0 ? kept : file.read_at(offset, out);
        return got || !got.error().is_bad_read ? got : corrupt(got.error().message);
    }

    // Bytes of one stored record, valid until the next call.
    Result<ByteView> stored(uint64_t offset, size_t count) {
        if (!in_window(offset, count)) {
            const bool goes_on = offset - window_at <= window.size() + kReadAheadMin;  // or wraps
            read_ahead = goes_on ? std::min(2 * read_ahead, kReadAheadMax) : kReadAheadMin;
            const uint64_t left = open.end_offset - std::min(offset, open.end_offset);
            const size_t wanted = std::max(count, std::min<size_t>(left, count + read_ahead));
            window = {};
            if (room.size() < wanted) room.resize(wanted);
            const size_t got = TANIST_TRY(read_at(offset, MutableBytes(room).first(wanted)));
            if (got < count) return corrupt("the file ends within the record");
            window = ByteView(room).first(got);
            window_at = offset;
        }
        return window.subspan(offset - window_at, count);
    }

    Result<StoredHead> decode(const Result<ByteView>& bytes, uint64_t offset, Lsn lsn) const {
        Result<StoredHead> head = bytes ? open.form.open_head(*bytes) : bytes.error();
        if (head.ok() && head->header.lsn == lsn) return head;
        const std::string where = file.path() + " at byte " + std::to_string(offset);
        if (!head.ok()) return Error(head.error()).in(where);
        return corrupt(where + ": LSN " + std::to_string(head->header.lsn.value) +
                       " stands where LSN " + std::to_string(lsn.value) + " belongs");
    }

    Result<StoredHead> decode_at(uint64_t offset, Lsn lsn) {
        if (peeked && peeked->header.lsn == lsn) return *peeked;
        return decode(stored(offset, open.form.head_bytes()), offset, lsn);
    }

    // The window stays at the record in `cached`, because its payload is read next.
    Result<StoredHead> decode_next() {
        const MutableBytes bytes = MutableBytes(lone_head).first(open.form.head_bytes());
        TANIST_TRY(read_stored(from_segment, behind_cached(), bytes));
        return decode(ByteView(bytes), behind_cached(), cached->header.lsn.next());
    }

    uint64_t behind_cached() const { return cached_at + open.form.stored_bytes(*cached); }

    // Reads from the record in `cached`. The page numbers of a delta record need no decoding.
    Status read_payload(uint64_t from, MutableBytes out) {
        const RecordHeader& header = cached->header;
        if (!cached->is_delta() || from + out.size() <= header.list_bytes())
            return open.form.read_payload(from_segment, cached_at, *cached, from, out);
        if (out.size() == header.payload_bytes) return decode_payload(out);
        const ByteView whole = TANIST_TRY(checked_payload());
        std::copy_n(&whole[from], out.size(), out.begin());
        return ok_status();
    }

    Status decode_payload(MutableBytes payload) {
        if (!cached->is_delta()) return read_payload(0, payload);
        const ByteView steps = TANIST_TRY(stored_deltas());
        return deltas.decode(from_segment, cached_at, *cached, steps, payload);
    }

    Result<ByteView> stored_deltas() {
        return stored(cached_at + kRecordHeaderBytes, cached->delta_bytes);
    }

    // A base from the disk may be damaged, and a caller that reads a part cannot check that.
    Result<ByteView> checked_payload() {
        if (std::exchange(decoded_at, 0) != cached_at) {
            decoded.resize(cached->header.payload_bytes);
            TANIST_TRY(decode_payload(decoded));
            if (hash128(decoded) != cached->header.payload_hash)
                return corrupt("the payload does not fit its hash");
        }
        decoded_at = cached_at;
        return ByteView(decoded);
    }

    ByteView wire_header() {
        const auto bytes = std::span(lone_head).first<kRecordHeaderBytes>();
        seal_record(cached->header, bytes);
        return bytes;
    }

    Result<ByteView> view(uint64_t offset, size_t count) {
        const RecordHeader& header = cached->header;
        if (offset == 0 && count == kRecordHeaderBytes) return wire_header();
        const bool is_list = offset == kRecordHeaderBytes && count == header.list_bytes();
        const uint64_t image = count == 0 ? 0 : (offset - header.image_at(0)) / count;  // or wraps
        if (!is_list && (count != header.page_bytes || image >= header.page_count ||
                         offset != header.image_at(static_cast<uint32_t>(image))))
            return invalid("LSN " + std::to_string(header.lsn.value) + " has no such part");
        if (open.form.sealed()) {
            const ByteView whole = TANIST_TRY(checked_payload());
            return whole.subspan(offset - kRecordHeaderBytes, count);
        }
        if (!cached->is_delta() || is_list) return stored(cached_at + offset, count);
        const ByteView steps = TANIST_TRY(stored_deltas());
        return deltas.image(from_segment, cached_at, *cached, steps, static_cast<uint32_t>(image));
    }

    // Reads bytes of the record in `cached` as on the wire, however it is stored.
    Status read_wire(uint64_t offset, MutableBytes out) {
        if (offset < kRecordHeaderBytes) {
            const size_t count = std::min<size_t>(out.size(), kRecordHeaderBytes - offset);
            std::copy_n(&wire_header()[offset], count, out.begin());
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

    // An engine opens a reader at the log's end each time a program opens the database.
    void share(const Mark& mark) const {
        std::lock_guard lock(log.mutex);
        const LiveSegment& tail = log.segments.back();
        if (open.generation == log.generation && open.first == tail.first() &&
            mark.lsn > tail.walked.lsn)
            tail.walked = mark;
    }

    // Walks forward from the nearest record with a known offset.
    Status seek(Lsn lsn) {
        auto before = index.end() - 1;
        if (lsn < before->lsn) before = std::ranges::upper_bound(index, lsn, {}, &Mark::lsn) - 1;
        Mark from = *before;
        if (cached && cached->header.lsn < lsn && cached->header.lsn >= from.lsn)
            from = {cached->header.lsn.next(), behind_cached()};
        uint64_t offset = from.offset;
        for (Lsn at = from.lsn;; at = at.next()) {
            Result<StoredHead> head = decode_at(offset, at);
            if (!head.ok()) {
                cached.reset();
                return std::move(head).error();
            }
            if (at.value >= before->lsn.value + kIndexEvery)
                before = index.insert(before + 1, {at, offset});
            if (at != from.lsn && at.value + kLookedBack == lsn.value) share({at, offset});
            cached = *head;
            cached_at = offset;
            if (at == lsn) return ok_status();
            offset = behind_cached();
        }
    }

    // Makes `cached` the header of `lsn`.
    Status locate(Lsn lsn) {
        if (!present(lsn)) {
            TANIST_TRY(open_segment_of(lsn));
        } else if (cached && cached->header.lsn == lsn) {
            return ok_status();
        }
        return confirm(lsn, seek(lsn));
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

Result<std::optional<RecordHeader>> LogReader::header_if_there(Lsn lsn) {
    const Result<RecordHeader> header = header_of(lsn);
    if (!header && header.error().code != Errc::not_found) return header.error();
    return header ? std::optional(*header) : std::nullopt;
}

Status LogReader::read(Lsn lsn, uint64_t offset, MutableBytes out) {
    State& s = *state_;
    TANIST_TRY(s.locate(lsn));
    const uint64_t bytes = s.cached->header.record_bytes();
    if (offset > bytes || out.size() > bytes - offset) {
        return invalid("LSN " + std::to_string(lsn.value) + " has only " + std::to_string(bytes) +
                       " bytes");
    }
    return s.confirm(lsn, s.read_wire(offset, out));
}

Result<ByteView> LogReader::view(Lsn lsn, uint64_t offset, size_t count) {
    State& s = *state_;
    TANIST_TRY(s.locate(lsn));
    Result<ByteView> bytes = s.view(offset, count);
    if (!bytes) bytes = std::move(bytes).error().in(s.file.path());
    return s.confirm(lsn, std::move(bytes));
}

Result<LogReader::Run> LogReader::read_run(Lsn from, Lsn last, size_t bytes_max, Bytes& out) {
    Run run{from, 0};
    for (Lsn lsn = from; lsn <= last; lsn = lsn.next()) {
        const RecordHeader header = TANIST_TRY(header_of(lsn));
        if (run.bytes + header.record_bytes() > bytes_max) break;
        out.resize(out.size() + header.record_bytes());
        TANIST_TRY(read(lsn, 0, MutableBytes(out).last(header.record_bytes())));
        run = {lsn, run.bytes + header.record_bytes()};
    }
    return run;
}

Result<bool> LogReader::is_aborted(const RecordHeader& record) {
    State& s = *state_;
    TANIST_TRY(s.locate(record.lsn));
    const Lsn next_lsn = record.lsn.next();
    const auto aborts = [&](const StoredHead& next) {
        return next.header.kind == RecordKind::abort && next.header.subject == record.lsn;
    };
    // This check comes first. If the record arrived after present(), `other` would walk the open
    // segment again.
    if (next_lsn > s.open.last && !s.place_of(next_lsn)) return false;
    if (s.present(next_lsn)) {
        s.peeked = TANIST_TRY(s.confirm(next_lsn, s.decode_next()));
        return aborts(*s.peeked);
    }
    State other(s.log);
    const Status located = other.locate(next_lsn);
    if (located) return aborts(*other.cached);
    return located.error().code == Errc::not_found ? Result<bool>(false) : located.error();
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
    return read(record.lsn, record.image_at(index), image);
}

Result<Bytes> LogReader::payload(const RecordHeader& header) {
    State& s = *state_;
    TANIST_TRY(s.locate(header.lsn));
    if (s.cached->header != header) return gone(header.lsn);
    Bytes payload(static_cast<size_t>(header.payload_bytes));
    TANIST_TRY(read(header.lsn, kRecordHeaderBytes, payload));
    if (hash128(payload) != header.payload_hash) return wrong_payload(s.file, header.lsn);
    return payload;
}

Status LogReader::check_payload(const RecordHeader& header) {
    Hasher128 hasher;
    Bytes part;
    for (uint64_t at = 0; at < header.payload_bytes; at += part.size()) {
        part.resize(std::min(kCheckedTogether, header.payload_bytes - at));
        TANIST_TRY(read(header.lsn, kRecordHeaderBytes + at, part));
        hasher.update(part);
    }
    if (hasher.digest() != header.payload_hash) return wrong_payload(state_->file, header.lsn);
    return ok_status();
}

}  // namespace tanist
