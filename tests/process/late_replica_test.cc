// A replica that lags on purpose: its log does not, and a mistake can be stopped before its readers
// see it.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "tests/support/application.h"
#include "tests/support/daemons.h"

using namespace tanist;
using namespace tanist::testing;
using Json = nlohmann::json;

namespace {

struct Late {
    TempDir dir;
    std::string primary = dir.path("app.db");
    std::string replica = dir.path("replica.db");
    std::string endpoint = "ipc://" + dir.path("r.sock");
    std::vector<std::string> options;
    Daemon daemon;
    Daemon engine;

    explicit Late(std::vector<std::string> more) : options(std::move(more)) {
        StockSqlite(primary).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
        REQUIRE(run("init app.db").code == 0);
        start_replica();
        engine = Daemon(dir, {"--db", primary, "--replicas", endpoint});
        REQUIRE(engine.ready());
        REQUIRE(eventually([&] { return rows() == "0"; }));
        REQUIRE(eventually([&] { return run("status app.db").says(" streaming "); }));
    }
    void start_replica() {
        std::vector<std::string> arguments = {"--db", replica, "--listen", endpoint};
        arguments.insert(arguments.end(), options.begin(), options.end());
        daemon = Daemon(dir, arguments);
        REQUIRE_MESSAGE(daemon.ready(), daemon.said());
    }
    Outcome run(const std::string& command) const { return shell(dir, kTanist + " " + command); }
    // Returns when a replica has the commit on its disk.
    void insert(const std::string& value) const {
        const Outcome done = shell(dir, "env LD_PRELOAD=" + kExtension + " sqlite3 app.db " +
                                            "\"PRAGMA tanist_ack_timeout='60s'; PRAGMA "
                                            "tanist_ack='durable:1'; INSERT INTO t VALUES(" +
                                            value + ")\"");
        REQUIRE_MESSAGE(done.code == 0, done.text);
    }
    std::string rows() const { return StockSqlite(replica).ask("SELECT count(*) FROM t"); }
    Json status(const std::string& db) const {
        return Json::parse(run("status " + db + " --json").text);
    }
    Outcome promote() const {
        return run("promote replica.db --yes --force --accept-loss --assert-fenced app.db");
    }
};

}  // namespace

TEST_CASE("apply_delay: readers lag, the log does not, and the status calls that no lag") {
    Late late({"--apply-delay", "1h"});
    late.insert("1");
    CHECK(late.rows() == "0");
    const Json status = late.status("replica.db");
    CHECK(status["late"]["waiting"] == 1);
    CHECK(status["lag"]["transactions"] == 0);
    CHECK(status["problem"] == "");
    CHECK(eventually([&] {
        const Json replica = late.status("app.db")["replicas"][0];
        return replica["late"] == true && replica["lag"]["transactions"] == 0;
    }));
    CHECK(late.run("verify app.db").says("equal"));
}

TEST_CASE("apply_delay: a commit becomes readable when its time has come") {
    Late late({"--apply-delay", "300ms"});
    late.insert("1");
    CHECK(eventually([&] { return late.rows() == "1"; }));
}

TEST_CASE("apply_delay: a promotion applies everything first") {
    Late late({"--apply-delay", "1h"});
    late.insert("1");
    late.engine.kill();
    const Outcome promoted = late.promote();
    CHECK_MESSAGE(promoted.code == 0, promoted.text);
    CHECK(late.rows() == "1");
    CHECK(StockSqlite(late.replica).run("INSERT INTO t VALUES(2)") == SQLITE_OK);
}

TEST_CASE("hold: nothing is applied until it is released, also after kill -9") {
    Late late({});
    REQUIRE(late.run("hold replica.db").code == 0);
    late.insert("1");
    late.daemon.kill();
    late.start_replica();
    late.insert("2");
    CHECK(late.rows() == "0");
    CHECK(late.run("status replica.db").says("held by an operator, commits that wait: 2"));
    REQUIRE(late.run("hold replica.db --release").code == 0);
    CHECK(eventually([&] { return late.rows() == "2"; }));
}

TEST_CASE("hold: without a daemon, the next one obeys") {
    Late late({});
    late.insert("1");
    REQUIRE(eventually([&] { return late.rows() == "1"; }));
    late.daemon.kill();
    REQUIRE(late.run("hold replica.db").code == 0);
    CHECK(file_text(late.dir.path("replica.db-tanist/audit.log")).find("hold") !=
          std::string::npos);
    late.start_replica();
    late.insert("2");
    CHECK(late.rows() == "1");
}

TEST_CASE("hold: a held replica is not promoted, and says what to do") {
    Late late({});
    REQUIRE(late.run("hold replica.db").code == 0);
    late.insert("1");
    late.engine.kill();
    const Outcome refused = late.promote();
    CHECK(refused.code == 3);
    CHECK(refused.says("tanist hold --release"));
    CHECK(late.rows() == "0");
    REQUIRE(late.run("hold replica.db --release").code == 0);
    CHECK(late.promote().code == 0);
    CHECK(late.rows() == "1");
}

TEST_CASE("hold: what is not applied stays in the log, beyond log_bytes_max") {
    Late late({"--log-bytes-max", "64KiB", "--log-segment-bytes", "64KiB"});
    REQUIRE(late.run("hold replica.db").code == 0);
    for (int i = 0; i < 10; ++i) late.insert("randomblob(100000)");
    // The log is cut to its bounds twice a second.
    REQUIRE(eventually([&] { return late.status("replica.db")["log"]["bytes"] > 1'000'000; }));
    REQUIRE(late.run("hold replica.db --release").code == 0);
    CHECK(eventually([&] { return late.rows() == "10"; }));
    CHECK(eventually([&] { return late.status("replica.db")["log"]["bytes"] < 500'000; }));
}

TEST_CASE("hold: a resync does not bring the primary's state to a held replica") {
    Late late({});
    REQUIRE(late.run("hold replica.db").code == 0);
    late.insert("1");
    CHECK(late.run("resync app.db " + late.endpoint).code != 0);
    CHECK(late.rows() == "0");
}
