// The primary `a` starts from what a power cut has left on its disk. More cases with a manual group
// without keys are in way_on_test.cc.
#include <doctest/doctest.h>

#include "replicator/config/node_file.h"
#include "tests/support/electorate.h"
#include "tests/support/keyed_nodes.h"
#include "tests/support/snapshot.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

const std::string kInsert = "INSERT INTO t VALUES(1);";
const std::string kCount = "SELECT count(*) FROM t";

OpenOptions waiting_for(const std::string& ack) {
    OpenOptions options;
    options.extension = kExtension;
    options.parameters = "vfs=tanist&ack=" + ack;
    return options;
}

// SQLite writes some frames of this transaction twice, so its record has no checksum of the WAL.
std::string spilling(const std::string& value) {
    return "PRAGMA cache_size=5; BEGIN;"
           "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<200)"
           "INSERT INTO t SELECT zeroblob(400) FROM n;"
           "UPDATE t SET x = printf('%.400c', '" +
           value + "'); COMMIT";
}

// `b` confirms a first commit, and those of `lost`. The snapshot of `a` has only the first. Both
// daemons end.
void cut_power(const TempDir& dir, Daemon& a, Daemon& b, const std::string& lost) {
    Application application(dir.path("a.db"), waiting_for("durable:1"));
    REQUIRE(application.run(kInsert) == "ok");
    ::kill(a.pid(), SIGSTOP);
    take_snapshot_of_a(dir);
    ::kill(a.pid(), SIGCONT);
    REQUIRE(application.run(lost) == "ok");
    a.kill();
    application.kill();
    b.kill();
    std::filesystem::remove(Layout(dir.path("b.db")).primary_synced());
    std::filesystem::remove(Layout(dir.path("b.db")).voter_logs());
    std::filesystem::remove(dir.path("then/a.db-shm"));
    end_boot_of_snapshot(dir);
}

struct LostSpill : Trio {
    LostSpill() {
        c.daemon.kill();
        cut_power(dir, a.daemon, b.daemon, spilling("a"));
    }
    void boot() {
        restore_snapshot_of_a(dir);
        for (TrioNode* node : {&b, &a}) node->start(dir);
        REQUIRE(equal_soon(a, {&b}));
    }
    std::string letter() const { return a.ask("SELECT DISTINCT substr(x, 1, 1) FROM t"); }
    size_t saved() const { return json("diverged list b.db")["diverged"].size(); }
};

// `a` was a primary whose commits waited. Now it is a replica, and its WAL has begun anew.
struct FormerPrimary : Trio {
    FormerPrimary() {
        Application application(a.db, waiting_for("durable:1"));
        REQUIRE(application.run(kInsert) == "ok");
        must("switchover a.db --to b");
        REQUIRE(b.writes());
        REQUIRE(equal_soon(b, {&a, &c}));
        application.kill();
        for (TrioNode* node : {&b, &c}) node->daemon.kill();
        a.daemon.stop();
        REQUIRE(std::filesystem::exists(Layout(a.db).waited()));
    }
};

}  // namespace

TEST_CASE_FIXTURE(FormerPrimary, "power cut: a promotion goes on whose first record is lost") {
    NodeFile node = read_node_file(Layout(a.db).node()).value();
    node.role = Role::primary;
    node.epoch = node.epoch.next();
    node.mark_pending = true;
    SUBCASE("before the database is writable") {
        REQUIRE(write_node_file(Layout(a.db).node(), node).ok());
        take_snapshot_of_a(dir);
    }
    SUBCASE("after the gate has opened") {
        REQUIRE(shell(dir, "cp -a a.db-tanist/log synced").code == 0);
        a.start(dir);
        must("promote a.db --yes --force --accept-loss --assert-fenced b");
        a.daemon.kill();
        REQUIRE(shell(dir, "sh -c 'rm -r a.db-tanist/log; mv synced a.db-tanist/log'").code == 0);
        take_snapshot_of_a(dir);
    }
    end_boot_of_snapshot(dir);
    restore_snapshot_of_a(dir);
    for (TrioNode* started : {&a, &c}) started->start(dir);
    REQUIRE(a.writes());
    CHECK(a.ask(kCount) == "3");
    CHECK(equal_soon(a, {&c}));
}

TEST_CASE_FIXTURE(KeyedNodes, "power cut: a primary with keys takes its lost records back") {
    SUBCASE("into a plain log") {}
    SUBCASE("into an encrypted log") { daemon_options = {"--encrypt-at-rest", "true"}; }
    add("b", "");
    start("a");
    REQUIRE(eventually([&] { return daemons["b"].says("done at"); }));
    cut_power(dir, daemons["a"], daemons["b"], kInsert + kInsert + kInsert);
    restore_snapshot_of_a(dir);
    for (const char* name : {"b", "a"}) start(name);
    CHECK_MESSAGE(StockSqlite(db("a")).ask(kCount) == "4", daemons["a"].said());
    REQUIRE(Application(db("a"), waiting_for("durable:1")).run(kInsert) == "ok");
    CHECK(eventually([&] { return StockSqlite(db("b")).ask(kCount) == "5"; }));
    CHECK_FALSE(daemons["b"].says("diverged"));
}

TEST_CASE_FIXTURE(Electorate, "power cut: a voter takes its lost records back") {
    c.daemon.kill();
    cut_power(dir, a.daemon, b.daemon, kInsert + kInsert + kInsert);
    restore_snapshot_of_a(dir);
    for (Voter* node : {&b, &a}) start(*node);
    CHECK_MESSAGE(a.daemon.says("has them again from a replica"), a.daemon.said());
    const Voter* leader = elected({&a, &b});
    REQUIRE_MESSAGE(leader != nullptr, story());
    REQUIRE(writes_soon(*leader, "later"));
    CHECK(eventually([&] { return a.ask(kCount) == "5" && b.ask(kCount) == "5"; }));
    CHECK_FALSE(b.daemon.says("diverged"));
}

TEST_CASE_FIXTURE(LostSpill, "power cut: a commit without a checksum is taken back") {
    SUBCASE("if the WAL has lost it, too") {}
    SUBCASE("if the WAL has it") { REQUIRE(shell(dir, "cp a.db a.db-wal then").code == 0); }
    boot();
    CHECK(letter() == "a");
    CHECK_MESSAGE(saved() == 0, a.daemon.said());
}

TEST_CASE_FIXTURE(LostSpill,
                  "power cut: a record is not taken if another commit ends at its frame") {
    Application stock(dir.path("then/a.db"), {});
    REQUIRE(stock.run(spilling("b")) == "ok");
    stock.kill();
    boot();
    CHECK(letter() == "b");
    CHECK(saved() == 1);
}
