#include "replicator/log/segment.h"

#include "replicator/base/text/number.h"
#include "replicator/log/record.h"

namespace tanist {
namespace {

constexpr uint64_t kFlagSealed = 1;
constexpr uint64_t kFlagDeltas = 6;
// Earlier programs wrote this flag, and cannot read steps from zeros. So such a segment gets no
// more deltas.
constexpr uint64_t kFlagOlderDeltas = 2;
constexpr std::array<uint8_t, 40> kSegmentReserved{};
constexpr size_t kNameDigits = 20;
constexpr std::string_view kNameEnd = ".log";

}  // namespace

void seal_segment(const SegmentHeader& header, std::span<uint8_t, kSegmentHeaderBytes> out) {
    const uint64_t flags = header.sealed_by != 0 ? kFlagSealed
                           : header.has_deltas   ? kFlagDeltas
                                                 : 0;
    SpanWriter w(out);
    w.fields(kSegmentMagic, kSegmentVersion, uint16_t{kSegmentHeaderBytes}, flags);
    w.fields(header.group, header.first(), header.previous, header.sealed_by, kSegmentReserved);
    w.checksum();
}

Result<SegmentHeader> decode_segment_header(ByteView bytes) {
    if (bytes.size() < kSegmentHeaderBytes) {
        return corrupt("the segment is shorter than its header");
    }
    bytes = bytes.first(kSegmentHeaderBytes);
    TANIST_TRY(check_header_frame(bytes, "segment", kSegmentMagic, kSegmentVersion));
    ByteReader in(bytes.subspan(8));
    const uint64_t flags = in.u64();
    if (flags > kFlagOlderDeltas && flags != kFlagDeltas) {
        return Error{Errc::version, "segment flags " + std::to_string(flags) +
                                        " are not known; this Tanist knows only 0, 1, 2 and 6"};
    }
    SegmentHeader header;
    Lsn first;
    auto reserved = kSegmentReserved;
    in.fields(header.group, first, header.previous, header.sealed_by, reserved);
    header.has_deltas = flags == kFlagDeltas;
    if (reserved != kSegmentReserved) return corrupt("reserved bytes of the segment are not zero");
    if ((flags == kFlagSealed) != (header.sealed_by != 0)) {
        return corrupt("the segment's flags and its key do not go together");
    }
    if (header.group.is_zero()) return corrupt("the segment names no group");
    if (first != header.first() || first.value == 0) {
        return corrupt("the segment's first LSN does not follow the previous one");
    }
    return header;
}

void seal_mark(const DurableMark& mark, std::span<uint8_t, kMarkBytes> out) {
    SpanWriter w(out);
    w.fields(mark.boot, mark.durable);
    w.checksum();
}

std::optional<DurableMark> decode_mark(ByteView bytes) {
    ByteReader in(bytes);
    DurableMark mark;
    in.fields(mark.boot, mark.durable);
    in.checksum();
    return in.ok() ? std::optional(mark) : std::nullopt;
}

// Durable LSNs never decrease. Of two marks with equal LSNs, the one from this boot is later.
std::optional<FoundMark> newest_mark(ByteView head, const BootId& boot) {
    std::optional<FoundMark> newest;
    for (size_t place = 0; place < kMarks; ++place) {
        const size_t at = kMarkAt + place * kMarkBytes;
        if (head.size() < at + kMarkBytes) break;
        const std::optional<DurableMark> mark = decode_mark(head.subspan(at));
        if (!mark) continue;
        const bool later = !newest || mark->durable > newest->mark.durable ||
                           (mark->durable == newest->mark.durable && mark->boot == boot);
        if (later) newest = FoundMark{*mark, place};
    }
    return newest;
}

std::string segment_name(Lsn first) {
    std::string digits = std::to_string(first.value);
    return std::string(kNameDigits - digits.size(), '0') + digits + std::string(kNameEnd);
}

std::optional<Lsn> parse_segment_name(std::string_view name) {
    if (name.size() != kNameDigits + kNameEnd.size() || !name.ends_with(kNameEnd)) {
        return std::nullopt;
    }
    const uint64_t first = parse_number<uint64_t>(name.substr(0, kNameDigits)).value_or(0);
    return first != 0 ? std::optional(Lsn(first)) : std::nullopt;
}

}  // namespace tanist
