#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstring>

#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/wire/unix_socket.h"

namespace tanist {

std::optional<uint32_t> user_serving(const std::string& path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.empty() || path == "*" || path.size() >= sizeof address.sun_path) return std::nullopt;
    std::memcpy(address.sun_path, path.data(), path.size());
    const auto bytes = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
    const OwnedFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    ucred server{};
    socklen_t length = sizeof server;
    const bool found =
        ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), bytes) == 0 &&
        ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &server, &length) == 0;
    return found ? std::optional<uint32_t>(server.uid) : std::nullopt;
}

bool unix_socket_exists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

bool unix_path_is_taken(const std::string& path) {
    struct stat got {};
    return ::lstat(path.c_str(), &got) == 0 && !S_ISSOCK(got.st_mode);
}

// A missing directory is an error, because another user could create it later.
Status refuse_public_path(const std::string& endpoint) {
    if (!endpoint.starts_with("ipc://")) return ok_status();
    const std::string directory = directory_of(endpoint.substr(6));
    const Result<File> opened = File::open_directory(directory);
    if (!opened) return Error(opened.error()).in(endpoint);
    if (!opened->check_trusted()) {
        return refused(endpoint + ": another user can put a socket in " + directory +
                       "; choose a directory that only you can write");
    }
    const std::optional<uint32_t> user = user_serving(endpoint.substr(6));
    if (!user || is_trusted_user(*user)) return ok_status();
    return refused(endpoint + " is served by user " + std::to_string(*user) +
                   "; run both ends as one user, or use keys");
}

}  // namespace tanist
