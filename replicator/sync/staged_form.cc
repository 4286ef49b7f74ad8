#include "replicator/sync/staged_form.h"

#include <algorithm>
#include <cassert>

namespace tanist {
namespace {

constexpr uint32_t kPageMagic = 0x5053'4E54;  // "TNSP"
constexpr uint32_t kPageVersion = 1;
constexpr size_t kNonceBytes = sizeof(SealNonce::bytes);

// Pages and log records share the key. This text keeps a sealed record from passing for a page, and
// vice versa.
Bytes bound_to(size_t page_bytes) {
    Bytes bound;
    ByteWriter(bound).fields(kPageMagic, kPageVersion, uint64_t{page_bytes});
    return bound;
}

}  // namespace

void StagedForm::seal(const SealNonce& nonce, Pgno pgno, ByteView image, MutableBytes slot) const {
    assert(sealed() && slot.size() == slot_bytes(image.size()));
    std::copy(nonce.bytes.begin(), nonce.bytes.end(), slot.begin());
    cipher_->seal(nonce, pgno.value, bound_to(image.size()), image, slot.subspan(kNonceBytes));
}

bool StagedForm::open(Pgno pgno, ByteView slot, MutableBytes image) const {
    assert(sealed() && slot.size() == slot_bytes(image.size()));
    SealNonce nonce;
    std::copy_n(slot.begin(), kNonceBytes, nonce.bytes.begin());
    return cipher_->open(nonce, pgno.value, bound_to(image.size()), slot.subspan(kNonceBytes),
                         image);
}

}  // namespace tanist
