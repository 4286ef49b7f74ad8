// What people do with a SQLite file while nobody has it open: copy it, restore it, replace it,
// delete it. Plain SQLite survives all of it; so does a replicated database, and its replica
// follows.
#include <filesystem>

#include "replicator/sqlite/shared_lock.h"
#include "tests/support/application.h"
#include "tests/support/cluster.h"
#include "tests/support/daemons.h"
#include "tests/support/quick_disk.h"
#include "tests/support/stock_program.h"

using namespace tanist;
using namespace tanist::testing;

namespace fs = std::filesystem;

namespace {

constexpr const char* kShow = "SELECT group_concat(x) FROM t";

// A database of a former day, or of another program.
std::string another(const Cluster& cluster, const std::string& first = "") {
    const std::string path = cluster.path("another.db");
    stock(path, first + "CREATE TABLE t(x); INSERT INTO t VALUES('restored')");
    return path;
}

void copy_over(const std::string& from, const std::string& to) {
    fs::copy_file(from, to, fs::copy_options::overwrite_existing);
}

// A close gives a silent engine only 1 s, so docs/files.md asks for this wait before a restore.
void run_and_close(const Cluster& cluster, const std::string& sql) {
    cluster.shell(sql);
    REQUIRE(is_one_file(cluster.primary()));
}

uint64_t gaps(const Cluster& cluster) {
    auto control = Control::open(Layout(cluster.primary()).control(), false, false);
    REQUIRE(control.ok());
    return (*control)->gaps.load();
}

}  // namespace

TEST_CASE("file: what lies beside the closed database is not needed in a copy of it") {
    const QuickDisk disk;  // the close waits 1 s
    Cluster cluster;
    cluster.shell("CREATE TABLE t(x); INSERT INTO t VALUES('one')");
    fs::copy_file(cluster.primary(), cluster.path("copy.db"));
    CHECK(stock(cluster.path("copy.db"), kShow) == "one\n");
    CHECK(is_one_file(cluster.primary()));
}

TEST_CASE("file: one that takes the place of the closed database reaches the replica") {
    Cluster cluster;
    run_and_close(cluster,
                  "CREATE TABLE t(x); INSERT INTO t VALUES('old'); CREATE INDEX i ON t(x)");
    REQUIRE(cluster.replica_answers(kShow, "old"));
    SUBCASE("copied over it") { copy_over(another(cluster), cluster.primary()); }
    SUBCASE("moved over it") { fs::rename(another(cluster), cluster.primary()); }
    SUBCASE("of another page size") {
        fs::rename(another(cluster, "PRAGMA page_size=512;"), cluster.primary());
    }
    SUBCASE("while no engine lives") {
        cluster.kill_engine();
        copy_over(another(cluster), cluster.primary());
    }
    cluster.shell("INSERT INTO t VALUES('new')");
    CHECK(stock(cluster.primary(), kShow) == "restored,new\n");
    CHECK(cluster.replica_answers(kShow, "restored,new"));
    CHECK(cluster.on_replica("PRAGMA integrity_check") == "ok");
}

TEST_CASE("file: one that nobody has opened since it was replaced reaches the replica") {
    Cluster cluster;
    run_and_close(cluster, "CREATE TABLE t(x); INSERT INTO t VALUES('old')");
    REQUIRE(cluster.replica_answers(kShow, "old"));
    copy_over(another(cluster), cluster.primary());
    CHECK(cluster.replica_answers(kShow, "restored"));
}

TEST_CASE("file: a database that is deleted and made anew reaches the replica") {
    Cluster cluster;
    run_and_close(cluster, "CREATE TABLE t(x); INSERT INTO t VALUES('old')");
    REQUIRE(cluster.replica_answers(kShow, "old"));
    fs::remove(cluster.primary());
    cluster.shell("CREATE TABLE t(x); INSERT INTO t VALUES('new')");
    CHECK(cluster.replica_answers(kShow, "new"));
}

TEST_CASE("file: an application that opens and closes for each commit makes no gap") {
    Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    REQUIRE(cluster.replica_answers("SELECT count(*) FROM t", "0"));
    const uint64_t before = gaps(cluster);
    for (int i = 0; i < 10; ++i) cluster.shell("INSERT INTO t VALUES(1)");
    CHECK(cluster.replica_answers("SELECT count(*) FROM t", "10"));
    CHECK(gaps(cluster) == before);
}

TEST_CASE("file: a program without the extension makes no gap either") {
    Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    REQUIRE(cluster.replica_answers("SELECT count(*) FROM t", "0"));
    const uint64_t before = gaps(cluster);
    for (int i = 0; i < 10; ++i) stock(cluster.primary(), "INSERT INTO t VALUES(1)");
    CHECK(cluster.replica_answers("SELECT count(*) FROM t", "10"));
    CHECK(gaps(cluster) == before);
    CHECK(is_one_file(cluster.primary()));
}

TEST_CASE("file: an engine at rest keeps the WAL of a program that is faster than it") {
    Pair pair("CREATE TABLE t(x)");
    REQUIRE((pair.equal_soon() && is_one_file(pair.primary) && pair.engine_looks_again()));
    const uint64_t before = pair.gaps();
    REQUIRE(is_one_file(pair.primary));
    ::kill(pair.engine.pid(), SIGSTOP);
    stock(pair.primary, "INSERT INTO t VALUES(1)");
    ::kill(pair.engine.pid(), SIGCONT);
    CHECK(eventually([&] { return pair.ask_replica("SELECT count(*) FROM t") == "1"; }));
    CHECK(pair.gaps() == before);
}

// It has no busy timeout, so one moment in which the engine locks the database would refuse it.
TEST_CASE("file: a program that opens it for each statement is never told that it is locked") {
    Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    for (int i = 0; i < 100; ++i) {
        output_of({"sqlite3", "-batch", cluster.primary(), "INSERT INTO t VALUES(1)"});
    }
    CHECK(stock(cluster.primary(), "SELECT count(*) FROM t") == "100\n");
}

TEST_CASE("file: a connection to a database that was deleted may not write any more") {
    Cluster cluster;
    App app(cluster.uri());
    REQUIRE(app.run("CREATE TABLE t(x); INSERT INTO t VALUES('old')") == SQLITE_OK);
    for (const char* end : {"", "-wal", "-shm"}) fs::remove(cluster.primary() + end);
    CHECK(eventually([&] { return app.run("INSERT INTO t VALUES('lost')") != SQLITE_OK; }));
    CHECK(sqlite3_extended_errcode(app.db()) == SQLITE_READONLY_DBMOVED);
    App again(cluster.uri());
    REQUIRE(again.run("CREATE TABLE t(x); INSERT INTO t VALUES('new')") == SQLITE_OK);
    CHECK(cluster.replica_answers(kShow, "new"));
}

TEST_CASE("file: the replica follows if -wal and -shm are deleted between two programs") {
    Cluster cluster;
    run_and_close(cluster, "CREATE TABLE t(x); INSERT INTO t VALUES('old')");
    REQUIRE(cluster.replica_answers(kShow, "old"));
    for (const char* end : {"-wal", "-shm"}) fs::remove(cluster.primary() + end);
    cluster.shell("INSERT INTO t VALUES('new')");
    CHECK(cluster.replica_answers(kShow, "old,new"));
}

TEST_CASE("file: a database whose directory was renamed replicates from its new place") {
    Cluster cluster;
    fs::create_directory(cluster.path("one"));
    const auto uri = [&](const std::string& directory) {
        return "file:" + cluster.path(directory + "/app.db?vfs=tanist&replicas=") +
               cluster.endpoint();
    };
    {
        App app(uri("one"));
        REQUIRE(app.run("CREATE TABLE t(x); INSERT INTO t VALUES('old')") == SQLITE_OK);
        REQUIRE(cluster.replica_answers(kShow, "old"));
    }
    fs::rename(cluster.path("one"), cluster.path("two"));
    App app(uri("two"));
    CHECK(eventually([&] {
        return app.run("INSERT INTO t VALUES('new')") == SQLITE_OK &&
               cluster.on_replica("SELECT max(x) FROM t") == "old";
    }));
    CHECK(cluster.replica_answers("SELECT min(x) FROM t", "new"));
}

TEST_CASE("lock: it tells of other processes that have the database open, and of no others") {
    TempDir dir;
    stock(dir.path("a.db"), "PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    auto lock = SharedLock::open(dir.path("a.db"));
    REQUIRE(lock.ok());
    CHECK_FALSE(lock->others());
    Application reader(dir.path("a.db"));
    REQUIRE(reader.run("SELECT count(*) FROM t") == "0");
    CHECK(lock->others());
}

TEST_CASE("file: a change that is no restore costs no commit") {
    for (const std::string change : {"touch ", "touch -m ", "touch -m -d yesterday ", "chmod 600 ",
                                     "truncate -s +8192 ", "echo | dd conv=notrunc seek=1 of="}) {
        CAPTURE(change);
        Cluster cluster;
        {
            App app(cluster.uri("&ack=applied:1&ack_timeout=1min"));
            REQUIRE(app.run("CREATE TABLE t(x); INSERT INTO t VALUES('kept')") == SQLITE_OK);
            output_of({"sh", "-c", change + cluster.primary()});
        }
        stock(cluster.primary(), "INSERT INTO t VALUES('too')");
        output_of({"sh", "-c", change + cluster.primary()});
        REQUIRE(is_one_file(cluster.primary()));
        CHECK(stock(cluster.primary(), kShow) == "kept,too\n");
        CHECK(cluster.replica_answers(kShow, "kept,too"));
    }
}

TEST_CASE("file: bytes that are written into the open file reach the replica after the close") {
    Cluster cluster;
    run_and_close(cluster, "CREATE TABLE t(x); INSERT INTO t VALUES('old')");
    {
        App app(cluster.uri("&ack=applied:1&ack_timeout=1min"));
        REQUIRE(app.run("CREATE TABLE u(x)") == SQLITE_OK);
        output_of(
            {"sh", "-c", "printf new | dd conv=notrunc bs=1 seek=8189 of=" + cluster.primary()});
    }
    CHECK(cluster.replica_answers("SELECT x || (SELECT count(*) FROM u) FROM t", "new0"));
}

// The backup has the size and the bytes of the file that it replaces.
TEST_CASE("file: a restore takes back the commits that the engine has not written back yet") {
    Cluster cluster;
    run_and_close(cluster, "CREATE TABLE t(x); INSERT INTO t VALUES('restored')");
    copy_over(cluster.primary(), cluster.path("backup.db"));
    stock(cluster.primary(), "INSERT INTO t VALUES('later')");
    REQUIRE(cluster.replica_answers(kShow, "restored,later"));
    copy_over(cluster.path("backup.db"), cluster.primary());
    CHECK(cluster.replica_answers(kShow, "restored"));
}

TEST_CASE("file: a commit after a restore under a running program is kept") {
    Cluster cluster;
    run_and_close(cluster, "CREATE TABLE t(x); INSERT INTO t VALUES('old')");
    {
        App app(cluster.uri());
        REQUIRE(app.ask("SELECT count(*) FROM sqlite_schema") == "1");
        output_of({"cp", another(cluster, "PRAGMA journal_mode=WAL;"), cluster.primary()});
        REQUIRE(app.run("CREATE TABLE u(x)") == SQLITE_OK);
        CHECK(cluster.replica_answers(kShow, "restored"));
    }
    CHECK(stock(cluster.primary(), "SELECT count(*) FROM u") == "0\n");
}

TEST_CASE("file: a restore under a running program stays whole if no commit follows") {
    Cluster cluster;
    auto app = std::make_unique<App>(cluster.uri("&ack=applied:1&ack_timeout=1min"));
    REQUIRE(app->run("CREATE TABLE t(x); INSERT INTO t VALUES('old')") == SQLITE_OK);
    output_of({"cp", another(cluster, "PRAGMA journal_mode=WAL;"), cluster.primary()});
    REQUIRE(eventually([&] { return fs::exists(Layout(cluster.primary()).changed()); }));
    SUBCASE("touched") { output_of({"touch", cluster.primary() + "-wal"}); }
    SUBCASE("with a rollback") {
        app->run("PRAGMA cache_size=5; BEGIN; INSERT INTO t VALUES(zeroblob(200000)); ROLLBACK");
    }
    SUBCASE("with another engine") {
        cluster.signal_engine(SIGTERM);
        REQUIRE(eventually([&] { return cluster.engine_pid() == 0; }));
        app->ask("SELECT tanist_position()");
    }
    app.reset();
    CHECK(cluster.replica_answers(kShow, "restored"));
}

TEST_CASE("file: the status warns of a restore under a program that goes on") {
    Cluster cluster;
    App app(cluster.uri("&ack=applied:1&ack_timeout=1min"));
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    output_of({"cp", another(cluster, "PRAGMA journal_mode=WAL;"), cluster.primary()});
    auto control = Control::open(Layout(cluster.primary()).control(), false, false);
    CHECK(eventually([&] { return control->notice().find("may damage") != std::string::npos; }));
}
