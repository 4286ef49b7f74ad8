// The member list describes each node, and the voters follow it.
#include <doctest/doctest.h>
#include <sys/resource.h>

#include "tests/support/electorate.h"
#include "tests/support/keyed_cluster.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

Json entry(const Json& nodes, const std::string& name) {
    for (const Json& node : nodes) {
        if (node["name"] == name) return node;
    }
    return {};
}

void limit_files(const Daemon& daemon, rlim_t bytes) {
    const rlimit limit{bytes, RLIM_INFINITY};
    REQUIRE(::prlimit(daemon.pid(), RLIMIT_FSIZE, &limit, nullptr) == 0);
}

}  // namespace

TEST_CASE_FIXTURE(Trio, "member list: a manual group knows priorities, and hands over by them") {
    c.daemon.stop();
    c.options = {"--priority", "200"};
    c.start(dir);
    REQUIRE(eventually(
        [&] { return entry(json("members list b.db")["members"], "c")["priority"] == 200; }));
    REQUIRE(eventually([&] { return all_stream(a); }));
    CHECK(json("switchover a.db")["to"] == "c");
}

TEST_CASE_FIXTURE(Electorate, "member list: the voters follow a member's new settings") {
    c.daemon.stop();
    write_text(c.db + "-tanist/tanist.toml", "nofailover = true");
    start(c);
    CHECK(eventually([&] { return entry(failover(b)["voters"], "c")["nofailover"] == true; }));
    CHECK(elected({&a, &b}) != nullptr);
}

TEST_CASE_FIXTURE(KeyedCluster, "member list: a node has its host's name, unless that is taken") {
    REQUIRE(shell(dir, "sed -i 's/^name = .*/name = \"elsewhere\"/' app.db-tanist/node").code == 0);
    const KeyedNode first(dir, "b.db", kAnyPort), second(dir, "c.db", kAnyPort);
    must_add(first);
    must_add(second);
    CHECK(list_of(db).node_of(first.address.key)->name + "\n" == shell(dir, "uname -n").text);
    CHECK("tcp://" + list_of(db).node_of(second.address.key)->name == second.address.endpoint);
    start_engine();
    CHECK(eventually([&] { return list_of(first.db) == list_of(db); }));
}

TEST_CASE_FIXTURE(KeyedCluster, "member list: an invitation has the advertised address") {
    write_text(dir.path("b.toml"), "[[database]]\nadvertise = \"tcp://b.example:7400\"\n");
    const KeyedNode node(dir, "b.db", kAnyPort, {"--config", dir.path("b.toml")});
    CHECK(node.address.endpoint == "tcp://b.example:7400");
}

TEST_CASE("member list: a write that fails is a problem until it succeeds") {
    ::signal(SIGXFSZ, SIG_IGN);  // the daemons inherit this
    Electorate group(true);
    for (const Voter* node : {&group.a, &group.b, &group.c}) {
        const auto complains = [&] {
            return group.run("status " + node->db).says("the member list is not stored");
        };
        limit_files(node->daemon, 512);
        std::filesystem::remove(Layout(node->db).members());
        CHECK_MESSAGE(eventually(complains), group.story());
        limit_files(node->daemon, RLIM_INFINITY);
        CHECK(eventually([&] { return !complains() && path_exists(Layout(node->db).members()); }));
    }
}
