#include "replicator/log/page_delta.h"

#include <algorithm>
#include <cstring>

namespace tanist {
namespace {

constexpr size_t kMatchBytesMin = 8;  // more than a step's own five bytes
// An insert or a delete moves the rest of a b-tree page's cell pointers by one pointer.
constexpr int kShifts[] = {0, -2, 2};

// A step takes five bytes and all but the last save more, so the steps of an image fit.
using StepRoom = std::array<uint8_t, UINT16_MAX + kMatchBytesMin>;

// image[begin, end) equals the base at the same place plus `shift`.
struct Match {
    size_t begin;
    size_t end;
    int shift;
};

uint64_t word_at(const uint8_t* at) {
    uint64_t word;
    std::memcpy(&word, at, sizeof word);
    return word;
}

bool is_same_line(const uint8_t* a, const uint8_t* b) {
    uint64_t difference = 0;
#pragma GCC unroll 8
    for (size_t at = 0; at < 64; at += 8) difference |= word_at(a + at) ^ word_at(b + at);
    return difference == 0;
}

// The number of leading bytes that are equal, at most `most`. Most of a page is one long match.
size_t common_prefix(const uint8_t* a, const uint8_t* b, size_t most) {
    constexpr size_t kBlockBytes = 512;
    size_t at = 0;
    while (most - at >= kBlockBytes && std::memcmp(a + at, b + at, kBlockBytes) == 0)
        at += kBlockBytes;
    while (most - at >= 64 && is_same_line(a + at, b + at)) at += 64;
    while (most - at >= 8 && word_at(a + at) == word_at(b + at)) at += 8;
    while (at < most && a[at] == b[at]) ++at;
    return at;
}

// The next match from `from` on, or an empty one at the image's end. A page without a base has few
// matches, so the search takes longer strides while it finds none.
Match next_match(ByteView image, ByteView base, size_t from) {
    const size_t size = image.size();
    for (size_t at = from; at + kMatchBytesMin <= size;
         at += kMatchBytesMin + (at - from) / 256 * 8) {
        const uint64_t word = word_at(&image[at]);
#pragma GCC unroll 3
        for (const int shift : kShifts) {
            const size_t there = at + shift;  // wraps below zero
            if (there > size - kMatchBytesMin || word != word_at(&base[there])) continue;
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

// Calls visit(new bytes, match) for each step. The new bytes end where the match begins.
bool walk_steps(ByteReader& steps, size_t size, auto visit) {
    for (size_t at = 0; at < size;) {
        const ByteView fresh = steps.raw(steps.u16());
        const size_t count = steps.u16();
        const int shift = static_cast<int8_t>(steps.u8());
        at += fresh.size();
        const size_t there = at + shift;  // wraps below zero
        if (!steps.ok() || count > size || std::max(at, there) > size - count) return false;
        visit(fresh, Match{at, at + count, shift});
        at += count;
    }
    return true;
}

}  // namespace

void append_delta(ByteView image, MutableBytes base, Bytes& out) {
    StepRoom room;
    SpanWriter steps(room);
    for (size_t at = 0; at < image.size();) {
        const Match match = next_match(image, base, at);
        steps.fields(static_cast<uint16_t>(match.begin - at));
        steps.raw(image.subspan(at, match.begin - at));
        steps.fields(static_cast<uint16_t>(match.end - match.begin),
                     static_cast<int8_t>(match.shift));
        at = match.end;
    }
    ByteWriter(out).raw(steps.written());
    ByteReader written(steps.written());
    walk_steps(written, image.size(), [&](ByteView fresh, const Match& match) {
        const size_t from = match.begin - fresh.size();
        const size_t to = match.shift == 0 ? match.begin : match.end;
        std::memcpy(base.data() + from, image.data() + from, to - from);
    });
}

// One step may overwrite the source of the next. So the first pass puts the shifted bytes aside.
bool apply_delta(ByteReader& steps, MutableBytes base) {
    StepRoom shifted;
    ByteReader again = steps;
    const bool is_valid = walk_steps(steps, base.size(), [&](ByteView, const Match& match) {
        if (match.shift == 0) return;
        std::memcpy(&shifted[match.begin], base.data() + match.begin + match.shift,
                    match.end - match.begin);
    });
    return is_valid && walk_steps(again, base.size(), [&](ByteView fresh, const Match& match) {
               std::copy(fresh.begin(), fresh.end(), base.data() + match.begin - fresh.size());
               if (match.shift == 0) return;
               std::copy(&shifted[match.begin], &shifted[match.end], base.data() + match.begin);
           });
}

bool skip_delta(ByteReader& steps, size_t image_bytes) {
    return walk_steps(steps, image_bytes, [](ByteView, const Match&) {});
}

}  // namespace tanist
