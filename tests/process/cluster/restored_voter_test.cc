// A restored voter lacks a commit that it confirmed. The only other node with that commit is away.
#include <doctest/doctest.h>

#include "replicator/base/bytes.h"
#include "replicator/config/trust.h"
#include "tests/support/electorate.h"
#include "tests/support/snapshot.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// The snapshot of `a` is older than what `c` remembers. `a` and `b` confirm a commit that `c`
// lacks.
struct RestoredVoter : Electorate {
    void lead(const Voter& from, const Voter& to) const {
        REQUIRE(eventually(
            [&] { return run("switchover " + from.db + " --to " + to.name).code == 0; }));
    }
    void snapshot() const {
        a.pause();
        take_snapshot_of_a(dir);
        a.go_on();
        end_boot_of_snapshot(dir);
    }
    bool c_remembers_a() const {
        const nlohmann::json said = status(a);
        Bytes entry;
        ByteWriter(entry).fields(*from_hex<NodeKey>(said["key"].get<std::string>()),
                                 *parse_position(said["position"].get<std::string>()));
        return file_text(Layout(c.db).voter_logs()).find(as_text(entry)) != std::string::npos;
    }
    void lose_confirmed_commit() {
        REQUIRE(writes_soon(b, "remembered"));
        REQUIRE(equal_soon(b, {&a, &c}));
        REQUIRE(eventually([&] { return c_remembers_a(); }));
        c.daemon.kill();
        REQUIRE(writes_soon(b, "confirmed"));
        for (Voter* node : {&a, &b}) node->daemon.kill();
        restore_snapshot_of_a(dir);
    }
    bool has_confirmed_commit(const Voter& node) const {
        return node.ask("SELECT count(*) FROM t WHERE x = 'confirmed'") == "1";
    }
};

}  // namespace

TEST_CASE_FIXTURE(RestoredVoter,
                  "restored voter: it is suspect if a lagging voter remembers more") {
    SUBCASE("a former primary") { snapshot(), lead(a, b); }
    SUBCASE("a replica") { lead(a, b), snapshot(); }
    lose_confirmed_commit();
    for (Voter* node : {&a, &c}) start(*node);
    REQUIRE(eventually([&] { return failover(a)["suspect"] == true || is_primary(c); }));
    start(b);
    REQUIRE_MESSAGE(writes_soon(b, "later"), story());
    CHECK(has_confirmed_commit(b));
    CHECK(eventually([&] { return has_confirmed_commit(a) && failover(a)["suspect"] == false; }));
}

TEST_CASE_FIXTURE(RestoredVoter, "restored voter: it is suspect if its directory was made anew") {
    SUBCASE("a former primary") { snapshot(), lead(a, b); }
    SUBCASE("a replica") { lead(a, b), snapshot(); }
    lose_confirmed_commit();
    std::filesystem::remove(Layout(c.db).voter_logs());
    REQUIRE(shell(dir, "sh -c 'mv a.db-tanist old; cp -a old a.db-tanist'").code == 0);
    if (file_text("/etc/machine-id").empty()) must("init --keep " + a.db);  // no proof of the place
    for (Voter* node : {&a, &c}) start(*node);
    REQUIRE(eventually([&] { return failover(a)["suspect"] == true || is_primary(c); }));
    start(b);
    REQUIRE_MESSAGE(writes_soon(b, "later"), story());
    CHECK(eventually([&] { return has_confirmed_commit(a) && failover(a)["suspect"] == false; }));
}

TEST_CASE_FIXTURE(RestoredVoter, "restored voter: an operator can go on without the absent node") {
    lead(a, b);
    snapshot();
    lose_confirmed_commit();
    for (Voter* node : {&a, &c}) start(*node);
    REQUIRE(eventually(
        [&] { return failover(a)["suspect"] == true && status(a)["way_on"].is_object(); }));
    const std::string command = status(a)["way_on"]["command"];
    must(command.substr(std::string("tanist ").size()) + " --yes");
    CHECK_MESSAGE(writes_soon(c, "later"), story());
}

TEST_CASE_FIXTURE(RestoredVoter, "restored voter: if nobody remembers, the next primary asks") {
    lead(a, b);
    snapshot();
    lose_confirmed_commit();
    std::filesystem::remove(Layout(c.db).voter_logs());
    for (Voter* node : {&a, &c}) start(*node);
    REQUIRE(writes_soon(c, "later"));
    CHECK_FALSE(has_confirmed_commit(c));
    start(b);
    CHECK(eventually([&] { return status(c)["diverged"].size() == 1; }));
}

TEST_CASE("restored voter: a new link to the same directory is no restore") {
    CHECK_FALSE(is_other_directory("1.1>7.7 path proof", "2.2>7.7 path proof"));
    CHECK(is_other_directory("7.7 path proof", "8.8 path proof"));
}
