// The forms in which servers want bytes.
#pragma once

#include "replicator/base/bytes.h"

namespace tanist {

// SHA-256 (FIPS 180-4), by which an S3 server checks what it receives.
std::string sha256_hex(ByteView bytes);
std::string sha256_base64(ByteView bytes);
// Base64 with padding (RFC 4648), in which etcd's JSON carries keys and values.
std::string to_base64(const std::string& bytes);
std::string from_base64(const std::string& text);  // "" if the text is no Base64

}  // namespace tanist
