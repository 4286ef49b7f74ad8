// Voters elect a primary while real processes die, stop and come back.
#include <doctest/doctest.h>

#include <future>

#include <filesystem>
#include <thread>

#include "tests/support/electorate.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// The node's audit log has a whole line (who, what, when, result) of the command.
bool audited(const Voter& node, const std::string& what, const std::string& result) {
    std::istringstream lines(file_text(Layout(node.db).audit_log()));
    for (std::string line; std::getline(lines, line);) {
        const nlohmann::json entry = nlohmann::json::parse(line);
        if (entry.at("what") != what || entry.at("who") == "" || entry.at("time") == "") continue;
        if (entry.at("result").get<std::string>().find(result) != std::string::npos) return true;
    }
    return false;
}

}  // namespace

TEST_CASE("elections: after the primary's death a replica is elected and the other follows it") {
    Electorate group;
    REQUIRE(group.writes(group.a, "kept") == "ok");
    group.a.daemon.kill();
    const Voter* next = group.elected({&group.b, &group.c});
    REQUIRE(next != nullptr);
    const Voter& other = next == &group.b ? group.c : group.b;
    CHECK(group.writes_soon(*next, "after"));
    CHECK(next->ask("SELECT count(*) FROM t WHERE x = 'kept'") == "1");
    CHECK(group.equal_soon(*next, {&other}));
    CHECK(group.status(other)["role"] == "replica");
    CHECK(
        eventually([&] { return group.failover(other)["holder"]["endpoint"] == next->endpoint; }));
}

// The classic case of primary and backup: the commit is on b's disk and b has said so; the
// primary's application was let go on, and dies before anybody is told.
TEST_CASE("elections: what a replica had acknowledged is kept although the client was never told") {
    Electorate group;
    REQUIRE(group.writes_soon(group.a, "before"));
    REQUIRE(group.equal_soon(group.a, {&group.b, &group.c}));
    group.c.daemon.kill();  // nobody but b can acknowledge
    OpenOptions options;
    options.extension = kExtension;
    options.parameters = "vfs=tanist&ack=durable:1";
    std::optional<Application> reader;
    SUBCASE("whatever the WAL holds") {}
    SUBCASE("as the first commit of a new WAL, in which a reader prevents the mark of iChange") {
        REQUIRE(eventually([&] { return !std::filesystem::exists(group.a.db + "-wal"); }));
        group.a.pause();
        REQUIRE(reader.emplace(group.a.db).run("BEGIN; SELECT x FROM t") == "before");
        group.a.go_on();
    }
    Application writer(group.a.db, options);
    writer.send("INSERT INTO t VALUES('held')", Accident::stop_after_commit_frame);
    REQUIRE(writer.answer() == "stopped");
    group.a.daemon.kill();
    writer.kill();
    if (reader) reader->kill();
    group.b.daemon.kill();  // it knows what is on its disk
    // c lacks the commit and asks b, which does not stand while it is held.
    group.must("hold b.db");
    group.start(group.c);
    group.start(group.b);
    const nlohmann::json refusal = {{"name", "b"}, {"reason", "its log goes further"}};
    REQUIRE_MESSAGE(eventually([&] {
                        const nlohmann::json refusals = group.failover(group.c)["refusals"];
                        return std::find(refusals.begin(), refusals.end(), refusal) !=
                               refusals.end();
                    }),
                    group.story());
    group.must("hold --release b.db");
    REQUIRE_MESSAGE(group.elected({&group.b, &group.c}) == &group.b, group.story());
    CHECK(group.b.ask("SELECT count(*) FROM t WHERE x = 'held'") == "1");
    CHECK(group.writes_soon(group.b, "after"));
    group.start(group.a);
    CHECK(group.equal_soon(group.b, {&group.a, &group.c}));
    CHECK(group.a.ask("SELECT count(*) FROM t") == "3");
    const Outcome diverged = group.run("diverged list a.db --json");
    CHECK_MESSAGE(diverged.says("\"diverged\":[]"), (diverged.text + group.story()));
}

namespace {

// b is elected with a commit that a never showed, and no replica is left to confirm b's barrier.
struct Inherited : Electorate {
    Application reader{a.db};  // keeps SQLite from recovering the commit out of the WAL

    Inherited() : Electorate(true, "durable:1", {}, {}, false) {
        REQUIRE(writes_soon(a, "before"));
        REQUIRE(equal_soon(a, {&b}));
        REQUIRE(reader.run("SELECT x FROM t") == "before");
        OpenOptions options;
        options.extension = kExtension;
        options.parameters = "vfs=tanist&ack=durable:1";
        Application writer(a.db, options);
        writer.send("INSERT INTO t VALUES('held')", Accident::stop_after_commit_frame);
        REQUIRE(writer.answer() == "stopped");
        a.daemon.kill();
        writer.kill();
        REQUIRE_MESSAGE(waits_for_replica(b), story());
    }
    bool waits_for_replica(const Voter& node) const {
        return eventually([&] {
            auto view = failover(node);
            return view["phase"] == "starting" && view["lease_seconds"].is_number();
        });
    }
    static std::string rows(const Voter& node) { return node.ask("SELECT group_concat(x) FROM t"); }
};

}  // namespace

TEST_CASE_FIXTURE(Inherited, "inherited commit: it is shown when the barrier is confirmed") {
    CHECK(rows(b) == "before");
    start(a);
    REQUIRE_MESSAGE(writes_soon(b, "after"), story());
    CHECK(rows(b) == "before,held,after");
    CHECK(equal_soon(b, {&a}));
}

TEST_CASE_FIXTURE(Inherited, "inherited commit: a restart does not show it") {
    b.daemon.kill();
    start(b);
    REQUIRE(waits_for_replica(b));
    CHECK(rows(b) == "before");
}

TEST_CASE_FIXTURE(Inherited, "inherited commit: the next election may take it back unseen") {
    b.pause();
    start(a);
    REQUIRE_MESSAGE(waits_for_replica(a), story());
    CHECK(rows(b) == "before");
    b.go_on();
    REQUIRE_MESSAGE(writes_soon(a, "after"), story());
    CHECK(equal_soon(a, {&b}));
    CHECK(rows(b) == "before,after");
}

// As it is when the primary dies before it has told who belongs to the cluster.
TEST_CASE("elections: who knows the voters alone finds the members among them") {
    Electorate group;
    REQUIRE(group.writes_soon(group.a, "before"));
    REQUIRE(group.equal_soon(group.a, {&group.b, &group.c}));
    for (const Voter* node : {&group.b, &group.c}) {
        REQUIRE(eventually([&] { return std::filesystem::exists(node->db + "-tanist/members"); }));
        std::filesystem::remove(node->db + "-tanist/members");
    }
    group.a.daemon.kill();
    const Voter* next = group.elected({&group.b, &group.c});
    REQUIRE_MESSAGE(next != nullptr, group.story());
    CHECK(group.writes_soon(*next, "after"));
    CHECK(group.equal_soon(*next, {next == &group.b ? &group.c : &group.b}));
}

TEST_CASE("elections: the old primary comes back as a replica, its lost commits saved") {
    Electorate group;
    REQUIRE(group.writes(group.a, "kept") == "ok");
    group.b.daemon.kill();
    group.c.daemon.kill();
    // A process without the extension waits for nobody.
    StockSqlite(group.a.db).must("INSERT INTO t VALUES('lost')");
    REQUIRE(eventually([&] { return group.status(group.a)["data_at_risk"]["transactions"] > 0; }));
    group.a.daemon.kill();
    group.start(group.b);
    group.start(group.c);
    const Voter* next = group.elected({&group.b, &group.c});
    REQUIRE(next != nullptr);
    REQUIRE(group.writes_soon(*next, "after"));
    group.start(group.a);
    const Voter& other = next == &group.b ? group.c : group.b;
    CHECK(group.equal_soon(*next, {&group.a, &other}));
    CHECK(group.status(group.a)["role"] == "replica");
    CHECK(group.a.ask("SELECT count(*) FROM t WHERE x = 'lost'") == "0");
    const auto list = nlohmann::json::parse(group.run("diverged list a.db --json").text);
    REQUIRE(list["diverged"].size() == 1);
    CHECK(list["diverged"][0]["commits"] == 1);
}

TEST_CASE("elections: a primary that was stopped does not write when it goes on") {
    Electorate group;
    OpenOptions options;
    options.extension = kExtension;
    options.parameters = "vfs=tanist&ack=async";
    options.busy_timeout_ms = 0;
    Application writer(group.a.db, options);
    REQUIRE(writer.run("INSERT INTO t VALUES('first')") == "ok");
    REQUIRE(group.equal_soon(group.a, {&group.b, &group.c}));
    group.a.pause();
    REQUIRE(group.elected({&group.b, &group.c}) != nullptr);
    // Its daemon still sleeps: the lease alone forbids it.
    CHECK(writer.run("INSERT INTO t VALUES('late')").starts_with("error"));
    group.a.go_on();
    CHECK(eventually([&] { return group.status(group.a)["role"] == "replica"; }));
    CHECK(writer.run("INSERT INTO t VALUES('later')").starts_with("error"));
    CHECK(group.a.ask("SELECT count(*) FROM t") == "1");
}

TEST_CASE("elections: a primary that loses its majority stops writing, and goes on with it") {
    Electorate group;
    group.b.pause();
    group.c.pause();
    CHECK(eventually([&] { return group.writes(group.a, "alone").starts_with("error"); }));
    CHECK(eventually([&] { return group.failover(group.a)["gate"] == "closed"; }));
    group.b.go_on();
    CHECK(group.elected({&group.a, &group.b}) != nullptr);
}

TEST_CASE("elections: two data nodes and a witness survive the loss of any one") {
    Electorate group(true);
    REQUIRE(group.writes(group.a, "first") == "ok");
    group.c.daemon.kill();
    CHECK(group.writes_soon(group.a, "without the witness"));
    group.start(group.c);
    REQUIRE(eventually([&] { return group.votes(group.c); }));
    CHECK_FALSE(path_exists(group.c.db));
    // On a loaded machine it may have degraded, and a failover then is an operator's to order.
    REQUIRE(eventually([&] { return group.failover(group.a)["policy"]["k"] == 1; }));
    group.a.daemon.kill();
    REQUIRE_MESSAGE(group.elected({&group.b}) == &group.b, group.story());
    CHECK(group.b.ask("SELECT count(*) FROM t") == "2");
    group.start(group.a);
    CHECK(group.writes_soon(group.b, "with the old one back"));
    CHECK(group.equal_soon(group.b, {&group.a}));
    // The voters must learn that the degrade is over, or they elect nobody.
    REQUIRE(eventually([&] { return group.failover(group.c)["policy"]["k"] == 1; }));
    group.b.daemon.kill();
    CHECK_MESSAGE(group.elected({&group.a}) == &group.a, group.story());
}

TEST_CASE("elections: switchover hands over without loss, there and back") {
    Electorate group;
    REQUIRE(group.writes(group.a, "before") == "ok");
    const Outcome there = group.run("switchover a.db --to b");
    CHECK_MESSAGE(there.code == 0, there.text);
    CHECK(group.writes_soon(group.b, "at b"));
    CHECK(group.status(group.a)["role"] == "replica");
    REQUIRE(group.equal_soon(group.b, {&group.a, &group.c}));
    REQUIRE(eventually(
        [&] { return group.run("switchover b.db --to " + group.a.endpoint).code == 0; }));
    CHECK(group.writes_soon(group.a, "back at a"));
    CHECK(group.equal_soon(group.a, {&group.b, &group.c}));
    CHECK(group.a.ask("SELECT count(*) FROM t") == "3");
    CHECK(group.run("diverged list a.db --json").text.find("\"diverged\":[]") != std::string::npos);
}

// A writer keeps the primary draining until b is stopped.
static Outcome switch_to_stalled_b(const Electorate& group) {
    StockSqlite writer(group.a.db);
    writer.must("PRAGMA busy_timeout = 10000; BEGIN IMMEDIATE");
    auto command = std::async([&] { return group.run("switchover a.db --to b"); });
    eventually([&] {
        return group.failover(group.a)["gate"] == "waiting" ||
               command.wait_for(Nanos(0)) == std::future_status::ready;
    });
    group.b.pause();
    writer.must("ROLLBACK");
    command.wait();
    group.b.go_on();
    return command.get();
}

TEST_CASE("elections: if the successor stalls, the switchover says who was elected instead") {
    Electorate group(true);
    REQUIRE(group.writes_soon(group.a, "before"));
    Outcome said;
    REQUIRE(eventually([&] {
        said = switch_to_stalled_b(group);
        return group.a.daemon.says("handed over");
    }));
    CHECK_MESSAGE(said.says("this node was elected again"), said.text);
    CHECK(group.writes_soon(group.a, "after"));
}

TEST_CASE("elections: a primary that is asked to end hands over before it ends") {
    Electorate group;
    REQUIRE(group.writes(group.a, "before") == "ok");
    REQUIRE(eventually([&] { return group.run("switchover a.db --dry-run").code == 0; }));
    CHECK(group.a.daemon.stop() == 0);
    const std::string history = file_text(Layout(group.a.db).audit_log());
    CHECK_MESSAGE(history.find("which is asked to end") != std::string::npos, history);
    const Voter& next = group.failover(group.b)["holder"]["self"] == true ? group.b : group.c;
    CHECK(group.writes_soon(next, "after"));
    group.start(group.a);
    CHECK(group.equal_soon(next, {&group.a}));
    CHECK(group.run("diverged list a.db --json").text.find("\"diverged\":[]") != std::string::npos);
}

TEST_CASE("elections: a primary that ends passes over a replica that cannot take over") {
    Electorate group;
    REQUIRE(eventually([&] { return group.run("switchover a.db --to c --dry-run").code == 0; }));
    SUBCASE("dead") { group.b.daemon.kill(); }
    SUBCASE("held") {
        group.must("hold b.db");
        REQUIRE(eventually([&] { return group.status(group.a)["replicas"][0]["late"] == true; }));
    }
    CHECK(group.a.daemon.stop() == 0);
    CHECK_MESSAGE(audited(group.a, "switchover", "done"), group.story());
    CHECK(eventually([&] { return group.failover(group.c)["holder"]["self"] == true; }));
}

TEST_CASE("elections: a primary that ends waits for a replica that has just started") {
    Electorate group;
    group.c.daemon.kill();
    group.b.daemon.kill();
    std::filesystem::remove(group.b.db + "-tanist/promise");
    group.start(group.b);
    REQUIRE(group.writes_soon(group.a, "before"));
    CHECK(group.a.daemon.stop() == 0);
    CHECK_MESSAGE(audited(group.a, "switchover", "done"), group.story());
}

TEST_CASE("elections: a paused group leaves the role with a primary that restarts") {
    Electorate group;
    REQUIRE(group.writes(group.a, "before") == "ok");
    group.must("pause a.db");
    CHECK(group.a.daemon.stop() == 0);
    group.start(group.a);
    CHECK(group.writes_soon(group.a, "after"));
}

// It does not know what it promised before, so it votes for nobody, itself included, for a while.
TEST_CASE("elections: a switchover waits for a member that was started a moment ago") {
    Electorate group;
    REQUIRE(group.writes_soon(group.a, "before"));
    group.b.daemon.kill();
    std::filesystem::remove(group.b.db + "-tanist/promise");
    group.start(group.b);
    CHECK(eventually([&] { return group.failover(group.b).contains("withholds_seconds"); }));
    // A busy machine may take too long for the hand-over itself, which then changes nothing.
    Outcome done;
    REQUIRE(eventually([&] {
        done = group.run("switchover a.db --to b");
        return done.code == 0 ||
               (!done.says("does not follow just now") && !done.says("nothing was changed"));
    }));
    CHECK_MESSAGE(done.code == 0, done.text);
    CHECK(group.writes_soon(group.b, "after"));
    CHECK(group.equal_soon(group.b, {&group.a, &group.c}));
}

TEST_CASE("elections: a switchover to a member that does not follow changes nothing") {
    Electorate group;
    group.b.daemon.kill();
    REQUIRE(eventually([&] { return group.run("switchover a.db --to b").code != 0; }));
    CHECK(group.writes_soon(group.a, "goes on"));
    CHECK(group.is_primary(group.a));
}

TEST_CASE("elections: paused, nobody is elected until an operator says so") {
    Electorate group;
    const Outcome elsewhere = group.run("pause b.db");
    CHECK(elsewhere.code == 3);
    CHECK(elsewhere.says(group.a.endpoint));
    const Outcome paused = group.run("pause a.db");
    REQUIRE_MESSAGE(paused.code == 0, paused.text);
    REQUIRE(eventually([&] { return group.failover(group.b)["policy"]["paused"] == true; }));
    group.a.daemon.kill();
    // The promise is over, and it says why it does nothing.
    REQUIRE(eventually([&] { return group.failover(group.b)["promise_seconds"].is_null(); }));
    CHECK(group.failover(group.b)["why_not"].get<std::string>().find("paused") !=
          std::string::npos);
    CHECK_FALSE(group.is_primary(group.b));
    const Outcome promoted = group.run("promote b.db --yes");
    CHECK_MESSAGE(promoted.code == 0, promoted.text);
    CHECK(group.is_primary(group.b));
    CHECK(group.failover(group.b)["policy"]["paused"] == true);
    CHECK(group.run("resume b.db").code == 0);
    CHECK(audited(group.b, "pause", group.a.endpoint));  // refused, with the reason
    CHECK(audited(group.a, "pause", "done"));
    CHECK(audited(group.b, "promote", "done"));
    CHECK(audited(group.b, "resume", "done"));
}

TEST_CASE("elections: an asynchronous group elects another primary by itself") {
    Electorate group(false, "async");
    REQUIRE(group.writes(group.a, "kept") == "ok");
    REQUIRE(group.equal_soon(group.a, {&group.b, &group.c}));
    group.a.daemon.kill();
    CHECK(eventually([&] { return group.is_primary(group.b) || group.is_primary(group.c); }));
}

TEST_CASE("elections: with max_lag_on_failover off, an asynchronous group needs an operator") {
    Electorate group(false, "async", {"--max-lag-on-failover", "off"});
    REQUIRE(group.writes(group.a, "kept") == "ok");
    REQUIRE(group.equal_soon(group.a, {&group.b, &group.c}));
    group.a.daemon.kill();
    REQUIRE(eventually([&] { return group.failover(group.b)["promise_seconds"].is_null(); }));
    CHECK_FALSE(group.is_primary(group.b));
    const Outcome promoted = group.run("promote b.db --yes");
    CHECK_MESSAGE(promoted.code == 0, promoted.text);
    CHECK(group.writes_soon(group.b, "after"));
    CHECK(group.failover(group.b)["voters"].size() == 3);
    group.start(group.a);
    CHECK(group.equal_soon(group.b, {&group.a, &group.c}));
}

TEST_CASE("elections: two operators at once do not make two primaries") {
    Electorate group;
    group.must("pause a.db");
    group.a.daemon.kill();
    Outcome at_b, at_c;
    std::thread other([&] { at_c = group.run("promote c.db --yes"); });
    at_b = group.run("promote b.db --yes");
    other.join();
    CHECK_MESSAGE((at_b.code != 0 || at_c.code != 0), (at_b.text + at_c.text));
    const auto leads = [&] { return group.is_primary(group.b) || group.is_primary(group.c); };
    CHECK_FALSE((group.is_primary(group.b) && group.is_primary(group.c)));
    // On a busy machine each can take the votes from the other until both give up. One of them was
    // elected for a moment, perhaps, and its log then goes further.
    const auto promotes = [&](const std::string& db) {
        return group.run("promote " + db + " --yes").code == 0;
    };
    CHECK_MESSAGE(eventually([&] { return leads() || promotes("b.db") || promotes("c.db"); }),
                  group.story());
}

// As it is when the primary dies before it has told who belongs to the cluster.
TEST_CASE("elections: a node that has heard no roster is no majority") {
    Electorate group;
    REQUIRE(eventually([&] { return path_exists(Layout(group.b.db).members()); }));
    group.a.daemon.kill();
    group.c.daemon.kill();
    std::filesystem::remove(Layout(group.b.db).members());
    const Outcome refused = group.run("promote b.db --yes");
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("no majority"), refused.text);
}

TEST_CASE("elections: without a majority a promotion takes force, and who comes back follows") {
    Electorate group;
    REQUIRE(group.writes(group.a, "kept") == "ok");
    REQUIRE(group.equal_soon(group.a, {&group.b, &group.c}));
    // Else it would not know whom to ask for once it votes alone.
    REQUIRE(eventually([&] { return path_exists(Layout(group.b.db).members()); }));
    group.a.daemon.kill();
    group.c.daemon.kill();
    const Outcome refused = group.run("promote b.db --yes");
    CHECK(refused.code == 3);
    CHECK(refused.says("no majority"));
    const Outcome forced = group.run("promote b.db --yes --force --accept-loss --assert-fenced a");
    CHECK_MESSAGE(forced.code == 0, forced.text);
    REQUIRE(group.is_primary(group.b));
    StockSqlite(group.b.db).must("INSERT INTO t VALUES('alone')");
    group.start(group.a);
    CHECK_MESSAGE(group.equal_soon(group.b, {&group.a}), group.story());
    CHECK(eventually([&] { return group.failover(group.b)["voters"].size() == 2; }));
}

namespace {

// A fourth voter.
Voter& join_fourth(Electorate& group, Voter& d) {
    d.name = "d";
    d.db = group.dir.path("d.db");
    d.endpoint = "ipc://" + group.dir.path("d.sock");
    group.start(d);
    group.must("members add a.db " + d.endpoint + " --name d");
    REQUIRE(eventually([&] { return group.failover(group.a)["voters"].size() == 4; }));
    REQUIRE(eventually([&] { return group.is_primary(group.a) && group.votes(d); }));
    return d;
}

}  // namespace

TEST_CASE("elections: a member that is added votes, and one that is removed does not") {
    Electorate group;
    Voter fourth;
    Voter& d = join_fourth(group, fourth);
    CHECK(group.writes_soon(group.a, "with four"));
    CHECK(group.equal_soon(group.a, {&group.b, &group.c, &d}));
    group.must("members remove a.db d");
    REQUIRE(eventually([&] { return group.failover(group.a)["voters"].size() == 3; }));
    CHECK(group.elected({&group.a}) != nullptr);
    CHECK(group.writes_soon(group.a, "with three"));
}

// A change of the voters needs an election, which a pause forbids.
TEST_CASE_FIXTURE(Electorate,
                  "elections: after switchovers, a removal takes only the named voter") {
    const auto hands_over = [&](const Voter& from, const Voter& to) {
        const std::string command = "switchover " + from.db + " --to " + to.endpoint;
        return eventually([&] { return run(command).code == 0; });
    };
    REQUIRE((hands_over(a, b) && hands_over(b, a) && hands_over(a, c)));
    REQUIRE(elected({&c}) == &c);  // a reports the vote; c takes the role a moment later
    must("members remove c.db b");
    REQUIRE(eventually([&] { return failover(c)["voters"].size() == 2; }));
    CHECK_MESSAGE(writes_soon(c, "confirmed by a"), story());
    CHECK(equal_soon(c, {&a}));
}

TEST_CASE("elections: paused, a member that is added waits for its vote, and the primary stays") {
    Electorate group;
    group.must("pause a.db");
    group.must("members add a.db ipc://" + group.dir.path("d.sock") + " --name d");
    Voter d;
    d.name = "d";
    d.db = group.dir.path("d.db");
    d.endpoint = "ipc://" + group.dir.path("d.sock");
    group.start(d);
    REQUIRE(eventually([&] { return group.run("status a.db").says("elections are paused"); }));
    CHECK(group.writes_soon(group.a, "paused"));
    CHECK(group.equal_soon(group.a, {&d}));
    CHECK(group.failover(group.a)["voters"].size() == 3);
    group.must("resume a.db");
    CHECK(eventually([&] { return group.failover(group.a)["voters"].size() == 4; }));
    CHECK_MESSAGE(eventually([&] { return group.is_primary(group.a) && group.votes(d); }),
                  (group.story() + d.daemon.said()));
}

TEST_CASE("elections: a member without a vote confirms no commit") {
    Electorate group(false, "durable:2");
    group.must("pause a.db");
    Voter d{"d", group.dir.path("d.db"), "ipc://" + group.dir.path("d.sock")};
    group.start(d);
    group.must("members add a.db " + d.endpoint);
    REQUIRE(group.equal_soon(group.a, {&d}));
    group.c.daemon.kill();
    OpenOptions options;
    options.extension = kExtension;
    options.parameters = "vfs=tanist&ack_timeout=1s";
    CHECK(Application(group.a.db, options).run("INSERT INTO t VALUES(1)") != "ok");
}

// The primary dies after the new member's vote is recorded, before everybody has heard of it.
TEST_CASE("elections: a leader elected with an old roster keeps the member that was just added") {
    Electorate group;
    const std::string old_roster = file_text(Layout(group.a.db).members());
    Voter fourth;
    Voter& d = join_fourth(group, fourth);
    REQUIRE(group.writes_soon(group.a, "with four"));
    REQUIRE(group.equal_soon(group.a, {&group.b, &group.c, &d}));
    for (const Voter* node : {&group.b, &group.c}) {
        const std::string roster = Layout(node->db).members();
        REQUIRE(
            eventually([&] { return file_text(roster).find(d.endpoint) != std::string::npos; }));
        write_text(roster, old_roster);
    }
    group.must("pause a.db");  // an operator chooses the next primary
    group.a.daemon.kill();
    REQUIRE(eventually([&] { return group.run("promote b.db --yes").code == 0; }));
    REQUIRE(group.writes_soon(group.b, "after"));
    CHECK(group.equal_soon(group.b, {&group.c, &d}));
    CHECK(group.failover(group.b)["voters"].size() == 4);
    // A change that is made from here on takes nobody's vote either.
    group.must("resume b.db");
    group.start(group.a);
    REQUIRE(group.equal_soon(group.b, {&group.a}));
    group.must("members remove b.db " + group.c.endpoint);
    REQUIRE(eventually([&] {
        return group.failover(group.b)["voters"].size() == 3 && group.is_primary(group.b);
    }));
    CHECK(group.writes_soon(group.b, "without c"));
    CHECK(group.equal_soon(group.b, {&group.a, &d}));
}
