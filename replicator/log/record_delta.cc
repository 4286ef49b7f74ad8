#include "replicator/log/record_delta.h"

#include <algorithm>
#include <cstring>

namespace tanist {
namespace {

constexpr size_t kMatchBytesMin = 8;  // more than a step's own five bytes
// An insert or a delete moves the rest of a b-tree page's cell pointers by one pointer.
constexpr int kShifts[] = {0, -2, 2};

// image[begin, end) equals the base at the same place plus `shift`.
struct Match {
    size_t begin;
    size_t end;
    int shift;
};

bool is_same_word(const uint8_t* a, const uint8_t* b) {
    return std::memcmp(a, b, kMatchBytesMin) == 0;
}

// The number of leading bytes that are equal, at most `most`. Most of a page is one long match.
size_t common_prefix(const uint8_t* a, const uint8_t* b, size_t most) {
    constexpr size_t kBlockBytes = 512;
    size_t at = 0;
    while (most - at >= kBlockBytes && std::memcmp(a + at, b + at, kBlockBytes) == 0)
        at += kBlockBytes;
    while (most - at >= kMatchBytesMin && is_same_word(a + at, b + at)) at += kMatchBytesMin;
    while (at < most && a[at] == b[at]) ++at;
    return at;
}

// The first match from `from` on, or an empty one at the image's end.
Match next_match(ByteView image, ByteView base, size_t from) {
    const size_t size = image.size();
    for (size_t at = from; at + kMatchBytesMin <= size; at += kMatchBytesMin) {
        for (const int shift : kShifts) {
            const size_t there = at + shift;  // wraps below zero
            if (there > size - kMatchBytesMin || !is_same_word(&image[at], &base[there])) continue;
            size_t before = 0;
            while (before < std::min(at - from, there) &&
                   image[at - before - 1] == base[there - before - 1])
                ++before;
            const size_t after =
                common_prefix(&image[at], &base[there], size - std::max(at, there));
            return {at - before, at + after, shift};
        }
    }
    return {size, size, 0};
}

// Both coders take the next piece of a run, and leave the whole piece in its base.
struct DeltaEncoder {
    ByteReader in;
    ByteWriter out;

    bool piece(Bytes& base) {
        const ByteView image = in.raw(base.size());
        append_delta(image, base, out);
        std::copy(image.begin(), image.end(), base.begin());
        return in.ok();
    }
};

struct DeltaDecoder {
    ByteReader in;
    Bytes& run;
    ByteWriter out{run};

    bool piece(Bytes& base) {
        const size_t begin = run.size();
        if (!apply_delta(in, base, run)) return false;
        std::copy_n(&run[begin], base.size(), base.begin());
        return true;
    }
};

Error malformed_run() { return corrupt("the deltas of a message are not whole records"); }

}  // namespace

// A step takes five bytes and all but the last save more, so the steps fit on the stack.
void append_delta(ByteView image, ByteView base, ByteWriter& out) {
    std::array<uint8_t, UINT16_MAX + kMatchBytesMin> room;
    SpanWriter steps(room);
    for (size_t at = 0; at < image.size();) {
        const Match match = next_match(image, base, at);
        steps.fields(static_cast<uint16_t>(match.begin - at));
        steps.raw(image.subspan(at, match.begin - at));
        steps.fields(static_cast<uint16_t>(match.end - match.begin),
                     static_cast<int8_t>(match.shift));
        at = match.end;
    }
    out.raw(steps.written());
}

bool apply_delta(ByteReader& steps, ByteView base, Bytes& out) {
    ByteWriter image(out);
    const size_t begin = out.size();
    while (out.size() - begin < base.size()) {
        image.raw(steps.raw(steps.u16()));
        const size_t at = out.size() - begin;
        const size_t count = steps.u16();
        const size_t there = at + static_cast<int8_t>(steps.u8());  // wraps below zero
        if (!steps.ok() || count > base.size() || std::max(at, there) > base.size() - count)
            return false;
        image.raw(ByteView(base).subspan(there, count));
    }
    return true;
}

// Pages may share a slot. Another page's image is a poor base, but both sides use the same one.
Bytes& RecordDeltas::base_of(uint32_t page, uint32_t page_bytes) {
    if (page_bytes != page_bytes_) images_.clear();
    page_bytes_ = page_bytes;
    const auto slots = static_cast<uint32_t>(kDeltaCacheBytes / page_bytes);
    return images_.try_emplace(page % slots, page_bytes).first->second;
}

template <class Coder>
Status RecordDeltas::walk(Coder& coder) {
    for (uint64_t run_bytes = 0; coder.in.left() > 0;) {
        if (!coder.piece(header_)) return malformed_run();
        const RecordHeader header = TANIST_TRY(decode_record_header(header_));
        run_bytes += header.record_bytes();
        if (run_bytes > kRunBytesMax) return malformed_run();
        const ByteView list =
            coder.in.raw(page_image_offset(header.page_count, header.page_bytes, 0));
        coder.out.raw(list);
        ByteReader pages(list);
        for (uint32_t i = 0; i < header.page_count; ++i) {
            if (!coder.piece(base_of(pages.u32(), header.page_bytes))) return malformed_run();
        }
    }
    return ok_status();
}

Status RecordDeltas::encode(ByteView run, Bytes& out) {
    DeltaEncoder encoder{ByteReader(run), ByteWriter(out)};
    return walk(encoder);
}

Result<Bytes> RecordDeltas::decode(ByteView deltas) {
    // The buffer is reused, so the returned copy is the only allocation.
    run_.clear();
    DeltaDecoder decoder{ByteReader(deltas), run_};
    TANIST_TRY(walk(decoder));
    return run_;
}

}  // namespace tanist
