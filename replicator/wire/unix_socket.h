// Examines unix-domain sockets and their paths, without sending a byte.
#pragma once

#include <optional>
#include <string>

#include "replicator/base/result.h"

namespace tanist {

// The user whose process listens there (unix(7), SO_PEERCRED); nothing: nobody does. An abstract
// name begins with a zero byte.
std::optional<uint32_t> user_serving(const std::string& path);
bool unix_socket_exists(const std::string& path);
// True if the path holds a non-socket, which libzmq would delete. Symbolic links are not followed.
bool unix_path_is_taken(const std::string& path);
// refused: another user can put a socket at the path of this ipc endpoint. Without keys, the
// directory decides who can be at the other end.
Status refuse_public_path(const std::string& endpoint);

}  // namespace tanist
