#include "replicator/members/node_address.h"

#include "replicator/config/settings.h"
#include "replicator/members/identity.h"

namespace tanist {
namespace {

constexpr std::string_view kScheme = "tanist://";
constexpr std::string_view kInvite = "invite=";
constexpr size_t kKeyDigits = 2 * sizeof(NodeKey::bytes);
constexpr size_t kAddressBytesMax = 512;

Error invalid_address(const std::string& why) {
    return {Errc::invalid, "this is no address of a node: " + why +
                               "; copy the whole tanist://KEY@HOST:PORT?invite=SECRET that its "
                               "tanistd printed"};
}

}  // namespace

bool is_node_address(const std::string& text) { return text.starts_with(kScheme); }

Result<NodeAddress> parse_node_address(const std::string& text) {
    if (!is_node_address(text)) return invalid_address("it does not begin with tanist://");
    if (text.size() > kAddressBytesMax) return invalid_address("it is too long");
    std::string_view rest = std::string_view(text).substr(kScheme.size());
    NodeAddress address;
    const auto key = from_hex<NodeKey>(rest.substr(0, kKeyDigits));
    if (!key || rest.find('@') != kKeyDigits)
        return invalid_address("its key is not 64 hex digits and @");
    address.key = *key;
    if (!curve_key_of(address.key)) return invalid_address("its key is no public key");
    rest.remove_prefix(kKeyDigits + 1);
    if (const size_t query = rest.find('?'); query != std::string_view::npos) {
        std::string_view invite = rest.substr(query + 1);
        rest = rest.substr(0, query);
        InviteSecret secret{};
        if (!invite.starts_with(kInvite) ||
            !parse_hex(invite.substr(kInvite.size()), secret.data(), secret.size())) {
            return invalid_address("after ? there is no invite= with 32 hex digits");
        }
        address.invite = secret;
    }
    address.endpoint = "tcp://" + std::string(rest);
    Status endpoint = check_any_endpoint(address.endpoint);
    if (!endpoint) return invalid_address(endpoint.error().message);
    if (address.endpoint.ends_with(":*")) return invalid_address("it has no port");
    return address;
}

std::string to_string(const NodeAddress& address) {
    std::string text =
        std::string(kScheme) + to_string(address.key) + "@" +
        (address.endpoint.starts_with("tcp://") ? address.endpoint.substr(6) : address.endpoint);
    if (address.invite) {
        text += "?" + std::string(kInvite) + hex(address.invite->data(), address.invite->size());
    }
    return text;
}

}  // namespace tanist
