// Checks endpoints in settings and members files.

#include "replicator/base/text/host_port.h"
#include "replicator/base/text/number.h"
#include "replicator/config/host_name.h"
#include "replicator/config/settings.h"

namespace tanist {
namespace {

// sun_path has 108 bytes, including the terminating zero.
constexpr size_t kIpcPathBytesMax = 107;

// Four numbers from 0 to 255.
bool is_ipv4(std::string_view host) {
    for (int part = 0; part < 3; ++part) {
        const size_t dot = host.find('.');
        if (dot == host.npos || !parse_number<uint8_t>(host.substr(0, dot))) return false;
        host.remove_prefix(dot + 1);
    }
    return parse_number<uint8_t>(host).has_value();
}

Status check_tcp(const std::string& endpoint, std::string_view address) {
    const HostPort parts(address);
    if (parts.host.empty() || !is_port(parts.port) || address.starts_with("tcp://")) {
        return invalid(endpoint + " has no port: write tcp://HOST:PORT");
    }
    if (parts.host == "localhost") {
        return invalid(endpoint + ": write 127.0.0.1 or [::1], localhost can mean either");
    }
    return ok_status();
}

}  // namespace

bool is_port(std::string_view text) {
    return text == "*" || parse_number<uint16_t>(text).value_or(0) != 0;
}

Status check_endpoint(const std::string& endpoint) {
    TANIST_TRY(check_any_endpoint(endpoint));
    if (is_local_endpoint(endpoint)) return ok_status();
    return refused(endpoint +
                   " is on another machine, which needs keys: run `tanist members add` with the "
                   "tanist:// address that the tanistd there prints (`tanist keys show` prints "
                   "it again)");
}

Status check_address(const std::string& endpoint) {
    TANIST_TRY(check_any_endpoint(endpoint));
    if (is_wildcard(endpoint) || endpoint.ends_with(":*"))
        return invalid(endpoint + " is no address that others can connect to");
    const HostPort parts(endpoint);
    if (endpoint.starts_with("tcp://") && !parts.is_ipv6() &&
        parts.host.find(':') != std::string::npos)
        return invalid(endpoint +
                       ": write an IPv6 address in brackets, as in tcp://[fd00::1]:7400");
    return ok_status();
}

bool is_local_endpoint(const std::string& endpoint) {
    if (!endpoint.starts_with("tcp://")) return true;
    const std::string host = HostPort(endpoint).host;
    return host == "[::1]" || (is_ipv4(host) && host.starts_with("127."));
}

Status check_any_endpoint(const std::string& endpoint) {
    std::string_view text = endpoint;
    if (text.starts_with("tcp://")) return check_tcp(endpoint, text.substr(6));
    if (!text.starts_with("ipc://")) {
        return invalid("\"" + endpoint +
                       "\" is not an endpoint: write tcp://127.0.0.1:PORT or ipc:///PATH");
    }
    std::string_view path = text.substr(6);
    if (!path.starts_with('/') || path.size() < 2) {
        return invalid(endpoint + ": the path of an ipc endpoint is absolute: ipc:///run/x.sock");
    }
    if (path.size() > kIpcPathBytesMax) {
        return invalid(endpoint + ": the path of a socket has at most " +
                       std::to_string(kIpcPathBytesMax) + " bytes");
    }
    return ok_status();
}

}  // namespace tanist
