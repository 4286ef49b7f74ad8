// Finds the networks that hold too many connections of one endpoint. ConnectionLimiter bars them.
// Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace tanist {

// The origin of a connection: an IPv4 address, or the first half of an IPv6 address. The owner of
// one IPv6 address usually controls all addresses with the same first half.
struct PeerNetwork {
    bool v6 = false;
    std::array<uint8_t, 8> bytes{};  // IPv4 uses the first 4
    auto operator<=>(const PeerNetwork&) const = default;
};

constexpr size_t kBarredMax = 32;

// Returns the networks with more than `most` connections, the fullest first, at most kBarredMax.
std::vector<PeerNetwork> networks_over_limit(std::vector<PeerNetwork> connections, size_t most);

}  // namespace tanist
