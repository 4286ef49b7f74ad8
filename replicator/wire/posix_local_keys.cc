#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <fstream>
#include <string>
#include <utility>

#include "replicator/os/owner.h"
#include "replicator/wire/local_keys.h"

namespace tanist {
namespace {

constexpr std::string_view kPrefix = "tanist/";
constexpr int kLookupBacklog = 4096;  // the kernel also limits the queue

struct AbstractAddress {
    sockaddr_un bytes{};
    socklen_t size = 0;
};

AbstractAddress address_of(const CurveKey& key, uint16_t port) {
    const std::string name = std::string(kPrefix) + to_string(key) + "/" + std::to_string(port);
    AbstractAddress address;
    address.bytes.sun_family = AF_UNIX;
    std::copy(name.begin(), name.end(), address.bytes.sun_path + 1);
    address.size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
    return address;
}

// Returns the user whose process listens under this name, if any.
std::optional<uint32_t> announcer_of(const CurveKey& key, uint16_t port) {
    const AbstractAddress address = address_of(key, port);
    const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return std::nullopt;
    ucred holder{};
    socklen_t size = sizeof holder;
    const auto* to = reinterpret_cast<const sockaddr*>(&address.bytes);
    const bool found = ::connect(fd, to, address.size) == 0 &&
                       ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &holder, &size) == 0;
    ::close(fd);
    return found ? std::optional<uint32_t>(holder.uid) : std::nullopt;
}

}  // namespace

std::array<uint32_t, 2> trusted_users() { return {0, ::geteuid()}; }

Result<KeyAnnouncement> KeyAnnouncement::make(const CurveKey& key, uint16_t port) {
    const AbstractAddress address = address_of(key, port);
    KeyAnnouncement made(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const auto* at = reinterpret_cast<const sockaddr*>(&address.bytes);
    if (made.fd_ < 0 || ::bind(made.fd_, at, address.size) != 0 ||
        ::listen(made.fd_, kLookupBacklog) != 0) {
        return Error{Errc::io, std::string("cannot announce a key to other processes: ") +
                                   std::strerror(errno)};
    }
    return made;
}

KeyAnnouncement::KeyAnnouncement(KeyAnnouncement&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)) {}

KeyAnnouncement& KeyAnnouncement::operator=(KeyAnnouncement&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
}

KeyAnnouncement::~KeyAnnouncement() {
    if (fd_ >= 0) ::close(fd_);
}

void KeyAnnouncement::clear_queue() const {
    for (int i = 0; i < kLookupBacklog; ++i) {
        const int asker = ::accept4(fd_, nullptr, nullptr, SOCK_CLOEXEC);
        if (asker < 0) return;
        ::close(asker);
    }
}

std::optional<uint32_t> user_of_key(const CurveKey& key) { return announcer_of(key, 0); }

// A line ends with the socket's name, if it has one. '@' is the leading zero of an abstract name.
PortHolder holder_of_port(uint16_t port) {
    PortHolder holder;
    const std::string prefix = " @" + std::string(kPrefix);
    const std::string end = "/" + std::to_string(port);
    std::ifstream sockets("/proc/net/unix");
    for (std::string line; std::getline(sockets, line);) {
        const size_t at = line.find(prefix);
        if (at == std::string::npos || !line.ends_with(end)) continue;
        const std::string_view text =
            std::string_view(line).substr(at + prefix.size(), 2 * sizeof(CurveKey::bytes));
        CurveKey key;
        if (!parse_hex(text, key.bytes.data(), key.bytes.size())) continue;
        const std::optional<uint32_t> user = announcer_of(key, port);
        if (!user) continue;
        if (is_trusted_user(*user)) return {.key = key, .user = std::nullopt};
        holder.user = user;
    }
    return holder;
}

}  // namespace tanist
