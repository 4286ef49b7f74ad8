// A replica's database file is exchanged, changed or lost, as people do it with backups: the
// replica notices and equals its primary again.
#include <doctest/doctest.h>
#include <sys/mount.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "tests/support/daemons.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

namespace fs = std::filesystem;

constexpr const char* kSchema =
    "CREATE TABLE t(id INTEGER PRIMARY KEY, x); "
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<300) "
    "INSERT INTO t SELECT i, hex(zeroblob(400)) FROM n";

// A replica that has an older backup beside it. Between the two, no page was added or removed.
struct WithBackup : Pair {
    const std::string backup = dir.path("backup.db");

    WithBackup() : Pair(kSchema) {
        REQUIRE(equal_soon());
        StockSqlite(replica).must("VACUUM INTO '" + backup + "'");
        change();
        REQUIRE(equal_soon());
    }
    // Both halves of the table change, each in a commit of its own.
    void change() const {
        StockSqlite db(primary);
        db.must("UPDATE t SET x = replace(x, '0', '1') WHERE id % 2");
        db.must("UPDATE t SET x = replace(x, '0', '2') WHERE id % 2 = 0");
    }
    void touch_one_row() const { StockSqlite(primary).must("UPDATE t SET x = 'new' WHERE id = 7"); }
    // Over the file, which stays the same inode.
    void copy_backup() const {
        fs::copy_file(backup, replica, fs::copy_options::overwrite_existing);
    }
    bool told(const std::string& what) const { return replica_daemon.says(what); }
};

// A stopped replica whose files are the lower layer of an overlayfs. Needs the right to mount.
struct InImage : Pair {
    const std::string endpoint = replica_daemon.endpoint();
    bool mounted = false;

    InImage() : Pair(kSchema) {
        REQUIRE(equal_soon());
        REQUIRE(replica_daemon.stop() == 0);
        shell(dir, "sh -c 'mkdir image upper work root; mv replica.db* image'");
        const std::string layers = "lowerdir=image,upperdir=upper,workdir=work";
        mounted = shell(dir, "mount -t overlay -o " + layers + " overlay root").code == 0;
        replica = dir.path("root/replica.db");
        shell(dir, kTanist + " init --keep " + replica);
    }
    ~InImage() { ::umount2(dir.path("root").c_str(), MNT_DETACH); }
};

}  // namespace

TEST_CASE_FIXTURE(InImage,
                  "replica file: in an image it is refused while an earlier reader lives") {
    if (!mounted) return;
    std::ifstream reader(replica);
    for (int starts = 0; starts < 2; ++starts) {
        CHECK(Daemon(dir, {"--db", replica, "--listen", endpoint}).says("part of an image"));
    }
    reader.close();
    start_replica(endpoint);
    reader.open(replica);  // this one has the copy
    replica_daemon.stop();
    start_replica(endpoint);
    ask("DELETE FROM t");
    CHECK(equal_soon());
}

TEST_CASE("replica file: a backup copied over it while the daemon was stopped is synced away") {
    WithBackup pair;
    const std::string endpoint = pair.replica_daemon.endpoint();
    REQUIRE(pair.replica_daemon.stop() == 0);
    pair.copy_backup();
    pair.start_replica(endpoint);
    pair.touch_one_row();
    CHECK(pair.equal_soon());
    CHECK(pair.told("replica.db was restored or written by another program"));
}

TEST_CASE("replica file: a backup moved into its place under the running daemon is synced away") {
    WithBackup pair;
    fs::rename(pair.backup, pair.replica);
    CHECK(eventually([&] { return pair.told("replica.db was replaced by another file"); }));
    pair.touch_one_row();
    CHECK(pair.equal_soon());
}

// The log has no commit then with which the file could be compared.
TEST_CASE(
    "replica file: a backup is noticed, too, when nothing was committed since the last sync") {
    WithBackup pair;
    StockSqlite(pair.backup).must("PRAGMA journal_mode=WAL");  // or the mode would tell
    const std::string endpoint = pair.replica_daemon.endpoint();
    for (int round = 0; round < 2; ++round) {
        REQUIRE(pair.replica_daemon.stop() == 0);
        pair.copy_backup();
        pair.start_replica(endpoint);
        CHECK(pair.equal_soon());
        CHECK(pair.told("was restored or written by another program"));
    }
    REQUIRE(pair.replica_daemon.stop() == 0);
    CHECK(pair.ask_replica("SELECT count(*) FROM t") == "300");
    pair.start_replica(endpoint);
    CHECK(pair.equal_soon());
    CHECK_FALSE(pair.told("a delta sync"));
}

TEST_CASE("replica file: one that is emptied under the running daemon is made again") {
    WithBackup pair;
    // An idle daemon has written the WAL back, or the WAL would show its pages on top of any file.
    REQUIRE(eventually([&] { return fs::file_size(pair.replica + "-wal") == 0; }));
    fs::resize_file(pair.replica, 0);
    CHECK(eventually([&] { return pair.told("was restored or written by another program"); }));
    CHECK(pair.equal_soon());
}

TEST_CASE("replica file: one that SQLite cannot open at the start is made again") {
    WithBackup pair;
    const std::string endpoint = pair.replica_daemon.endpoint();
    REQUIRE(pair.replica_daemon.stop() == 0);
    fs::remove(pair.replica + "-wal");
    SUBCASE("half of a copy") { fs::resize_file(pair.replica, 5000); }
    SUBCASE("no database") { write_text(pair.replica, std::string(5000, 'x')); }
    pair.start_replica(endpoint);
    CHECK(pair.told("replica.db is damaged"));
    CHECK(pair.equal_soon());
}

// To make room on a full disk.
TEST_CASE("replica file: a log that is removed under its daemon is begun anew") {
    WithBackup pair;
    std::string log;
    SUBCASE("on the primary") { log = Layout(pair.primary).log(); }
    SUBCASE("on the replica") { log = Layout(pair.replica).log(); }
    fs::remove_all(log);
    CHECK(eventually([&] { return fs::exists(log); }));
    pair.touch_one_row();
    CHECK(pair.equal_soon());
}

TEST_CASE("replica file: a backup of its directory that is unpacked over it leads to a sync") {
    WithBackup pair;
    const std::string endpoint = pair.replica_daemon.endpoint();
    REQUIRE(pair.replica_daemon.stop() == 0);
    REQUIRE(shell(pair.dir, "tar cf old.tar replica.db-tanist").code == 0);
    pair.start_replica(endpoint);
    StockSqlite(pair.primary).must("UPDATE t SET x = 1; CREATE TABLE u AS SELECT randomblob(2e7)");
    REQUIRE((pair.equal_soon() && pair.replica_daemon.stop() == 0));
    REQUIRE(shell(pair.dir, "tar xf old.tar").code == 0);
    pair.start_replica(endpoint);
    pair.touch_one_row();
    CHECK((pair.equal_soon() && pair.told("the log is damaged")));
}

TEST_CASE("replica file: an equal copy of the primary in its place becomes read-only") {
    WithBackup pair;
    const std::string endpoint = pair.replica_daemon.endpoint();
    REQUIRE(eventually(
        [&] { return shell(pair.dir, kTanist + " status app.db").says(" streaming "); }));
    pair.touch_one_row();
    REQUIRE(pair.equal_soon());
    REQUIRE(pair.replica_daemon.stop() == 0);
    REQUIRE(shell(pair.dir, kTanist + " backup app.db equal.db").code == 0);
    REQUIRE(shell(pair.dir, "cp equal.db replica.db").code == 0);
    pair.start_replica(endpoint);
    CHECK(eventually(
        [&] { return StockSqlite(pair.replica).run("DELETE FROM t WHERE 0") == SQLITE_READONLY; }));
}

TEST_CASE("replica file: a -wal or -shm that is removed is made again when its readers have gone") {
    WithBackup pair;
    std::string suffix;
    SUBCASE("-wal") { suffix = "-wal"; }
    SUBCASE("-shm") { suffix = "-shm"; }
    {
        StockSqlite reader(pair.replica);
        reader.must("SELECT count(*) FROM t");
        fs::remove(pair.replica + suffix);
        CHECK(eventually([&] {
            return shell(pair.dir, kTanist + " status replica.db").says("close its readers");
        }));
        CHECK(shell(pair.dir, kTanist + " promote replica.db --yes").code != 0);
    }
    CHECK(eventually([&] { return pair.told("replica.db has lost its -wal or -shm"); }));
    pair.touch_one_row();
    CHECK(pair.equal_soon());
}

TEST_CASE("replica file: the status tells of a reader that a new page size has left behind") {
    WithBackup pair;
    const auto warns = [&] {
        return shell(pair.dir, kTanist + " status replica.db").says("restart its readers");
    };
    {
        StockSqlite reader(pair.replica);
        reader.must("SELECT count(*) FROM t");
        StockSqlite(pair.dir.path("new.db")).must("PRAGMA page_size=1024; CREATE TABLE t(x)");
        REQUIRE(eventually([&] { return !fs::exists(pair.primary + "-wal"); }));
        fs::rename(pair.dir.path("new.db"), pair.primary);
        CHECK(eventually(warns));
    }
    CHECK(eventually([&] { return !warns(); }));
}

TEST_CASE("replica file: one that was removed takes no space, also before its sync") {
    WithBackup pair;
    pair.engine.kill();
    fs::remove(pair.replica);
    const std::string open_files =
        "ls -l /proc/" + std::to_string(pair.replica_daemon.pid()) + "/fd";
    CHECK(eventually([&] { return !shell(pair.dir, open_files).says("replica.db (deleted)"); }));
}

TEST_CASE("replica file: one that was removed is made again") {
    WithBackup pair;
    fs::remove(pair.replica);
    CHECK(eventually([&] { return pair.told("replica.db was removed"); }));
    CHECK(pair.equal_soon());
}

TEST_CASE("replica file: it is not promoted while it is not its own") {
    WithBackup pair;
    const std::string endpoint = pair.replica_daemon.endpoint();
    REQUIRE(pair.replica_daemon.stop() == 0);
    pair.engine.kill();
    pair.copy_backup();
    pair.start_replica(endpoint);
    const Outcome promoted = shell(pair.dir, kTanist +
                                                 " promote replica.db --yes --force --accept-loss "
                                                 "--assert-fenced app.db");
    CHECK(promoted.code != 0);
    const Outcome status = shell(pair.dir, kTanist + " status replica.db");
    CHECK_MESSAGE(status.says("was restored or written by another program"), status.text);
}

TEST_CASE("replica file: an ordinary stop and start needs no sync, with readers in between") {
    WithBackup pair;
    const std::string endpoint = pair.replica_daemon.endpoint();
    REQUIRE(pair.replica_daemon.stop() == 0);
    CHECK(pair.ask_replica("SELECT count(*) FROM t") == "300");
    pair.start_replica(endpoint);
    pair.touch_one_row();
    CHECK(pair.equal_soon());
    CHECK_FALSE(pair.told("a delta sync"));
}

TEST_CASE("replica file: its copy is writable when it is restored beside an engine") {
    WithBackup pair;
    REQUIRE(shell(pair.dir, "sqlite3 replica.db '.backup copy.db'").code == 0);
    REQUIRE(eventually([&] { return !fs::exists(pair.primary + "-wal"); }));
    fs::rename(pair.dir.path("copy.db"), pair.primary);
    CHECK(eventually([&] { return StockSqlite(pair.primary).run("DELETE FROM t") == SQLITE_OK; }));
    CHECK(pair.equal_soon());
}

TEST_CASE("replica file: a writable backup does not lift the fence of a primary") {
    WithBackup pair;
    REQUIRE(shell(pair.dir, kTanist + " fence app.db").code == 0);
    REQUIRE(eventually([&] { return !fs::exists(pair.primary + "-wal"); }));
    fs::rename(pair.backup, pair.primary);
    CHECK(eventually(
        [&] { return StockSqlite(pair.primary).run("DELETE FROM t") == SQLITE_READONLY; }));
}

TEST_CASE("replica file: init makes a copy of it writable, and doctor says so") {
    WithBackup pair;
    REQUIRE(pair.replica_daemon.stop() == 0);
    const std::string copy = pair.dir.path("copy.db");
    fs::copy_file(pair.replica, copy);
    CHECK(StockSqlite(copy).run("DELETE FROM t") == SQLITE_READONLY);
    CHECK(shell(pair.dir, kTanist + " doctor copy.db").says("tanist init " + copy));
    CHECK(shell(pair.dir, kTanist + " init copy.db").code == 0);
    CHECK(StockSqlite(copy).run("DELETE FROM t") == SQLITE_OK);
}

TEST_CASE("replica file: a program with the extension makes a copy of it an ordinary database") {
    WithBackup pair;
    for (const char* copies : {"sqlite3 replica.db '.backup copy.db'", "cp replica.db copy.db"}) {
        CAPTURE(copies);
        REQUIRE(shell(pair.dir, copies).code == 0);
        CHECK(shell(pair.dir, "sqlite3 copy.db 'DELETE FROM t'").says("readonly"));
        const std::string loaded = "env LD_PRELOAD=" + kExtension + " sqlite3 copy.db ";
        CHECK(shell(pair.dir, loaded + "'SELECT count(*) FROM t'").says("300"));
        CHECK(shell(pair.dir, "sqlite3 copy.db 'DELETE FROM t'").code == 0);
        fs::remove(pair.dir.path("copy.db"));
    }
    CHECK(shell(pair.dir, "sqlite3 replica.db 'DELETE FROM t'").says("readonly"));
}

// After the first restore, the replica's log begins with a record of the restored primary.
namespace {

// The primary has a backup of all its files.
struct Restored : Pair {
    Restored() : Pair("CREATE TABLE t(x); CREATE TABLE other(x)") {
        REQUIRE(equal_soon());
        back_up();
    }
    void back_up() {
        REQUIRE(engine.stop() == 0);
        REQUIRE(shell(dir, "sh -c 'rm -rf backup; mkdir backup; cp -a app.db* backup'").code == 0);
        start_engine();
    }
    void commit(const std::string& table, const std::string& value) const {
        StockSqlite(primary).must("INSERT INTO " + table + " VALUES('" + value + "')");
    }
    void commit_by_log(const std::string& table, const std::string& value) const {
        commit(table, value);
        REQUIRE(equal_soon());
    }
    void commit_by_sync(const std::string& value) {
        REQUIRE(engine.stop() == 0);
        commit("t", value);
        start_engine();
        REQUIRE(equal_soon());
    }
    void start_from_backup() {
        REQUIRE(engine.stop() == 0);
        REQUIRE(shell(dir, "sh -c 'rm -r app.db*; cp -a backup/app.db* .'").code == 0);
        start_engine();
    }
    // The replica does not answer at the start, so the primary asks later.
    void restore() {
        REQUIRE(replica_daemon.stop() == 0);
        start_from_backup();
        start_replica(std::string(replica_daemon.endpoint()));
        REQUIRE(eventually([&] { return shell(dir, kTanist + " status app.db").says("aside"); }));
        REQUIRE(shell(dir, kTanist + " unfence app.db").code == 0);
        REQUIRE_MESSAGE(equal_soon(), replica_daemon.said());
    }
    // The values that the replica has saved; a semicolon ends each tail.
    std::string saved() const {
        const auto list =
            nlohmann::json::parse(shell(dir, kTanist + " diverged list replica.db --json").text);
        std::string values;
        for (const auto& tail : list["diverged"]) {
            const std::string name = tail["name"];
            export_after_sync(dir, "replica.db " + name + " " + name);
            values += StockSqlite(dir.path(name))
                          .ask(
                              "SELECT group_concat(here) FROM (SELECT here FROM tanist_row ORDER "
                              "BY tbl, key)") +
                      ";";
        }
        return values;
    }
};

}  // namespace

TEST_CASE_FIXTURE(Restored, "restored primary: what it lacks is saved at every restore") {
    for (const char* value : {"1", "2", "3"}) {
        commit_by_log("t", value);
        restore();
        back_up();
    }
    CHECK(saved() == "1;2;3;");
}

TEST_CASE_FIXTURE(Restored, "restored primary: commits that came by a delta sync are saved") {
    commit_by_sync("first");
    commit_by_sync("second");
    restore();
    CHECK(saved() == "first,second;");
}

TEST_CASE_FIXTURE(Restored, "restored primary: the database is saved with the log after it") {
    commit_by_sync("synced");
    commit_by_log("other", "logged");
    restore();
    CHECK(saved() == "logged,synced;");
}

TEST_CASE_FIXTURE(Restored, "restored primary: a sync that cuts nothing saves nothing") {
    commit_by_sync("first");
    commit_by_sync("second");
    CHECK(saved() == "");
}

TEST_CASE_FIXTURE(Restored, "restored primary: a replica that cannot save replaces nothing") {
    commit_by_sync("kept");
    write_text(Layout(replica).diverged(), "not a directory");
    start_from_backup();
    REQUIRE(shell(dir, kTanist + " unfence app.db").code == 0);
    CHECK(eventually([&] { return shell(dir, kTanist + " status replica.db").says("be saved"); }));
    CHECK(ask_replica("SELECT x FROM t") == "kept");
    fs::remove(Layout(replica).diverged());
    REQUIRE(equal_soon());
    CHECK(saved() == "kept;");
}

TEST_CASE_FIXTURE(Restored, "restored primary: it asks also if the copy overwrites a live log") {
    commit_by_log("t", "kept");
    REQUIRE(eventually([&] { return !path_exists(primary + "-wal"); }));
    ::kill(engine.pid(), SIGSTOP);  // it would die if it touched `control` during the copy
    shell(dir, "cp -a backup/. .");
    ::kill(engine.pid(), SIGCONT);
    CHECK(eventually([&] { return shell(dir, kTanist + " status app.db").says("aside"); }));
    CHECK(ask_replica("SELECT x FROM t") == "kept");
}

TEST_CASE_FIXTURE(Restored, "restored primary: it asks before it replaces what a replica has") {
    commit_by_log("t", "kept");
    start_from_backup();
    engine.kill();
    start_engine();
    CHECK(ask("INSERT INTO t VALUES('no')").starts_with("error"));
    CHECK(shell(dir, kTanist + " status app.db").says("has commits that this primary lacks"));
    CHECK(shell(dir, kTanist + " promote replica.db --yes").code == 0);
    CHECK(ask_replica("SELECT x FROM t") == "kept");
}

TEST_CASE_FIXTURE(Restored,
                  "restored primary: unfenced, it begins an epoch and the rest is saved") {
    commit_by_log("t", "aside");
    start_from_backup();
    REQUIRE(shell(dir, kTanist + " unfence app.db").code == 0);
    CHECK(shell(dir, kTanist + " status app.db").says("primary, epoch 2"));
    commit_by_log("other", "new");
    CHECK(saved() == "aside;");
}

// The log's last commits change nothing in sum, so no comparison with them shows the restore.
struct WithUndoneCommits : Pair {
    const std::string endpoint = replica_daemon.endpoint();

    WithUndoneCommits() : Pair("CREATE TABLE t AS SELECT 'old' x; CREATE TABLE job AS SELECT 2 n") {
        REQUIRE(equal_soon());
        StockSqlite(replica).must("PRAGMA wal_checkpoint");
        fs::copy_file(replica, dir.path("backup.db"));
        StockSqlite app(primary);
        app.must("PRAGMA synchronous=OFF; UPDATE t SET x = 'new'");
        for (int i = 0; i < 17000; ++i) app.must("UPDATE job SET n = 5 - n");
        REQUIRE(equal_soon());
    }
    void restore() const { shell(dir, "dd conv=notrunc if=backup.db of=replica.db"); }
    // Neither the file's time nor the control block tells of it.
    void restore_without_a_trace() const {
        const auto time = fs::last_write_time(replica);
        restore();
        fs::last_write_time(replica, time);
    }
};

TEST_CASE_FIXTURE(WithUndoneCommits, "replica file: a restore shows whichever pages differ") {
    SUBCASE("under the daemon") { restore(); }
    SUBCASE("while the daemon is stopped") {
        REQUIRE(replica_daemon.stop() == 0);
        restore();
        start_replica(endpoint);
    }
    SUBCASE("while the daemon is down, if the file's time shows nothing") {
        REQUIRE(replica_daemon.stop() == 0);
        restore_without_a_trace();
        start_replica(endpoint);
    }
    CHECK(eventually([&] { return replica_daemon.says("was restored or written"); }));
    CHECK(equal_soon());
}

TEST_CASE("replica file: a reader's checkpoint after a kill does not hide a restore") {
    Pair pair(std::string(kSchema) + "; CREATE TABLE u AS SELECT 'old' x");
    const std::string endpoint = pair.replica_daemon.endpoint();
    REQUIRE(pair.equal_soon());
    StockSqlite(pair.replica).must("PRAGMA wal_checkpoint");
    fs::copy_file(pair.replica, pair.dir.path("backup.db"));
    pair.ask("UPDATE u SET x = 'new'");
    REQUIRE(eventually([&] { return pair.equal_soon() && fs::is_empty(pair.replica + "-wal"); }));
    pair.ask("UPDATE t SET x = replace(x, '0', '1')");
    REQUIRE(pair.equal_soon());
    pair.replica_daemon.kill();
    shell(pair.dir, "sh -c 'cp backup.db replica.db; sqlite3 replica.db .tables'");
    pair.start_replica(endpoint);
    CHECK(pair.equal_soon());
}

TEST_CASE("replica file: another program's checkpoints cause no sync") {
    WithBackup pair;
    for (const std::string mode : {"PASSIVE", "RESTART", "TRUNCATE", "PASSIVE"}) {
        pair.ask("UPDATE t SET x = random()");
        REQUIRE(pair.equal_soon());
        StockSqlite(pair.replica).ask("PRAGMA wal_checkpoint(" + mode + ")");
    }
    REQUIRE(pair.replica_daemon.stop() == 0);
    CHECK_FALSE(pair.told("makes the replica anew"));
}

TEST_CASE("replica file: a reader's checkpoint causes no sync while the daemon is down") {
    WithBackup pair;
    const std::string endpoint = pair.replica_daemon.endpoint();
    StockSqlite reader(pair.replica);
    reader.must("BEGIN; SELECT count(*) FROM t");
    pair.touch_one_row();
    REQUIRE(eventually([&] { return pair.ask_replica("SELECT x FROM t WHERE id = 7") == "new"; }));
    REQUIRE(pair.replica_daemon.stop() == 0);
    reader.must("COMMIT; PRAGMA wal_checkpoint");
    pair.start_replica(endpoint);
    CHECK_FALSE(pair.told("makes the replica anew"));
}
