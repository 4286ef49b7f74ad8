#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>

#include "replicator/base/text/host_port.h"
#include "replicator/wire/address/endpoint_probe.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {
namespace {

constexpr int kPatienceMs = 20;

struct ProbeAddress {
    sockaddr_storage bytes{};
    socklen_t size = 0;
};

std::optional<ProbeAddress> tcp_address(const HostPort& parts) {
    addrinfo hints{};
    hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (::getaddrinfo(parts.bare_host().c_str(), parts.port.c_str(), &hints, &found) != 0)
        return std::nullopt;
    ProbeAddress address;
    address.size = found->ai_addrlen;
    std::memcpy(&address.bytes, found->ai_addr, address.size);
    ::freeaddrinfo(found);
    return address;
}

std::optional<ProbeAddress> address_of(const std::string& endpoint) {
    if (endpoint.starts_with("tcp://")) return tcp_address(HostPort(endpoint));
    if (!endpoint.starts_with("ipc://")) return std::nullopt;
    sockaddr_un local{};
    local.sun_family = AF_UNIX;
    const std::string path = endpoint.substr(6);
    if (path.size() >= sizeof local.sun_path) return std::nullopt;
    std::memcpy(local.sun_path, path.c_str(), path.size() + 1);
    ProbeAddress address;
    address.size = sizeof local;
    std::memcpy(&address.bytes, &local, sizeof local);
    return address;
}

}  // namespace

EndpointProbe::EndpointProbe(const std::string& endpoint) {
    const Resolved known = resolve(endpoint);
    if (known.endpoints.empty()) return;
    const std::optional<ProbeAddress> to = address_of(known.endpoints.front());
    if (!to) return;
    fd_ = OwnedFd(::socket(to->bytes.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd_) return;
    if (::connect(fd(), reinterpret_cast<const sockaddr*>(&to->bytes), to->size) == 0) return;
    if (errno == EINPROGRESS) return;
    const bool is_path = to->bytes.ss_family == AF_UNIX;
    if (errno == ECONNREFUSED || (is_path && errno == ENOENT)) seen_ = Seen::refused;
    fd_.close();
}

EndpointProbe::Seen EndpointProbe::poll() {
    if (!fd_) return seen_;
    char first = 0;
    has_sent_ = has_sent_ || ::send(fd(), "\xff", 1, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
    const ssize_t got = has_sent_ ? ::recv(fd(), &first, 1, MSG_DONTWAIT) : -1;
    if (got < 0 && (errno == EAGAIN || errno == EINTR || errno == ENOTCONN)) return seen_;
    if (got > 0) {
        seen_ = Seen::greeted;
    } else {
        seen_ = got < 0 && errno == ECONNREFUSED ? Seen::refused : Seen::dropped;
    }
    fd_.close();
    return seen_;
}

bool refuses_connections(const std::string& endpoint) {
    EndpointProbe probe(endpoint);
    pollfd answer{probe.fd(), POLLOUT, 0};
    if (probe.fd() >= 0) ::poll(&answer, 1, kPatienceMs);
    return probe.poll() == EndpointProbe::Seen::refused;
}

}  // namespace tanist
