#include "replicator/base/hash.h"

#include <xxhash.h>

// On x86 the shared libxxhash has variants that use the processor's widest vectors. They give the
// same hashes, and take a quarter of the time for a page. The static library lacks them.
extern "C" {
[[gnu::weak]] decltype(XXH3_64bits) XXH3_64bits_dispatch;
[[gnu::weak]] decltype(XXH3_128bits) XXH3_128bits_dispatch;
[[gnu::weak]] decltype(XXH3_128bits_update) XXH3_128bits_update_dispatch;
}

namespace tanist {
namespace {

template <class Function>
Function* fastest(Function* variant, Function* plain) {
    return variant != nullptr ? variant : plain;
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

// The extension calls this one. A weak symbol would bind to any libxxhash of the application.
uint64_t hash64(ByteView bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

uint64_t hash64_of_page(ByteView image) {
    return fastest(XXH3_64bits_dispatch, XXH3_64bits)(image.data(), image.size());
}

Hash128 hash128(ByteView bytes) {
    return from_xxh(fastest(XXH3_128bits_dispatch, XXH3_128bits)(bytes.data(), bytes.size()));
}

Hasher128::Hasher128()
    : state_(XXH3_createState(), [](XXH3_state_t* state) { XXH3_freeState(state); }) {
    reset();
}
void Hasher128::reset() { XXH3_128bits_reset(state_.get()); }
void Hasher128::update(ByteView bytes) {
    const auto update = fastest(XXH3_128bits_update_dispatch, XXH3_128bits_update);
    update(state_.get(), bytes.data(), bytes.size());
}
Hash128 Hasher128::digest() const { return from_xxh(XXH3_128bits_digest(state_.get())); }

}  // namespace tanist
