// The functions of XXH3 that gain from wide vectors. Only hash.cc and its test use this.
//
// xxhash.h has the whole implementation, so each source gets its own, for its instruction set.
// The shared libxxhash is four times slower, and its dispatcher takes AVX-512. Some processors then
// lower their clock for everything on the core, and one hash for each commit keeps it low.
#pragma once

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace tanist {

struct Xxh3 {
    XXH64_hash_t (*hash64)(const void*, size_t);
    XXH128_hash_t (*hash128)(const void*, size_t);
    XXH_errorcode (*update128)(XXH3_state_t*, const void*, size_t);
};

// Requires on x86-64: the processor has AVX2.
extern const Xxh3 kXxh3WithAvx2;

}  // namespace tanist
