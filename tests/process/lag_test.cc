// The status of commits that no replica has, and the writers that wait because of them.
#include <atomic>
#include <nlohmann/json.hpp>
#include <thread>

#include "tests/support/sync_cluster.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

nlohmann::json at_risk(App& app) {
    return nlohmann::json::parse(app.ask("PRAGMA tanist_status"))["data_at_risk"];
}

void insert(App& app, int rows) {
    for (int i = 0; i < rows; ++i) REQUIRE(app.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
}

// Everything so far is on the replica, and nothing more will be.
void lose_replica(SyncCluster& cluster, App& app) {
    const std::string count = "SELECT count(*) FROM t";
    REQUIRE(cluster.replica_answers(count, app.ask(count)));
    REQUIRE(eventually([&] { return at_risk(app)["transactions"] == 0; }));
    cluster.kill_replica();
}

uint64_t captured_bytes(const SyncCluster& cluster) {
    return cluster.control()->bytes_captured.load();
}

}  // namespace

TEST_CASE("lag: data at risk is what was committed since the replica went away") {
    SyncCluster cluster;
    App app(cluster.uri());
    REQUIRE(app.run("PRAGMA synchronous=NORMAL; CREATE TABLE t(x)") == SQLITE_OK);
    insert(app, 500);
    lose_replica(cluster, app);
    const uint64_t before = captured_bytes(cluster);
    insert(app, 1);
    const Instant first = boot_now();
    insert(app, 2999);
    const double age = static_cast<double>((boot_now() - first).count()) / 1e9;
    REQUIRE(eventually([&] { return at_risk(app)["transactions"] == 3000; }));
    const auto bytes = static_cast<double>(captured_bytes(cluster) - before);
    CHECK(
        eventually([&] { return at_risk(app)["bytes"] == doctest::Approx(bytes).epsilon(0.03); }));
    CHECK(at_risk(app)["seconds"] > 0.97 * age);
}

TEST_CASE("lag: a new engine goes on counting what its replica lacks") {
    SyncCluster cluster;
    App app(cluster.uri());
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    lose_replica(cluster, app);
    REQUIRE(app.run("INSERT INTO t VALUES(randomblob(1000000))") == SQLITE_OK);
    REQUIRE(eventually([&] { return at_risk(app)["bytes"] > 1e6 && at_risk(app)["seconds"] > 1; }));
    cluster.kill_engine();
    insert(app, 1);
    REQUIRE(eventually(
        [&] { return cluster.control()->engine_state == uint32_t(EngineState::running); }));
    CHECK(eventually([&] { return at_risk(app)["bytes"] > 1.004e6; }));
}

TEST_CASE("lag: what a replica lacks still counts after a reboot") {
    SyncCluster cluster;
    {
        App app(cluster.uri());
        REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
        insert(app, 50);
        lose_replica(cluster, app);
        REQUIRE(app.run("INSERT INTO t VALUES(randomblob(1000000))") == SQLITE_OK);
        REQUIRE(eventually([&] { return at_risk(app)["seconds"] > 2; }));
    }
    cluster.kill_engine();
    cluster.reboot();
    App app(cluster.uri());
    insert(app, 1);
    // Until the engine has published the age, the WAL alone counts.
    REQUIRE(eventually([&] { return cluster.control()->unsafe_since_ns != 0; }));
    REQUIRE(eventually([&] { return at_risk(app)["bytes"] > 1.004e6; }));
    CHECK(at_risk(app)["seconds"] > 2);
    CHECK(at_risk(app)["transactions"] < 10);
}

TEST_CASE("lag: the epoch of a new boot is no data at risk") {
    SyncCluster cluster;
    {
        App app(cluster.uri());
        REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
        lose_replica(cluster, app);
    }
    cluster.kill_engine();
    cluster.reboot();
    App app(cluster.uri());
    CHECK(eventually([&] { return cluster.control()->captured_epoch == 2; }));
    CHECK(eventually([&] { return at_risk(app)["transactions"] == 0; }));
}

TEST_CASE("lag: commits that were refused are no data at risk") {
    SyncCluster cluster;
    App app(cluster.uri("&ack_timeout=50ms"));
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    lose_replica(cluster, app);
    REQUIRE(app.run("PRAGMA tanist_ack='durable:1'") == SQLITE_OK);
    for (int i = 0; i < 3; ++i) REQUIRE(app.run("INSERT INTO t VALUES(1)") != SQLITE_OK);
    CHECK(eventually([&] { return at_risk(app)["transactions"] == 0; }));
    REQUIRE(app.run("PRAGMA tanist_ack='async'; INSERT INTO t VALUES(1)") == SQLITE_OK);
    CHECK(eventually([&] { return at_risk(app)["transactions"] == 1; }));
}

TEST_CASE("lag: max_lag refuses at its bound and not before") {
    SyncCluster cluster;
    App app(cluster.uri("&max_lag=4MB"));
    REQUIRE(app.run("PRAGMA synchronous=NORMAL; CREATE TABLE t(x)") == SQLITE_OK);
    insert(app, 900);
    lose_replica(cluster, app);
    const uint64_t before = captured_bytes(cluster);
    sqlite3_busy_timeout(app.db(), 0);
    while (app.run("INSERT INTO t VALUES(1)") == SQLITE_OK) {
    }
    // The writer hears a moment later what the engine has counted.
    CHECK(captured_bytes(cluster) - before == doctest::Approx(4e6).epsilon(0.25));
}

TEST_CASE(
    "lag: a commit that waits is confirmed while others write faster than a replica answers") {
    SyncCluster cluster;
    ChildOptions talks;
    talks.talk = true;
    Child road({TANIST_BUILD_DIR "/tests/process/slow_road", cluster.path("road"),
                cluster.path("replica.sock"), "40", "40", "1"},
               talks);
    REQUIRE(road.read_line(kPatience) == "open");
    const std::string uri =
        "file:" + cluster.primary() + "?vfs=tanist&replicas=ipc://" + cluster.path("road");
    App others(uri);
    REQUIRE(others.run("PRAGMA synchronous=NORMAL; CREATE TABLE t(x)") == SQLITE_OK);
    std::atomic<bool> over{false};
    std::thread writer([&] {
        while (!over) others.run("INSERT INTO t VALUES(0)");
    });
    App waits(uri + "&ack=durable:1&commit_mode=pipelined&ack_timeout=1min");
    for (int i = 0; i < 10; ++i) CHECK(waits.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
    over = true;
    writer.join();
}
