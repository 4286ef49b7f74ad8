// What a daemon was told of commits holds for the application's connections, which read none of the
// daemon's settings.
#include <doctest/doctest.h>

#include <fstream>
#include <string>

#include "tests/support/cluster.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// `tanistd --db`, told of a rule by its environment as a service is.
struct Service {
    Service(const Cluster& cluster, const std::string& ack)
        : daemon({TANIST_BUILD_DIR "/tanistd", "--db", cluster.primary()},
                 ChildOptions{.log = cluster.path("service.log"),
                              .talk = true,
                              .environment = {"TANIST_ACK=" + ack}}) {
        REQUIRE(daemon.started());
        while (auto line = daemon.read_line(kPatience)) {
            if (line->find("ready") != std::string::npos) return;
        }
        FAIL("the service did not become ready");
    }
    Child daemon;
};

void set_in_file(const Cluster& cluster, const std::string& line) {
    std::ofstream(Layout(cluster.primary()).settings(), std::ios::app) << line << "\n";
}

}  // namespace

TEST_CASE("rule: an open connection obeys a service that starts later") {
    const Cluster cluster;
    App app(cluster.uri());
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    cluster.kill_engine();
    const Service service(cluster, "durable:1");
    CHECK(app.ask("PRAGMA tanist_ack") == "durable:1");
}

TEST_CASE("rule: what a connection chose itself goes before the service's") {
    const Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    cluster.kill_engine();
    const Service service(cluster, "durable:1");
    App app("file:" + cluster.primary() + "?ack=async");
    CHECK(app.ask("PRAGMA tanist_ack") == "async");
    CHECK(app.ask("PRAGMA tanist_ack='received:1'") == "received:1");
    CHECK(app.ask("PRAGMA tanist_ack") == "received:1");
}

TEST_CASE("rule: an engine that the extension starts keeps to what the last service was told") {
    const Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    cluster.kill_engine();
    { const Service service(cluster, "durable:1"); }
    REQUIRE(eventually([&] { return cluster.engine_pid() == 0; }));
    App app("file:" + cluster.primary());
    REQUIRE(app.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
    REQUIRE(cluster.wait_engine() > 0);
    CHECK(app.ask("PRAGMA tanist_ack") == "durable:1");
}

TEST_CASE("rule: a change of tanist.toml reaches new connections at once, and open ones soon") {
    const Cluster cluster;
    App open(cluster.uri());
    REQUIRE(open.run("CREATE TABLE t(x)") == SQLITE_OK);
    REQUIRE(cluster.replica_answers("SELECT count(*) FROM t", "0"));
    cluster.freeze_engine();
    set_in_file(cluster, "ack = 'durable:1'");
    CHECK(App(cluster.uri()).ask("PRAGMA tanist_ack") == "durable:1");
    cluster.signal_engine(SIGCONT);
    CHECK(eventually([&] { return open.ask("PRAGMA tanist_ack") == "durable:1"; }));
}

TEST_CASE("rule: the status says that a service does not follow a change of tanist.toml") {
    const Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    cluster.kill_engine();
    const Service service(cluster, "durable:1");
    App app(cluster.uri());
    CHECK(app.ask("PRAGMA tanist_status").find("not in force") == std::string::npos);
    SUBCASE("a setting of the file alone") { set_in_file(cluster, "max_lag = '5s'"); }
    SUBCASE("a setting that `rule` has, too") { set_in_file(cluster, "ack = 'applied:1'"); }
    CHECK(app.ask("PRAGMA tanist_status").find("not in force") != std::string::npos);
}

TEST_CASE("rule: the status tells of an open that was refused") {
    const Cluster cluster;
    App app(cluster.uri());
    REQUIRE(app.run("CREATE TABLE t(x)") == SQLITE_OK);
    App(":memory:").run("ATTACH 'file:" + cluster.primary() + "?vfs=tanist&nolock=1' AS r");
    CHECK(app.ask("PRAGMA tanist_status").find("nolock=1") != std::string::npos);
}

TEST_CASE("rule: an empty tanist.toml, as while it is rewritten, does not end the waiting") {
    const Cluster cluster;
    App open(cluster.uri());
    set_in_file(cluster, "ack = 'durable:1'");
    // A connection may take the rule from the file before any engine has read it.
    REQUIRE(eventually([&] {
        return open.ask("PRAGMA tanist_status").find(R"("ack":"durable:1")") != std::string::npos;
    }));
    std::filesystem::resize_file(Layout(cluster.primary()).settings(), 0);
    CHECK(App(cluster.uri()).ask("PRAGMA tanist_ack") == "durable:1");
    CHECK(open.ask("PRAGMA tanist_ack") == "durable:1");
}
