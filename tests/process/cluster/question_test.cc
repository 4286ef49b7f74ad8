// A primary asks about the diverged commits of its members until an operator answers.
#include <doctest/doctest.h>

#include "tests/support/electorate.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// `b` is the primary, and `a` has saved a commit that `b` lacks.
struct Asking : Trio {
    Asking() {
        a.daemon.kill();
        REQUIRE(a.writes());
        must("promote b.db --yes");
        a.start(dir);
        REQUIRE(eventually([&] { return asks_about_a(b); }));
    }
    bool asks_about_a(const TrioNode& node) const {
        const nlohmann::json holders = json("status " + node.db)["diverged"];
        return holders.size() == 1 && holders[0]["name"] == name_of_a() && holders[0]["sets"] == 1;
    }
    std::string name_of_a() const {
        const nlohmann::json members = json("status b.db")["members"];
        for (const nlohmann::json& member : members) {
            if (member["endpoint"] == a.endpoint) return member["name"];
        }
        return "";
    }
    bool is_answered() const {
        return eventually([&] { return json("status b.db")["question"] == ""; });
    }
};

}  // namespace

TEST_CASE_FIXTURE(Asking, "question: it names the commands, and is no problem") {
    CHECK(run("status b.db").says("tanist diverged drop"));
    CHECK(run("status a.db").says("saved on this node"));
    CHECK(run("doctor b.db").says("apply them, or drop them?"));
    CHECK(json("status b.db")["problem"] == "");
    CHECK(b.writes());
}

TEST_CASE_FIXTURE(Asking, "question: it outlasts the member's daemon and the primary's") {
    for (TrioNode* node : {&a, &b}) node->daemon.kill();
    CHECK(asks_about_a(b));
    b.start(dir);
    REQUIRE(b.writes());
    REQUIRE(equal_soon(b, {&c}));
    CHECK(asks_about_a(b));
}

TEST_CASE_FIXTURE(Asking, "question: the next primary asks it, too") {
    REQUIRE(eventually([&] { return run("switchover b.db --to c").code == 0; }));
    CHECK(eventually([&] { return asks_about_a(c); }));
    CHECK(json("status b.db")["question"] == "");
}

TEST_CASE_FIXTURE(Asking, "question: an operator's answer ends it") {
    SUBCASE("the commits are dropped") { must("diverged drop a.db --yes"); }
    SUBCASE("they are moved away") {
        REQUIRE(shell(dir, "mv a.db-tanist/diverged kept").code == 0);
    }
    SUBCASE("the member is removed") { must("members remove b.db " + a.endpoint); }
    CHECK(is_answered());
}

TEST_CASE_FIXTURE(Asking, "question: nothing is dropped without consent") {
    CHECK(run("diverged drop a.db </dev/null").code == 3);
    CHECK(run("diverged drop a.db --json").code == 3);
    CHECK(json("diverged list a.db")["diverged"].size() == 1);
}

TEST_CASE_FIXTURE(Electorate, "question: an elected primary asks it") {
    a.daemon.kill();
    REQUIRE_FALSE(a.ask("INSERT INTO t VALUES('lost')").starts_with("error"));
    const Voter* leader = elected({&b, &c});
    REQUIRE(leader != nullptr);
    start(a);
    CHECK_MESSAGE(eventually([&] { return status(*leader)["diverged"].size() == 1; }), story());
}
