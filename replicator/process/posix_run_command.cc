#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <optional>

#include "replicator/os/file.h"
#include "replicator/process/command_run.h"
#include "replicator/process/run_command.h"

extern char** environ;

#ifndef SYS_pidfd_open  // examples/packaging/portable builds with the headers of Linux 4.18
#define SYS_pidfd_open 434
#endif

namespace tanist {
namespace {

constexpr int kCodeUnknown = 255;

// The facts override inherited variables of the same name.
std::vector<char*> whole_environment(std::vector<std::string>& facts) {
    std::vector<char*> all;
    for (std::string& fact : facts) all.push_back(fact.data());
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        const std::string_view name = text.substr(0, text.find('=') + 1);
        const auto overrides = [&](const std::string& fact) { return fact.starts_with(name); };
        if (std::ranges::none_of(facts, overrides)) all.push_back(*entry);
    }
    all.push_back(nullptr);
    return all;
}

// Returns 0 or an errno. The child gets none of our descriptors: one of ship.lock would keep the
// lock after this process dies.
int spawn(const ShellCommand& command, int output, pid_t& pid) {
    std::vector<std::string> facts = command.environment;
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&files, output, 1);
    posix_spawn_file_actions_adddup2(&files, output, 2);
#if __GLIBC_PREREQ(2, 34)
    posix_spawn_file_actions_addclosefrom_np(&files, 3);
#else
    // A file that another thread opens after this listing has O_CLOEXEC.
    const Result<std::vector<std::string> > open = list_directory("/proc/self/fd");
    for (const std::string& name : open ? *open : std::vector<std::string>{}) {
        const int fd = std::atoi(name.c_str());
        if (fd > STDERR_FILENO) posix_spawn_file_actions_addclose(&files, fd);
    }
#endif
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(
        &attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setpgroup(&attributes, 0);
    sigset_t signals;
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&attributes, &signals);
    sigfillset(&signals);
    posix_spawnattr_setsigdefault(&attributes, &signals);
    std::string shell = "/bin/sh";
    std::string option = "-c";
    std::string text = command.text;
    std::array<char*, 4> words = {shell.data(), option.data(), text.data(), nullptr};
    const int failed = ::posix_spawn(&pid, shell.c_str(), &files, &attributes, words.data(),
                                     whole_environment(facts).data());
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return failed;
}

void append(std::vector<CommandAction>& out, std::vector<CommandAction> more) {
    std::move(more.begin(), more.end(), std::back_inserter(out));
}

// Reads available output. False: no process can write any more.
bool read_some(int fd, CommandRun& run, std::vector<CommandAction>& out) {
    std::array<char, 4096> block;
    const ssize_t got = ::read(fd, block.data(), block.size());
    if (got < 0) return errno == EAGAIN || errno == EINTR;
    if (got == 0) return false;
    const std::string_view bytes(block.data(), static_cast<size_t>(got));
    append(out, run.step(command_event::Output{bytes}, boot_now()));
    return true;
}

// Nothing: the process still runs. If the kernel reaps our children itself, their exit codes are
// lost.
std::optional<int> end_of(pid_t pid) {
    int status = 0;
    const pid_t got = ::waitpid(pid, &status, WNOHANG);
    if (got < 0 && errno == ECHILD) return kCodeUnknown;
    if (got != pid) return std::nullopt;
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

std::optional<CommandEnd> perform(const std::vector<CommandAction>& actions, pid_t pid,
                                  const CommandWatch& watch) {
    for (const CommandAction& action : actions) {
        switch (action.kind) {
            case CommandAction::Kind::say:
                watch.said(action.line);
                break;
            case CommandAction::Kind::terminate:
                watch.ended_by_us();
                ::kill(-pid, SIGTERM);
                break;
            case CommandAction::Kind::kill:
                ::kill(-pid, SIGKILL);
                break;
            case CommandAction::Kind::finished:
                return CommandEnd{.not_run = "", .code = action.code, .in_time = action.in_time};
        }
    }
    return std::nullopt;
}

// Reads what the ended process wrote, without waiting for others. False: as read_some().
bool read_the_rest(int output, CommandRun& run, std::vector<CommandAction>& out) {
    constexpr int kReadsMax = 256;  // a child may keep the pipe full
    for (int reads = 0; reads < kReadsMax; ++reads) {
        if (!read_some(output, run, out)) return false;
        if (pollfd more{output, POLLIN, 0}; ::poll(&more, 1, 0) <= 0) break;
    }
    return true;
}

// A program that the command has started in the background would get SIGPIPE at its next line. It
// may outlive this daemon, so the reader is a process, and ends with the last writer.
void discard_later_output(int output) {
    ::fcntl(output, F_SETFL, 0);
    const ShellCommand reader{.text = "command -p cat <&1 >/dev/null 2>&1 &", .environment = {}};
    if (pid_t shell = -1; spawn(reader, output, shell) == 0) ::waitpid(shell, nullptr, 0);
}

CommandEnd follow(pid_t pid, int output, Nanos limit, const CommandWatch& watch) {
    CommandRun run(limit, boot_now());
    // Readable when the process has ended.
    OwnedFd ended(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
    std::optional<int> code;
    bool stop_seen = false;
    for (bool open = true;;) {
        std::array<pollfd, 3> wait = {{{ended.get(), POLLIN, 0},
                                       {open ? output : -1, POLLIN, 0},
                                       {stop_seen || code ? -1 : watch.stop_fd, POLLIN, 0}}};
        // Without a pidfd (an old kernel, or no free descriptor) the process is polled.
        const Nanos patience = ended.get() < 0 ? Nanos(20ms) : Nanos(1s);
        const Nanos left = std::clamp(run.deadline() - boot_now(), Nanos(0), patience);
        const auto milliseconds = std::chrono::ceil<std::chrono::milliseconds>(left).count();
        ::poll(wait.data(), wait.size(), static_cast<int>(milliseconds));
        std::vector<CommandAction> actions;
        if (code || (code = end_of(pid))) {
            ended.close();
            if (open) open = read_the_rest(output, run, actions);
            // If this daemon is process 1, the command's orphans are its children.
            while (::waitpid(-pid, nullptr, WNOHANG) > 0) {
            }
            const bool has_survivors = ::kill(-pid, 0) == 0;
            append(actions, run.step(command_event::Ended{*code, has_survivors}, boot_now()));
        } else {
            if (wait[1].revents != 0) open = read_some(output, run, actions);
            if (wait[2].revents != 0) {
                stop_seen = true;
                append(actions, run.step(command_event::Stop{}, boot_now()));
            }
            append(actions, run.step(command_event::Tick{}, boot_now()));
        }
        if (const auto end = perform(actions, pid, watch)) {
            if (open && end->in_time) discard_later_output(output);
            return *end;
        }
    }
}

CommandEnd not_started(int reason) {
    return {.not_run = std::strerror(reason),
            .may_start_later =
                reason == EMFILE || reason == ENFILE || reason == EAGAIN || reason == ENOMEM};
}

}  // namespace

CommandEnd run_command(const ShellCommand& command, const CommandWatch& watch) {
    std::array<int, 2> ends = {-1, -1};
    if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) return not_started(errno);
    const OwnedFd output(ends[0]);
    OwnedFd input(ends[1]);
    // Commands expect a blocking output.
    ::fcntl(input.get(), F_SETFL, 0);
    pid_t pid = -1;
    const int failed = spawn(command, input.get(), pid);
    input.close();
    if (failed != 0) return not_started(failed);
    return follow(pid, output.get(), command.limit, watch);
}

}  // namespace tanist
