#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <system_error>

#include "replicator/os/file.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/os/this_process/program.h"

namespace tanist {
namespace {

[[noreturn]] void end_with(const char* sentence) {
    std::fprintf(stderr, "%s: %s\n", program_invocation_short_name, sentence);
    ::_exit(1);
}

}  // namespace

Status notify_ready() {
    constexpr std::string_view kReady = "READY=1";
    const char* name = std::getenv("NOTIFY_SOCKET");
    if (name == nullptr) return ok_status();
    sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
    const size_t length = std::string_view(name).copy(to.sun_path, sizeof to.sun_path);
    if (name[0] == '@') to.sun_path[0] = 0;
    const OwnedFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    const ssize_t sent = ::sendto(socket.get(), kReady.data(), kReady.size(), MSG_NOSIGNAL,
                                  reinterpret_cast<const sockaddr*>(&to),
                                  static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length));
    if (sent >= 0) return ok_status();
    return Error{Errc::io, std::string(name) + ": " + std::strerror(errno)};
}

void prepare_process() {
    // A backup script's umask 177 would make directories that their owner cannot enter.
    ::umask(::umask(0) & 077);
    for (int fd = 0; fd <= STDERR_FILENO; ++fd) {
        if (::fcntl(fd, F_GETFD) < 0) ::open("/dev/null", O_RDWR);
    }
    static const std::terminate_handler usual = std::set_terminate([] {
        try {
            if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
        } catch (const std::system_error& error) {
            if (error.code() == std::errc::resource_unavailable_try_again) end_with(kNoThread);
        } catch (const std::bad_alloc&) {
            end_with("no memory is left; raise this process's limit");
        } catch (...) {
        }
        usual();
    });
}

int process_id() { return static_cast<int>(::getpid()); }

}  // namespace tanist
