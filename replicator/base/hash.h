// Content hashes (XXH3). They detect accidents: torn writes, bit rot, a wrong file. They do not
// stop a forger; CURVE and signatures do.
#pragma once

#include <cstdint>
#include <memory>

#include "replicator/base/bytes.h"

namespace tanist {

uint64_t hash64(ByteView bytes);
Hash128 hash128(ByteView bytes);

// hash128 over several pieces. The value equals that of one call over their concatenation.
class Hasher128 {
  public:
    Hasher128();
    void reset();
    void update(ByteView bytes);
    Hash128 digest() const;

  private:
    struct State;
    std::unique_ptr<State, void (*)(State*)> state_;
};

}  // namespace tanist
