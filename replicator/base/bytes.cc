#include "replicator/base/bytes.h"

#include "replicator/base/hash.h"

namespace tanist {

std::string ByteReader::text(size_t bytes_max) {
    size_t count = u16();
    if (count > bytes_max) ok_ = false;
    return std::string(as_text(raw(count)));
}

void ByteReader::checksum() {
    const uint64_t expected = hash64(bytes_.first(at_));
    if (u64() != expected) fail();
}

ByteView checked_content(ByteView bytes) {
    ByteReader in(bytes);
    const ByteView content = in.raw(bytes.size() - sizeof(uint64_t));  // fails if that is negative
    in.checksum();
    return in.ok() ? content : ByteView();
}

void ByteWriter::checksum() { u64(hash64(out_)); }
void SpanWriter::checksum() { number(hash64(out_.first(at_))); }

void ByteWriter::integer(uint64_t v, size_t count) {
    for (size_t i = 0; i < count; ++i) out_.push_back(static_cast<uint8_t>(v >> (8 * i)));
}

void ByteWriter::text(std::string_view text, uint16_t bytes_max) {
    text = text.substr(0, bytes_max);
    u16(static_cast<uint16_t>(text.size()));
    raw(view_of(text));
}

uint32_t load_be32(const uint8_t* at) {
    return uint32_t{at[0]} << 24 | uint32_t{at[1]} << 16 | uint32_t{at[2]} << 8 | uint32_t{at[3]};
}

void store_be32(uint8_t* at, uint32_t v) {
    at[0] = static_cast<uint8_t>(v >> 24);
    at[1] = static_cast<uint8_t>(v >> 16);
    at[2] = static_cast<uint8_t>(v >> 8);
    at[3] = static_cast<uint8_t>(v);
}

uint16_t load_be16(const uint8_t* at) {
    return static_cast<uint16_t>(uint16_t{at[0]} << 8 | uint16_t{at[1]});
}

}  // namespace tanist
