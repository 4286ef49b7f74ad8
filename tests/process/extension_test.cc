// The extension in a stock SQLite of this process, without an engine: TANIST_DAEMON names nothing.
#include <dlfcn.h>
#include <doctest/doctest.h>
#include <sqlite3.h>

#include <cstdlib>
#include <filesystem>
#include <string>

#include "replicator/base/bytes.h"
#include "replicator/os/clock.h"
#include "replicator/os/death_notice.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"
#include "replicator/primary/capture/wal_pin.h"
#include "replicator/shm/control_block.h"
#include "replicator/shm/writer_turn.h"
#include "replicator/sqlite/sqlite_handle.h"
#include "tests/support/load_without_daemon.h"
#include "tests/support/stock_sqlite.h"
#include "tests/support/temp_dir.h"

#define SQLITE_CORE 1  // the type of the table, and no macros in the place of functions
#include <sqlite3ext.h>

using namespace tanist;

namespace {

struct Connection {
    explicit Connection(const std::string& path, const std::string& more) {
        tanist::testing::load_without_daemon();
        const std::string uri = "file:" + path + "?" + more;
        opened =
            sqlite3_open_v2(uri.c_str(), &db,
                            SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, nullptr);
    }
    ~Connection() { sqlite3_close(db); }
    int run(const std::string& sql) {
        return sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr);
    }
    // "column=value" of the first row, or SQLite's sentence.
    std::string ask(const std::string& sql) {
        std::string answer;
        const auto take = [](void* out, int, char** values, char** names) {
            *static_cast<std::string*>(out) = std::string(names[0]) + "=" + values[0];
            return 0;
        };
        const int rc = sqlite3_exec(db, sql.c_str(), take, &answer, nullptr);
        return rc == SQLITE_OK ? answer : sqlite3_errmsg(db);
    }
    bool says(const std::string& words) const {
        return std::string(sqlite3_errmsg(db)).find(words) != std::string::npos;
    }
    sqlite3* db = nullptr;
    int opened = 0;
};
// One that is at work and does nothing: it holds no pin.
struct IdleEngine {
    Control control;
    File lock;
    DeathNotice life;
    explicit IdleEngine(const Layout& layout) {
        auto opened = Control::open(layout.control(), true, false);
        auto file = File::open(layout.ship_lock(), File::Mode::create);
        REQUIRE(opened.ok());
        REQUIRE(file.ok());
        control = std::move(*opened);
        lock = std::move(*file);
        REQUIRE(*lock.try_lock(true));
        life.post(control->engine_life);
        control->engine_state = static_cast<uint32_t>(EngineState::running);
    }
    void answer() const { control->engine_beat_ns = boot_now().ns; }
};

const std::string kReplicas = "&ship=daemon&replicas=tcp://127.0.0.1:1";

struct TwoWriters {
    TwoWriters() {
        REQUIRE(app.run("PRAGMA busy_timeout = 1; CREATE TABLE t(x)") == SQLITE_OK);
        for (Connection* one : {&app, &other}) one->run("PRAGMA synchronous = OFF");
    }
    void write_with_old_snapshot() {
        REQUIRE(app.run("BEGIN; SELECT count(*) FROM t") == SQLITE_OK);
        REQUIRE(other.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
        REQUIRE(app.run("INSERT INTO t VALUES(2)") == SQLITE_BUSY);
        REQUIRE(app.run("ROLLBACK") == SQLITE_OK);
    }
    // A writer that starves takes the turn at its next read.
    bool was_turn_taken() {
        REQUIRE(app.run("SELECT count(*) FROM t") == SQLITE_OK);
        auto control = Control::open(Layout(dir.path("app.db")).control(), false, false);
        REQUIRE(control.ok());
        return (*control)->turn.since_ns.load() != 0;
    }
    TempDir dir;
    Connection app{dir.path("app.db"), kReplicas};
    Connection other{dir.path("app.db"), kReplicas};
};

}  // namespace

// The table of functions that it was given is what a second copy of SQLite differs by.
TEST_CASE("extension: a second copy of SQLite in one process is refused") {
    tanist::testing::load_without_daemon();
    static sqlite3_api_routines second;
    const auto copy = [](sqlite3*, char**, const sqlite3_api_routines* api) {
        second = *api;
        return SQLITE_OK;
    };
    using Entry = int (*)(sqlite3*, char**, const sqlite3_api_routines*);
    const Entry take_copy = copy;
    auto* const hook = reinterpret_cast<void (*)()>(take_copy);
    REQUIRE(sqlite3_auto_extension(hook) == SQLITE_OK);
    sqlite3* db = nullptr;
    REQUIRE(sqlite3_open(":memory:", &db) == SQLITE_OK);
    sqlite3_cancel_auto_extension(hook);
    void* library = ::dlopen(TANIST_BUILD_DIR "/tanist.so", RTLD_NOW);
    REQUIRE(library != nullptr);
    const auto load = reinterpret_cast<Entry>(::dlsym(library, "sqlite3_tanist_init"));
    char* sentence = nullptr;
    CHECK(load(db, &sentence, &second) == SQLITE_MISUSE);
    REQUIRE(sentence != nullptr);
    CHECK(std::string(sentence).find("another copy of SQLite") != std::string::npos);
    sqlite3_free(sentence);
    sqlite3_close(db);
}

TEST_CASE("extension: a database that is not replicated is left alone") {
    TempDir dir;
    Connection app(dir.path("plain.db"), "");
    CHECK(app.run("PRAGMA journal_mode=DELETE; CREATE TABLE t(x)") == SQLITE_OK);
    CHECK(!path_exists(dir.path("plain.db-tanist")));
}

TEST_CASE("extension: replicas= sets the database up and writes go on without an engine") {
    TempDir dir;
    Connection app(dir.path("app.db"), kReplicas);
    REQUIRE(app.opened == SQLITE_OK);
    CHECK(app.run("CREATE TABLE t(x); INSERT INTO t VALUES(1)") == SQLITE_OK);
    CHECK(path_exists(Layout(dir.path("app.db")).node()));
}

// Many programs give these at each open, and read the answer by its column's name.
TEST_CASE("extension: a mode that would hide commits stays, and the PRAGMA says so") {
    TempDir dir;
    Connection app(dir.path("app.db"), kReplicas);
    for (const char* mode : {"DELETE", "truncate", "'persist'", "d", "OFF"}) {
        CHECK(app.ask(std::string("PRAGMA journal_mode=") + mode) == "journal_mode=wal");
    }
    CHECK(app.ask("PRAGMA main.locking_mode(EXCLUSIVE)") == "locking_mode=normal");
    CHECK(app.ask("PRAGMA locking_mode=exclusive") == "locking_mode=normal");
    CHECK(app.run("CREATE TABLE t(x)") == SQLITE_OK);
}

TEST_CASE("extension: a database attached to an exclusive connection is refused") {
    TempDir dir;
    { const Connection app(dir.path("app.db"), kReplicas); }
    Connection other(dir.path("other.db"), "");
    REQUIRE(other.run("PRAGMA locking_mode=EXCLUSIVE") == SQLITE_OK);
    const std::string attach = "ATTACH '" + dir.path("app.db") + "' AS r; CREATE TABLE r.t(x)";
    CHECK(other.run(attach) == SQLITE_CANTOPEN);
}

TEST_CASE("extension: a node that is no primary refuses writes and reads on") {
    TempDir dir;
    Connection app(dir.path("app.db"), kReplicas);
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    auto control = Control::open(Layout(dir.path("app.db")).control(), false, false);
    REQUIRE(control.ok());
    (*control)->role = static_cast<uint32_t>(Role::fenced);
    CHECK(app.run("INSERT INTO t VALUES(1)") == SQLITE_READONLY);
    CHECK(app.run("SELECT * FROM t") == SQLITE_OK);
}

TEST_CASE("extension: a commit rings a sleeping engine") {
    TempDir dir;
    Connection app(dir.path("app.db"), kReplicas);
    auto control = Control::open(Layout(dir.path("app.db")).control(), false, false);
    REQUIRE(control.ok());
    (*control)->wake_mode = static_cast<uint32_t>(WakeMode::asleep);
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    CHECK((*control)->wake_word.load() == 1);
}

TEST_CASE_FIXTURE(TwoWriters, "extension: a writer whose snapshot is always old takes the turn") {
    write_with_old_snapshot();
    for (const Instant end = boot_now() + WriterTurn::kStarvedAfter; boot_now() < end;)
        write_with_old_snapshot();
    write_with_old_snapshot();
    CHECK(was_turn_taken());
}

TEST_CASE_FIXTURE(TwoWriters, "extension: a writer's own commits do not make its snapshot old") {
    sqlite3_stmt* cursor = nullptr;
    sqlite3_prepare_v2(app.db, "SELECT * FROM sqlite_schema", -1, &cursor, nullptr);
    REQUIRE(sqlite3_step(cursor) == SQLITE_ROW);
    for (const Instant end = boot_now() + 2 * WriterTurn::kStarvedAfter; boot_now() < end;)
        REQUIRE(app.run("INSERT INTO t VALUES(2)") == SQLITE_OK);
    sqlite3_finalize(cursor);
    CHECK_FALSE(was_turn_taken());
}

TEST_CASE("extension: without an engine the WAL stays until the last close") {
    TempDir dir;
    {
        Connection app(dir.path("app.db"), kReplicas);
        REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
        app.run("PRAGMA wal_checkpoint(TRUNCATE)");
        Connection(dir.path("app.db"), kReplicas).run("SELECT * FROM t");
        CHECK(stat_path(dir.path("app.db-wal"))->bytes > 4096);
    }
    CHECK_FALSE(path_exists(dir.path("app.db-wal")));
    CHECK(stat_path(dir.path("app.db"))->bytes == 8192);
}

TEST_CASE("extension: a reader that has the database attached leaves no WAL as the last one") {
    TempDir dir;
    REQUIRE(Connection(dir.path("app.db"), kReplicas).run("CREATE TABLE t(x)") == SQLITE_OK);
    {
        Connection reader(":memory:", "");
        REQUIRE(reader.run("ATTACH '" + dir.path("app.db") + "' AS a; SELECT * FROM t") == 0);
        StockSqlite(dir.path("app.db")).must("INSERT INTO t VALUES(1)");
    }
    CHECK_FALSE(path_exists(dir.path("app.db-wal")));
}

TEST_CASE("extension: the close of an attached reader does not set a database up again") {
    TempDir dir;
    REQUIRE(Connection(dir.path("app.db"), kReplicas).run("CREATE TABLE t(x)") == SQLITE_OK);
    {
        Connection reader(":memory:", "");
        REQUIRE(reader.run("ATTACH '" + dir.path("app.db") + "' AS a; SELECT * FROM t") == 0);
        std::filesystem::remove_all(dir.path("app.db-tanist"));
    }
    CHECK_FALSE(path_exists(dir.path("app.db-tanist")));
}

TEST_CASE("extension: a last close writes no WAL into a file that took the database's place") {
    TempDir dir;
    Connection(dir.path("new.db"), "").run("PRAGMA journal_mode=WAL; CREATE TABLE other(x)");
    const Bytes moved = *read_file(dir.path("new.db"), 8192);
    {
        Connection app(dir.path("app.db"), kReplicas);
        REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
        REQUIRE(rename_path(dir.path("new.db"), dir.path("app.db")).ok());
    }
    CHECK(*read_file(dir.path("app.db"), 8192) == moved);
}

TEST_CASE("extension: after a boot, a write waits for an engine no longer than its busy timeout") {
    TempDir dir;
    Connection app(dir.path("app.db"), kReplicas);
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    REQUIRE(replace_file(Layout(dir.path("app.db")).waited(), {}).ok());
    Connection later(dir.path("app.db"), kReplicas);
    int calls = 0;
    const auto fifty_times = [](void* made, int) { return int{++*static_cast<int*>(made) < 50}; };
    sqlite3_busy_handler(later.db, fifty_times, &calls);
    CHECK(later.run("INSERT INTO t VALUES(1)") == SQLITE_BUSY);
    CHECK(calls == 50);
    CHECK(later.ask("SELECT count(*) AS n FROM t") == "n=0");
}

TEST_CASE("extension: a last close keeps the WAL that the first engine of a boot must compare") {
    TempDir dir;
    {
        Connection app(dir.path("app.db"), kReplicas);
        REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
        REQUIRE(replace_file(Layout(dir.path("app.db")).waited(), {}).ok());
    }
    CHECK(path_exists(dir.path("app.db-wal")));
}

// As an engine does whose log has been full for long (primary/capture/capture_maintain.cc).
TEST_CASE("extension: a WAL that the engine has let go is bounded, though the engine answers") {
    TempDir dir;
    ::setenv("TANIST_WAL_BYTES_MAX", "1MiB", 1);
    Connection app(dir.path("app.db"), kReplicas);
    ::unsetenv("TANIST_WAL_BYTES_MAX");
    REQUIRE(app.run("PRAGMA synchronous=OFF; CREATE TABLE t(x)") == SQLITE_OK);
    const IdleEngine engine(Layout(dir.path("app.db")));
    for (int i = 0; i < 4000; ++i) {
        engine.answer();
        REQUIRE(app.run("INSERT INTO t VALUES(randomblob(3000))") == SQLITE_OK);
    }
    // Four times wal_bytes_max, and what SQLite adds between two of its checkpoints. All of it
    // takes 16 MiB.
    auto wal = stat_path(dir.path("app.db-wal"));
    REQUIRE(wal.ok());
    CHECK(wal->bytes < 10u << 20);
}

TEST_CASE("extension: a WAL that the engine pins is not begun anew, however long it is") {
    TempDir dir;
    ::setenv("TANIST_WAL_BYTES_MAX", "1MiB", 1);
    Connection app(dir.path("app.db"), kReplicas);
    ::unsetenv("TANIST_WAL_BYTES_MAX");
    REQUIRE(app.run("PRAGMA synchronous=OFF; CREATE TABLE t(x)") == SQLITE_OK);
    const IdleEngine engine(Layout(dir.path("app.db")));
    auto handle = SqliteHandle::open(linked_sqlite(), dir.path("app.db"), {});
    REQUIRE(handle.ok());
    WalPin pin(**handle);
    REQUIRE(pin.take().ok());
    const WalSalt salt = (*(*handle)->header())->salt;
    for (int i = 0; i < 2000; ++i) {
        engine.answer();
        REQUIRE(app.run("INSERT INTO t VALUES(randomblob(3000))") == SQLITE_OK);
    }
    CHECK((*(*handle)->header())->salt == salt);
    // It waited for the engine, and not for ever.
    CHECK(engine.control->held_up_commits > 0);
    CHECK(engine.control->held_up_commits < 1000);
}

TEST_CASE("extension: a wrong setting is told at the open, and nothing is made") {
    TempDir dir;
    Connection app(dir.path("app.db"), "&replicas=http://nowhere&ship=daemon");
    CHECK(app.opened != SQLITE_OK);
    CHECK_MESSAGE(app.says("http://nowhere"), sqlite3_errmsg(app.db));
    Connection other(dir.path("other.db"), "&replicas=tcp://127.0.0.1:1&ship=rocket");
    CHECK_MESSAGE(other.says("rocket"), sqlite3_errmsg(other.db));
    CHECK(!path_exists(dir.path("other.db")));
}

TEST_CASE("extension: nolock=1 is told at the open") {
    TempDir dir;
    Connection app(dir.path("app.db"), kReplicas + "&nolock=1");
    CHECK(app.opened != SQLITE_OK);
    CHECK_MESSAGE(app.says("nolock=1"), sqlite3_errmsg(app.db));
}

// The application's busy timeout is for its first statement: it is set after the open.
TEST_CASE(
    "extension: a database in use is opened, and its writes wait until it can be replicated") {
    TempDir dir;
    Connection reader(dir.path("app.db"), "");
    REQUIRE(reader.run("CREATE TABLE t(x); BEGIN; SELECT * FROM t") == SQLITE_OK);
    REQUIRE(reader.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
    Connection app(dir.path("app.db"), kReplicas);
    REQUIRE(app.opened == SQLITE_OK);
    CHECK(app.run("SELECT * FROM t") == SQLITE_OK);
    CHECK(app.run("INSERT INTO t VALUES(2)") == SQLITE_BUSY);
    REQUIRE(reader.run("COMMIT") == SQLITE_OK);
    CHECK(app.run("INSERT INTO t VALUES(2)") == SQLITE_OK);
    CHECK(app.ask("PRAGMA journal_mode") == "journal_mode=wal");
}

TEST_CASE("extension: a database that another connection keeps to itself is opened") {
    TempDir dir;
    Connection first(dir.path("app.db"), kReplicas);
    sqlite3* leader = nullptr;
    REQUIRE(sqlite3_open_v2(dir.path("app.db").c_str(), &leader, SQLITE_OPEN_READWRITE,
                            kUnixWithoutTanist) == SQLITE_OK);
    sqlite3_close(first.db);
    first.db = nullptr;
    REQUIRE(sqlite3_exec(leader, "PRAGMA locking_mode=EXCLUSIVE; CREATE TABLE t(x)", nullptr,
                         nullptr, nullptr) == SQLITE_OK);
    Connection app(dir.path("app.db"), kReplicas);
    CHECK(app.opened == SQLITE_OK);
    CHECK(app.run("INSERT INTO t VALUES(1)") == SQLITE_BUSY);
    sqlite3_close(leader);
    CHECK(app.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
}

TEST_CASE("extension: a directory that cannot be written is told at the open") {
    TempDir dir;
    // A file where the directory should be; unlike a mode, it stops root as well.
    REQUIRE(replace_file(dir.path("app.db-tanist"), {}).ok());
    Connection app(dir.path("app.db"), kReplicas);
    CHECK(app.opened != SQLITE_OK);
    CHECK_MESSAGE(app.says("app.db-tanist"), sqlite3_errmsg(app.db));
}

TEST_CASE("extension: what is no database is told at the open and left alone") {
    TempDir dir;
    const std::string text(8192, 'x');
    REQUIRE(replace_file(dir.path("app.db"), view_of(text)).ok());
    Connection app(dir.path("app.db"), kReplicas);
    CHECK(app.opened != SQLITE_OK);
    CHECK_MESSAGE(app.says("not a SQLite database, or it is encrypted"), sqlite3_errmsg(app.db));
}

TEST_CASE("extension: TANIST_REPLICAS is for the database that is opened, not for its copies") {
    TempDir dir;
    ::setenv("TANIST_REPLICAS", "tcp://127.0.0.1:1", 1);
    Connection app(dir.path("app.db"), "");
    CHECK(app.run("CREATE TABLE t(x); VACUUM INTO '" + dir.path("copy.db") + "'") == SQLITE_OK);
    CHECK(app.run("ATTACH '" + dir.path("other.db") + "' AS o; CREATE TABLE o.t(x)") == SQLITE_OK);
    ::unsetenv("TANIST_REPLICAS");
    CHECK(path_exists(dir.path("app.db-tanist")));
    CHECK(!path_exists(dir.path("copy.db-tanist")));
    CHECK(!path_exists(dir.path("other.db-tanist")));
}

TEST_CASE("extension: an attached database that is refused is not attached") {
    TempDir dir;
    Connection app(dir.path("main.db"), "");
    const std::string attach = "ATTACH 'file:" + dir.path("app.db") +
                               "?vfs=tanist&replicas=tcp://127.0.0.1:1&nolock=1' AS r";
    CHECK(app.run(attach) == SQLITE_CANTOPEN);
}
