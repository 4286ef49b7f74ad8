// How the engine lives beside the application that starts it, and beside a service.
#include <signal.h>
#include <sys/wait.h>

#include <atomic>
#include <cerrno>
#include <fstream>

#include "tests/support/in_child.h"
#include "tests/support/sync_cluster.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

std::atomic<int> deaths{0};

// Of the primary's database; it has it when this returns.
Child start_service(const SyncCluster& cluster) {
    ChildOptions options;
    options.talk = true;
    options.log = cluster.path("service.log");
    Child service({TANIST_BUILD_DIR "/tanistd", "--db", cluster.primary()}, options);
    const auto ready = service.read_line(kPatience);
    REQUIRE_MESSAGE(ready.value_or("").find("ready") != std::string::npos, cluster.engine_log());
    return service;
}

void set_up(const SyncCluster& cluster) {
    App app(cluster.uri());
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    REQUIRE(cluster.replica_answers("SELECT count(*) FROM t", "0"));
}

}  // namespace

TEST_CASE("engine: its start sends the application no signal and gives it no child") {
    const SyncCluster cluster;
    const std::string seen = in_child([&] {
        ::signal(SIGCHLD, [](int) { ++deaths; });
        App app(cluster.uri());
        if (app.run("CREATE TABLE t(x)") != SQLITE_OK) return app.sentence();
        if (!eventually([&] { return cluster.engine_pid() > 0; })) return std::string("no engine");
        const bool childless = ::waitpid(-1, nullptr, WNOHANG | __WALL) < 0 && errno == ECHILD;
        return std::to_string(deaths) + (childless ? " deaths" : " deaths, and a child");
    });
    CHECK(seen == "0 deaths");
}

TEST_CASE(
    "engine: one that an application started makes way for a service, and not the other way") {
    const SyncCluster cluster;
    App app(cluster.uri());
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    REQUIRE(cluster.replica_answers("SELECT count(*) FROM t", "0"));
    const std::string before = cluster.gaps();
    const Child service = start_service(cluster);
    CHECK(cluster.engine_pid() == service.pid());
    CHECK(app.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
    App second(cluster.uri());
    CHECK(second.run("INSERT INTO t VALUES(2)") == SQLITE_OK);
    CHECK(cluster.replica_answers("SELECT count(*) FROM t", "2"));
    CHECK(cluster.engine_pid() == service.pid());
    CHECK(cluster.gaps() == before);
}

// It would wait for ten seconds.
TEST_CASE("engine: a stop does not wait for a replica that has everything and is away") {
    SyncCluster cluster;
    set_up(cluster);
    Child service = start_service(cluster);
    const auto risk = [&] { return cluster.control().at_risk({}, boot_now()).commits; };
    REQUIRE(eventually([&] { return risk() == 0; }));
    cluster.kill_replica();
    service.signal(SIGTERM);
    CHECK(service.wait_end(5s) == 0);
}

TEST_CASE(
    "engine: when it leaves because nobody uses the database, replicas know that they have all") {
    const SyncCluster cluster;
    set_up(cluster);
    cluster.signal_engine(SIGTERM);
    REQUIRE(eventually([&] { return cluster.engine_pid() == 0; }));
    std::ofstream(cluster.primary() + "-tanist/tanist.toml") << "engine_idle_exit = \"200ms\"\n";
    App(cluster.uri()).run("INSERT INTO t VALUES(1)");
    CHECK(eventually([&] {
        return cluster.status_of("replica.db").find("\"state\":\"at rest") != std::string::npos;
    }));
    CHECK(cluster.on_replica("SELECT count(*) FROM t") == "1");
}

TEST_CASE("engine: the status says why none can start, until one does") {
    const SyncCluster cluster;
    set_up(cluster);
    cluster.signal_engine(SIGTERM);
    REQUIRE(eventually([&] { return cluster.engine_pid() == 0; }));
    std::ofstream(cluster.primary() + "-tshm").put('x');
    output_of({TANIST_BUILD_DIR "/tanistd", "--db", cluster.primary()});
    CHECK(cluster.status_of("app.db").find("multiprocess_wal") != std::string::npos);
    std::filesystem::remove(cluster.primary() + "-tshm");
    const Child service = start_service(cluster);
    CHECK(cluster.status_of("app.db").find("multiprocess_wal") == std::string::npos);
}

TEST_CASE("engine: an inherited limit on the size of files is reported, and kills nobody") {
    const SyncCluster cluster;
    output_of({TANIST_BUILD_DIR "/tanist", "init", "--create", cluster.primary()});
    const Child limited(
        {"prlimit", "--fsize=200000", TANIST_BUILD_DIR "/tanistd", "--db", cluster.primary()},
        ChildOptions{.log = cluster.path("service.log")});
    CHECK(eventually(
        [&] { return cluster.status_of("app.db").find("too large") != std::string::npos; }));
}

TEST_CASE("engine: a process in a time namespace reads the engine's clock") {
    const SyncCluster cluster;
    set_up(cluster);
    const std::string status = output_of({"unshare", "-Tf", "--boottime=9000",
                                          TANIST_BUILD_DIR "/tanist", "status", cluster.primary()});
    if (status.empty()) return;  // no right to make one
    CHECK_MESSAGE(status.find("problem") == std::string::npos, status);
}

// `kill 0` would signal the caller's whole process group.
TEST_CASE("engine: the status names no process while a starting one has not written its own") {
    const SyncCluster cluster;
    const Layout layout(cluster.primary());
    output_of({TANIST_BUILD_DIR "/tanist", "init", "--create", layout.db});
    REQUIRE(Control::open(layout.control(), true, false).ok());
    Result<File> lock = File::open(layout.ship_lock(), File::Mode::create);
    REQUIRE(lock->try_lock(true).value());
    CHECK(cluster.status_of("app.db").find("\"pid\":null") != std::string::npos);
}

TEST_CASE("engine: the WAL file of a large transaction is cut while its writer stays") {
    const SyncCluster cluster;
    output_of({TANIST_BUILD_DIR "/tanist", "init", "--create", cluster.primary()});
    std::ofstream(cluster.primary() + "-tanist/tanist.toml") << "wal_bytes_max = \"1MiB\"\n";
    App app(cluster.uri());
    REQUIRE(app.run("CREATE TABLE t AS SELECT randomblob(5000000)") == SQLITE_OK);
    CHECK(eventually([&] { return stat_path(cluster.primary() + "-wal")->bytes < 1 << 20; }));
}

TEST_CASE("engine: what the extension tells the operator is in its log and in the status") {
    const SyncCluster cluster;
    ::setenv("TANIST_DAEMON", "/nowhere/tanistd", 1);
    App app(cluster.uri("&ship=daemon"));
    ::unsetenv("TANIST_DAEMON");
    CHECK(cluster.engine_log().find("/nowhere/tanistd") != std::string::npos);
    CHECK(cluster.status_of("app.db").find("/nowhere/tanistd") != std::string::npos);
}

TEST_CASE("engine: the status says that a new database has ignored its page size") {
    const SyncCluster cluster;
    App app(cluster.uri());
    REQUIRE(app.run("PRAGMA page_size=4096; PRAGMA auto_vacuum=NONE") == SQLITE_OK);
    CHECK(cluster.status_of("app.db").find("has no effect") == std::string::npos);
    REQUIRE(app.run("PRAGMA page_size=8192") == SQLITE_OK);
    CHECK(cluster.status_of("app.db").find("page_size has no effect") != std::string::npos);
}
