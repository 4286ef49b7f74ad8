// Any bytes as a hard state file, the checksums of both slots made right: never out of bounds, and
// an accepted hard state survives being written and read again.
#include <cstdlib>

#include "failover/core/values/hard_state.h"
#include "replicator/base/hash.h"

using namespace tanist;
using namespace tanist::failover;

namespace {

constexpr size_t kPrefix = 16;

void make_checksum_right(MutableBytes slot) {
    const size_t body = slot[8] | size_t{slot[9]} << 8 | size_t{slot[10]} << 16;
    if (kPrefix + body + 8 > slot.size()) return;
    const uint64_t sum = hash64(slot.first(kPrefix + body));
    for (size_t i = 0; i < 8; ++i) slot[kPrefix + body + i] = static_cast<uint8_t>(sum >> (8 * i));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    Bytes file(data, data + size);
    file.resize(std::min(size, kHardStateFileBytes));
    static_cast<void>(judge_hard_state_file(file, NodeKey{}, {}));
    file.resize(kHardStateFileBytes, 0);
    for (size_t at : {size_t{0}, kHardStateSlotBytes}) {
        const MutableBytes slot = MutableBytes(file).subspan(at, kHardStateSlotBytes);
        make_checksum_right(slot);
        const auto hard_state = decode_slot(slot);
        if (!hard_state.ok()) continue;
        const auto again = decode_slot(encode_slot(*hard_state));
        if (!again.ok() || *again != *hard_state) std::abort();
    }
    static_cast<void>(judge_hard_state_file(file, NodeKey{}, {}));
    return 0;
}
