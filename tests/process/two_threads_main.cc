// two_threads STEP same|fork|exit URI SQL [EXTENSION]: interleaves two threads of an application.
//
// The first thread loads the extension, opens the database, runs SQL and closes. It stands still
// after its step number STEP. A step is one of the libc calls at the end of this file. Meanwhile
// the main thread does the same work, forks a child that only waits, or runs the exit handlers.
// Each piece of work prints its last value, or its error. Exit code 3: there is no such step.
#include <dlfcn.h>
#include <semaphore.h>
#include <signal.h>
#include <sqlite3.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>

namespace {

constexpr int kNoSuchStep = 3;
constexpr int kStandStillMsMax = 100;  // the main thread may need a lock of the first one

thread_local int steps_left = 0;
sem_t stands_still, may_go_on, has_ended;
int exit_code = 0;

void step() {
    if (steps_left == 0 || --steps_left != 0) return;
    const int error = errno;
    ::sem_post(&stands_still);
    for (int ms = 0; ms < kStandStillMsMax && ::sem_trywait(&may_go_on) != 0; ++ms) ::usleep(1000);
    errno = error;
}

void await_first_thread() {
    ::sem_post(&may_go_on);
    ::sem_wait(&has_ended);
}

void work(const char* uri, const char* sql, const char* extension) {
    constexpr int kFlags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX;
    sqlite3* db = nullptr;
    if (extension != nullptr) {
        sqlite3_open_v2(":memory:", &db, kFlags, nullptr);
        sqlite3_enable_load_extension(db, 1);
        if (sqlite3_load_extension(db, extension, nullptr, nullptr) != SQLITE_OK) std::abort();
        sqlite3_close(db);
    }
    std::string said;
    const auto keep = [](void* out, int, char** values, char**) {
        *static_cast<std::string*>(out) = values[0];
        return 0;
    };
    if (sqlite3_open_v2(uri, &db, kFlags, nullptr) != SQLITE_OK ||
        sqlite3_busy_timeout(db, 60'000) != SQLITE_OK ||
        sqlite3_exec(db, sql, keep, &said, nullptr) != SQLITE_OK)
        said = sqlite3_errmsg(db);
    sqlite3_close(db);
    ::dprintf(STDOUT_FILENO, "%s\n", said.c_str());
}

// Registered before those of the extension, so it runs after them.
void last_exit_handler() {
    await_first_thread();
    ::_exit(exit_code);
}

}  // namespace

int main(int argc, char** argv) {
    if (argc < 5) return 2;
    const std::string other = argv[2];
    for (sem_t* one : {&stands_still, &may_go_on, &has_ended}) ::sem_init(one, 0, 0);
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);  // or each allocation would be a step
    if (other == "exit") std::atexit(last_exit_handler);
    std::thread([argv] {
        steps_left = std::atoi(argv[1]);
        work(argv[3], argv[4], argv[5]);
        if (steps_left != 0) exit_code = kNoSuchStep;
        ::sem_post(&stands_still);
        ::sem_post(&has_ended);
    }).detach();
    ::sem_wait(&stands_still);
    if (other == "exit") return 0;
    if (other == "fork" && ::fork() == 0) {
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        ::pause();
    }
    if (other == "same") work(argv[3], argv[4], argv[5]);
    await_first_thread();
    if (other == "fork") work(argv[3], argv[4], argv[5]);
    return exit_code;
}

// Each of these functions takes at most five integers or pointers.
#define STEP_AFTER(name)                                                                       \
    [[gnu::visibility("default")]] long after_##name(long, long, long, long, long) asm(#name); \
    long after_##name(long a, long b, long c, long d, long e) {                                \
        static void* const next = ::dlsym(RTLD_NEXT, #name);                                   \
        const long result = reinterpret_cast<long (*)(long, ...)>(next)(a, b, c, d, e);        \
        step();                                                                                \
        return result;                                                                         \
    }
STEP_AFTER(pthread_mutex_unlock)
STEP_AFTER(openat)
STEP_AFTER(stat)
STEP_AFTER(lstat)
STEP_AFTER(mkdir)
STEP_AFTER(rename)
STEP_AFTER(flock)
STEP_AFTER(fcntl)
STEP_AFTER(pipe2)
