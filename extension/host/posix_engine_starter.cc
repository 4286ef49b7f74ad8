#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include <sys/fsuid.h>
#include <utility>
#include "extension/host/engine_starter.h"
#include "extension/host/host.h"
#include "replicator/config/commit_settings.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/shm/control_block.h"

extern char** environ;

namespace tanist {
namespace {

constexpr Nanos kBeginsWithin = 1s;
constexpr size_t kStackBytes = 64 << 10;

std::string find_own_directory() {
    Dl_info info{};
    if (::dladdr(reinterpret_cast<void*>(&find_own_directory), &info) == 0) return {};
    const std::string path = real_path(info.dli_fname);
    return path.substr(0, path.rfind('/'));
}

// The directory of tanist.so. An application may load it by a relative path and then change its
// working directory, so the path is resolved while the library is loaded. Never destroyed: a
// program may open a database in an exit handler.
const std::string& own_directory() {
    static const auto* directory = new std::string(find_own_directory());
    return *directory;
}
[[maybe_unused]] const std::string& resolved_at_load = own_directory();

// False: the pipe is still open. A signal of the application does not end the wait.
bool await_close(int pipe, Nanos patience) {
    std::vector<Readable> closed{{pipe}};
    for (const Instant give_up = boot_now() + patience; !closed[0].is && boot_now() < give_up;)
        wait_readable(closed, give_up - boot_now());
    return closed[0].is;
}

// tanistd beside tanist.so, as in a build; else where the installation has it, relative to
// tanist.so. Never from the caller's PATH.
std::string daemon_path() {
    if (const auto given = from_environment("TANIST_DAEMON")) return *given;
    const std::string beside = own_directory() + "/tanistd";
    if (::access(beside.c_str(), X_OK) == 0) return beside;
    return real_path(own_directory() + "/" TANIST_DAEMON_FROM_LIBRARY);
}

class SpawnPlan {
  public:
    SpawnPlan() {
        ::posix_spawn_file_actions_init(&actions);
        ::posix_spawnattr_init(&attributes);
    }
    ~SpawnPlan() {
        ::posix_spawn_file_actions_destroy(&actions);
        ::posix_spawnattr_destroy(&attributes);
    }
    SpawnPlan(const SpawnPlan&) = delete;
    SpawnPlan& operator=(const SpawnPlan&) = delete;

    // The daemon starts with the signal settings of a fresh process, whatever the application did.
    void reset_signals() {
        sigset_t none;
        sigset_t all;
        ::sigemptyset(&none);
        ::sigfillset(&all);
        ::posix_spawnattr_setsigmask(&attributes, &none);
        ::posix_spawnattr_setsigdefault(&attributes, &all);
        ::posix_spawnattr_setflags(
            &attributes, static_cast<short>(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                            POSIX_SPAWN_SETSID));
    }
    // If `log` is -1, errors go to `output`, too. Either may be a standard descriptor itself,
    // because
    // the application may have closed its own.
    void redirect(int output, int log) {
        const int spare = std::max({output, log, 2}) + 1;
        ::posix_spawn_file_actions_adddup2(&actions, log < 0 ? output : log, spare);
        ::posix_spawn_file_actions_adddup2(&actions, output, 1);
        ::posix_spawn_file_actions_adddup2(&actions, spare, 2);
        ::posix_spawn_file_actions_addclose(&actions, spare);
        ::posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDWR, 0);
    }

    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
};

std::vector<char*> daemon_environment() {
    static char path[] = "PATH=/usr/local/bin:/usr/bin:/bin";
    if (exceeds_caller()) return {path, nullptr};
    std::vector<char*> out;
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
        if (is_for_engine(*entry)) out.push_back(*entry);
    }
    out.push_back(nullptr);
    return out;
}

struct SpawnTask {
    const char* program;
    const SpawnPlan* plan;
    char* const* arguments;
    char* const* environment;
    int failed = 0;
};

int spawn_daemon(void* argument) {
    auto& task = *static_cast<SpawnTask*>(argument);
    // If root acts as a user at exec, Linux treats the daemon as set-user-ID.
    if (acting_user() != ::geteuid()) {
        ::setfsuid(0);
        ::setfsgid(::getegid());
    }
    pid_t daemon = 0;
    task.failed = ::posix_spawn(&daemon, task.program, &task.plan->actions, &task.plan->attributes,
                                task.arguments, task.environment);
    return 0;
}

// Starts a process that is no child of the application, which may treat the end of any child as a
// failure. An intermediate process starts it and ends. That end sends no signal (clone(2): exit
// signal 0), and the application's wait() does not see it. Like posix_spawn, the intermediate
// process uses the memory of this thread, which is suspended meanwhile. Returns 0 or the errno.
int spawn_apart(SpawnTask task) {
    void* stack = ::mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (stack == MAP_FAILED) return errno;
    sigset_t all;
    sigset_t before;
    ::sigfillset(&all);
    // The application's signal handlers must not run in the intermediate process.
    ::pthread_sigmask(SIG_BLOCK, &all, &before);
    const pid_t between = ::clone(spawn_daemon, static_cast<char*>(stack) + kStackBytes,
                                  CLONE_VM | CLONE_VFORK, &task);
    if (between < 0) task.failed = errno;
    while (between > 0 && ::waitpid(between, nullptr, __WCLONE) < 0 && errno == EINTR) {
    }
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    ::munmap(stack, kStackBytes);
    return task.failed;
}

Error cannot_start(const Layout& layout, const std::string& why) {
    return Error{Errc::unreachable,
                 "no engine could be started for " + layout.db + ": " + why +
                     "; no commit is shipped or confirmed until one runs (`tanistd --engine --db " +
                     layout.argument() + "`)"};
}

// Returns the reading end of the daemon's output; the caller closes it.
Result<int> spawn_tanistd(const std::vector<std::string>& options, int log) {
    std::string daemon = daemon_path();
    int news[2];
    if (::pipe2(news, O_CLOEXEC) != 0) return Error{Errc::io, std::strerror(errno)};
    SpawnPlan plan;
    plan.reset_signals();
    plan.redirect(news[1], log);
    std::vector<char*> arguments = {daemon.data()};
    for (const std::string& word : options) arguments.push_back(const_cast<char*>(word.c_str()));
    arguments.push_back(nullptr);
    const std::vector<char*> environment = daemon_environment();
    const int failed = spawn_apart({daemon.c_str(), &plan, arguments.data(), environment.data()});
    ::close(news[1]);
    if (failed == 0) return news[0];
    ::close(news[0]);
    return Error{Errc::io, daemon + ": " + std::strerror(failed)};
}

Status start_daemon(const Layout& layout, const std::string& own_archive) {
    StartingDaemon daemon;
    TANIST_TRY(daemon.start(layout, own_archive));
    if (!daemon.wait() || engine_is_in_line(layout.ship_lock()) ||
        engine_lives(layout.ship_lock())) {
        return ok_status();
    }
    return cannot_start(layout, daemon_path() + " ended at once (see " + layout.engine_log() + ")");
}

// False if SQLite was built or configured for one thread. It then protects none of its globals.
bool sqlite_allows_threads() {
    sqlite3* probe = nullptr;
    sqlite3_open_v2(":memory:", &probe, SQLITE_OPEN_READWRITE | SQLITE_OPEN_FULLMUTEX, nullptr);
    const bool has_mutex = probe != nullptr && sqlite3_db_mutex(probe) != nullptr;
    sqlite3_close(probe);
    return has_mutex;
}

// The engine outlives the program's connections, after which the program may unload SQLite.
void keep_sqlite_loaded() {
    if (Dl_info info{}; ::dladdr(sqlite3_api, &info) != 0)
        ::dlopen(info.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
}

// Null until the engine's module is loaded.
std::atomic<bool (*)()> ship_is_inherited{nullptr};

Status start_thread(const Layout& layout) {
    // The probe runs the program's automatic extensions, and one may attach this database.
    thread_local bool probes = false;
    if (std::exchange(probes, true)) return ok_status();  // the outer call starts the engine
    const bool allows_threads = sqlite_allows_threads();
    probes = false;
    if (!allows_threads) {
        return cannot_start(layout, "this program's SQLite allows no second thread");
    }
    keep_sqlite_loaded();
    using Start = int (*)(const sqlite3_api_routines*, const char*, NoteSink);
    const std::string module = own_directory() + "/tanist-ship.so";
    void* handle = ::dlopen(module.c_str(), RTLD_NOW | RTLD_LOCAL);
    if (handle == nullptr) return cannot_start(layout, ::dlerror());
    auto start = reinterpret_cast<Start>(::dlsym(handle, "tanist_ship_start"));
    if (start == nullptr) return cannot_start(layout, module + " is not of this version");
    ship_is_inherited.store(
        reinterpret_cast<bool (*)()>(::dlsym(handle, "tanist_ship_is_inherited")));
    const int rc = start(sqlite3_api, layout.db.c_str(), queue_note);
    deliver_notes();
    if (rc == SQLITE_OK) return ok_status();
    const auto failure =
        reinterpret_cast<const char* (*)()>(::dlsym(handle, "tanist_ship_failure"));
    if (failure != nullptr && *failure() != 0) return cannot_start(layout, failure());
    return cannot_start(layout, "its thread did not start");
}

}  // namespace

StartingDaemon::~StartingDaemon() {
    if (output_ >= 0) ::close(output_);
}

Status StartingDaemon::start(const Layout& layout, const std::string& own_archive) {
    std::vector<std::string> options = {"--engine", "--detached", "--db", layout.db};
    // The engine does not send root's keys to a bucket that only the user's files name.
    if (has_left_root() && own_archive.starts_with("s3://"))
        options.push_back("--archive=" + own_archive);
    const Result<File> log = File::open(layout.engine_log(), File::Mode::append);
    if (!log) return cannot_start(layout, log.error().message);
    const auto output = spawn_tanistd(options, log->fd());
    if (!output) return cannot_start(layout, output.error().message);
    output_ = *output;
    return ok_status();
}

// The daemon closes its output when it is in line, or when it ends.
bool StartingDaemon::wait() {
    if (output_ < 0) return true;
    const OwnedFd output(std::exchange(output_, -1));
    return await_close(output.get(), kBeginsWithin);
}

Status start_engine(const Layout& layout, ShipHost ship, const std::string& own_archive) {
    if (ship == ShipHost::thread) return start_thread(layout);
    auto started = start_daemon(layout, own_archive);
    if (started.ok() || ship == ShipHost::daemon) return started;
    return start_thread(layout).ok() ? ok_status() : started;
}

bool run_last_close(const Layout& layout, Nanos patience) {
    const Result<File> log = File::open(layout.engine_log(), File::Mode::append);
    const auto output = spawn_tanistd({"--last-close", "--db", layout.db}, log ? log->fd() : -1);
    if (!output) return false;
    const OwnedFd closed_at_exit(*output);
    await_close(*output, patience);
    return true;
}

bool has_inherited_engine() {
    const auto ask = ship_is_inherited.load();
    return ask != nullptr && ask();
}

Result<bool> run_restore(const Layout& layout, const Settings& settings,
                         const std::string& own_archive, bool by_path) {
    constexpr std::string_view kLastLine = "tanistd: ";
    const std::string failed = layout.db + " is missing and was not restored";
    std::vector<std::string> options = {"--restore-only", by_path ? "path" : "any", "--db",
                                        layout.db};
    if (!own_archive.empty()) options.push_back("--archive=" + own_archive);
    for (const std::string& replica : settings.replicas) options.push_back("--replicas=" + replica);
    if (!settings.encrypt_at_rest_key.empty()) {
        options.push_back("--encrypt-at-rest-key=" + settings.encrypt_at_rest_key);
    }
    Result<int> output = spawn_tanistd(options, -1);
    if (!output) return std::move(output).error().in(failed);
    std::string line;
    for (char c = 0;;) {
        const ssize_t got = ::read(*output, &c, 1);
        if (got < 0 && errno == EINTR) continue;
        if (got <= 0 || (c == '\n' && line.starts_with(kLastLine))) break;
        if (c != '\n') {
            line += c;
        } else {
            log_to_sqlite(NoteLevel::warning, std::exchange(line, ""));
        }
    }
    ::close(*output);
    line = line.starts_with(kLastLine) ? line.substr(kLastLine.size()) : "tanistd ended early";
    if (line == "done" || line == "other") return line == "done";
    return Error{Errc::refused, line}.in(failed);
}

void write_engine_log(const Layout& layout, const std::string& sentence) {
    Result<File> log = File::open(layout.engine_log(), File::Mode::append);
    if (!log) return;
    bound_engine_log(log->fd());
    const time_t now = ::time(nullptr);
    tm parts{};
    ::gmtime_r(&now, &parts);
    char stamp[40];
    std::strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%SZ warning ", &parts);
    std::string line = stamp + sentence;
    std::replace_if(
        line.begin(), line.end(), [](char c) { return c >= 0 && c < ' '; }, ' ');
    line += '\n';
    static_cast<void>(log->write_at(0, view_of(line)));
}

int own_process() { return static_cast<int>(::getpid()); }

int64_t coarse_now_ns() {
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

}  // namespace tanist
