#include <sodium.h>

#include "replicator/store/sha256.h"

namespace tanist {

std::string sha256_hex(ByteView bytes) {
    std::array<uint8_t, crypto_hash_sha256_BYTES> digest;
    crypto_hash_sha256(digest.data(), bytes.data(), bytes.size());
    return hex(digest.data(), digest.size());
}

}  // namespace tanist
