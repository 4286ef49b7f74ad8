// A database that is set up replicates, or its writer is told why not. No path ends in plain
// writes.
#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <functional>
#include <string>

#include "replicator/members/setup.h"
#include "tests/support/cluster.h"
#include "tests/support/in_child.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

constexpr uid_t kNobody = 65534;

constexpr const char* kLoad = ".load " TANIST_BUILD_DIR "/tanist";

struct SetUp {
    SetUp() {
        const std::string sql = "PRAGMA journal_mode=WAL; CREATE TABLE t(x)";
        REQUIRE(output_of({"sqlite3", db, sql}) == "wal\n");
        REQUIRE(set_up_primary(Layout(db)).ok());
    }
    ~SetUp() { ::chmod(Layout(db).directory.c_str(), 0700); }

    // The database belongs to the user that `work` runs as; Tanist's files do not.
    std::string as_other_user(const std::function<std::string()>& work) const {
        const bool root = ::geteuid() == 0;
        if (!root) ::chmod(Layout(db).directory.c_str(), 0);
        if (root) {
            REQUIRE(::chown(dir.root().c_str(), kNobody, kNobody) == 0);
            REQUIRE(::chown(db.c_str(), kNobody, kNobody) == 0);
        }
        return in_child([&]() -> std::string {
            load_extension();
            if (root && ::setuid(kNobody) != 0) return "no other user";
            return work();
        });
    }

    // Output and errors of the stock shell, which begins with a database in memory.
    std::string shell_says(const std::vector<std::string>& commands) const {
        std::string line = "cd " + dir.root() + " && TANIST_DAEMON=/nonexistent sqlite3 :memory:";
        for (const std::string& command : commands) line += " \"" + command + "\"";
        return output_of({"sh", "-c", line + " 2>&1"});
    }

    TempDir dir;
    const std::string db = dir.path("app.db");
};

// What the open of `name` says in a program that lets SQLite read URIs, or not.
std::string open_says(const std::string& name, int flags = SQLITE_OPEN_URI) {
    ::setenv("TANIST_DAEMON", "/nonexistent/tanistd", 1);
    return in_child([&]() -> std::string {
        load_extension();
        sqlite3* db = nullptr;
        const int rc = sqlite3_open_v2(name.c_str(), &db,
                                       SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | flags, nullptr);
        return rc == SQLITE_OK ? "opened" : sqlite3_errmsg(db);
    });
}

bool contains(const std::string& text, const std::string& words) {
    return text.find(words) != std::string::npos;
}

}  // namespace

TEST_CASE("set up: a process that cannot read Tanist's files is told at the open") {
    const SetUp set_up;
    const std::string said = set_up.as_other_user([&] {
        App app("file:" + set_up.db);
        return app.opened == SQLITE_OK ? "opened" : app.sentence();
    });
    CHECK_MESSAGE(contains(said, "chown -R --reference=" + set_up.db), said);
}

TEST_CASE("set up: a process that cannot read Tanist's files can still read the database") {
    const SetUp set_up;
    CHECK(set_up.as_other_user([&] {
        App app("file:" + set_up.db + "?mode=ro");
        return app.ask("SELECT count(*) FROM t");
    }) == "0");
}

TEST_CASE("set up: an attached database is not written where Tanist's files cannot be read") {
    const SetUp set_up;
    CHECK(set_up.as_other_user([&] {
        App app("file:" + set_up.dir.path("main.db"));
        app.run("ATTACH '" + set_up.db + "' AS a");
        return app.run("INSERT INTO a.t VALUES(1)") == SQLITE_OK ? "written" : "refused";
    }) == "refused");
}

TEST_CASE("set up: a program that loads the extension and names no VFS replicates") {
    const Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    App app("file:" + cluster.primary());
    CHECK(app.ask("PRAGMA tanist_role") == "primary");
    REQUIRE(app.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
    CHECK(cluster.replica_answers("SELECT count(*) FROM t", "1"));
}

TEST_CASE("set up: commits are confirmed again after the control file was removed") {
    const Cluster cluster;
    App before(cluster.uri("&ack=applied:1&ack_timeout=1s"));
    REQUIRE(eventually([&] { return before.run("CREATE TABLE IF NOT EXISTS t(x)") == SQLITE_OK; }));
    REQUIRE(remove_path(Layout(cluster.primary()).control()).ok());
    App after(cluster.uri("&ack=applied:1&ack_timeout=1s"));
    for (App* app : {&after, &before})
        CHECK(eventually([&] { return app->run("INSERT INTO t VALUES(1)") == SQLITE_OK; }));
    CHECK(cluster.replica_answers("SELECT count(*) FROM t", after.ask("SELECT count(*) FROM t")));
}

TEST_CASE("set up: vfs=tanist on a database that is not set up is told at the open") {
    const TempDir dir;
    const std::string said = open_says("file:" + dir.path("app.db") + "?vfs=tanist");
    CHECK_MESSAGE(contains(said, "tanist init " + dir.path("app.db")), said);
}

TEST_CASE("set up: a URI that the program takes for a file's name is told at the open") {
    const TempDir dir;
    const std::string name = dir.path("file:app.db?vfs=tanist");
    const std::string said = open_says(name, 0);
    CHECK_MESSAGE(contains(said, "does not read URIs"), said);
    CHECK(!path_exists(name));
}

TEST_CASE("set up: the extension is not loaded by a connection that has the database open") {
    const SetUp set_up;
    std::string opens;
    SUBCASE("as its main database") { opens = ".open app.db"; }
    SUBCASE("attached") { opens = "ATTACH 'app.db' AS a"; }
    SUBCASE("before its set-up") { opens = ".open file:new.db?replicas=tcp://127.0.0.1:9"; }
    const std::string said = set_up.shell_says({opens, kLoad});
    CHECK_MESSAGE(contains(said, "before Tanist was loaded"), said);
}

TEST_CASE("set up: LD_PRELOAD reaches a program that configures SQLite for one thread") {
    const char* program =
        "import ctypes; print(ctypes.CDLL('libsqlite3.so.0').sqlite3_config(1)); import sqlite3; "
        "print(('tanist_replicas',) in sqlite3.connect(':memory:').execute('PRAGMA module_list'))";
    CHECK(output_of({"env", "LD_PRELOAD=" TANIST_BUILD_DIR "/tanist.so", "/usr/bin/python3", "-c",
                     program}) == "0\nTrue\n");
}

TEST_CASE("set up: every connection of a pool may load the extension by SQL") {
    const std::string load = "SELECT load_extension('" TANIST_BUILD_DIR "/tanist') IS NULL";
    CHECK(SetUp().shell_says({load, ".open other.db", load}) == "1\n1\n");
}

TEST_CASE("set up: a database that is opened after the load obeys its rule, by whatever way") {
    const SetUp set_up;
    REQUIRE(replace_file(Layout(set_up.db).settings(), view_of("ack = 'durable:1'")).ok());
    std::string opens;
    SUBCASE("attached to the connection that loaded") { opens = "ATTACH 'app.db' AS a"; }
    SUBCASE("with vfs=unix") { opens = ".open file:app.db?vfs=unix"; }
    const std::string said = set_up.shell_says({kLoad, opens, "INSERT INTO t VALUES(1)"});
    CHECK_MESSAGE(contains(said, "readonly"), said);
    CHECK(set_up.shell_says({".open app.db", "SELECT count(*) FROM t"}) == "0\n");
}

TEST_CASE("set up: TANIST_REPLICAS means the main database, not one that is attached to it") {
    const TempDir dir;
    ::setenv("TANIST_REPLICAS", "tcp://127.0.0.1:1", 1);
    const std::string said = in_child([&]() -> std::string {
        App app("file:" + dir.path("app.db") + "?ship=daemon");
        const int rc =
            app.run("CREATE TABLE t(x); VACUUM INTO '" + dir.path("copy.db") + "'; ATTACH '" +
                    dir.path("other.db") + "' AS o; CREATE TABLE o.t(x)");
        return rc == SQLITE_OK ? "written" : app.sentence();
    });
    ::unsetenv("TANIST_REPLICAS");
    CHECK(said == "written");
    CHECK(path_exists(Layout(dir.path("app.db")).node()));
    CHECK(!path_exists(Layout(dir.path("copy.db")).directory));
    CHECK(!path_exists(Layout(dir.path("other.db")).directory));
}

TEST_CASE("set up: a database that was moved behind a link, without its directory, is refused") {
    const SetUp set_up;
    const std::string moved = set_up.dir.path("moved.db");
    REQUIRE(rename_path(set_up.db, moved).ok());
    REQUIRE(::symlink("moved.db", set_up.db.c_str()) == 0);
    const std::string said = open_says(set_up.db);
    CHECK_MESSAGE(contains(said, "mv " + set_up.db + "-tanist " + moved + "-tanist"), said);
    REQUIRE(rename_path(set_up.db + "-tanist", moved + "-tanist").ok());
    CHECK(open_says("file:" + set_up.db + "?ship=daemon") == "opened");
}

TEST_CASE("set up: a database whose WAL is indexed by Turso is refused") {
    const SetUp set_up;
    REQUIRE(replace_file(set_up.db + "-tshm", {}).ok());
    CHECK(contains(open_says(set_up.db), "multiprocess_wal"));
}

TEST_CASE("set up: a running primary writes a removed or emptied member list again") {
    Trio trio;
    const std::string list = Layout(trio.a.db).members();
    SUBCASE("removed") { std::filesystem::remove(list); }
    SUBCASE("emptied") { write_text(list, ""); }
    REQUIRE(eventually([&] { return trio.knows_all(trio.a); }));
    REQUIRE(trio.a.writes());
    CHECK(Trio::equal_soon(trio.a, {&trio.b, &trio.c}));
}

TEST_CASE("set up: a replica whose socket was removed is reached again") {
    Trio trio;
    REQUIRE(std::filesystem::remove(trio.dir.path("b.sock")));
    trio.a.daemon.stop();
    trio.a.start(trio.dir);
    REQUIRE(trio.a.writes());
    CHECK(Trio::equal_soon(trio.a, {&trio.b}));
}
