// Little-endian fields in byte ranges, always with bounds checks. No format uses packed structs or
// memcpy of structs. A reader that has passed its end stays failed and returns zeros, so a decoder
// checks ok() once, at the end.
//
// Readers and writers share the names fields(), text() and checksum(). So one function can list the
// fields of a format for both directions:
//
//   void transfer(auto& io, Is<Ack> auto& ack) { io.fields(ack.received, ack.durable); }
//
// A field takes as many bytes as its type has. Changing that type changes the format.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "replicator/base/ids.h"

namespace tanist {

using Bytes = std::vector<uint8_t>;
using ByteView = std::span<const uint8_t>;
using MutableBytes = std::span<uint8_t>;

inline ByteView view_of(std::string_view text) {
    return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

inline std::string_view as_text(ByteView bytes) {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// Returns the end of the copy. Requires: `to` has room, and does not point into `from`.
inline uint8_t* copy_bytes(ByteView from, uint8_t* to) {
    return std::copy(from.begin(), from.end(), to);
}

// `Type`, const or not.
template <class T, class Type>
concept Is = std::same_as<std::remove_const_t<T>, Type>;

template <class T>
concept WholeNumber = std::is_integral_v<T> || std::is_enum_v<T>;

// Reduces an identifier of ids.h or keys.h to numbers and arrays of bytes.
template <class Io, class Field>
void transfer_field(Io& io, Field& field) {
    if constexpr (Is<Field, LogPoint>) {
        io.fields(field.position, field.chain);
    } else if constexpr (Is<Field, Position>) {
        io.fields(field.epoch, field.lsn);
    } else if constexpr (requires { field.value; }) {
        static_assert(sizeof field == sizeof field.value);
        io.number(field.value);
    } else if constexpr (requires { field.bytes; }) {
        static_assert(sizeof field == sizeof field.bytes);
        io.fields(field.bytes);
    } else if constexpr (WholeNumber<Field>) {
        io.number(field);
    } else if constexpr (std::is_const_v<Field>) {
        io.raw(field);
    } else {
        io.into(field);
    }
}

class ByteReader {
  public:
    explicit ByteReader(ByteView bytes) : bytes_(bytes) {}
    uint8_t u8() { return static_cast<uint8_t>(integer<1>()); }
    uint16_t u16() { return static_cast<uint16_t>(integer<2>()); }
    uint32_t u32() { return static_cast<uint32_t>(integer<4>()); }
    uint64_t u64() { return integer<8>(); }
    int64_t i64() { return static_cast<int64_t>(integer<8>()); }
    template <WholeNumber Number>
    void number(Number& out) {
        out = static_cast<Number>(integer<sizeof out>());
    }
    void fields(auto&... out) { (transfer_field(*this, out), ...); }
    // The view points into the bytes given to the constructor.
    // GCC stops inlining in a large unity build, and each field of a record's header comes here.
    [[gnu::always_inline]] ByteView raw(size_t count) {
        ok_ = ok_ && count <= left();
        if (!ok_) return {};
        at_ += count;
        return bytes_.subspan(at_ - count, count);
    }
    template <size_t N>
    void into(std::array<uint8_t, N>& out) {
        ByteView got = raw(N);
        if (got.size() == N) std::memcpy(out.data(), got.data(), N);
    }
    // A u16 length, then that many bytes.
    std::string text(size_t bytes_max);
    void text(std::string& out, size_t bytes_max) { out = text(bytes_max); }
    // Fails unless the next u64 is the hash64 of all bytes before it.
    void checksum();
    void fail() { ok_ = false; }  // for a value that the format does not allow
    bool ok() const { return ok_; }
    size_t left() const { return bytes_.size() - at_; }
    size_t at() const { return at_; }

  private:
    template <size_t Count>
    [[gnu::always_inline]] uint64_t integer() {
        uint64_t value = 0;
        if (const ByteView got = raw(Count); !got.empty()) std::memcpy(&value, got.data(), Count);
        return std::endian::native == std::endian::little ? value : __builtin_bswap64(value);
    }
    ByteView bytes_;
    size_t at_ = 0;
    bool ok_ = true;
};

class ByteWriter {
  public:
    explicit ByteWriter(Bytes& out) : out_(out) {}
    void u8(uint8_t v) { integer(v, 1); }
    void u16(uint16_t v) { integer(v, 2); }
    void u32(uint32_t v) { integer(v, 4); }
    void u64(uint64_t v) { integer(v, 8); }
    void i64(int64_t v) { integer(static_cast<uint64_t>(v), 8); }
    void number(WholeNumber auto v) { integer(static_cast<uint64_t>(v), sizeof v); }
    void fields(const auto&... values) { (transfer_field(*this, values), ...); }
    void raw(ByteView bytes) { out_.insert(out_.end(), bytes.begin(), bytes.end()); }
    // Cuts a longer text.
    void text(std::string_view text, uint16_t bytes_max = UINT16_MAX);
    // Appends the hash64 of all bytes in `out`.
    void checksum();
    size_t size() const { return out_.size(); }

  private:
    void integer(uint64_t v, size_t count);
    Bytes& out_;
};

// Writes in place, without allocating. Requires: everything fits into `out`.
class SpanWriter {
  public:
    explicit SpanWriter(MutableBytes out) : out_(out) {}
    void number(WholeNumber auto v) {
        auto value = static_cast<uint64_t>(v);
        if (std::endian::native != std::endian::little) value = __builtin_bswap64(value);
        raw({reinterpret_cast<const uint8_t*>(&value), sizeof v});
    }
    void fields(const auto&... values) { (transfer_field(*this, values), ...); }
    void raw(ByteView bytes) {
        std::memcpy(&out_[at_], bytes.data(), bytes.size());
        at_ += bytes.size();
    }
    void checksum();
    ByteView written() const { return out_.first(at_); }

  private:
    MutableBytes out_;
    size_t at_ = 0;
};

// The bytes before a final checksum(). Empty: they do not fit it.
ByteView checked_content(ByteView bytes);

uint32_t load_be32(const uint8_t* at);
void store_be32(uint8_t* at, uint32_t v);
uint16_t load_be16(const uint8_t* at);

// Rounds up to a multiple of 8.
constexpr uint64_t padded(uint64_t bytes) { return (bytes + 7) & ~uint64_t{7}; }

}  // namespace tanist
