#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/process/daemonize.h"

namespace tanist {
namespace {

Error system_error(const std::string& what) {
    return {Errc::io, what + ": " + std::strerror(errno)};
}

Result<int> open_log(const std::string& path) {
    const File file = TANIST_TRY(File::open(path, File::Mode::append));
    return ::fcntl(file.fd(), F_DUPFD, STDERR_FILENO + 1);
}

// Closes all descriptors above the standard streams except `kept`.
bool close_all_but(int kept) {
    const auto first = static_cast<unsigned>(std::max(kept, STDERR_FILENO));
    return (first <= 3 || ::syscall(SYS_close_range, 3, first - 1, 0) == 0) &&
           ::syscall(SYS_close_range, first + 1, ~0u, 0) == 0;
}

}  // namespace

Status leave_caller(const std::string& log_path, int kept) {
    const int log = TANIST_TRY(open_log(log_path));
    int null = ::open("/dev/null", O_RDONLY);
    if (null < 0 || ::dup2(null, 0) < 0 || ::dup2(log, 1) < 0 || ::dup2(log, 2) < 0) {
        return system_error("cannot redirect the standard streams");
    }
    if (!close_all_but(kept)) return system_error("cannot close inherited descriptors");
    bound_stderr();
    ::umask(077);
    // The engine outlives the job that has these limits, and serves other programs.
    for (const auto resource : {RLIMIT_FSIZE, RLIMIT_CPU}) {
        if (rlimit limit{}; ::getrlimit(resource, &limit) == 0) {
            limit.rlim_cur = limit.rlim_max;
            ::setrlimit(resource, &limit);
        }
    }
    ::prctl(PR_SET_NAME, program_invocation_short_name);  // "exe" after run_instead()
    if (::chdir("/") != 0) return system_error("cannot change the working directory to /");
    return ok_status();
}

Result<bool> detach(const std::string& log_path, int kept) {
    TANIST_TRY(leave_caller(log_path, kept));
    pid_t child = ::fork();
    if (child < 0) return system_error("cannot fork");
    if (child > 0) return false;
    // setsid() leaves the terminal. After the second fork the process cannot acquire one.
    if (::setsid() < 0) ::_exit(1);
    pid_t grandchild = ::fork();
    if (grandchild != 0) ::_exit(grandchild < 0 ? 1 : 0);
    return true;
}

bool in_container() {
    constexpr std::string_view kFirst = "pid:[4026531836]";  // PROC_PID_INIT_INO
    const std::string own = link_target("/proc/self/ns/pid");
    return !own.empty() && own != kFirst;
}

Result<int> open_stop_signals() {
    struct sigaction plain {};
    plain.sa_handler = SIG_DFL;
    struct sigaction ignored {};
    ignored.sa_handler = SIG_IGN;
    sigset_t stops;
    sigemptyset(&stops);
    for (int number : {SIGTERM, SIGINT}) sigaddset(&stops, number);
    // Process 1 loses a signal that is neither blocked nor handled, so this comes first.
    if (::sigprocmask(SIG_SETMASK, &stops, nullptr) != 0) return system_error("sigprocmask");
    for (int number : {SIGTERM, SIGINT}) {
        if (::sigaction(number, &plain, nullptr) != 0) return system_error("sigaction");
    }
    // The first two come with an error of the call, which can be reported. Operators and logrotate
    // send SIGHUP for a reload.
    for (int number : {SIGPIPE, SIGXFSZ, SIGHUP}) {
        if (::sigaction(number, &ignored, nullptr) != 0) return system_error("sigaction");
    }
    // The parent may have ignored SIGCHLD. Then the exit codes of hooks would be lost.
    if (::sigaction(SIGCHLD, &plain, nullptr) != 0) return system_error("sigaction");
    int fd = ::signalfd(-1, &stops, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd < 0) return system_error("signalfd");
    return fd;
}

void run_instead(const std::vector<std::string>& arguments) {
    std::vector<char*> words;
    for (const std::string& word : arguments) words.push_back(const_cast<char*>(word.c_str()));
    words.push_back(nullptr);
    ::execve("/proc/self/exe", words.data(), environment_for_daemon().data());
}

}  // namespace tanist
