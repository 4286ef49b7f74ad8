#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <exception>
#include <system_error>

#include "replicator/os/this_process/limits.h"
#include "replicator/os/this_process/program.h"

namespace tanist {
namespace {

[[noreturn]] void end_with(const char* sentence) {
    std::fprintf(stderr, "%s: %s\n", program_invocation_short_name, sentence);
    ::_exit(1);
}

}  // namespace

void prepare_process() {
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

}  // namespace tanist
