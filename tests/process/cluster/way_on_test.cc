// The rows of docs/operations.md, "When no node takes writes". Each test runs the command that the
// status names.
#include <doctest/doctest.h>

#include "replicator/config/primary_synced.h"
#include "tests/support/advice.h"
#include "tests/support/electorate.h"
#include "tests/support/snapshot.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

struct Voters : Electorate {
    explicit Voters(bool with_witness = false, std::string rule = "durable:1",
                    std::vector<std::string> options = {})
        : Electorate(with_witness, std::move(rule), std::move(options), {}, false) {
        REQUIRE(writes_soon(a, "kept"));
        REQUIRE(equal_soon(a, {&b, with_witness ? &b : &c}));
    }
    // By the rule of the node's own settings.
    bool goes_on(const Voter& node) const {
        OpenOptions options;
        options.extension = kExtension;
        options.parameters = "vfs=tanist";
        return eventually([&] {
                   return Application(node.db, options).run("INSERT INTO t VALUES(1)") == "ok";
               }) &&
               node.ask("SELECT count(*) FROM t WHERE x = 'kept'") == "1";
    }
    void move(const Voter& moved) const {
        const std::string command = advice(*this, moved.db, "members move");
        for (const Voter* node : {&a, &b, &c}) {
            must(std::string(command).replace(command.find(moved.db), moved.db.size(), node->db));
        }
    }
    void restart_elsewhere(const std::vector<Voter*>& nodes) {
        for (Voter* node : nodes) node->daemon.kill();
        for (Voter* node : nodes) {
            node->endpoint += "2";
            start(*node);
        }
    }
    bool all_go_on() const {
        return eventually([&] {
            for (const Voter* node : {&a, &b, &c}) {
                if (is_primary(*node) && status(*node)["problem"] == "") return goes_on(*node);
            }
            return false;
        });
    }
};

struct Snapshots : Trio {
    void take_snapshot() const { take_snapshot_of_a(dir); }
    void resume_snapshot() {
        restore_snapshot_of_a(dir);
        a.start(dir);
    }
    void boot_snapshot() {
        end_boot_of_snapshot(dir);
        resume_snapshot();
    }
};

// The primary dies with one asynchronous commit more than its snapshot has.
struct Snapshot : Snapshots {
    Snapshot() {
        a.daemon.kill();
        take_snapshot();
        a.start(dir);
        REQUIRE(a.writes());
        REQUIRE(equal_soon(a, {&b, &c}));
        REQUIRE(eventually([&] {
            const auto end = json("status a.db")["position"];
            return json("status b.db")["primary_synced"] == end &&
                   json("status c.db")["primary_synced"] == end;
        }));
        a.daemon.kill();
    }
};

// The primary's disk has the first of four commits. Its replicas have all, and are stopped. They
// never heard of a sync, so nothing tells this from a power cut.
struct LostEnd : Snapshots {
    explicit LostEnd(const std::string& ack) {
        OpenOptions options;
        options.extension = kExtension;
        options.parameters = "vfs=tanist&ack=" + ack;
        Application application(a.db, options);
        for (int i = 0; i < 4; ++i) {
            REQUIRE(application.run("INSERT INTO t VALUES(1)") == "ok");
            REQUIRE(equal_soon(a, {&b, &c}));
            if (i == 0) snapshot_while_paused();
        }
        a.daemon.kill();
        application.kill();
        for (TrioNode* node : {&b, &c}) forget_syncs(*node);
    }
    void snapshot_while_paused() {
        a.pause();
        take_snapshot();
        a.go_on();
    }
    static void forget_syncs(TrioNode& node) {
        node.daemon.stop();
        std::filesystem::remove(Layout(node.db).primary_synced());
    }
    void write_before_the_engine() const {
        std::filesystem::remove(dir.path("then/a.db-shm"));
        Application stock(dir.path("then/a.db"), {});
        REQUIRE(stock.run("INSERT INTO t VALUES(2)") == "ok");
        stock.kill();
    }
    void start_replicas() {
        for (TrioNode* node : {&b, &c}) node->start(dir);
    }
    bool all_have(const std::string& rows) const {
        return eventually([&] {
            return std::ranges::all_of(std::array{&a, &b, &c}, [&](const TrioNode* node) {
                return node->ask("SELECT count(*) FROM t") == rows;
            });
        });
    }
    size_t saved() const { return json("diverged list b.db")["diverged"].size(); }
};

}  // namespace

TEST_CASE_FIXTURE(Trio, "way on: manual, the replica with the longest log is promoted") {
    b.daemon.kill();
    REQUIRE(a.writes());
    REQUIRE(equal_soon(a, {&c}));
    CHECK(json("status c.db")["way_on"].is_null());
    a.daemon.kill();
    b.start(dir);
    REQUIRE(advice(*this, b.db, "promote") == "promote " + c.db);
    must("promote c.db --yes");
    CHECK(c.writes());
}

TEST_CASE_FIXTURE(Trio, "way on: manual, the last replica is released and forced") {
    must("hold b.db");
    a.daemon.stop();
    c.daemon.kill();
    must(advice(*this, b.db, "hold --release"));
    must(advice(*this, b.db, "--force") + " --yes");
    CHECK(b.writes());
}

TEST_CASE_FIXTURE(Trio, "way on: a restored primary follows the replica that has its commits") {
    a.daemon.kill();
    REQUIRE(shell(dir, "sh -c 'mkdir backup; cp -a a.db* backup'").code == 0);
    a.start(dir);
    for (int i = 0; i < 10; ++i) REQUIRE(a.writes());
    REQUIRE(equal_soon(a, {&b, &c}));
    a.daemon.kill();
    REQUIRE(shell(dir, "sh -c 'rm -r a.db*; cp -a backup/* .'").code == 0);
    a.start(dir);
    must(advice(*this, a.db, "promote") + " --yes");
    CHECK(eventually([&] { return a.ask("SELECT count(*) FROM t") == "10"; }));
}

TEST_CASE_FIXTURE(Trio, "way on: a former primary whose application boots first takes no write") {
    a.daemon.kill();
    must("promote b.db --yes");
    std::filesystem::remove(Layout(a.db).control());
    OpenOptions options;
    options.extension = kExtension;
    options.parameters = "vfs=tanist";
    CHECK(Application(a.db, options).run("INSERT INTO t VALUES(1)") != "ok");
    a.start(dir);
    REQUIRE(b.writes());
    CHECK(equal_soon(b, {&a}));
}

TEST_CASE_FIXTURE(Trio, "way on: manual, all nodes have moved") {
    for (TrioNode* node : {&a, &b, &c}) node->daemon.kill();
    for (TrioNode* node : {&a, &b, &c}) node->endpoint += "2", node->start(dir);
    for (TrioNode* node : {&b, &c}) {
        std::string move = advice(*this, node->db, "members move");
        must(move.replace(move.find(node->db), node->db.size(), a.db));
    }
    REQUIRE(a.writes());
    CHECK(equal_soon(a, {&b, &c}));
}

TEST_CASE_FIXTURE(Trio, "way on: manual, a replica that cannot reach itself has not moved") {
    a.daemon.kill();
    must("members move b.db b " + b.endpoint + "-public");
    CHECK_FALSE(advice(*this, b.db, "promote").empty());
}

TEST_CASE_FIXTURE(Trio, "way on: a fenced primary is unfenced") {
    must("fence a.db");
    must(advice(*this, a.db, "unfence"));
    CHECK(a.writes());
}

TEST_CASE_FIXTURE(Voters, "way on: a paused group that lost its primary promotes without force") {
    must("pause a.db");
    a.daemon.kill();
    REQUIRE(advice(*this, c.db, "promote") == "promote " + b.db);
    must("promote b.db --yes");
    CHECK(goes_on(b));
}

TEST_CASE("way on: an asynchronous group that may lose nothing promotes without force") {
    Voters group(false, "async", {"--max-lag-on-failover", "off"});
    group.a.daemon.kill();
    REQUIRE(advice(group, "b.db", "promote") == "promote " + group.b.db);
    group.must("promote b.db --yes");
    CHECK(group.goes_on(group.b));
}

TEST_CASE_FIXTURE(Voters, "way on: the last replica is forced, also if a policy was stored") {
    must("pause a.db");
    must("resume a.db");
    a.daemon.kill();
    c.daemon.kill();
    must(advice(*this, b.db, "--force") + " --yes");
    CHECK(goes_on(b));
}

TEST_CASE_FIXTURE(Voters, "way on: the last primary is forced, and waits again with a replica") {
    b.daemon.kill();
    c.daemon.kill();
    must(advice(*this, a.db, "--force") + " --yes");
    REQUIRE_MESSAGE(goes_on(a), story());
    Voter d{"d", dir.path("d.db"), "ipc://" + dir.path("d.sock")};
    start(d);
    must("members add a.db " + d.endpoint);
    CHECK(eventually([&] { return status(a)["commits_confirmed"]["degraded"].is_null(); }));
    CHECK_MESSAGE(goes_on(a), story());
}

TEST_CASE("way on: the last data node beside a witness is forced") {
    Voters group(true);
    group.a.daemon.kill();
    group.must(advice(group, "b.db", "--force") + " --yes");
    CHECK(group.goes_on(group.b));
}

TEST_CASE("way on: a witness that is left alone names the restore") {
    Voters group(true);
    for (Voter* node : {&group.a, &group.b}) node->daemon.kill();
    group.must(advice(group, "c.db", "restore"));
}

TEST_CASE_FIXTURE(Voters, "way on: a copy that cannot reach its original is not told to move") {
    REQUIRE(shell(dir, "sh -c 'mkdir copy; cp -r b.db* copy'").code == 0);
    must("init --keep copy/b.db");
    Voter copy{"b", dir.path("copy/b.db"), b.endpoint + "2"};
    write_text(dir.path("no socket"), "");
    std::filesystem::rename(dir.path("no socket"), dir.path("b.sock"));  // connections stay
    start(copy);
    CHECK(advice(*this, copy.db, "backup") == "backup " + copy.db + " new.db");
}

TEST_CASE_FIXTURE(Voters, "way on: one voter has moved") {
    restart_elsewhere({&c});
    move(c);
    CHECK_MESSAGE(all_go_on(), story());
}

TEST_CASE_FIXTURE(Voters, "way on: all voters have moved") {
    restart_elsewhere({&a, &b, &c});
    move(a);
    advice(*this, a.db, " ADDRESS");  // it hears the others, and so asks for no force
    for (const Voter* node : {&b, &c}) move(*node);
    CHECK_MESSAGE(all_go_on(), story());
}

TEST_CASE_FIXTURE(Voters, "way on: all have moved, and a forced node gives its new address") {
    restart_elsewhere({&a, &b, &c});
    must("promote a.db --yes --force --accept-loss --assert-fenced b");
    for (const Voter* node : {&b, &c})
        must("members move a.db " + node->name + " " + node->endpoint);
    CHECK_MESSAGE(all_go_on(), story());
}

TEST_CASE_FIXTURE(Voters, "way on: a lost ballot is replaced if the third voter is gone") {
    a.daemon.kill();
    c.daemon.kill();
    std::filesystem::remove(Layout(c.db).directory + "/ballot");
    start(c);
    must(advice(*this, b.db, "recover " + c.db) + " --yes");
    const Voter* next = elected({&b, &c});
    REQUIRE_MESSAGE(next != nullptr, story());
    CHECK(goes_on(*next));
}

TEST_CASE_FIXTURE(Voters, "way on: the sound voter beside two suspect ones is forced") {
    for (Voter* node : {&a, &b, &c}) node->daemon.kill();
    for (Voter* node : {&b, &c}) std::filesystem::remove_all(Layout(node->db).log());
    for (Voter* node : {&a, &b, &c}) start(*node);
    must(advice(*this, b.db, "promote " + a.db + " --force") + " --yes");
    CHECK_MESSAGE(goes_on(a), story());
    CHECK(eventually([&] { return is_ready(b) && is_ready(c); }));
}

TEST_CASE_FIXTURE(Voters, "way on: if all voters are suspect, the former primary is forced") {
    for (Voter* node : {&a, &b, &c}) node->daemon.kill();
    for (Voter* node : {&a, &b, &c}) std::filesystem::remove_all(Layout(node->db).log());
    for (Voter* node : {&a, &b, &c}) start(*node);
    must(advice(*this, b.db, "promote " + a.db + " --force") + " --yes");
    CHECK_MESSAGE(goes_on(a), story());
}

TEST_CASE_FIXTURE(Voters, "way on: a node is forced past a longer log that has no database") {
    c.daemon.kill();
    REQUIRE(writes_soon(a, "only in the log of b"));
    for (Voter* node : {&a, &b}) node->daemon.kill();
    std::filesystem::remove(b.db);
    for (Voter* node : {&b, &c}) start(*node);
    must(advice(*this, b.db, "promote " + c.db) + " --yes");
    CHECK_MESSAGE(goes_on(c), story());
    CHECK(eventually([&] { return b.daemon.says("diverged commits were saved"); }));
}

TEST_CASE_FIXTURE(Voters, "way on: a lagging voter does not elect a primary that was set back") {
    c.daemon.kill();
    take_snapshot_of_a(dir);
    SUBCASE("in the same boot") {}
    SUBCASE("in a new boot") { end_boot_of_snapshot(dir); }
    SUBCASE("to an earlier epoch") {
        end_boot_of_snapshot(dir);
        must("pause a.db");
        a.daemon.kill();
        start(a);
        REQUIRE(eventually([&] { return is_primary(a); }));
        must("resume a.db");
    }
    REQUIRE(writes_soon(a, "confirmed"));
    REQUIRE(eventually([&] {
        return read_primary_synced(Layout(b.db))->lsn.value ==
               status(a)["log"]["end"].get<uint64_t>();
    }));
    a.daemon.kill();
    restore_snapshot_of_a(dir);
    for (Voter* node : {&a, &c}) start(*node);
    REQUIRE_MESSAGE(all_go_on(), story());
    CHECK(b.ask("SELECT count(*) FROM t WHERE x = 'confirmed'") == "1");
}

TEST_CASE_FIXTURE(Voters, "way on: a restored voter and a lagging one leave a running primary") {
    take_snapshot_of_a(dir);
    end_boot_of_snapshot(dir);
    must("switchover a.db --to b");
    REQUIRE(eventually([&] { return failover(c)["epoch"] == failover(b)["epoch"]; }));
    c.daemon.kill();
    REQUIRE(writes_soon(b, "confirmed"));
    a.daemon.kill();
    REQUIRE(eventually([&] { return !is_primary(b); }));
    restore_snapshot_of_a(dir);
    for (Voter* node : {&a, &c}) start(*node);
    REQUIRE_MESSAGE(all_go_on(), story());
    CHECK(b.ask("SELECT count(*) FROM t WHERE x = 'confirmed'") == "1");
}

TEST_CASE_FIXTURE(Trio, "way on: the founder has advertised an address that nobody reaches") {
    a.daemon.kill();
    for (TrioNode* node : {&b, &c}) {  // else one of them would be elected
        node->daemon.stop();
        write_text(Layout(node->db).settings(), "nofailover = true\n");
        node->start(dir);
    }
    write_text(Layout(a.db).settings(),
               "failover = \"automatic\"\nadvertise = \"" + a.endpoint + "-wrong\"\n");
    a.start(dir);
    std::string move = advice(*this, a.db, "members move");
    move.replace(move.find("ADDRESS"), std::string::npos, a.endpoint);
    for (const TrioNode* node : {&a, &b, &c})
        must(std::string(move).replace(move.find(a.db), a.db.size(), node->db));
    CHECK(eventually([&] { return json("status a.db")["failover"]["gate"] == "open"; }));
}

TEST_CASE_FIXTURE(Voters, "way on: a former primary without its list is no living primary") {
    for (Voter* node : {&a, &b, &c}) node->daemon.kill();
    std::filesystem::remove(Layout(a.db).members());
    start(a);
    CHECK(status(a)["lease"] == 0);
    CHECK(status(a)["way_on"].is_null());
}

TEST_CASE("way on: a degraded primary beside a witness is elected again after its restart") {
    Electorate group(true);
    group.b.daemon.kill();
    REQUIRE(group.writes_soon(group.a, "alone"));
    group.a.daemon.kill();
    group.start(group.a);
    CHECK_MESSAGE(group.writes_soon(group.a, "again"), group.story());
}

TEST_CASE("way on: a voter that is elected again goes on counting what its replica lacks") {
    Electorate group(true);
    group.b.daemon.kill();
    REQUIRE(group.writes_soon(group.a, "alone"));
    const Instant written = boot_now();
    group.a.daemon.kill();
    group.start(group.a);
    REQUIRE(eventually([&] { return group.is_primary(group.a); }));
    const double age = std::chrono::duration<double>(boot_now() - written).count();
    CHECK(group.status(group.a)["data_at_risk"]["seconds"] > 0.97 * age);
}

TEST_CASE_FIXTURE(Snapshot, "way on: a machine that was set back to a snapshot asks") {
    boot_snapshot();
    CHECK_FALSE(a.writes());
    must(advice(*this, a.db, "promote") + " --yes");
    CHECK(eventually([&] { return a.ask("SELECT count(*) FROM t") == "1"; }));
}

TEST_CASE("way on: a primary takes the records back that a power cut took from its log") {
    for (const char* ack : {"async", "durable:2", "durable:2&commit_mode=pipelined"}) {
        LostEnd nodes(ack);
        nodes.start_replicas();
        nodes.boot_snapshot();
        REQUIRE_MESSAGE(nodes.a.writes(), nodes.a.daemon.said());
        CHECK_MESSAGE(nodes.all_have("5"), nodes.a.daemon.said());
        CHECK(nodes.saved() == 0);
    }
}

TEST_CASE("way on: a primary whose WAL has more than its replicas takes their records, too") {
    LostEnd nodes("async");
    REQUIRE(shell(nodes.dir, "cp a.db a.db-wal then").code == 0);
    nodes.write_before_the_engine();
    nodes.start_replicas();
    nodes.boot_snapshot();
    CHECK(nodes.all_have("5"));
    CHECK_MESSAGE(nodes.saved() == 0, nodes.a.daemon.said());
}

TEST_CASE_FIXTURE(Snapshots, "way on: a snapshot that lacks a burst of confirmed commits asks") {
    OpenOptions options;
    options.extension = kExtension;
    options.parameters = "vfs=tanist&ack=durable:2";
    {
        Application application(a.db, options);
        // The first commit of a connection syncs the log anyway.
        REQUIRE(application.run("INSERT INTO t VALUES(1)") == "ok");
        a.pause();
        take_snapshot();
        a.go_on();
        for (int i = 1; i < 300; ++i) REQUIRE(application.run("INSERT INTO t VALUES(1)") == "ok");
        a.daemon.kill();
        application.kill();
    }
    boot_snapshot();
    REQUIRE_FALSE(a.writes());
    must(advice(*this, a.db, "promote") + " --yes");
    CHECK(eventually([&] { return a.ask("SELECT count(*) FROM t") == "300"; }));
}

TEST_CASE_FIXTURE(Snapshot, "way on: a snapshot asks also in a later run of its engine") {
    for (TrioNode* node : {&b, &c}) node->daemon.kill();
    boot_snapshot();
    a.daemon.kill();
    for (TrioNode* node : {&a, &b, &c}) node->start(dir);
    CHECK_FALSE(advice(*this, a.db, "promote").empty());
}

TEST_CASE("way on: a database that took another commit after the boot takes no records") {
    LostEnd nodes("async");
    nodes.write_before_the_engine();
    nodes.start_replicas();
    nodes.boot_snapshot();
    CHECK(nodes.all_have("2"));
    CHECK(nodes.saved() == 1);
}

TEST_CASE_FIXTURE(Snapshot, "way on: a snapshot asks when a replica comes back after its start") {
    b.daemon.kill();
    c.daemon.kill();
    SUBCASE("in a new epoch") { boot_snapshot(); }
    SUBCASE("in the same epoch, as with its memory") { resume_snapshot(); }
    for (int i = 0; i < 3; ++i) REQUIRE(a.writes());
    b.start(dir);
    advice(*this, a.db, "promote " + b.db);
    CHECK_FALSE(a.writes());
    CHECK(b.ask("SELECT count(*) FROM t") == "1");
    must("unfence --force a.db");
    c.start(dir);
    CHECK(equal_soon(a, {&b, &c}));
    CHECK(json("diverged list c.db")["diverged"].size() == 1);
    CHECK(a.writes());
}

TEST_CASE_FIXTURE(Snapshot,
                  "way on: the log of a snapshot neither outranks nor replaces a replica") {
    b.daemon.kill();
    c.daemon.kill();
    boot_snapshot();
    for (int i = 0; i < 3; ++i) REQUIRE(a.writes());
    b.start(dir);
    advice(*this, a.db, "--force");
    CHECK(run("promote b.db --yes").says("too few"));
    c.start(dir);
    must("promote b.db --yes");
    CHECK(equal_soon(b, {&a, &c}));
    CHECK(a.ask("SELECT count(*) FROM t") == "1");
    CHECK(json("diverged list a.db")["diverged"].size() == 1);
}

TEST_CASE("way on: a primary goes on without unsynced records that it cannot take, and asks") {
    LostEnd nodes("durable:2");
    nodes.boot_snapshot();
    nodes.start_replicas();
    CHECK(nodes.all_have("1"));
    CHECK(nodes.saved() == 1);
    CHECK(eventually([&] { return nodes.run("status a.db").says("are saved on b, c: apply"); }));
    CHECK(nodes.a.writes());
}

TEST_CASE_FIXTURE(Trio, "way on: a primary that lost only its log goes on in a new epoch") {
    for (int i = 0; i < 10; ++i) REQUIRE(a.writes());
    REQUIRE(equal_soon(a, {&b, &c}));
    b.daemon.stop();
    a.daemon.stop();
    std::filesystem::remove_all(Layout(a.db).log());
    a.start(dir);
    REQUIRE(a.writes());
    restart();
    CHECK(equal_soon(a, {&b, &c}));
    CHECK(run("status a.db").says("primary, epoch 2"));
}

TEST_CASE_FIXTURE(Trio, "way on: a replica that is killed after a sync and then read is promoted") {
    a.daemon.stop();
    REQUIRE(a.writes());
    b.daemon.stop();
    b.start(dir);
    a.start(dir);
    REQUIRE(eventually([&] { return b.daemon.says("done at"); }));
    b.daemon.kill();
    a.daemon.kill();
    REQUIRE(b.ask("SELECT count(*) FROM t") == "1");
    b.start(dir);
    must("promote b.db --yes");
}
