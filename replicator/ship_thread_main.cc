// tanist-ship.so: the engine inside an application (ship=thread). The extension loads this module
// only on request, so other applications never load libzmq.
//
// The engine's threads block all signals. An engine ends when the database has been unused for a
// while, when its node was superseded, or with the process. Nothing needs to be done at exit: all
// important state is in files that survive SIGKILL.
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "replicator/config/commit_settings.h"
#include "replicator/members/setup.h"
#include "replicator/os/event.h"
#include "replicator/os/layout.h"
#include "replicator/os/notes.h"
#include "replicator/os/this_process/process_table.h"
#include "replicator/os/this_process/program.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/primary/engine.h"
#include "replicator/process/daemonize.h"
#include "replicator/process/signals.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_host.h"
#include "replicator/wire/limits/heap_guard.h"

namespace tanist {
namespace {

constexpr Nanos kMarkPatience = std::chrono::seconds(10);
constexpr const char* kNoVoters =
    R"({"problem":"failover is not automatic with an engine in a thread; run a tanistd service"})";

struct Hosted {
    std::unique_ptr<Engine> engine;
    Event never;
    std::atomic<bool> needs_successor{false};  // a connection asked for an engine during the stop
};

struct Engines {
    // A child of fork() lacks the engines' threads, so it inherits nothing.
    Engines& operator=(const Engines&) { return *this; }
    std::map<std::string, std::unique_ptr<Hosted>> by_path;
};

std::mutex& hosted_mutex() { return process_table<Engines>().mutex; }
auto& hosted() { return process_table<Engines>().content.by_path; }

// The engines' open connections, and the process that opened them.
std::atomic<int> connections{0};
std::atomic<int> connections_of{0};

SqliteApi counting_connections(const SqliteApi& host) {
    static const SqliteApi real = host;
    SqliteApi api = host;
    api.open_v2 = [](const char* path, sqlite3** db, int flags, const char* vfs) {
        if (connections.fetch_add(1) == 0) connections_of.store(process_id());
        const int rc = real.open_v2(path, db, flags, vfs);
        if (*db == nullptr) connections.fetch_sub(1);
        return rc;
    };
    api.close = [](sqlite3* db) {
        const int rc = real.close(db);
        if (db != nullptr) connections.fetch_sub(1);
        return rc;
    };
    return api;
}

void report_failed_start(const std::string& reason) {
    note(NoteLevel::error, "the engine did not start in the application", {{"reason", reason}});
}

Status complete_fence(const SqliteApi& api, const std::string& path, Nanos patience) {
    TANIST_TRY(mark_read_only(api, path, patience));
    if (Result<Control> control = Control::open(Layout(path).control(), false, false))
        (*control)->fence_lacks_mark.store(0);
    return ok_status();
}

Status start(const SqliteApi& api, const std::string& path);

void run_until_finished(const SqliteApi& api, const std::string& path, Hosted* mine) {
    mine->engine->wait_finished(mine->never.fd());
    if (mine->engine->superseded()) {
        // Do this while the engine runs, so that it captures the change like any commit.
        if (auto marked = complete_fence(api, path, kMarkPatience); !marked) {
            note(NoteLevel::error, "processes without the extension are not fenced",
                 {{"database", path}, {"reason", marked.error().message}});
        }
    }
    mine->needs_successor.store(false);
    mine->engine->stop(std::chrono::seconds(2));
    std::unique_lock lock(hosted_mutex());
    const bool needs_successor = mine->needs_successor.load();
    hosted().erase(path);
    lock.unlock();
    if (!needs_successor) return;
    try {
        const Status next = start(api, path);
        if (!next && !engine_lives(Layout(path).ship_lock()))
            report_failed_start(next.error().message);
    } catch (...) {  // the next commit tries again, and reports the failure
    }
}

// `api` must stay valid until the process ends.
Status start(const SqliteApi& api, const std::string& path) {
    std::lock_guard lock(hosted_mutex());
    if (hosted().contains(path)) {
        hosted()[path]->needs_successor.store(true);
        return ok_status();
    }
    Layout layout(path);
    TANIST_TRY(read_set_up_node(layout));  // a new primary would know no replica and no rule
    auto settings = TANIST_TRY(read_settings_with_rule(layout));
    const Settings of_files = settings;
    TANIST_TRY(apply_environment(settings));
    // The commit settings in the environment apply only to this application's connections.
    settings.commit = of_files.commit;
    settings.max_lag = of_files.max_lag;
    // The extension has stored the archive's settings, in which the URI overrides the environment.
    for (const char* name : kArchiveSettings)
        TANIST_TRY(apply_setting(settings, name, setting_text(of_files, name)));
    set_note_level(settings.log_level);  // applies to all engines in this process
    settings.listen.clear();             // an application never listens
    limit_heap_growth(kHeapGrowthBytesMax);
    SignalsBlocked quiet;
    const bool wants_voters = settings.failover.automatic;
    auto engine = TANIST_TRY(Engine::start(api, {.db_path = path,
                                                 .settings = std::move(settings),
                                                 .stands_in = true,
                                                 .leave_when_idle = true}));
    if (Result<Control> control = Control::open(layout.control(), false, false))
        control->set_failover(wants_voters ? kNoVoters : "");
    // A short program may end before the thread below has tried.
    if (engine->superseded()) static_cast<void>(complete_fence(api, path, Nanos(0)));
    auto item = std::make_unique<Hosted>();
    item->engine = std::move(engine);
    Hosted* mine = item.get();
    hosted()[path] = std::move(item);
    std::thread([&api, path, mine] { run_until_finished(api, path, mine); }).detach();
    return ok_status();
}

thread_local std::array<char, 2048> start_failure;

}  // namespace
}  // namespace tanist

// Returns 0 if an engine runs for this database, in this or another process. Returns 1 if not;
// tanist_ship_failure() then has the reason. Never throws.
extern "C" __attribute__((visibility("default"))) int tanist_ship_start(
    const sqlite3_api_routines* routines, const char* db_path,
    void (*sink)(tanist::NoteLevel, const std::string&)) noexcept {
    tanist::start_failure = {};
    try {
        tanist::set_note_sink(sink);
        static const tanist::SqliteApi api =
            tanist::counting_connections(tanist::host_sqlite(routines));
        tanist::Status started = tanist::start(api, db_path);
        if (started || tanist::engine_lives(tanist::Layout(db_path).ship_lock())) return 0;
        started.error().message.copy(tanist::start_failure.data(),
                                     tanist::start_failure.size() - 1);
        tanist::report_failed_start(started.error().message);
    } catch (...) {
    }
    return 1;
}

// The reason why this thread's last tanist_ship_start() failed, valid until its next. "": unknown.
extern "C" __attribute__((visibility("default"))) const char* tanist_ship_failure() noexcept {
    return tanist::start_failure.data();
}

// True in a child of fork() if an engine of its parent had a database open then.
extern "C" __attribute__((visibility("default"))) bool tanist_ship_is_inherited() noexcept {
    return tanist::connections.load() > 0 && tanist::connections_of.load() != tanist::process_id();
}
