// A group says that it could not fail over, before it has to.
#include <doctest/doctest.h>

#include "tests/support/electorate.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

bool has_problem(const Electorate& group, const Voter& node, const std::string& part) {
    return eventually(
        [&] { return group.status(node).value("problem", "").find(part) != std::string::npos; });
}

bool is_sound(const Electorate& group) {
    return eventually([&] {
        return group.status(group.a)["problem"] == "" && group.status(group.b)["problem"] == "" &&
               group.status(group.c)["problem"] == "";
    });
}

nlohmann::json status_of(const Pair& pair, const std::string& db) {
    return nlohmann::json::parse(shell(pair.dir, kTanist + " status --json " + db).text);
}

}  // namespace

TEST_CASE_FIXTURE(Electorate, "readiness: a voter that is needed and away is a problem") {
    REQUIRE_MESSAGE(is_sound(*this), story());
    c.daemon.kill();
    CHECK(has_problem(*this, a, "it needs c at " + c.endpoint));
    CHECK(run("doctor a.db").says("no automatic failover"));
    start(c);
    CHECK_MESSAGE(is_sound(*this), story());
}

TEST_CASE_FIXTURE(Electorate, "readiness: a voter that speaks and cannot be reached is a problem") {
    c.daemon.kill();
    c.endpoint += "2";
    start(c);
    CHECK(has_problem(*this, c, "no primary"));
    CHECK(has_problem(*this, a, "it needs c"));
}

TEST_CASE_FIXTURE(Electorate, "readiness: a replica that cannot reach a needed voter says so") {
    CHECK(eventually([&] {
        must("members move b.db c " + c.endpoint + "-wrong");  // a new list would undo it
        return status(b).value("problem", "").find("it needs c") != std::string::npos;
    }));
    must("members move b.db c " + c.endpoint);
    CHECK_MESSAGE(is_sound(*this), story());
}

TEST_CASE_FIXTURE(Electorate, "readiness: a pause is a problem, and so are two voters") {
    must("pause a.db");
    CHECK(has_problem(*this, b, "tanist resume"));
    must("resume a.db");
    must("members remove a.db c");
    CHECK(has_problem(*this, b, "fewer than three"));
    CHECK(run("doctor b.db").code != 0);
}

TEST_CASE("readiness: asynchronous commits without max_lag_on_failover are a problem") {
    Electorate group(false, "async", {"--max-lag-on-failover", "off"});
    CHECK(has_problem(group, group.a, "max_lag_on_failover"));
}

TEST_CASE("readiness: two data nodes and a witness are sound only if commits may degrade") {
    CHECK(is_sound(Electorate(true)));
    Electorate group(true, "durable:1", {}, {}, false);
    CHECK(has_problem(group, group.a, "too few replicas"));
}

TEST_CASE("readiness: a primary that cannot create the list of voters has a problem") {
    Pair pair("CREATE TABLE t(x)");
    pair.engine.stop();
    const Daemon deaf(pair.dir, {"--db", pair.primary, "--failover", "automatic"});
    CHECK(eventually(
        [&] { return status_of(pair, "app.db").value("problem", "").ends_with("--listen"); }));
}

TEST_CASE("readiness: a primary without an address that others reach has a problem") {
    Pair pair("CREATE TABLE t(x)");
    pair.engine.stop();
    const Daemon anywhere(
        pair.dir, {"--db", pair.primary, "--failover", "automatic", "--listen", "tcp://0.0.0.0:*"});
    CHECK(eventually(
        [&] { return shell(pair.dir, kTanist + " status app.db").says("`advertise`"); }));
}

TEST_CASE("readiness: a witness names the whole cluster, too") {
    const Electorate group(true);
    for (const char* command : {"status c.db", "members list c.db"}) {
        const Outcome shown = group.run(command);
        for (const Voter* node : {&group.a, &group.b, &group.c})
            CHECK_MESSAGE(shown.says(node->endpoint), shown.text);
    }
}

TEST_CASE("readiness: nobody knows the lag of a node that is not heard") {
    Pair pair("CREATE TABLE t(x)");
    REQUIRE(pair.equal_soon());
    pair.engine.kill();
    CHECK(eventually([&] { return status_of(pair, "replica.db")["lag"].is_null(); }));
    pair.replica_daemon.kill();
    pair.start_engine();
    const auto seen = [&] { return status_of(pair, "app.db")["replicas"][0]; };
    REQUIRE(eventually([&] { return seen()["state"] == "connecting"; }));
    CHECK(seen()["heard_seconds_ago"].is_null());
    CHECK(seen()["lag"].is_null());
}

TEST_CASE_FIXTURE(Electorate, "readiness: replicas that are all held are a problem") {
    for (const char* db : {"b.db", "c.db"}) must(std::string("hold ") + db);
    CHECK(has_problem(*this, a, "tanist hold --release"));
    must("hold c.db --release");
    CHECK(eventually([&] { return status(a)["problem"] == ""; }));
}

TEST_CASE_FIXTURE(Trio, "readiness: a witness of a manual group is shown without a vote") {
    TrioNode w{dir.path("w.db"), "ipc://" + dir.path("w.sock"), {"--witness"}, {}};
    w.start(dir);
    must("members add a.db " + w.endpoint + " --witness");
    CHECK(run("status a.db").says("(witness without a vote)"));
    CHECK(run("status w.db").says("no vote"));
}
