// `tanist degrade`: the way on for a primary whose commits wait for replicas that are gone.
#include <doctest/doctest.h>

#include "tests/support/advice.h"
#include "tests/support/electorate.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

OpenOptions with_extension(const std::string& rule = "") {
    OpenOptions options;
    options.extension = kExtension;
    options.parameters = "vfs=tanist" + rule;
    return options;
}

struct Waiting : Trio {
    void restart_with(const std::string& settings) {
        a.daemon.kill();
        write_text(Layout(a.db).settings(), settings);
        a.start(dir);
    }
    bool commits() const {
        return Application(a.db, with_extension())
                   .run("PRAGMA busy_timeout=0; INSERT INTO t VALUES(1)") == "0";
    }
};

}  // namespace

TEST_CASE("degrade: a primary beside a witness is degraded if its replica is gone") {
    Electorate group(true, "durable:1", {}, {}, false);
    group.b.daemon.kill();
    group.must(advice(group, "a.db", "degrade"));
    CHECK_MESSAGE(group.writes_soon(group.a, "alone"), group.story());
}

TEST_CASE_FIXTURE(Waiting,
                  "degrade: a primary without replicas is degraded until one has caught up") {
    for (TrioNode* node : {&b, &c}) node->daemon.kill();
    restart_with("ack = \"durable:1\"\nack_timeout = \"50ms\"\n");
    must(advice(*this, a.db, "degrade"));
    REQUIRE(commits());
    CHECK(json("status a.db")["commits_confirmed"]["unconfirmed"] == 1);
    b.start(dir);
    REQUIRE(
        eventually([&] { return json("status a.db")["commits_confirmed"]["degraded"].is_null(); }));
    b.daemon.kill();
    CHECK_FALSE(commits());
}

TEST_CASE_FIXTURE(Waiting, "degrade: it ends when all members follow") {
    c.daemon.kill();
    REQUIRE(eventually([&] { return run("degrade a.db").code == 0; }));
    c.start(dir);
    CHECK(eventually([&] { return json("status a.db")["commits_confirmed"]["ordered"] == false; }));
}

TEST_CASE_FIXTURE(Waiting, "degrade: a primary at its max_lag is degraded, and released") {
    for (TrioNode* node : {&b, &c}) node->daemon.kill();
    restart_with("max_lag = \"2 commits\"\n");
    REQUIRE(eventually([&] { return !commits(); }));
    must(advice(*this, a.db, "degrade"));
    CHECK(commits());
    must("degrade a.db --release");
    CHECK_FALSE(commits());
}

TEST_CASE_FIXTURE(Waiting, "degrade: it ends the wait of a connection that has its own rule") {
    for (TrioNode* node : {&b, &c}) node->daemon.kill();
    std::string rule = "&ack=durable:1&on_timeout=wait";
    SUBCASE("held back") {}
    SUBCASE("pipelined") { rule += "&commit_mode=pipelined"; }
    const auto before = json("status a.db")["log"]["end"];
    Application application(a.db, with_extension(rule));
    application.send("INSERT INTO t VALUES(1)");
    REQUIRE(eventually([&] { return json("status a.db")["log"]["durable"] > before; }));
    must(advice(*this, a.db, "degrade"));
    CHECK(application.answer() == "ok");
    CHECK(application.run("SELECT tanist_last_commit()") == "unconfirmed");
}

TEST_CASE_FIXTURE(Waiting, "degrade: the status names it for a rule that only a connection has") {
    std::string rule = "&ack=durable:2&ack_timeout=50ms";
    SUBCASE("the node's own ack is met") {}
    SUBCASE("the group has too few members") { rule = "&ack=durable:3"; }
    SUBCASE("the node would degrade by itself") {
        restart_with("ack = \"durable:2\"\non_timeout = \"degrade\"\n");
        rule += "&on_timeout=fail";
    }
    c.daemon.kill();
    Application application(a.db, with_extension(rule));
    REQUIRE(application.run("INSERT INTO t VALUES(1)") != "ok");
    must(advice(*this, a.db, "degrade"));
    for (int i = 0; i < 20; ++i) CHECK(application.run("INSERT INTO t VALUES(1)") == "ok");
}

TEST_CASE_FIXTURE(Waiting, "degrade: the status names it for a connection's own max_lag") {
    for (TrioNode* node : {&b, &c}) node->daemon.kill();
    Application application(a.db, with_extension("&max_lag=1KB"));
    const std::string insert = "PRAGMA busy_timeout=0; INSERT INTO t VALUES(1)";
    REQUIRE(eventually([&] { return application.run(insert) != "0"; }));
    must(advice(*this, a.db, "degrade"));
    CHECK(application.run(insert) == "0");
}

TEST_CASE_FIXTURE(Waiting, "degrade: a commit whose rule can be met still waits") {
    Application greedy(a.db, with_extension("&ack=durable:3"));
    REQUIRE(greedy.run("INSERT INTO t VALUES(1)") != "ok");
    REQUIRE(eventually([&] { return run("switchover --dry-run a.db --to b").code == 0; }));
    must(advice(*this, a.db, "degrade"));
    Application modest(a.db, with_extension("&ack=durable:1"));
    const std::string commit = "INSERT INTO t VALUES(1); SELECT tanist_last_commit()";
    CHECK(modest.run(commit) == "confirmed");
    CHECK(greedy.run(commit) == "unconfirmed");
}

TEST_CASE_FIXTURE(Waiting, "degrade: a held replica does not count for `applied`") {
    c.daemon.kill();
    must("hold b.db");
    restart_with("ack = \"applied:1\"\nack_timeout = \"50ms\"\n");
    must(advice(*this, b.db, "degrade"));
    CHECK(commits());
    must("hold --release b.db");
    CHECK(
        eventually([&] { return json("status a.db")["commits_confirmed"]["degraded"].is_null(); }));
}

TEST_CASE_FIXTURE(Waiting, "degrade: a late replica counts while it confirms within the timeout") {
    for (TrioNode* node : {&b, &c}) node->daemon.kill();
    write_text(Layout(b.db).settings(), "apply_delay = \"300ms\"\n");
    b.start(dir);
    restart_with("ack = \"applied:1\"\nack_timeout = \"60s\"\n");
    REQUIRE(commits());
    CHECK(eventually([&] { return json("status a.db")["way_on"].is_null(); }));
    Application hasty(a.db, with_extension("&ack_timeout=100ms"));
    REQUIRE(hasty.run("INSERT INTO t VALUES(1)") != "ok");
    must(advice(*this, a.db, "degrade"));
    CHECK(hasty.run("INSERT INTO t VALUES(1)") == "ok");
}

TEST_CASE("degrade: a commit that the voters let pass is unconfirmed") {
    Electorate group(true);
    group.b.daemon.kill();
    REQUIRE(group.writes_soon(group.a, "alone"));
    CHECK(Application(group.a.db, with_extension())
              .run("INSERT INTO t VALUES('x'); SELECT tanist_last_commit()") == "unconfirmed");
}

TEST_CASE("degrade: a successor that would stop at its max_lag is a problem") {
    Electorate group(true, "async");
    for (auto* node : {&group.a, &group.b}) {
        node->daemon.kill();
        write_text(Layout(node->db).settings(), "max_lag = \"100 commits\"\n");
    }
    for (auto* node : {&group.a, &group.b}) group.start(*node);
    const Voter* primary = group.elected({&group.a, &group.b});
    REQUIRE(primary != nullptr);
    CHECK(eventually([&] { return group.run("status " + primary->db).says("would be left"); }));
}

TEST_CASE("degrade: with voters, a connection that asks for more than the node gets no less") {
    Electorate group(false, "durable:1", {}, {}, false);
    group.c.daemon.kill();
    Application application(group.a.db,
                            with_extension("&ack=durable:2&ack_timeout=50ms&on_timeout=degrade"));
    const std::string commit = "INSERT INTO t VALUES('x'); SELECT tanist_last_commit()";
    CHECK(application.run(commit) != "confirmed");
    group.must(advice(group, "a.db", "degrade"));
    CHECK(application.run(commit) == "unconfirmed");
}

TEST_CASE("degrade: a successor that could not meet a connection's rule is a problem") {
    Electorate group(false, "durable:1", {}, {}, false);
    REQUIRE(Application(group.a.db, with_extension("&ack=durable:2"))
                .run("INSERT INTO t VALUES('x')") == "ok");
    CHECK(eventually(
        [&] { return group.run("status a.db").says("too few replicas would be left"); }));
}

TEST_CASE("degrade: one command brings writes back if a successor has too few replicas") {
    Electorate group(false, "durable:2", {}, {}, false);
    group.a.daemon.kill();
    const std::string command = advice(group, "b.db", "--degrade");
    CHECK(advice(group, "c.db", "--degrade") == command);
    group.must(command + " --yes");
    CHECK_MESSAGE(
        group.writes_soon(command.find("b.db") != std::string::npos ? group.b : group.c, "on"),
        group.story());
}

TEST_CASE_FIXTURE(Waiting, "degrade: one command serves a rule that only a connection had") {
    const OpenOptions own_rule = with_extension("&ack=durable:2");
    REQUIRE(Application(a.db, own_rule).run("INSERT INTO t VALUES(1)") == "ok");
    for (const TrioNode* node : {&b, &c})
        REQUIRE(
            eventually([&] { return json("status " + node->db)["needed_by_connections"] == 2; }));
    for (TrioNode* node : {&a, &b}) node->daemon.kill();
    SUBCASE("the successor has restarted") {}
    SUBCASE("it has booted") { std::filesystem::remove(Layout(b.db).control()); }
    b.start(dir);
    must(advice(*this, b.db, "--degrade") + " --yes");
    CHECK(json("status b.db")["commit_rule"]["of_connections"][0] == "durable:2");
    CHECK(Application(b.db, own_rule).run("INSERT INTO t VALUES(2)") == "ok");
}

TEST_CASE_FIXTURE(Waiting, "degrade: a replica names the way on for its fenced primary") {
    must("fence a.db");
    must(advice(*this, b.db, "unfence"));
    CHECK(commits());
}

TEST_CASE_FIXTURE(Waiting, "degrade: it is for the primary, and ends with its role") {
    CHECK(run("degrade b.db").says("is not the primary"));
    restart_with("ack = \"durable:2\"\n");
    c.daemon.kill();
    must(advice(*this, a.db, "degrade"));
    REQUIRE(eventually([&] { return run("switchover a.db --to b").code == 0; }));
    REQUIRE(eventually([&] { return run("switchover b.db --to " + a.endpoint).code == 0; }));
    CHECK(json("status a.db")["commits_confirmed"]["ordered"] == false);
}

TEST_CASE_FIXTURE(Waiting, "degrade: it ends by the ack that is in force, not by an earlier one") {
    restart_with("ack = \"durable:2\"\n");
    c.daemon.kill();
    must(advice(*this, a.db, "degrade"));
    restart_with("ack = \"durable:1\"\n");
    CHECK(
        eventually([&] { return json("status a.db")["commits_confirmed"]["degraded"].is_null(); }));
}

TEST_CASE_FIXTURE(Waiting, "degrade: it is refused if it would end at once") {
    CHECK(eventually([&] { return run("degrade a.db").says("enough replicas follow"); }));
}

TEST_CASE_FIXTURE(Waiting, "degrade: an engine inside the application obeys it") {
    for (TrioNode* node : {&b, &c, &a}) node->daemon.kill();
    Application application(a.db, with_extension("&ship=thread&ack=durable:1&ack_timeout=50ms"));
    REQUIRE(application.run("INSERT INTO t VALUES(1)") != "ok");
    REQUIRE(eventually([&] { return run("degrade a.db").code == 0; }));
    CHECK(application.run("INSERT INTO t VALUES(1)") == "ok");
}
