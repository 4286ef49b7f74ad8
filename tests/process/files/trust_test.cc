// What a file from elsewhere, or another user of the machine, can make Tanist do: nothing. The
// input is harmless; a command that ran would leave a file named `ran`.
#include <doctest/doctest.h>
#include <sys/stat.h>

#include <filesystem>
#include <regex>

#include "replicator/config/node_file.h"
#include "replicator/os/file.h"
#include "tests/support/daemons.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;
namespace fs = std::filesystem;

namespace {

constexpr uint32_t kNobody = 65534;

struct Machine {
    TempDir dir;

    Machine() { fs::permissions(dir.root(), fs::perms(0755)); }
    Outcome as_nobody(const std::string& command) const {
        return shell(dir, "setpriv --reuid 65534 --regid 65534 --clear-groups " + command);
    }
    // Through the extension, in the sqlite3 shell.
    Outcome sql(const std::string& db, const std::string& statements,
                const std::string& environment = "") const {
        return shell(dir, "env " + environment + " LD_PRELOAD=" + kExtension + " sqlite3 " + db +
                              " \"" + statements + "\"");
    }
    bool ran() const { return fs::exists(dir.path("ran")); }
    void make_primary(const std::string& db) const {
        StockSqlite(dir.path(db)).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
        REQUIRE(shell(dir, kTanist + " init " + db).code == 0);
    }
    // Of `user`, in a directory that is the user's own.
    void make_primary_of_nobody() const {
        fs::create_directory(dir.path("home"));
        REQUIRE(::chown(dir.path("home").c_str(), kNobody, kNobody) == 0);
        REQUIRE(
            as_nobody("sqlite3 home/app.db 'PRAGMA journal_mode=WAL; CREATE TABLE t(x)'").code ==
            0);
    }
    // Waits for the engine, and returns its process id.
    std::string engine_of(const std::string& db) const {
        const Layout layout(dir.path(db));
        REQUIRE(eventually(
            [&] { return shell(dir, "cat " + layout.engine_log()).says("engine runs"); }));
        return std::to_string(std::stoi(file_text(layout.ship_lock())));
    }
    void all_belong_to_nobody() const {
        for (const auto& entry : fs::recursive_directory_iterator(dir.path("home"))) {
            CAPTURE(entry.path().string());
            const Result<FileStat> file = stat_path(entry.path().string());
            // The engine may have removed or renamed it since the listing.
            CHECK((file ? file->owner == kNobody : file.error().code == Errc::not_found));
        }
    }
};

bool is_root() {
    if (::geteuid() == 0) return true;
    MESSAGE("not tested: needs root");
    return false;
}

}  // namespace

TEST_CASE_FIXTURE(Machine, "trust: a command beside the database is refused, not run") {
    make_primary("app.db");
    write_text(dir.path("app.db-tanist/tanist.toml"), "archive_command = 'touch ran; : %p'\n");
    const Outcome refused = shell(dir, kTanistd + " --db app.db");
    CHECK(refused.code == 2);
    CHECK_MESSAGE(refused.says("tanist.toml:1: archive_command"), refused.text);
    CHECK_FALSE(ran());
}

// An archive holds the database and what stood beside it where it was made.
TEST_CASE_FIXTURE(Machine,
                  "trust: an unpacked database can be read, and nothing beside it counts") {
    make_primary("app.db");
    REQUIRE(shell(dir, kTanist + " members add app.db tcp://127.0.0.1:9").code == 0);
    fs::create_directory(dir.path("unpacked"));
    REQUIRE(shell(dir, "cp -r app.db app.db-tanist unpacked").code == 0);
    CHECK(sql("unpacked/app.db", "SELECT 'rows: ' || count(*) FROM t").says("rows: 0"));
    CHECK(sql("unpacked/app.db", "INSERT INTO t VALUES(1)").says("readonly"));
    CHECK_FALSE(fs::exists(dir.path("unpacked/app.db-tanist/engine.log")));
    CHECK(shell(dir, kTanist + " status unpacked/app.db").says("was copied here"));
    CHECK(shell(dir, kTanist + " doctor unpacked/app.db").says("was copied here"));
    CHECK(shell(dir, kTanist + " init unpacked/app.db").code == 0);
    CHECK(sql("unpacked/app.db", "INSERT INTO t VALUES(1)").code == 0);
}

TEST_CASE_FIXTURE(Machine,
                  "trust: no command works with the keys or links of an unpacked directory") {
    make_primary("app.db");
    fs::create_directory(dir.path("new"));
    REQUIRE(shell(dir, "cp -r app.db app.db-tanist new").code == 0);
    for (const std::string command : {"members add new/app.db tcp://127.0.0.1:9", "hold new/app.db",
                                      "keys rotate new/app.db", "verify new/app.db"}) {
        const Outcome refused = shell(dir, kTanist + " " + command);
        CHECK_MESSAGE((refused.code == 3 && refused.says("was copied here")), refused.text);
    }
}

TEST_CASE_FIXTURE(Machine,
                  "trust: in a set-user-ID program the caller's environment is not obeyed") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    write_text(dir.path("score.c"),
               "#include <sqlite3.h>\n"
               "int main(void) { sqlite3 *a, *b; sqlite3_open(\":memory:\", &a);\n"
               "sqlite3_enable_load_extension(a, 1);\n"
               "if (sqlite3_load_extension(a, \"" +
                   kExtension +
                   "\", 0, 0)) return 2;\n"
                   "if (sqlite3_open_v2(\"home/app.db\", &b, 2, 0)) return 3;\n"
                   "return sqlite3_exec(b, \"INSERT INTO t VALUES(1)\", 0, 0, 0); }\n");
    write_text(dir.path("tanistd"), "#!/bin/sh\ntouch '" + dir.path("home/ran") + "'\n");
    fs::permissions(dir.path("tanistd"), fs::perms(0755));
    REQUIRE(shell(dir, "cc score.c -o score -lsqlite3").code == 0);
    REQUIRE(shell(dir, "sh -c 'chown 65534 score && chmod 4755 score'").code == 0);
    const Outcome played =
        shell(dir, "setpriv --reuid 65533 --clear-groups env TANIST_DAEMON=" + dir.path("tanistd") +
                       " PATH=" + dir.root() + " ./score");
    CHECK_MESSAGE(played.code == 0, played.text);
    CHECK_FALSE(fs::exists(dir.path("home/ran")));
}

TEST_CASE_FIXTURE(Machine, "trust: what root does for a user's database is done as that user") {
    if (!is_root()) return;
    make_primary_of_nobody();
    CHECK(shell(dir, kTanist + " init home/app.db").code == 0);
    CHECK(shell(dir, kTanist + " members add home/app.db tcp://127.0.0.1:9").code == 0);
    CHECK(sql("home/app.db", "INSERT INTO t VALUES(1)").code == 0);
    Daemon daemon(dir, {"--db", dir.path("home/app.db")});
    all_belong_to_nobody();
}

TEST_CASE_FIXTURE(Machine, "trust: root's own database in a user's directory is not served") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(sql("home/own.db", "CREATE TABLE t(x)").code == 0);
    const std::string remedy = "chown -hR 65534 " + dir.path("home/own.db*");
    CHECK(shell(dir, kTanist + " init home/own.db").says(remedy));
    CHECK(sql("file:home/own.db?replicas=tcp://127.0.0.1:9", "DELETE FROM t").says(remedy));
    REQUIRE(shell(dir, remedy).code == 0);
    CHECK(shell(dir, kTanist + " init home/own.db").code == 0);
}

// A container's root with a mounted folder.
TEST_CASE_FIXTURE(Machine,
                  "trust: a primary that root creates in a user's directory is the user's") {
    if (!is_root()) return;
    make_primary_of_nobody();
    CHECK(sql("file:home/new.db?replicas=tcp://127.0.0.1:9", "CREATE TABLE t(x)").code == 0);
    all_belong_to_nobody();
}

// `sudo mv backup.db app.db`
TEST_CASE_FIXTURE(Machine, "trust: a database that has changed its owner takes no plain writes") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(shell(dir, kTanist + " init home/app.db").code == 0);
    SUBCASE("to root") { shell(dir, "chown 0 home/app.db"); }
    SUBCASE("with its folder") { shell(dir, "chown 65533 home home/app.db"); }
    SUBCASE("in a folder like /tmp") {
        shell(dir, "chown 0 home home/app.db");
        fs::permissions(dir.path("home"), fs::perms(01777));
    }
    const Outcome refused = sql("home/app.db", "INSERT INTO t VALUES(1)");
    CHECK_MESSAGE((refused.code != 0 && refused.says("user 65534")), refused.text);
    CHECK_MESSAGE((refused.says("chown") || refused.says("one owner")), refused.text);
}

TEST_CASE_FIXTURE(Machine, "trust: no link in a user's directory makes root write elsewhere") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    write_text(dir.path("precious"), "root's own");
    fs::permissions(dir.path("precious"), fs::perms(0600));
    for (const char* name : {"ship.lock", "members", "control", "audit.log"}) {
        const std::string link = dir.path("home/app.db-tanist/") + name;
        fs::remove(link);
        fs::create_symlink(dir.path("precious"), link);
    }
    shell(dir, kTanist + " fence home/app.db");
    shell(dir, kTanist + " members add home/app.db tcp://127.0.0.1:9");
    sql("home/app.db", "INSERT INTO t VALUES(1)");
    CHECK(file_text(dir.path("precious")) == "root's own");
}

// Yesterday's backup, started to look into it.
TEST_CASE("trust: a copy of a primary takes nothing over, and can begin a cluster of its own") {
    Pair pair("CREATE TABLE t(x); INSERT INTO t VALUES(1)");
    REQUIRE(pair.equal_soon());
    copy_node(pair.dir, pair.engine, "app.db", "copy");
    const Outcome refused = shell(pair.dir, kTanistd + " --db copy/app.db");
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("if the original primary is lost"), refused.text);
    REQUIRE(shell(pair.dir, kTanist + " init copy/app.db").code == 0);
    const Daemon apart(pair.dir, {"--db", pair.dir.path("copy/app.db")});
    CHECK(apart.ready());
    CHECK(pair.ask("INSERT INTO t VALUES(2) RETURNING x") == "2");
    CHECK(pair.equal_soon());
}

// A loopback port is free for every local user while its daemon is down.
TEST_CASE("trust: another user who takes a replica's port is sent nothing") {
    if (!is_root()) return;
    Pair pair("CREATE TABLE t(x)");
    pair.replica_daemon.stop();
    fs::permissions(pair.dir.root(), fs::perms(0755));
    fs::create_directory(pair.dir.path("his"));
    REQUIRE(::chown(pair.dir.path("his").c_str(), kNobody, kNobody) == 0);
    Child thief(
        {"/usr/bin/setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", kTanistd,
         "--db", pair.dir.path("his/stolen.db"), "--listen", pair.replica_daemon.endpoint()},
        {});
    CHECK(eventually([&] { return pair.engine.says("serves this port"); }));
    CHECK_FALSE(fs::exists(pair.dir.path("his/stolen.db")));
}

TEST_CASE_FIXTURE(Machine, "trust: an endpoint's path that is a file stays what it is") {
    write_text(dir.path("work.db"), "years of work");
    const Outcome refused =
        shell(dir, kTanistd + " --db r.db --listen ipc://" + dir.path("work.db"));
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("is no socket"), refused.text);
    CHECK(file_text(dir.path("work.db")) == "years of work");
}

TEST_CASE_FIXTURE(Machine, "trust: a name cannot command the operator's terminal") {
    const std::string name = "a\033[2J\302\233\233\303\237.db";
    StockSqlite(dir.path(name)).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    const Outcome shown = shell(dir, kTanist + " init '" + name + "'");
    CHECK(shown.code == 0);
    CHECK_MESSAGE(shown.says("a\\u001b[2J\\u009b\\u009b\303\237.db"), shown.text);
    CHECK(shown.text.find('\033') == std::string::npos);
}

// Root's daemon would write where the neighbour's links lead, and obey the keys in it.
TEST_CASE_FIXTURE(Machine,
                  "trust: a directory that another user made beside a database is refused") {
    if (!is_root()) return;
    fs::create_directory(dir.path("shared"));
    fs::permissions(dir.path("shared"), fs::perms(01777));
    write_text(dir.path("precious"), "root's own");
    REQUIRE(as_nobody("mkdir shared/r.db-tanist").code == 0);
    REQUIRE(as_nobody("ln -s " + dir.path("precious") + " shared/r.db-tanist/control").code == 0);
    const Outcome refused = shell(dir, kTanistd + " --db shared/r.db --listen tcp://127.0.0.1:*");
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("belongs to user 65534"), refused.text);
    CHECK(shell(dir, kTanist + " status shared/r.db").code == 3);
    CHECK(file_text(dir.path("precious")) == "root's own");
}

TEST_CASE_FIXTURE(Machine, "trust: what an archive has beside a database is not obeyed") {
    make_primary("app.db");
    fs::create_directory(dir.path("unpacked"));
    REQUIRE(shell(dir, "cp -r app.db app.db-tanist unpacked").code == 0);
    write_text(dir.path("unpacked/app.db-tanist/members"),
               "[[member]]\nname=\"stranger\"\nendpoint=\"tcp://127.0.0.1:9\"\n");
    const std::string node = dir.path("unpacked/app.db-tanist/node");
    int code = 0;  // `init` sets a copy aside
    SUBCASE("with a node file that names no place") {
        write_text(node, std::regex_replace(file_text(node), std::regex("place = .*"), ""));
    }
    SUBCASE("without a node file") {
        fs::remove(node);
        code = 3;
    }
    CHECK(shell(dir, kTanist + " init unpacked/app.db").code == code);
    CHECK_FALSE(shell(dir, kTanist + " members list unpacked/app.db").says("stranger"));
}

TEST_CASE_FIXTURE(Machine,
                  "trust: the owner can keep a directory that was moved, or written before") {
    StockSqlite(dir.path("app.db")).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    fs::create_directory(dir.path("app.db-tanist"));
    write_text(dir.path("app.db-tanist/tanist.toml"), "ack = \"durable:1\"\n");
    const Outcome asked = shell(dir, kTanist + " init app.db");
    CHECK(asked.code == 3);
    CHECK_MESSAGE(asked.says("tanist init --keep"), asked.text);
    REQUIRE(shell(dir, kTanist + " init --keep app.db").code == 0);
    const std::string node = file_text(dir.path("app.db-tanist/node"));
    fs::create_directory(dir.path("moved"));
    REQUIRE(shell(dir, "cp -r app.db app.db-tanist moved").code == 0);
    REQUIRE(shell(dir, kTanist + " init --keep moved/app.db").code == 0);
    const std::string cluster = node.substr(node.find("cluster"), 44);
    CHECK(file_text(dir.path("moved/app.db-tanist/node")).find(cluster) != std::string::npos);
    CHECK(file_text(dir.path("moved/app.db-tanist/tanist.toml")) == "ack = \"durable:1\"\n");
}

TEST_CASE_FIXTURE(Machine, "trust: a copied replica obeys no settings that came with it") {
    const std::string listen = " --listen tcp://127.0.0.1:*";
    REQUIRE(Daemon(dir, {"--db", dir.path("r.db"), "--listen", "tcp://127.0.0.1:*"}).ready());
    write_text(dir.path("r.db-tanist/tanist.toml"), "listen = [\"tcp://127.0.0.1:9\"]\n");
    fs::create_directory(dir.path("copy"));
    REQUIRE(shell(dir, "cp -r r.db-tanist copy").code == 0);
    CHECK(shell(dir, kTanistd + " --db copy/r.db").says("was copied here"));
    const Outcome asked = shell(dir, kTanistd + " --db copy/r.db" + listen);
    CHECK(asked.code == 3);
    CHECK_MESSAGE(asked.says("a new replica would lack its settings"), asked.text);
    fs::remove(dir.path("copy/r.db-tanist/tanist.toml"));
    CHECK(Daemon(dir, {"--db", dir.path("copy/r.db"), "--listen", "tcp://127.0.0.1:*"}).ready());
    CHECK(fs::exists(dir.path("copy/r.db-tanist-copied/node")));
}

// The files of the victim's own database would serve the other user's, whose content would go to
// the victim's replicas.
TEST_CASE_FIXTURE(Machine, "trust: another user's link beside a database is not followed") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(shell(dir, "chmod -R 777 home").code == 0);
    fs::create_directory(dir.path("victim"));
    REQUIRE(::chown(dir.path("victim").c_str(), kNobody - 1, kNobody - 1) == 0);
    const std::string as_victim = "setpriv --reuid 65533 --regid 65533 --clear-groups ";
    REQUIRE(shell(dir, as_victim + "sqlite3 victim/own.db 'CREATE TABLE t(x)'").code == 0);
    REQUIRE(shell(dir, as_victim + kTanist + " init victim/own.db").code == 0);
    REQUIRE(as_nobody("ln -s ../victim/own.db-tanist home/app.db-tanist").code == 0);
    const Outcome written = shell(dir, as_victim + "env LD_PRELOAD=" + kExtension +
                                           " sqlite3 home/app.db 'INSERT INTO t VALUES(1)'");
    CHECK(written.code != 0);
    CHECK_FALSE(fs::exists(dir.path("victim/own.db-tanist/engine.log")));
}

TEST_CASE_FIXTURE(Machine,
                  "trust: root goes through no link that another user made to root's file") {
    if (!is_root()) return;
    make_primary_of_nobody();
    fs::create_directory(dir.path("srv"));
    StockSqlite(dir.path("srv/app.db")).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    REQUIRE(as_nobody("ln -s " + dir.path("srv") + " home/data").code == 0);
    const Outcome refused = shell(dir, kTanist + " init home/data/app.db");
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("name the file itself"), refused.text);
    CHECK_FALSE(fs::exists(dir.path("srv/app.db-tanist")));
}

TEST_CASE_FIXTURE(Machine, "trust: root in a user's directory has no right of its groups") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    REQUIRE(::chown(dir.path("home/app.db").c_str(), kNobody, 0) == 0);  // as `chown nobody` does
    write_text(dir.path("precious"), "of group root");
    fs::permissions(dir.path("precious"), fs::perms(0660));
    fs::remove(dir.path("home/app.db-tanist/control"));
    fs::create_symlink(dir.path("precious"), dir.path("home/app.db-tanist/control"));
    shell(dir, "env LD_PRELOAD=" + kExtension +
                   " setpriv --groups 0 sqlite3 home/app.db 'INSERT INTO t VALUES(1)'");
    CHECK(file_text(dir.path("precious")) == "of group root");
}

// The application loads the extension by a relative path, and then changes its directory.
TEST_CASE_FIXTURE(Machine, "trust: the engine is looked for beside the extension alone") {
    make_primary("app.db");
    const fs::path build = fs::path(kExtension).parent_path();
    fs::create_directory_symlink(build, dir.path("build"));
    fs::create_directories(dir.path("else/build"));
    write_text(dir.path("else/build/tanistd"), "#!/bin/sh\ntouch " + dir.path("ran") + "\n");
    fs::permissions(dir.path("else/build/tanistd"), fs::perms(0755));
    const Outcome written =
        shell(dir, "sqlite3 -cmd '.load ./build/tanist' -cmd '.cd else' -cmd '.open " +
                       dir.path("app.db") + "' :memory: 'INSERT INTO t VALUES(1)'");
    CHECK_MESSAGE(written.code == 0, written.text);
    CHECK_FALSE(ran());
}

TEST_CASE("trust: a replica is private, also in the place of a database that all could read") {
    TempDir dir;
    StockSqlite(dir.path("r.db")).must("CREATE TABLE old(x)");
    fs::permissions(dir.path("r.db"), fs::perms(0644));
    const Daemon replica(dir,
                         {"--db", dir.path("r.db"), "--replace", "--listen", "tcp://127.0.0.1:*"});
    REQUIRE(replica.ready());
    CHECK((stat_path(dir.path("r.db"))->mode & 0777) == 0600);
}

TEST_CASE_FIXTURE(Machine, "trust: a setting's name cannot command the terminal of tanistd") {
    write_text(dir.path("settings"), "[[database]]\npath = 'r.db'\n\"\\u001b[2J\" = 1\n");
    const Outcome shown = shell(dir, kTanistd + " --config settings");
    CHECK(shown.code == 2);
    CHECK_MESSAGE(shown.says("\\u001b[2J"), shown.text);
    CHECK(shown.text.find('\033') == std::string::npos);
}

// Its program's file has a FIFO's name now.
TEST_CASE_FIXTURE(Machine, "trust: doctor does not wait for another user's FIFO") {
    StockSqlite(dir.path("app.db")).must("CREATE TABLE t(x)");
    REQUIRE(shell(dir, "sh -c 'cp /bin/sleep own && mkfifo \"own (deleted)\"'").code == 0);
    const Outcome looked = shell(dir,
                                 "sh -c 'exec 3<app.db; ./own 60 & exec 3<&-; "
                                 "until [ /proc/$!/exe -ef own ]; do :; done; rm own; " +
                                     kTanist + " doctor app.db; kill $!'");
    CHECK_MESSAGE(looked.says("reads the database"), looked.text);
}

// The kubelet does this to a volume with `fsGroup` at each start of a pod.
TEST_CASE_FIXTURE(Machine, "trust: a volume that was given to the pod's group is taken back") {
    make_primary("app.db");
    REQUIRE(shell(dir, "chmod -R g+rwX,g+s app.db-tanist").code == 0);
    CHECK(sql("app.db", "INSERT INTO t VALUES(1)").code == 0);
    CHECK((stat_path(dir.path("app.db-tanist/identity"))->mode & 077) == 0);
}

TEST_CASE_FIXTURE(Machine, "trust: root may keep the settings of a user's database to itself") {
    if (!is_root()) return;
    make_primary_of_nobody();
    write_text(dir.path("settings"), "[[database]]\npath = '" + dir.path("home/r.db") +
                                         "'\nlisten = 'tcp://127.0.0.1:*'\n");
    fs::permissions(dir.path("settings"), fs::perms(0600));
    const Daemon daemon(dir, {"--config", dir.path("settings")});
    CHECK_MESSAGE(daemon.ready(), daemon.said());
}

// The kernel names the user that called listen().
TEST_CASE_FIXTURE(Machine, "trust: an ipc endpoint that another user serves is not asked") {
    if (!is_root()) return;
    Child server(
        {"/usr/bin/python3", "-c",
         "import socket, os, time; s = socket.socket(socket.AF_UNIX); s.bind('" +
             dir.path("a.sock") +
             "'); os.setuid(65534); s.listen(); print('open', flush=True); time.sleep(60)"},
        {.talk = true});
    REQUIRE(server.read_line(std::chrono::seconds(60)) == "open");
    fs::permissions(dir.root(), fs::perms(0700));
    const Outcome refused = shell(dir, kTanist + " status ipc://" + dir.path("a.sock"));
    CHECK_MESSAGE(refused.says("is served by user 65534"), refused.text);
}

TEST_CASE_FIXTURE(Machine, "trust: a database without replicas opens through another user's link") {
    if (!is_root()) return;
    make_primary_of_nobody();
    fs::create_symlink("home/app.db", dir.path("link.db"));
    REQUIRE(::lchown(dir.path("link.db").c_str(), kNobody - 1, kNobody - 1) == 0);
    const std::string read = "env LD_PRELOAD=" + kExtension + " sqlite3 link.db .schema";
    CHECK(as_nobody(read).says("CREATE TABLE t"));
    CHECK(shell(dir, read).says("CREATE TABLE t"));
}

TEST_CASE_FIXTURE(Machine, "trust: root's directory below a user's directory is not served") {
    if (!is_root()) return;
    make_primary_of_nobody();
    fs::create_directories(dir.path("home/a/b"));
    const Outcome refused = shell(dir, kTanist + " init --create home/a/b/app.db");
    CHECK_MESSAGE(refused.says("chown -hR 65534 " + dir.path("home/a\n")), refused.text);
}

TEST_CASE_FIXTURE(Machine, "trust: a link among our own files is never written through") {
    make_primary("app.db");
    write_text(dir.path("precious"), "years of work");
    fs::permissions(dir.path("precious"), fs::perms(0644));
    for (const char* link : {"app.db-tanist/ship.lock", "r.db-journal"})
        fs::create_symlink(dir.path("precious"), dir.path(link));
    CHECK_FALSE(Daemon(dir, {"--db", dir.path("app.db")}).ready());
    CHECK_FALSE(Daemon(dir, {"--db", dir.path("r.db"), "--listen", "tcp://127.0.0.1:*"}).ready());
    CHECK(file_text(dir.path("precious")) == "years of work");
    CHECK(fs::status(dir.path("precious")).permissions() == fs::perms(0644));
}

TEST_CASE_FIXTURE(Machine,
                  "trust: the caller of root's set-user-ID program cannot signal its engine") {
    if (!is_root()) return;
    make_primary("app.db");
    REQUIRE(shell(dir, "setpriv --ruid 65534 " + kTanistd + " --engine --db app.db").code == 0);
    CHECK(as_nobody("sh -c 'kill -0 " + engine_of("app.db") + "'").says("not permitted"));
}

// The engine follows a renamed directory by exec, after which its user can read its environment.
TEST_CASE_FIXTURE(Machine, "trust: the owner of a database cannot read the environment of root") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    REQUIRE(sql("home/app.db", "SELECT * FROM t", "SECRET=1 TANIST_LOG_LEVEL=info").code == 0);
    engine_of("home/app.db");
    const std::string read = "cat /proc/$(cat moved/app.db-tanist/ship.lock)/environ";
    fs::rename(dir.path("home"), dir.path("moved"));
    REQUIRE(eventually([&] { return as_nobody(read).says("TANIST_LOG_LEVEL"); }));
    CHECK_FALSE(as_nobody(read).says("SECRET"));
}

TEST_CASE_FIXTURE(Machine, "trust: root's keys go only to a bucket that root has named") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    const std::string bucket = "'s3://bucket/x?endpoint=http://127.0.0.1:9'";
    write_text(dir.path("home/app.db-tanist/tanist.toml"), "archive = " + bucket);
    std::string environment = "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b", said = "connect";
    SUBCASE("named by the user") { said = "root's keys are not sent there"; }
    SUBCASE("named by root") { environment += " TANIST_ARCHIVE=" + bucket; }
    REQUIRE(sql("home/app.db", "INSERT INTO t VALUES(1)", environment).code == 0);
    CHECK(eventually([&] { return shell(dir, "cat home/app.db-tanist/engine.log").says(said); }));
}

TEST_CASE_FIXTURE(Machine, "trust: a constraint of the schema changes no setting") {
    make_primary("app.db");
    StockSqlite(dir.path("app.db"))
        .must(
            "INSERT INTO t VALUES(1); PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = "
            "'CREATE TABLE t(x CHECK(tanist_on_timeout(''degrade'') NOT NULL))'");
    if (sql("app.db", "SELECT * FROM t").says("unsafe use")) return;  // a newer SQLite's own guard
    CHECK(sql("app.db", "INSERT INTO t VALUES('tanist_on_timeout')").says("a SELECT of its own"));
    CHECK(sql("app.db", "PRAGMA integrity_check").says("a SELECT of its own"));
    CHECK(
        sql("app.db", "BEGIN; DELETE FROM t; SELECT TANIST_ON_TIMEOUT('degrade')").says("degrade"));
}

TEST_CASE_FIXTURE(Machine, "trust: another user's primary replaces no database of root") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    StockSqlite(dir.path("r.db")).must("CREATE TABLE precious(x)");
    const Daemon replica(dir,
                         {"--db", dir.path("r.db"), "--replace", "--listen", "tcp://127.0.0.1:*"});
    const Daemon his(dir, {"--db", dir.path("home/app.db"), "--replicas", replica.endpoint()});
    CHECK(eventually([&] { return his.says("needs keys to replace"); }));
    CHECK(StockSqlite(dir.path("r.db")).ask("SELECT name FROM sqlite_schema") == "precious");
}

TEST_CASE_FIXTURE(Machine,
                  "trust: root's PRAGMA reads the members of a user's database as that user") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    REQUIRE(as_nobody(kTanist + " members add home/app.db tcp://127.0.0.1:9").code == 0);
    const Outcome refused = sql("home/app.db", "SELECT tanist_ack('durable:2')");
    CHECK_MESSAGE((refused.says("durable:2") && !refused.says("chown")), refused.text);
}

TEST_CASE_FIXTURE(Machine, "trust: an untrusted control block is not taken for an absent one") {
    make_primary("app.db");
    REQUIRE(sql("app.db", "INSERT INTO t VALUES(1)").code == 0);
    REQUIRE(shell(dir, "chmod g+w app.db-tanist/control").code == 0);
    const Outcome refused = sql("app.db", "INSERT INTO t VALUES(2)");
    CHECK_MESSAGE((refused.code != 0 && refused.says("chmod go-w")), refused.text);
    CHECK(shell(dir, kTanist + " doctor app.db").says("control can be written by others"));
}

TEST_CASE_FIXTURE(Machine, "trust: root writes through no hard link in a user's directory") {
    if (!is_root()) return;
    make_primary_of_nobody();
    REQUIRE(as_nobody(kTanist + " init home/app.db").code == 0);
    REQUIRE(as_nobody("sh -c 'cd home; echo kept >own; ln -f own app.db-tanist/ship.lock'").code ==
            0);
    CHECK(Daemon(dir, {"--db", dir.path("home/app.db")}).says("a hard link"));
    CHECK(file_text(dir.path("home/own")) == "kept\n");
}
