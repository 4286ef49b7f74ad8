// The open invitation of a node that has no cluster yet, in <db>-tanist/invitation, one line of
// text. The file has only the BLAKE2b digest of the secret; 128 random bits need no slow hash. The
// decisions are pure.
//
// The right secret is accepted once. Wrong secrets are refused; after five of them, most
// further ones get no answer. Wrong secrets never block the right one. Otherwise anyone who
// can reach the port could prevent the node from being added.
#pragma once

#include <array>
#include <string>

#include "replicator/base/bytes.h"
#include "replicator/base/ids.h"
#include "replicator/base/result.h"
#include "replicator/members/node_address.h"

namespace tanist {

struct Invitation {
    std::array<uint8_t, 32> digest{};
    int64_t expires_unix_ns = 0;
    NodeKey used_by;  // zero: unused
    bool operator==(const Invitation&) const = default;
};

struct InviteAnswer {
    std::string refusal = {};  // one sentence for the people on both sides; "": it is accepted
    bool is_guess = true;      // the secret is not that of an invitation
    bool was_used = false;     // the right secret comes a second time, so it may be stolen
};

// `invitation`: nothing if this node has none.
InviteAnswer present(const std::optional<Invitation>& invitation, ByteView secret,
                     int64_t now_unix_ns);

std::array<uint8_t, 32> invite_digest(ByteView secret);
std::string encode_invitation(const Invitation& invitation);
Result<Invitation> decode_invitation(std::string_view text);
// not_found: there is no invitation.
Result<Invitation> read_invitation(const std::string& path);
Status write_invitation(const std::string& path, const Invitation& invitation);

}  // namespace tanist
