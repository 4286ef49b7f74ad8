// The WAL between an engine and programs that know nothing of it.
#include <doctest/doctest.h>

#include "tests/support/daemons.h"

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
