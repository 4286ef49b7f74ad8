#include "replicator/base/hash.h"

#include "replicator/base/xxh3/xxh3.h"

namespace tanist {
namespace {

const Xxh3& xxh3() {
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2")) return kXxh3WithAvx2;
#endif
    static constexpr Xxh3 kPlain{XXH3_64bits, XXH3_128bits, XXH3_128bits_update};
    return kPlain;
}

Hash128 from_xxh(XXH128_hash_t value) {
    XXH128_canonical_t canonical;
    XXH128_canonicalFromHash(&canonical, value);
    Hash128 hash;
    static_assert(sizeof canonical.digest == sizeof hash.bytes);
    std::memcpy(hash.bytes.data(), canonical.digest, hash.bytes.size());
    return hash;
}

}  // namespace

uint64_t hash64(ByteView bytes) { return xxh3().hash64(bytes.data(), bytes.size()); }

Hash128 hash128(ByteView bytes) { return from_xxh(xxh3().hash128(bytes.data(), bytes.size())); }

struct Hasher128::State {
    XXH3_state_t xxh;
};

Hasher128::Hasher128() : state_(new State{}, [](State* state) { delete state; }) { reset(); }
void Hasher128::reset() { XXH3_128bits_reset(&state_->xxh); }
void Hasher128::update(ByteView bytes) {
    xxh3().update128(&state_->xxh, bytes.data(), bytes.size());
}
Hash128 Hasher128::digest() const { return from_xxh(XXH3_128bits_digest(&state_->xxh)); }

}  // namespace tanist
