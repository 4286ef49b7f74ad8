// `tanist verify` and what repairs a replica that differs.
#include <doctest/doctest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <thread>

#include "tests/support/application.h"
#include "tests/support/cluster.h"
#include "tests/support/daemons.h"
#include "tests/support/electorate.h"

using namespace tanist;
using namespace tanist::testing;
using Json = nlohmann::json;

namespace {

constexpr const char* kSchema =
    "CREATE TABLE old(x); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<900)"
    " INSERT INTO old SELECT hex(zeroblob(400)) FROM n; CREATE TABLE t(x)";

// Changes one byte of a page that no commit has written since the first sync. As with a failing
// disk, the file keeps its time. Otherwise the daemon would repair it by itself.
std::string damage(const std::string& replica, pid_t daemon) {
    const std::string page =
        StockSqlite(replica).ask("SELECT max(pageno) FROM dbstat WHERE name = 'old'");
    // A page in the WAL would hide the file's.
    REQUIRE(eventually([&] { return std::filesystem::file_size(replica + "-wal") == 0; }));
    ::kill(daemon, SIGSTOP);
    REQUIRE(has_stopped(daemon));
    const auto modified = std::filesystem::last_write_time(replica);
    std::fstream(replica).seekp((std::stol(page) - 1) * 4096 + 3000) << "!";
    std::filesystem::last_write_time(replica, modified);
    ::kill(daemon, SIGCONT);
    return page;
}

struct Verified : Pair {
    Verified() : Pair(kSchema) {
        REQUIRE(equal_soon());
        // The daemon recognises its file by the pages of the last commits.
        for (int i = 0; i < 3; ++i) StockSqlite(primary).must("INSERT INTO t VALUES(1)");
        REQUIRE(equal_soon());
        REQUIRE(eventually([&] { return run("status app.db").says(" streaming "); }));
    }
    Outcome run(const std::string& command) const { return shell(dir, kTanist + " " + command); }
    std::string damage_replica() const { return damage(replica, replica_daemon.pid()); }
};

}  // namespace

TEST_CASE("verify: beside a writer, equal databases are never said to differ") {
    Verified pair;
    Application writer(pair.primary);
    std::atomic<bool> done{false};
    std::thread writes([&] {
        while (!done.load()) {
            writer.run("INSERT INTO t VALUES(randomblob(3000))");
            writer.run("UPDATE old SET x = hex(randomblob(400)) WHERE rowid = abs(random()) % 900");
            writer.run("DELETE FROM t WHERE rowid % 3 = 0");
        }
    });
    for (int i = 0; i < 20; ++i) {
        const Outcome verified = pair.run("verify app.db");
        CHECK_MESSAGE(verified.code == 0, verified.text);
    }
    done.store(true);
    writes.join();
}

TEST_CASE("verify: a page that differs is named with its table, and exit code 5") {
    Verified pair;
    const std::string page = pair.damage_replica();
    const Outcome verified = pair.run("verify app.db --json");
    CHECK(verified.code == 5);
    const Json replica = Json::parse(verified.text)["replicas"][0];
    CHECK_MESSAGE(replica["pages"].dump() == "[" + page + "]", verified.text);
    CHECK(replica["tables"].dump() == "[\"old\"]");
}

TEST_CASE("verify: a difference stays known while its replica cannot be compared") {
    Verified pair;
    pair.damage_replica();
    REQUIRE(pair.run("verify app.db").code == 5);
    pair.replica_daemon.kill();
    REQUIRE(pair.run("verify app.db").code == 4);
    CHECK(pair.run("status app.db").says("differs from this one in 1 page"));
}

TEST_CASE("verify: a replica that differs fails doctor, and is not chosen as the successor") {
    Verified pair;
    pair.damage_replica();
    REQUIRE(pair.run("verify app.db").code == 5);
    CHECK(pair.run("doctor app.db").code == 1);
    const Outcome moved = pair.run("switchover app.db");
    CHECK_MESSAGE(moved.says("may be damaged"), moved.text);
}

TEST_CASE("verify: a replica knows that it differs, until a resync") {
    Verified pair;
    pair.damage_replica();
    REQUIRE(pair.run("verify app.db").code == 5);
    CHECK(eventually(
        [&] { return pair.run("status " + pair.replica).says("differs from its primary"); }));
    CHECK(pair.run("promote --dry-run " + pair.replica).says("differs from its primary"));
    REQUIRE(pair.run("resync app.db " + pair.replica_daemon.endpoint()).code == 0);
    CHECK(eventually([&] { return !pair.run("status " + pair.replica).says("differs"); }));
}

TEST_CASE("verify: an election passes over a replica that differs") {
    Electorate nodes(false, "durable:1", {}, [](const Voter& a) {
        StockSqlite(a.db).must(std::string(kSchema) + "; DROP TABLE t");
    });
    for (int i = 0; i < 3; ++i) REQUIRE(nodes.writes_soon(nodes.a, "x"));
    REQUIRE(nodes.equal_soon(nodes.a, {&nodes.b, &nodes.c}));
    damage(nodes.b.db, nodes.b.daemon.pid());
    REQUIRE(nodes.run("verify a.db").code == 5);
    REQUIRE(eventually([&] { return nodes.run("status b.db").says("differs from its primary"); }));
    nodes.a.daemon.kill();
    CHECK(nodes.elected({&nodes.b, &nodes.c}) == &nodes.c);
}

TEST_CASE("resync: a replica that differs is equal afterwards") {
    Verified pair;
    pair.damage_replica();
    REQUIRE(pair.run("verify app.db").code == 5);
    const Outcome repaired = pair.run("resync app.db " + pair.replica_daemon.endpoint());
    CHECK_MESSAGE(repaired.code == 0, repaired.text);
    CHECK(image_of(pair.replica) == image_of(pair.primary));
    CHECK(pair.run("resync app.db nobody").says("no member is named nobody"));
}

TEST_CASE("verify: --deep finds a damaged index that all nodes have") {
    Verified pair;
    CHECK(pair.run("verify app.db --deep").says("integrity_check: ok"));
    StockSqlite(pair.primary)
        .must(
            "CREATE INDEX i ON t(x) WHERE x > 5; PRAGMA writable_schema=ON; UPDATE sqlite_schema "
            "SET sql = 'CREATE INDEX i ON t(x)' WHERE name = 'i'");
    const Outcome verified = pair.run("verify app.db --deep");
    CHECK_MESSAGE(verified.code == 1, verified.text);
    CHECK(verified.says("equal"));
}

TEST_CASE("verify: a replica that is gone is not called equal") {
    Verified pair;
    pair.replica_daemon.kill();
    const Outcome verified = pair.run("verify app.db");
    CHECK(verified.code == 4);
    CHECK(verified.says("not compared"));
}

TEST_CASE("verify: on a replica it is refused, and names the primary's machine") {
    Verified pair;
    const Outcome refused = pair.run("verify replica.db");
    CHECK(refused.code == 3);
    CHECK(refused.says("is not the primary"));
}

TEST_CASE("verify_every: a difference becomes a problem in the status, until it is gone") {
    Verified pair;
    pair.damage_replica();
    REQUIRE(pair.engine.stop() == 0);
    pair.engine = Daemon(pair.dir, {"--db", pair.primary, "--replicas",
                                    pair.replica_daemon.endpoint(), "--verify-every", "1s"});
    REQUIRE(pair.engine.ready());
    CHECK(eventually(
        [&] { return pair.run("status app.db").says("differs from this one in 1 page"); }));
    StockSqlite(pair.primary).must("UPDATE old SET x = 1");  // writes the page anew
    CHECK(eventually([&] { return pair.run("status app.db").says("no page differs"); }));
    CHECK_FALSE(pair.run("status app.db").says("differs from this one"));
}

TEST_CASE("verify: it runs no view of the database") {
    Verified pair;
    const std::string page = pair.damage_replica();
    pair.ask("CREATE VIEW dbstat AS SELECT 'a view ran' AS name, " + page + " AS pageno");
    const Outcome verified = pair.run("verify app.db");
    CHECK_MESSAGE(verified.says("; of old"), verified.text);
}
