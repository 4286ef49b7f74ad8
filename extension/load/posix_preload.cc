// LD_PRELOAD=tanist.so loads the extension and makes the VFS the default. It works in any program
// that links libsqlite3 dynamically, at its start or later, and exports no symbol
// (docs/decisions/0002-preload.md).
//
// An ELF constructor does this before the program runs. It initialises SQLite, opens a connection
// in memory to get sqlite3_api, and registers the VFS. Then it shuts SQLite down, so that the
// program may still configure it. The next start of SQLite registers "unix" as the default again.
// So the allocation function of SQLite's mutex methods is replaced: its first call after a start
// puts our VFS back in front of "unix". Nothing on a statement's path changes.
#include <dlfcn.h>

#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string>
#include <utility>

#include "extension/host/host.h"
#include "extension/load/entry.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

const sqlite3_api_routines* host_api = nullptr;
int (*configure)(int, ...) = nullptr;
sqlite3_mutex* (*allocate_mutex)(int) = nullptr;
int (*start_mutexes)() = nullptr;
int (*end_mutexes)() = nullptr;
int (*start_allocator)(void*) = nullptr;
// False: the program has mutexes of its own, and SQLite may hold one while it starts its allocator.
std::atomic<bool> uses_our_mutexes = false;
std::atomic<bool> has_started = false;  // since SQLite was last started
thread_local bool is_starting = false;

int take_api(sqlite3*, char**, const sqlite3_api_routines* api) noexcept {
    host_api = api;
    return SQLITE_OK;
}

// start_in_process() first runs the initialisation to its end; the outer sqlite3_initialize then
// finds it done. Other threads must wait for the VFS, or they would open a database without it.
// So each of them calls start_in_process(), too.
void start_once() noexcept {
    if (has_started || std::exchange(is_starting, true)) return;
    try {
        start_in_process(host_api);
    } catch (...) {  // the program goes on without replication
    }
    is_starting = false;
    has_started = true;
}

// The first request for SQLITE_MUTEX_STATIC_MAIN comes from sqlite3_initialize, with no lock held.
// Later requests may come from a holder of that mutex, so only the first one may register.
sqlite3_mutex* allocate_mutex_and_start(int id) noexcept {
    if (id == SQLITE_MUTEX_STATIC_MASTER && uses_our_mutexes) start_once();
    return allocate_mutex(id);
}

// With SQLITE_CONFIG_SINGLETHREAD, SQLite asks for no mutex, and starts its allocator next.
int start_allocator_and_start(void* data) noexcept {
    if (has_started || is_starting || !uses_our_mutexes) return start_allocator(data);
    start_once();
    return SQLITE_OK;
}

// A program may have wrapped these methods. A start inside that wrapper would call it again.
int start_mutexes_and_note() noexcept {
    sqlite3_mutex_methods now{};
    if (!uses_our_mutexes && configure(SQLITE_CONFIG_GETMUTEX, &now) == SQLITE_OK &&
        now.xMutexAlloc == allocate_mutex_and_start)
        uses_our_mutexes = true;
    return start_mutexes();
}

int end_mutexes_and_forget() noexcept {
    has_started = uses_our_mutexes = false;
    return end_mutexes();
}

// True if LD_PRELOAD names tanist.so. A program with another LD_PRELOAD may also load tanist.so.
bool preloaded() {
    const char* list = std::getenv("LD_PRELOAD");
    Dl_info own{};
    if (list == nullptr || ::dladdr(reinterpret_cast<void*>(&preloaded), &own) == 0) return false;
    const char* slash = std::strrchr(own.dli_fname, '/');
    const std::string name = slash != nullptr ? slash + 1 : own.dli_fname;
    const std::string words = list;
    for (size_t at = 0; at < words.size();) {
        const size_t end = std::min(words.find_first_of(" :", at), words.size());
        const std::string word = words.substr(at, end - at);
        if (word == name ||
            (word.size() > name.size() &&
             word.compare(word.size() - name.size() - 1, std::string::npos, "/" + name) == 0)) {
            return true;
        }
        at = end + 1;
    }
    return false;
}

template <class Function>
bool find(void* library, const char* name, Function& out) {
    out = reinterpret_cast<Function>(::dlsym(library, name));
    return out != nullptr;
}

// The library that is loaded already, or that a later dlopen of the same name will find. If the
// program exports another SQLite, the calls inside libsqlite3.so.0 would reach that one, and crash.
// Null: that one is built in, or is a fork such as SQLCipher.
void* open_sqlite() {
    Dl_info exported{};
    // No program takes this function's address, so it has no stub in the executable.
    void* symbol = ::dlsym(RTLD_DEFAULT, "sqlite3_os_init");
    if (symbol == nullptr || ::dladdr(symbol, &exported) == 0)
        return ::dlopen("libsqlite3.so.0", RTLD_LAZY | RTLD_LOCAL);
    void* by_soname = ::dlopen("libsqlite3.so.0", RTLD_LAZY | RTLD_NOLOAD);
    if (by_soname != nullptr && ::dlsym(by_soname, "sqlite3_os_init") == symbol) return by_soname;
    if (!base_name(exported.dli_fname).starts_with("libsqlite3")) return nullptr;
    return ::dlopen(exported.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
}

// Functions that sqlite3_api does not have, or that are needed before it is known.
struct Host {
    int (*config)(int, ...);
    int (*initialize)();
    int (*shutdown)();
    int (*open)(const char*, sqlite3**);
    int (*close)(sqlite3*);
    int (*auto_extension)(void (*)(void));

    bool load() {
        void* library = open_sqlite();
        return library != nullptr && find(library, "sqlite3_config", config) &&
               find(library, "sqlite3_initialize", initialize) &&
               find(library, "sqlite3_shutdown", shutdown) && find(library, "sqlite3_open", open) &&
               find(library, "sqlite3_close", close) &&
               find(library, "sqlite3_auto_extension", auto_extension);
    }
};

void learn_api(const Host& host) {
    sqlite3* db = nullptr;
    host.auto_extension(reinterpret_cast<void (*)(void)>(take_api));
    host.open(":memory:", &db);
    host.close(db);
}

void preload() {
    Host host{};
    if (!host.load()) return;
    sqlite3_mutex_methods methods{};
    // Refused if another constructor has started SQLite already. SQLite must then stay started: a
    // shutdown is not allowed.
    const bool fresh = host.config(SQLITE_CONFIG_GETMUTEX, &methods) == SQLITE_OK;
    if (host.initialize() != SQLITE_OK) return;
    learn_api(host);
    if (host_api == nullptr || start_in_process(host_api) != SQLITE_OK || !fresh) return;
    host.shutdown();
    host.config(SQLITE_CONFIG_GETMUTEX, &methods);
    if (methods.xMutexAlloc == nullptr) return;
    configure = host.config;
    allocate_mutex = std::exchange(methods.xMutexAlloc, allocate_mutex_and_start);
    start_mutexes = std::exchange(methods.xMutexInit, start_mutexes_and_note);
    end_mutexes = std::exchange(methods.xMutexEnd, end_mutexes_and_forget);
    host.config(SQLITE_CONFIG_MUTEX, &methods);
    sqlite3_mem_methods allocator{};
    if (host.config(SQLITE_CONFIG_GETMALLOC, &allocator) != SQLITE_OK) return;
    start_allocator = std::exchange(allocator.xInit, start_allocator_and_start);
    host.config(SQLITE_CONFIG_MALLOC, &allocator);
}

__attribute__((constructor)) void at_load() {
    const int before = errno;  // C promises a program that errno is 0 at its start
    try {
        if (preloaded()) preload();
    } catch (...) {  // the program goes on without replication
    }
    errno = before;
}

}  // namespace
}  // namespace tanist
