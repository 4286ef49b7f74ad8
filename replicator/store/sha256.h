// SHA-256 (FIPS 180-4), by which an S3 server checks what it receives.
#pragma once

#include "replicator/base/bytes.h"

namespace tanist {

std::string sha256_hex(ByteView bytes);

}  // namespace tanist
