#include <sodium.h>

#include "replicator/store/encodings.h"

namespace tanist {

std::string sha256_hex(ByteView bytes) {
    std::array<uint8_t, crypto_hash_sha256_BYTES> digest;
    crypto_hash_sha256(digest.data(), bytes.data(), bytes.size());
    return hex(digest.data(), digest.size());
}

std::string sha256_base64(ByteView bytes) {
    std::array<uint8_t, crypto_hash_sha256_BYTES> digest;
    crypto_hash_sha256(digest.data(), bytes.data(), bytes.size());
    return to_base64({digest.begin(), digest.end()});
}

std::string to_base64(const std::string& bytes) {
    std::string text(sodium_base64_encoded_len(bytes.size(), sodium_base64_VARIANT_ORIGINAL), 0);
    return sodium_bin2base64(text.data(), text.size(), view_of(bytes).data(), bytes.size(),
                             sodium_base64_VARIANT_ORIGINAL);
}

std::string from_base64(const std::string& text) {
    Bytes bytes(text.size() + 1);
    size_t size = 0;
    const int failed = sodium_base642bin(bytes.data(), bytes.size(), text.data(), text.size(),
                                         nullptr, &size, nullptr, sodium_base64_VARIANT_ORIGINAL);
    return failed != 0 ? "" : std::string(bytes.data(), bytes.data() + size);
}

}  // namespace tanist
