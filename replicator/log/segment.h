// The head of a segment file: its log, where its records begin, and the last record known to be
// durable. Format: docs/log-format.md, "Segment". Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "replicator/base/bytes.h"
#include "replicator/log/log.h"

namespace tanist {

constexpr uint32_t kSegmentMagic = 0x4753'4E54;  // "TNSG"
constexpr uint16_t kSegmentVersion = 1;
constexpr size_t kSegmentHeaderBytes = 128;
constexpr size_t kMarkAt = kSegmentHeaderBytes;  // the durable marks follow the header
constexpr size_t kMarkBytes = 32;
constexpr size_t kMarks = 2;
constexpr size_t kRecordsAt = 192;
static_assert(kMarkAt + kMarks * kMarkBytes == kRecordsAt);

struct SegmentHeader {
    GroupId group;
    LogPoint previous;        // the point before the first record
    uint64_t sealed_by = 0;   // LogCipher::id(); zero: the records are plain
    bool has_deltas = false;  // new records may be deltas; never if they are sealed
    Lsn first() const { return previous.position.lsn.next(); }
    bool operator==(const SegmentHeader&) const = default;
};

void seal_segment(const SegmentHeader& header, std::span<uint8_t, kSegmentHeaderBytes> out);
// Errors: corrupt; version (the message has both numbers).
Result<SegmentHeader> decode_segment_header(ByteView bytes);

// Written in place after each fdatasync. If the machine has booted since, records after `durable`
// may be missing, in any order. With the current boot id there was no power failure, so any bad
// record is damage. Two places are written in turn, because the newest mark is not synced. A power
// failure may tear it; the mark before it is durable and still shows that the boot has changed.
struct DurableMark {
    BootId boot;
    Lsn durable;
    bool operator==(const DurableMark&) const = default;
};
void seal_mark(const DurableMark& mark, std::span<uint8_t, kMarkBytes> out);
std::optional<DurableMark> decode_mark(ByteView bytes);  // nullopt: no mark, or a torn one

struct FoundMark {
    DurableMark mark;
    size_t place;  // of kMarks
};
// The mark written last. `head`: the segment from its first byte. `boot`: the id of the current
// boot.
std::optional<FoundMark> newest_mark(ByteView head, const BootId& boot);

std::string segment_name(Lsn first);
std::optional<Lsn> parse_segment_name(std::string_view name);

}  // namespace tanist
