// The WAL between an engine and programs that know nothing of it.
#include <doctest/doctest.h>

#include "tests/support/daemons.h"
#include "tests/support/stock_program.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// Has the WAL open as a FUSE server, Turso or a WebAssembly SQLite has it: to write, without
// SQLite's shared memory.
struct ForeignWriter {
    explicit ForeignWriter(const std::string& db) {
        ChildOptions options;
        options.talk = true;
        child =
            Child({"/bin/sh", "-c", "exec 3<>\"$0\"-wal; echo open; kill -STOP $$", db}, options);
        REQUIRE(child.read_line(std::chrono::seconds(60)) == "open");
    }
    ~ForeignWriter() { child.kill(); }
    Child child;
};

// A stock program has committed by a hard link, and stays.
struct WithOtherName : Pair {
    const std::string link = dir.path("link.db");
    Child program;

    WithOtherName() : Pair("CREATE TABLE t(x)") {
        REQUIRE(equal_soon());
        std::filesystem::create_hard_link(primary, link);
    }
    void commit_by_link() {
        program = Child({"sqlite3", "-batch", link, "INSERT INTO t VALUES(1)",
                         ".shell echo done; kill -STOP $PPID"},
                        ChildOptions{.talk = true});
        REQUIRE(program.read_line(std::chrono::seconds(60)) == "done");
    }
    bool status_says(const std::string& text) const {
        return eventually([&] { return shell(dir, kTanist + " status app.db").says(text); });
    }
};

}  // namespace

TEST_CASE("shared_wal: no engine beside a program that writes without SQLite's shared memory") {
    TempDir dir;
    const std::string db = dir.path("app.db");
    StockSqlite application(db);
    application.must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    REQUIRE(shell(dir, kTanist + " init app.db").code == 0);
    ForeignWriter foreign(db);
    Daemon engine(dir, {"--db", db});
    CHECK_FALSE(engine.ready());
    CHECK(engine.says("process " + std::to_string(foreign.child.pid())));
    const Outcome doctor = shell(dir, kTanist + " doctor app.db");
    CHECK(doctor.code != 0);
    CHECK(doctor.says("process " + std::to_string(foreign.child.pid()) + " (sh) writes"));
}

// The checkpointer holds writers until the engine lets go of the WAL.
TEST_CASE(
    "shared_wal: RESTART and TRUNCATE by a program that knows no engine succeed, without gaps") {
    Pair pair("CREATE TABLE t(x)");
    REQUIRE(pair.equal_soon());
    StockSqlite application(pair.primary);
    for (const std::string mode : {"RESTART", "TRUNCATE", "RESTART", "TRUNCATE"}) {
        CAPTURE(mode);
        application.must("INSERT INTO t VALUES(1)");
        CHECK(application.ask("PRAGMA wal_checkpoint(" + mode + ")") == "0");
    }
    CHECK(file_text(pair.primary + "-wal").empty());
    application.must("INSERT INTO t VALUES(2)");
    CHECK(pair.equal_soon());
    CHECK(pair.gaps() == 1);  // the first one, of a new log
}

TEST_CASE_FIXTURE(WithOtherName, "other name: its program is named, and its close loses nothing") {
    std::optional<StockSqlite> earlier;
    SUBCASE("beside an engine at rest") { REQUIRE(is_one_file(primary)); }
    SUBCASE("beside an engine at work") { earlier.emplace(primary).ask("SELECT count(*) FROM t"); }
    SUBCASE("before the service starts") { REQUIRE(engine.stop() == 0); }
    commit_by_link();
    earlier.reset();
    if (!engine_lives(Layout(primary).ship_lock())) start_engine();
    const std::string named = "process " + std::to_string(program.pid()) + " (sqlite3) writes";
    CHECK(status_says(named));
    CHECK(shell(dir, kTanist + " doctor app.db").says(named));
    program.signal(SIGCONT);
    CHECK(eventually([&] { return ask_replica("SELECT count(*) FROM t") == "1"; }));
    CHECK(eventually([&] { return shell(dir, kTanist + " status app.db").code == 0; }));
}

TEST_CASE_FIXTURE(WithOtherName, "other name: the extension refuses to write by it") {
    const Outcome tried = shell(dir, "env LD_PRELOAD=" TANIST_BUILD_DIR
                                     "/tanist.so sqlite3 link.db 'INSERT INTO t VALUES(1)'");
    CHECK(tried.code != 0);
    CHECK(tried.says("is replicated under another name"));
}

TEST_CASE("other name: a program that waits for EXCLUSIVE locking is not taken for one") {
    Pair pair("CREATE TABLE t(x)");
    REQUIRE(pair.equal_soon());
    REQUIRE(is_one_file(pair.primary));
    const std::string sql = "'PRAGMA locking_mode=EXCLUSIVE' 'INSERT INTO t VALUES(1)'";
    CHECK(shell(pair.dir, "sqlite3 app.db '.timeout 3000' " + sql).says("database is locked"));
}

TEST_CASE("other name: doctor has nothing against a service beside a stock program") {
    Pair pair("CREATE TABLE t(x)");
    StockSqlite application(pair.primary);
    application.must("INSERT INTO t VALUES(1)");
    REQUIRE(pair.equal_soon());
    REQUIRE(pair.engine_looks_again());
    CHECK_FALSE(shell(pair.dir, kTanist + " doctor app.db").says("copies of SQLite"));
}
