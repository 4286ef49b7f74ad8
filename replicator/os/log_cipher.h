// Encryption at rest of log records and of delta sync pages: XChaCha20-Poly1305 (libsodium), with a
// separate key for the log. Each record is sealed by itself, in parts that can be opened
// separately: its head, and its payload in chunks. Format: docs/log-format.md, "Sealed records".
// Reasons: docs/decisions/0008.
//
// Each write of a record draws a random nonce. If a place in a segment is overwritten, the key
// stream is therefore never reused. The destructor wipes the key from memory. Any thread may call
// it: the object is immutable.
#pragma once

#include <array>
#include <cstdint>

#include "replicator/base/bytes.h"
#include "replicator/base/keys.h"

namespace tanist {

constexpr size_t kSealTagBytes = 16;
constexpr uint64_t kSealChunkBytes = 65536;  // of payload; the last chunk of a record is shorter

struct SealNonce {
    std::array<uint8_t, 16> bytes{};
};

class LogCipher {
  public:
    explicit LogCipher(const LogKey& key);
    LogCipher(const LogCipher&) = delete;
    LogCipher& operator=(const LogCipher&) = delete;
    ~LogCipher();

    // Identifies the key without revealing anything about it.
    uint64_t id() const { return id_; }

    // Part 0 is the head. Part n is the n-th chunk of the payload, or the number of a page. `bound`
    // is authenticated but not encrypted. Requires: out.size() == plain.size() + kSealTagBytes.
    void seal(const SealNonce& nonce, uint64_t part, ByteView bound, ByteView plain,
              MutableBytes out) const;
    // False: the bytes were not sealed under this key with these arguments. Requires:
    // sealed.size() == out.size() + kSealTagBytes.
    bool open(const SealNonce& nonce, uint64_t part, ByteView bound, ByteView sealed,
              MutableBytes out) const;

  private:
    LogKey key_;
    uint64_t id_ = 0;
};

}  // namespace tanist
