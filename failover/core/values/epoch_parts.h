// An epoch consists of generation (16 bits), forced nonce (16) and counter (32), and is compared as
// one integer. Elections increase the counter. Only a forced promotion by an operator begins a new
// generation. Its epoch is therefore above every epoch that the other side can reach by counting.
// The nonce distinguishes two forced promotions of the same generation.
#pragma once

#include <optional>

#include "replicator/base/ids.h"

namespace tanist::failover {

struct EpochParts {
    uint16_t generation = 0;
    uint16_t forced_nonce = 0;
    uint32_t counter = 0;
    bool operator==(const EpochParts&) const = default;
};

constexpr Epoch make_epoch(EpochParts parts) {
    return Epoch(uint64_t{parts.generation} << 48 | uint64_t{parts.forced_nonce} << 32 |
                 parts.counter);
}
constexpr EpochParts parts_of(Epoch epoch) {
    return {static_cast<uint16_t>(epoch.value >> 48), static_cast<uint16_t>(epoch.value >> 32),
            static_cast<uint32_t>(epoch.value)};
}
constexpr bool is_of_later_generation(Epoch epoch, Epoch than) {
    return parts_of(epoch).generation > parts_of(than).generation;
}
// The next election's epoch. Nothing if the counter is used up: a carry would change the nonce.
// (One election a second gets there in 136 years.)
constexpr std::optional<Epoch> next_epoch(Epoch epoch) {
    if (parts_of(epoch).counter == UINT32_MAX) return std::nullopt;
    return epoch.next();
}
// The epoch of a forced promotion over `epoch`. Nothing if the generations are used up.
constexpr std::optional<Epoch> forced_epoch(Epoch epoch, uint16_t nonce) {
    EpochParts parts = parts_of(epoch);
    if (parts.generation == UINT16_MAX) return std::nullopt;
    return make_epoch({static_cast<uint16_t>(parts.generation + 1), nonce, 1});
}

}  // namespace tanist::failover
