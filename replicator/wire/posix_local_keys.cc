#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <fstream>
#include <string>

#include "replicator/os/owner.h"
#include "replicator/wire/local_keys.h"
#include "replicator/wire/unix_socket.h"

namespace tanist {
namespace {

constexpr std::string_view kPrefix = "tanist/";
constexpr int kLookupBacklog = 4096;  // the kernel also limits the queue

std::string end_of_name(uint16_t port, const std::string& host) {
    return "/" + std::to_string(port) + (host.empty() ? "" : "@" + host);
}

std::string abstract_name(const CurveKey& key, uint16_t port, const std::string& host = "") {
    const std::string name = '\0' + std::string(kPrefix) + to_string(key) + end_of_name(port, host);
    return name.substr(0, sizeof(sockaddr_un::sun_path));
}

}  // namespace

std::array<uint32_t, 2> trusted_users() { return {0, ::geteuid()}; }

Result<KeyAnnouncement> KeyAnnouncement::make(const CurveKey& key, uint16_t port,
                                              const std::string& host) {
    const std::string name = abstract_name(key, port, host);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::copy(name.begin(), name.end(), address.sun_path);
    const auto bytes = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
    KeyAnnouncement made(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (made.fd() < 0 || ::bind(made.fd(), reinterpret_cast<sockaddr*>(&address), bytes) != 0 ||
        ::listen(made.fd(), kLookupBacklog) != 0) {
        return Error{Errc::io, std::string("cannot announce a key to other processes: ") +
                                   std::strerror(errno)};
    }
    return made;
}

void KeyAnnouncement::clear_queue() const {
    for (int i = 0; i < kLookupBacklog; ++i) {
        const OwnedFd asker(::accept4(fd(), nullptr, nullptr, SOCK_CLOEXEC));
        if (!asker) return;
    }
}

std::optional<uint32_t> user_of_key(const CurveKey& key) {
    return user_serving(abstract_name(key, 0));
}

// A line ends with the socket's name, if it has one. '@' is the leading zero of an abstract name.
PortHolder holder_of_port(uint16_t port, const std::string& host) {
    PortHolder holder;
    const std::string prefix = " @" + std::string(kPrefix);
    const std::string end = end_of_name(port, host);
    std::ifstream sockets("/proc/net/unix");
    for (std::string line; std::getline(sockets, line);) {
        const size_t at = line.find(prefix);
        if (at == std::string::npos || !line.ends_with(end)) continue;
        const std::string_view text =
            std::string_view(line).substr(at + prefix.size(), 2 * sizeof(CurveKey::bytes));
        const std::optional<CurveKey> key = from_hex<CurveKey>(text);
        const std::optional<uint32_t> user =
            key ? user_serving(abstract_name(*key, port, host)) : std::nullopt;
        if (!user) continue;
        if (is_trusted_user(*user)) return {.key = key, .user = std::nullopt};
        holder.user = user;
    }
    return holder;
}

}  // namespace tanist
