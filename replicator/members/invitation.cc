#include "replicator/members/invitation.h"

#include <charconv>

#include "replicator/members/identity.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

constexpr std::string_view kInvitationPrefix = "tanist-invitation-1 ";
constexpr size_t kDigits = 64;
constexpr size_t kFileBytesMax = 256;

}  // namespace

std::array<uint8_t, 32> invite_digest(ByteView secret) {
    return digest(view_of("tanist invitation 1\n" + std::string(as_text(secret))));
}

InviteAnswer present(const std::optional<Invitation>& invitation, ByteView secret,
                     int64_t now_unix_ns) {
    if (!invitation) return {"that node has no open invitation; it belongs to a cluster already"};
    if (!equal_secrets(invite_digest(secret), invitation->digest)) {
        return {
            "the invitation's secret is wrong; copy the whole address that tanistd printed last"};
    }
    if (!invitation->used_by.is_zero()) {
        return {"the invitation has been used already, by key " + to_string(invitation->used_by) +
                    "; if that was never this primary's key, it was stolen; in any case, remove "
                    "the new node's -tanist directory and start it again",
                false, true};
    }
    if (now_unix_ns < invitation->expires_unix_ns) return {"", false};
    return {"the invitation has expired; restart that tanistd, it prints a new one", false};
}

std::string encode_invitation(const Invitation& invitation) {
    return std::string(kInvitationPrefix) +
           hex(invitation.digest.data(), invitation.digest.size()) + " " +
           std::to_string(invitation.expires_unix_ns) + " " + to_string(invitation.used_by) + "\n";
}

// The comparison at the end checks the whole text.
Result<Invitation> decode_invitation(std::string_view text) {
    const size_t number_at = kInvitationPrefix.size() + kDigits + 1;
    Invitation read;
    if (text.size() > number_at + kDigits) {
        parse_hex(text.substr(kInvitationPrefix.size(), kDigits), read.digest.data(), kDigits / 2);
        std::from_chars(&text[number_at], &text.back(), read.expires_unix_ns);
        parse_hex(text.substr(text.size() - kDigits - 1, kDigits), read.used_by.bytes.data(),
                  kDigits / 2);
    }
    if (encode_invitation(read) == text) return read;
    return corrupt("this is not an invitation file; remove it");
}

Result<Invitation> read_invitation(const std::string& path) {
    Bytes bytes = TANIST_TRY(read_file(path, kFileBytesMax));
    Result<Invitation> invitation = decode_invitation(as_text(bytes));
    return invitation ? invitation : std::move(invitation).error().in(path);
}

Status write_invitation(const std::string& path, const Invitation& invitation) {
    return replace_file(path, view_of(encode_invitation(invitation)));
}

}  // namespace tanist
