// A second instance of a node. After `init --keep`, a copied directory is like the clone of a disk.
#include <doctest/doctest.h>

#include <filesystem>

#include "replicator/config/node_file.h"
#include "replicator/shm/control_block.h"
#include "tests/support/application.h"
#include "tests/support/daemons.h"
#include "tests/support/quick_disk.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;
namespace fs = std::filesystem;

TEST_CASE("clone: the clone of a primary does not get its replica while both live") {
    Pair pair("CREATE TABLE t(x); INSERT INTO t VALUES(1)");
    REQUIRE(pair.equal_soon());
    copy_node(pair.dir, pair.engine, "app.db", "clone");
    REQUIRE(shell(pair.dir, kTanist + " init --keep clone/app.db").code == 0);
    SUBCASE("in the same boot") {}
    SUBCASE("after a boot, which begins an epoch") {
        const std::string path = Layout(pair.dir.path("clone/app.db")).node();
        NodeFile node = read_node_file(path).value();
        node.boot = "another";
        REQUIRE(write_node_file(path, node).ok());
    }
    const Daemon clone(pair.dir, {"--db", pair.dir.path("clone/app.db"), "--replicas",
                                  pair.replica_daemon.endpoint()});
    REQUIRE(clone.ready());
    CHECK(
        eventually([&] { return shell(pair.dir, kTanist + " status replica.db").says("a copy"); }));
    CHECK(eventually(
        [&] { return shell(pair.dir, kTanist + " status clone/app.db").says("so it is a copy"); }));
    pair.engine.kill();
    pair.replica_daemon.kill();
    pair.start_replica(pair.replica_daemon.endpoint());
    CHECK(eventually([&] { return pair.replica_daemon.says("so it is a copy"); }));
    pair.start_engine();
    CHECK(pair.ask("INSERT INTO t VALUES(2) RETURNING x") == "2");
    CHECK(pair.equal_soon());
}

TEST_CASE_FIXTURE(Trio, "clone: the clone of a member does not start while the member lives") {
    copy_node(dir, b.daemon, "b.db", "clone");
    must("init --keep clone/b.db");
    const std::vector<std::string> arguments = {"--db", dir.path("clone/b.db"), "--listen",
                                                b.endpoint + "2"};
    CHECK(Daemon(dir, arguments).says("is a copy of the member b"));
    b.daemon.kill();
    CHECK(Daemon(dir, arguments).ready());
}

TEST_CASE_FIXTURE(Trio, "clone: the clone of a primary is fenced, and its status says why") {
    copy_node(dir, a.daemon, "a.db", "clone");
    must("init --keep clone/a.db");
    REQUIRE(Daemon(dir, {"--db", dir.path("clone/a.db")}).says("is a copy of the member"));
    CHECK(run("status clone/a.db").says("is a copy of the member"));
    CHECK(json("status clone/a.db")["role"] == "fenced");
}

// The write waits 3 s for the engine's verdict.
struct QuickTrio : QuickDisk, Trio {};

TEST_CASE_FIXTURE(QuickTrio, "clone: the clone of a primary takes no write of an application") {
    copy_node(dir, a.daemon, "a.db", "clone");
    must("init --keep clone/a.db");
    OpenOptions options{.parameters = "vfs=tanist", .extension = kExtension};
    const Layout layout(dir.path("clone/a.db"));
    const auto boot = [&] { fs::remove(layout.control()); };
    SUBCASE("in the same boot") {}
    SUBCASE("after a boot") { boot(); }
    SUBCASE("with a problem of the original") {
        Control::open(layout.control(), false, false)->set_problem(Topic::other, "it had one");
    }
    SUBCASE("after a boot, if commits have waited") { boot(), write_text(layout.waited(), ""); }
    SUBCASE("with an engine on a thread") { options.parameters += "&ship=thread"; }
    SUBCASE("with both") { boot(), options.parameters += "&ship=thread"; }
    const std::string answer = Application(layout.db, options).run("INSERT INTO t VALUES(1)");
    CHECK_MESSAGE(answer.find("readonly") != std::string::npos, answer);
    CHECK(eventually([&] { return run("status clone/a.db").says("is a copy of the member"); }));
}

TEST_CASE_FIXTURE(Trio, "clone: the clone of a primary does not use the lease of its original") {
    copy_node(dir, a.daemon, "a.db", "clone");
    must("init --keep clone/a.db");
    const Layout layout(dir.path("clone/a.db"));
    Control::open(layout.control(), false, false).value()->lease_deadline_ns = INT64_MAX / 2;
    Application application(layout.db, {.parameters = "vfs=tanist", .extension = kExtension});
    CHECK(Control::open(layout.control(), false, false).value()->lease_deadline_ns <=
          boot_now().ns);
}

TEST_CASE_FIXTURE(Trio, "clone: a primary whose service is down takes an application's write") {
    a.daemon.kill();
    const OpenOptions options{.parameters = "vfs=tanist", .extension = kExtension};
    CHECK(Application(a.db, options).run("INSERT INTO t VALUES(1)") == "ok");
}
