// Examines the path of a unix-domain socket. zmq_link.cc declares these functions.
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <optional>
#include <string>

#include "replicator/os/file.h"
#include "replicator/os/owner.h"

namespace tanist {

bool unix_socket_answers(const std::string& path);
bool unix_socket_exists(const std::string& path);
bool unix_path_is_taken(const std::string& path);
Status refuse_public_path(const std::string& endpoint);

namespace {

// The user whose process serves the socket; nothing: nobody does.
std::optional<uint32_t> server_of(const std::string& path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.empty() || path == "*" || path.size() >= sizeof address.sun_path) return std::nullopt;
    std::memcpy(address.sun_path, path.data(), path.size());
    const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return std::nullopt;
    ucred server{};
    socklen_t length = sizeof server;
    const bool found =
        ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 &&
        ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &server, &length) == 0;
    ::close(fd);
    return found ? std::optional<uint32_t>(server.uid) : std::nullopt;
}

Status refuse_untrusted_server(const std::string& endpoint) {
    const std::optional<uint32_t> user = server_of(endpoint.substr(6));
    if (!user || is_trusted_user(*user)) return ok_status();
    return Error{Errc::refused, endpoint + " is served by user " + std::to_string(*user) +
                                    "; run both ends as one user, or use keys"};
}

}  // namespace

bool unix_socket_exists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

// True if the path holds a non-socket, which libzmq would delete. Symbolic links are not followed.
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
    if (opened->check_trusted()) return refuse_untrusted_server(endpoint);
    return Error{Errc::refused, endpoint + ": another user can put a socket in " + directory +
                                    "; choose a directory that only you can write"};
}

bool unix_socket_answers(const std::string& path) { return server_of(path).has_value(); }

}  // namespace tanist
