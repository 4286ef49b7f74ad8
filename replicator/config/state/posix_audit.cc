#include <fcntl.h>
#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "replicator/config/state/audit.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"

namespace tanist {

Status append_line(const std::string& path, const std::string& line) {
    File file = TANIST_TRY(File::open(path, File::Mode::append));
    // The file may be a pipe to a collector. Block if the pipe is full, so that no line is dropped.
    ::fcntl(file.fd(), F_SETFL, O_APPEND);
    if (const ssize_t done = ::write(file.fd(), line.data(), line.size());
        done != std::ssize(line)) {
        const char* why = done < 0 ? std::strerror(errno) : "there is no room for a whole line";
        return Error{Errc::io, "cannot append to " + path + ": " + why};
    }
    // Records about an attack must survive a power failure.
    const bool is_pipe = ::lseek(file.fd(), 0, SEEK_CUR) < 0;
    return is_pipe ? ok_status() : file.sync_data();
}

std::string local_user() {
    const uid_t uid = started_by();
    std::string who = "uid " + std::to_string(uid);
    passwd entry{};
    passwd* found = nullptr;
    std::array<char, 4096> room;
    if (::getpwuid_r(uid, &entry, room.data(), room.size(), &found) == 0 && found != nullptr) {
        who += std::string(" (") + entry.pw_name + ")";
    }
    // sudo sets this variable, but any user can: it is a hint, not a proof.
    if (const char* sudo = std::getenv("SUDO_USER"); uid == 0 && sudo != nullptr) {
        who += std::string(", sudo of ") + sudo;
    }
    return who;
}

}  // namespace tanist
