#include "replicator/log/recovery.h"

#include <algorithm>

#include <cstring>
#include "replicator/base/hash.h"
#include "replicator/log/stored_delta.h"

namespace tanist {
namespace {

constexpr size_t kWindowBytes = 256u << 10;

// Reads a source in large pieces. A view is valid until the next call.
class Window {
  public:
    explicit Window(const SegmentSource& source) : source_(source) {}

    // Returns at most `count` bytes, and fewer only at the end. Requires: count <= kWindowBytes.
    Result<ByteView> at(uint64_t offset, size_t count, size_t ahead) {
        if (offset < start_ || offset + count > start_ + bytes_.size()) {
            bytes_.resize(std::max(count, ahead));
            const size_t got = TANIST_TRY(source_.read(offset, bytes_));
            bytes_.resize(got);
            start_ = offset;
        }
        const size_t from = static_cast<size_t>(offset - start_);
        return ByteView(bytes_).subspan(from, std::min(count, bytes_.size() - from));
    }

    // The number of bytes from `offset` on that are known to differ from `byte`. Requires: the last
    // call of at() was for `offset`.
    size_t bytes_before(uint8_t byte, uint64_t offset) const {
        const ByteView rest = ByteView(bytes_).subspan(offset - start_);
        const auto* found =
            static_cast<const uint8_t*>(std::memchr(rest.data(), byte, rest.size()));
        return found != nullptr ? found - rest.data() : rest.size();
    }

  private:
    const SegmentSource& source_;
    Bytes bytes_;
    uint64_t start_ = 0;
};

// The result of the scan at one offset.
struct Spot {
    enum class Kind { good, empty, broken_header, broken_payload };
    Kind kind = Kind::empty;
    RecordHeader header;        // good and broken_payload
    uint64_t stored_bytes = 0;  // good and broken_payload
    std::string why;
};

// A whole record after a bad spot.
struct LaterRecord {
    uint64_t offset = 0;
    Lsn lsn;
};

class Scanner {
  public:
    Scanner(const SegmentSource& source, const ScanAsk& ask)
        : ask_(ask), source_(source), window_(source) {
        scan_.end = ask.header.previous;
    }

    Result<SegmentScan> run() {
        if (source_.bytes < kRecordsAt) return corrupt("the segment is shorter than its head");
        for (;;) {
            if (ask_.until && scan_.end.position.lsn.next() == *ask_.until) break;
            Spot spot = TANIST_TRY(read_spot());
            if (spot.kind != Spot::Kind::good) {
                TANIST_TRY(judge_end(spot));
                break;
            }
            const uint64_t offset = scan_.end_offset;
            scan_.end_offset += spot.stored_bytes;
            scan_.end = spot.header.point();
            scan_.records += 1;
            scan_.record_bytes += spot.header.record_bytes();
            scan_.last = spot.header;
            if (ask_.visit) ask_.visit(offset, spot.header);
        }
        return std::move(scan_);
    }

  private:
    bool is_last_segment() const { return !ask_.until.has_value(); }
    bool may_be_missing(Lsn lsn) const { return ask_.power_lost && lsn > ask_.durable; }
    Lsn expected() const { return scan_.end.position.lsn.next(); }

    // If payloads are not checked, the headers are far apart, and reading far ahead would be
    // wasted.
    size_t ahead() const { return wants_payload(expected()) ? kWindowBytes : 4096; }

    bool wants_payload(Lsn lsn) const {
        return ask_.check_payloads || is_last_segment() || lsn.next() == *ask_.until ||
               may_be_missing(lsn);
    }

    Result<Spot> read_spot() {
        const uint64_t at = scan_.end_offset;
        const ByteView bytes = TANIST_TRY(window_.at(at, ask_.form.head_bytes(), ahead()));
        Spot spot;
        Result<StoredHead> head = ask_.form.open_head(bytes);
        if (!head.ok()) {
            if (head.error().code == Errc::version) {
                return Error(head.error()).in("at byte " + std::to_string(at));
            }
            ByteReader in(bytes);
            const bool begun = in.u32() == ask_.form.magic();
            spot.kind = begun ? Spot::Kind::broken_header : Spot::Kind::empty;
            spot.why = head.error().message;
            return spot;
        }
        const RecordHeader* header = &head->header;
        spot.header = *header;
        spot.stored_bytes = ask_.form.stored_bytes(*head);
        // A recycled segment has old records after its tail. They are whole, but not the next ones.
        spot.why = why_not_next(*header, ask_.header.group, scan_.end);
        if (!spot.why.empty()) {
            const bool stale = header->lsn <= scan_.end.position.lsn;
            if (!stale) spot.kind = Spot::Kind::broken_header;
            return spot;
        }
        if (at + spot.stored_bytes > source_.bytes) {
            spot.kind = Spot::Kind::broken_payload;
            spot.why = "the file ends within the record";
            return spot;
        }
        spot.kind = Spot::Kind::good;
        if (!wants_payload(header->lsn)) return spot;
        if (!TANIST_TRY(head->is_delta() ? deltas_fit(at, *head) : payload_fits(at, *head))) {
            spot.kind = Spot::Kind::broken_payload;
            spot.why = "the payload does not fit its hash";
        }
        return spot;
    }

    // The hash of the stored bytes shows a torn write. Only a full check builds the pages.
    Result<bool> deltas_fit(uint64_t at, const StoredHead& head) {
        const ByteView stored =
            TANIST_TRY(window_.at(at + kRecordHeaderBytes, head.delta_bytes, kWindowBytes));
        if (hash64(stored) != head.delta_hash) return false;
        if (!ask_.check_payloads) return true;
        part_.resize(head.header.payload_bytes);
        Status got = deltas_.decode(source_.read, at, head, stored, part_);
        if (!got.ok() && got.error().code != Errc::corrupt) return std::move(got).error();
        return got.ok() && hash128(part_) == head.header.payload_hash;
    }

    Result<bool> payload_fits(uint64_t at, const StoredHead& head) {
        const StoredRead read = [this](uint64_t offset, MutableBytes out) -> Result<size_t> {
            const ByteView part = TANIST_TRY(window_.at(offset, out.size(), kWindowBytes));
            std::copy(part.begin(), part.end(), out.begin());
            return part.size();
        };
        hasher_.reset();
        for (uint64_t from = 0; from < head.header.payload_bytes;) {
            part_.resize(static_cast<size_t>(
                std::min<uint64_t>(head.header.payload_bytes - from, kSealChunkBytes)));
            Status got = ask_.form.read_payload(read, at, head, from, part_);
            if (!got.ok() && got.error().code == Errc::corrupt) return false;
            if (!got.ok()) return std::move(got).error();
            hasher_.update(part_);
            from += part_.size();
        }
        return hasher_.digest() == head.header.payload_hash;
    }

    // Decides between a clean end and damage if there is no good record at end_offset.
    Status judge_end(const Spot& spot) {
        const uint64_t at = scan_.end_offset;
        const uint64_t left = source_.bytes - at;
        const std::string what = "LSN " + std::to_string(expected().value) + " at byte " +
                                 std::to_string(at) + ": " + spot.why;
        const std::string doubt = std::to_string(left) + " bytes are in doubt";
        if (!is_last_segment() && !may_be_missing(expected())) {
            return corrupt(what + "; the log goes on at LSN " + std::to_string(ask_.until->value) +
                           ", " + doubt);
        }
        if (expected() <= ask_.durable) {
            return corrupt(what + "; records up to LSN " + std::to_string(ask_.durable.value) +
                           " were on the disk, " + doubt);
        }
        const std::optional<LaterRecord> later = TANIST_TRY(find_later(spot));
        if (later && !ask_.power_lost) {
            return corrupt(what + "; LSN " + std::to_string(later->lsn.value) +
                           " stands behind it at byte " + std::to_string(later->offset) + ", " +
                           std::to_string(later->offset - at) + " bytes are damaged");
        }
        if (spot.kind == Spot::Kind::empty && !later) return ok_status();
        const uint64_t bytes =
            spot.kind == Spot::Kind::broken_payload ? spot.stored_bytes : ask_.form.head_bytes();
        scan_.torn_bytes = later ? left : std::min(bytes, left);
        scan_.torn_reason = what;
        return ok_status();
    }

    // Finds a whole record of a later LSN after the bad spot. Stale records have lower LSNs: a
    // segment is recycled only after newer records were written, and never by reset().
    Result<std::optional<LaterRecord>> find_later(const Spot& spot) {
        uint64_t offset = scan_.end_offset + 8;
        // A page image may contain the bytes of a record. If the bad record's length is known, the
        // search skips its payload.
        if (spot.kind == Spot::Kind::broken_payload) {
            offset = scan_.end_offset + spot.stored_bytes;
        }
        const size_t head_bytes = ask_.form.head_bytes();
        while (offset + head_bytes <= source_.bytes) {
            const ByteView bytes = TANIST_TRY(window_.at(offset, head_bytes, kWindowBytes));
            if (bytes.size() < head_bytes) break;
            ByteReader in(bytes);
            if (in.u32() == ask_.form.magic()) {
                Result<StoredHead> head = ask_.form.open_head(bytes);
                if (head.ok() && head->header.group == ask_.header.group &&
                    head->header.lsn > scan_.end.position.lsn &&
                    head->header.epoch >= scan_.end.position.epoch) {
                    return std::optional(LaterRecord{offset, head->header.lsn});
                }
            }
            const auto first_byte = static_cast<uint8_t>(ask_.form.magic());
            offset += std::max<uint64_t>(8, padded(window_.bytes_before(first_byte, offset)));
        }
        return std::optional<LaterRecord>();
    }

    const ScanAsk& ask_;
    const SegmentSource& source_;
    Window window_;
    Hasher128 hasher_;
    Bytes part_;
    StoredDeltas deltas_;
    SegmentScan scan_;
};

}  // namespace

std::string why_not_next(const RecordHeader& header, GroupId group, const LogPoint& at) {
    if (header.group != group) {
        return "the record is of group " + to_string(header.group) + ", the log of group " +
               to_string(group);
    }
    if (header.lsn != at.position.lsn.next()) {
        return "LSN " + std::to_string(header.lsn.value) + " does not follow LSN " +
               std::to_string(at.position.lsn.value);
    }
    if (header.epoch < at.position.epoch) {
        return "epoch " + std::to_string(header.epoch.value) + " follows epoch " +
               std::to_string(at.position.epoch.value);
    }
    if (header.previous != at.chain) return "the record follows another history";
    return {};
}

Result<SegmentScan> scan_segment(const SegmentSource& source, const ScanAsk& ask) {
    return Scanner(source, ask).run();
}

}  // namespace tanist
