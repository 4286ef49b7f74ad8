// Voters that an operator's force leaves out, and their way back. The forced node knows only the
// voters: its primary died before it sent the member list.
#include <doctest/doctest.h>

#include <filesystem>

#include "tests/support/electorate.h"
#include "tests/support/keyed_voters.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

const std::string kForce = " --yes --force --accept-loss --assert-fenced a";

// What is elected after a forced promotion.
bool is_forced(const nlohmann::json& view) {
    return view.is_object() && view.value("epoch", uint64_t{0}) >> 48 > 0;
}

// A primary tells its roster soon after its first commits; one that is dead never does.
void wait_for_roster(const std::string& db) {
    REQUIRE(eventually([&] { return path_exists(Layout(db).members()); }));
}
void lose_roster(const std::string& db) { std::filesystem::remove(Layout(db).members()); }

struct LoneSuccessor : Electorate {
    // b alone is left, and its member list is deleted.
    LoneSuccessor() {
        REQUIRE(writes_soon(a, "kept"));
        REQUIRE(equal_soon(a, {&b, &c}));
        wait_for_roster(b.db);
        a.daemon.kill();
        c.daemon.kill();
        lose_roster(b.db);
        wait_for_roster(b.db);  // its daemon writes the list back
    }
    // The primary for which all three vote, when commits wait for k at least; on a slow machine a
    // change of the voters may make it another one.
    Voter* leader_of_all(int k) {
        Voter* found = nullptr;
        eventually([&] {
            for (Voter* node : {&a, &b, &c}) {
                const auto view = failover(*node);
                const bool all = is_forced(view) && view["voters"].size() == 3;
                if (all && view["policy"]["k"] >= k && is_primary(*node)) found = node;
            }
            return found != nullptr;
        });
        return found;
    }
};

}  // namespace

TEST_CASE_FIXTURE(LoneSuccessor, "forced voters: who was left out comes back, follows, and votes") {
    must("promote b.db" + kForce);
    REQUIRE(failover(b)["voters"].size() == 1);
    StockSqlite(b.db).must("INSERT INTO t VALUES('alone')");
    start(a);
    start(c);
    CHECK_MESSAGE(equal_soon(b, {&a, &c}), story());
    CHECK_MESSAGE(leader_of_all(0) != nullptr, story());
    CHECK(b.ask("SELECT count(*) FROM t") == "2");
}

// The pause keeps b from giving them its list, so that they have time for an election.
TEST_CASE_FIXTURE(LoneSuccessor, "forced voters: two that return together elect nobody") {
    must("promote b.db" + kForce);
    must("pause b.db");
    start(a);
    start(c);
    CHECK_FALSE(
        eventually([&] { return is_primary(a) || is_primary(c); }, std::chrono::seconds(5)));
    must("resume b.db");
    CHECK_MESSAGE(leader_of_all(0) != nullptr, story());
}

// Elections count on k confirmations of a commit. One voter can ask for none, and a group that goes
// on with none elects nobody without an operator.
TEST_CASE_FIXTURE(LoneSuccessor,
                  "forced voters: with all of them back, the next primary is elected") {
    for (const Voter* node : {&b, &c}) {
        write_text(node->db + "-tanist/tanist.toml", "ack = \"durable:1\"\n");
    }
    b.daemon.kill();
    start(b);
    must("promote b.db" + kForce);
    REQUIRE(failover(b)["policy"]["k"] == 0);
    start(a);
    start(c);
    Voter* leader = leader_of_all(1);
    REQUIRE_MESSAGE(leader != nullptr, story());
    REQUIRE(writes_soon(*leader, "confirmed"));
    leader->daemon.kill();
    std::vector<const Voter*> rest = {&a, &b, &c};
    std::erase(rest, leader);
    const Voter* next = elected(rest);
    REQUIRE_MESSAGE(next != nullptr, story());
    CHECK(next->ask("SELECT count(*) FROM t WHERE x = 'confirmed'") == "1");
}

struct LoneKeyedSuccessor : KeyedVoters {
    LoneKeyedSuccessor() {
        REQUIRE(eventually([&] { return write("a", 1) == "ok"; }));
        REQUIRE(equal_soon("a", {"b", "c"}));
        wait_for_roster(db("b"));
        for (const char* gone : {"a", "c", "w"}) daemons[gone].kill();
        lose_roster(db("b"));
    }
};

TEST_CASE_FIXTURE(LoneKeyedSuccessor,
                  "forced voters: keyed ones and a witness come back under their keys") {
    must("promote b.db" + kForce);
    REQUIRE(failover("b")["voters"].size() == 1);
    for (const char* back : {"w", "c", "a"}) start(back);
    const auto all_vote = [&](const std::string& name) {
        const auto view = failover(name);
        return is_forced(view) && view["voters"].size() == 4 && is_primary(name);
    };
    std::string leader;
    REQUIRE_MESSAGE(eventually([&] {
                        leader = primary_of({"a", "b", "c"});
                        return all_vote(leader) && write(leader, 2) == "ok";
                    }),
                    everybody_said());
    for (const char* data : {"a", "b", "c"}) CHECK(equal_soon(leader, {data}));
}

TEST_CASE("forced voters: a primary that lost all others leads on by an operator's word") {
    Electorate group;
    REQUIRE(group.writes_soon(group.a, "kept"));
    group.b.daemon.kill();
    group.c.daemon.kill();
    REQUIRE(eventually([&] { return !group.is_primary(group.a); }));
    group.must("promote a.db --yes --force --accept-loss --assert-fenced b");
    CHECK(group.is_primary(group.a));
    CHECK(group.a.ask("INSERT INTO t VALUES('alone') RETURNING x") == "alone");
}

TEST_CASE("forced voters: a voter that comes back without its disk gets its vote again") {
    Electorate group;
    REQUIRE(group.writes_soon(group.a, "kept"));
    group.c.daemon.kill();
    std::filesystem::remove_all(Layout(group.c.db).directory);
    for (const char* suffix : {"", "-wal", "-shm"}) std::filesystem::remove(group.c.db + suffix);
    group.start(group.c);
    REQUIRE_MESSAGE(eventually([&] { return group.is_ready(group.c); }), group.story());
    group.b.daemon.kill();
    CHECK_MESSAGE(group.writes_soon(group.a, "with c"), group.story());
}

TEST_CASE_FIXTURE(KeyedVoters,
                  "forced voters: no old member list lets force pass a living primary") {
    const NodeKey primary = identity_of("a").key();
    daemons["c"].kill();
    const auto forget_right = [&](MemberList& list, const NodeKey&) {
        list.node_of(primary)->rights = {};
        return ok_status();
    };
    REQUIRE(change_own_copy(Layout(db("c")), forget_right).ok());
    REQUIRE(eventually([&] { return write("a", 1) == "ok"; }));
    start("c");
    const Outcome forced = tanist("promote c.db" + kForce);
    CHECK_MESSAGE(forced.says("is a living primary"), forced.text);
    CHECK(is_primary("a"));
}
