// Keys and the rights of their holders, as shared by members, wire and node. The cryptography is in
// members/identity (libsodium).
#pragma once

#include <array>
#include <compare>
#include <cstdint>

#include "replicator/base/ids.h"

namespace tanist {

// A public key of CURVE (X25519), derived from a node's Ed25519 key.
struct CurveKey {
    std::array<uint8_t, 32> bytes{};
    auto operator<=>(const CurveKey&) const = default;
    bool is_zero() const { return *this == CurveKey{}; }
};
inline std::string to_string(const CurveKey& key) {
    return hex(key.bytes.data(), key.bytes.size());
}

// A node's own key pair, as libzmq takes it. It is never printed or stored; it is derived when
// needed.
struct CurvePair {
    CurveKey open;
    std::array<uint8_t, 32> secret{};
};

// The symmetric key that encrypts a node's log at rest. It is never sent.
struct LogKey {
    std::array<uint8_t, 32> bytes{};
};

// Ed25519.
struct Signature {
    std::array<uint8_t, 64> bytes{};
    bool operator==(const Signature&) const = default;
    bool is_zero() const { return *this == Signature{}; }
};

// The rights of a key in its cluster. Stored on disk and sent on the wire as bits of a
// u16: never renumber.
enum class Right : uint16_t {
    lead = 1,     // be the primary: open sessions, send records and pages
    admit = 2,    // sign the member list
    operate = 4,  // give an operator's commands; valid only as the key's sole right
};

struct Rights {
    uint16_t bits = 0;
    constexpr bool has(Right right) const { return (bits & static_cast<uint16_t>(right)) != 0; }
    constexpr Rights with(Right right) const {
        return {static_cast<uint16_t>(bits | static_cast<uint16_t>(right))};
    }
    bool operator==(const Rights&) const = default;
};
constexpr uint16_t kRightsKnown = 7;
// An operator's key may command nodes and belongs to no node. A key with any other set of rights
// belongs to a node.
constexpr bool is_operator(Rights rights) { return rights == Rights{}.with(Right::operate); }

// A key that may connect, and its rights.
struct AllowedKey {
    CurveKey curve;
    NodeKey node;
    Rights rights;
};

}  // namespace tanist
