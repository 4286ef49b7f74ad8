// A voter is suspect only if its log may lack what it acknowledged. Saving commits loses none.
#include <doctest/doctest.h>

#include "replicator/config/state/hold.h"
#include "tests/support/electorate.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// `a` has died as the primary, with a commit that no other node has.
struct Deposed : Electorate {
    Voter* leader = nullptr;
    Voter* other = nullptr;

    Deposed() {
        REQUIRE(writes_soon(a, "kept"));
        REQUIRE(equal_soon(a, {&b, &c}));
        a.daemon.kill();
        REQUIRE_FALSE(a.ask("INSERT INTO t VALUES('lost')").starts_with("error"));
        leader = elected({&b, &c}) == &b ? &b : &c;
        other = leader == &b ? &c : &b;
        REQUIRE(writes_soon(*leader, "later"));
    }
    // The hold keeps its sync from being installed.
    nlohmann::json saves_and_restarts() {
        REQUIRE(keep_held(Layout(a.db), true).ok());
        start(a);
        REQUIRE_MESSAGE(eventually([&] { return a.daemon.says("holds this replica"); }), story());
        a.daemon.kill();
        start(a);
        REQUIRE(eventually([&] { return votes(a) && a.daemon.says("holds this replica"); }));
        return nlohmann::json::parse(run("diverged list a.db --json").text)["diverged"];
    }
};

}  // namespace

TEST_CASE_FIXTURE(Electorate, "suspect: a voter that has lost its database with its log") {
    for (Voter* node : {&a, &b, &c}) node->daemon.kill();
    std::filesystem::remove(b.db);
    std::filesystem::remove_all(Layout(b.db).log());
    start(b);
    CHECK(eventually([&] { return failover(b)["suspect"] == true; }));
}

TEST_CASE_FIXTURE(Electorate, "suspect: a voter that has lost its log while it waited for a sync") {
    for (Voter* node : {&a, &b, &c}) node->daemon.kill();
    std::filesystem::remove(b.db);
    start(b);
    REQUIRE(eventually([&] { return failover(b)["suspect"] == false; }));
    b.daemon.kill();
    std::filesystem::remove_all(Layout(b.db).log());
    std::filesystem::remove(Layout(b.db).control());
    start(b);
    CHECK(eventually([&] { return failover(b)["suspect"] == true; }));
}

TEST_CASE_FIXTURE(Electorate, "suspect: also if the daemon that found the loss never voted") {
    REQUIRE(shell(dir, "cp -a b.db-tanist/log older").code == 0);
    REQUIRE(writes_soon(a, "confirmed"));
    REQUIRE(equal_soon(a, {&b, &c}));
    for (Voter* node : {&a, &b, &c}) node->daemon.kill();
    Voter* voter = &b;
    std::string loss = "rm -r b.db b.db-tanist/log";
    SUBCASE("a replica without database and log") {}
    SUBCASE("a replica without database, with an older log") {
        loss += "; mv older b.db-tanist/log";
    }
    SUBCASE("a primary without log") { voter = &a, loss = "rm -r a.db-tanist/log"; }
    REQUIRE(shell(dir, "sh -c '" + loss + "'").code == 0);
    // Without its member list, a daemon starts its role and does not vote.
    std::filesystem::rename(Layout(voter->db).members(), dir.path("members"));
    start(*voter);
    voter->daemon.kill();
    std::filesystem::rename(dir.path("members"), Layout(voter->db).members());
    start(*voter);
    REQUIRE(eventually([&] { return votes(*voter); }));
    CHECK(failover(*voter)["suspect"] == true);
}

TEST_CASE_FIXTURE(Deposed, "suspect: not a voter that restarts between its cut and its sync") {
    REQUIRE(saves_and_restarts().at(0)["common_proved"] == true);
    CHECK(failover(a)["suspect"] == false);
}

TEST_CASE_FIXTURE(Deposed, "suspect: not a voter whose log shares no record with its primary's") {
    other->daemon.stop();
    std::filesystem::remove(other->db);
    start(*other);
    REQUIRE(eventually([&] { return other->daemon.says("done at") && is_ready(*other); }));
    REQUIRE(eventually([&] { return run("switchover " + leader->db).code == 0; }));
    const nlohmann::json saved = saves_and_restarts();
    REQUIRE(saved.size() == 1);
    REQUIRE(saved[0]["common"] == "0:0");
    CHECK(failover(a)["suspect"] == false);
    CHECK(status(a)["position"] == saved[0]["end"]);
}
