// The setting `archive` and `tanist restore`, with a directory as the store. tests/archive has the
// long runs and S3.
#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>

#include "replicator/base/text/utc_time.h"
#include "tests/support/disk_limits.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

namespace fs = std::filesystem;

Words files_in(const std::string& archive, const std::string& part) {
    Words paths;
    std::error_code ignored;
    for (const auto& entry : fs::recursive_directory_iterator(archive, ignored)) {
        const std::string path = entry.path();
        const bool fits = path.find(part) != path.npos && path.find(".new-") == path.npos;
        if (fits && entry.is_regular_file()) paths.push_back(path);
    }
    std::sort(paths.begin(), paths.end());
    return paths;
}

void flip_byte(const std::string& path, std::optional<size_t> at = {}) {
    std::string content = file_text(path);
    content[at.value_or(content.size() / 2)] ^= 1;
    write_text(path, content);
}

// A primary without replicas that archives to a directory.
struct Archived {
    TempDir dir;
    std::string db = dir.path("app.db");
    std::string archive = dir.path("disk/archive");
    std::string out = dir.path("out.db");
    std::string every = "20ms";
    Daemon engine;

    Archived() {
        fs::create_directory(dir.path("disk"));
        StockSqlite(db).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
        REQUIRE(tanist("init app.db").code == 0);
    }
    Outcome tanist(const std::string& words) const { return shell(dir, kTanist + " " + words); }
    Json status() const { return Json::parse(tanist("status app.db --json").text); }
    Daemon serve(const std::string& path, Words more) const {
        more.insert(more.end(), {"--db", path, "--archive", archive, "--archive-every", every});
        return Daemon(dir, more);
    }
    void start(const Words& more = {}) {
        engine = serve(db, more);
        REQUIRE_MESSAGE(engine.ready(), engine.said());
        wait_archived();
    }
    void start_encrypted() {
        REQUIRE(tanist("log make-key key").code == 0);
        start({"--encrypt-at-rest", "true", "--encrypt-at-rest-key", dir.path("key")});
    }
    void wait_archived() const {
        const bool done = eventually([&] {
            Json now = status();
            return now["archive"]["through"] == now["log"]["end"] &&
                   !now["archive"]["base"].is_null();
        });
        REQUIRE_MESSAGE(done, status().dump());
    }
    bool has_problem(const std::string& part) const {
        return eventually([&] { return status().value("problem", "").find(part) != part.npos; });
    }
    // A short-lived program with the extension.
    Outcome program(const std::string& sql, const std::string& name = "app.db",
                    const std::string& environment = "") const {
        return shell(dir, "env TANIST_ENGINE_IDLE_EXIT=100ms " + environment +
                              " sqlite3 -bail :memory: '.load " + kExtension + "' '.open \"" +
                              name + "\"' '.timeout 30000' \"" + sql + "\"");
    }
    // Returns the position of the commit.
    std::string commit(int bytes = 10) const {
        Outcome done = program("INSERT INTO t VALUES(randomblob(" + std::to_string(bytes) +
                               ")); SELECT tanist_position()");
        // The function gives the engine only 2 s, which one slow fsync may use up.
        eventually([&] {
            if (done.says("does not answer")) done = program("SELECT tanist_position()");
            return !done.says("does not answer");
        });
        REQUIRE_MESSAGE(done.code == 0, done.text);
        return done.text.substr(0, done.text.find('\n'));
    }
    std::string archive_commit(int bytes = 10) const {
        const std::string position = commit(bytes);
        wait_archived();
        return position;
    }
    Outcome restore(const std::string& options = "") const {
        fs::remove(out);
        return tanist("restore disk/archive out.db " + options);
    }
    // The number of rows in the restored database, or what the command said.
    std::string rows(const std::string& options = "") const {
        const Outcome done = restore("--check " + options);
        return done.code == 0 ? StockSqlite(out).ask("SELECT count(*) FROM t") : done.text;
    }
    Words files(const std::string& part) const { return files_in(archive, part); }
    void lose_machine() {
        engine.kill();
        for (const char* suffix : {"", "-wal", "-shm", "-tanist"}) fs::remove_all(db + suffix);
    }
    bool engine_ends() const {
        return eventually([&] { return !engine_lives(Layout(db).ship_lock()); });
    }
};

struct ArchivedTrio : Trio {
    std::string archive = dir.path("archive");

    explicit ArchivedTrio(const std::string& base_every, const std::string& more = "")
        : Trio(more) {
        for (TrioNode* node : {&c, &b, &a}) {
            node->options = {"--archive", archive,        "--archive-every",
                             "20ms",      "--base-every", base_every};
            node->daemon.stop();
            node->start(dir);
        }
        REQUIRE(restores(a));
    }
    size_t bases() const { return json("restore --list archive")["histories"][0]["bases"].size(); }
    bool restores(const TrioNode& node) const {
        return eventually([&] {
            fs::remove(dir.path("out.db"));
            return run("restore archive out.db").code == 0 &&
                   image_of(dir.path("out.db")) == image_of(node.db);
        });
    }
};

}  // namespace

TEST_CASE_FIXTURE(Archived, "restore: the archive alone gives a lost database back") {
    start();
    archive_commit(20'000'000);
    const std::string image = image_of(db);
    lose_machine();
    CHECK(restore().code == 0);
    CHECK((file_text(out) == image));
    CHECK((fs::status(out).permissions() & ~fs::perms::owner_all) == fs::perms::none);
}

TEST_CASE_FIXTURE(Archived, "restore: a position or a time within a file gives that state") {
    every = "1h";
    start();
    const std::string first = commit();
    commit();
    const std::string then = to_string(utc_time_of(unix_now_ns()));
    commit();
    REQUIRE(engine.stop() == 0);  // a stop archives the rest
    CHECK(rows("--to-position " + first) == "1");
    CHECK(rows("--to-time " + then) == "2");
    CHECK(rows() == "3");
}

TEST_CASE_FIXTURE(Archived, "restore: an empty value does not choose the default") {
    start();
    for (const std::string option : {"--to-time", "--to-position", "--database"})
        CHECK(restore(option + " ''").says("the value is empty"));
    CHECK(tanist("switchover app.db --to ''").code == 2);
    CHECK(files_in(dir.root(), "out.db").empty());
}

TEST_CASE_FIXTURE(Archived, "restore: a wrong request changes nothing and says what to do") {
    start();
    CHECK(restore("--to-time '2031-05-04 17:30'").code == 2);
    CHECK(restore("--to-time '1d ago'").says("begins at 1:1"));
    CHECK(restore("--to-position 1:99").says("has no record 1:99"));
    CHECK(restore("--dry-run").says("would give"));
    CHECK(tanist("restore disk out.db").says("holds no archive"));
    CHECK(tanist("restore disk/archive app.db").code == 3);
    CHECK(files_in(dir.root(), "out.db").empty());
}

TEST_CASE_FIXTURE(Archived, "restore: a missing log file is a gap, which the next start bridges") {
    start();
    const Words positions = {archive_commit(), archive_commit(), archive_commit()};
    engine.stop();
    fs::remove(files("/log/").end()[-2]);
    CHECK(restore().code == 3);
    CHECK(restore().says("has a gap after " + positions[0]));
    CHECK(tanist("restore --list disk/archive").says("NO BASE"));
    CHECK(rows("--to-position " + positions[0]) == "1");
    start();
    CHECK(rows() == "3");
}

TEST_CASE_FIXTURE(Archived, "restore: a flipped byte in any kind of file is found and named") {
    StockSqlite(db).must("INSERT INTO t VALUES(randomblob(10000000))");
    start();
    archive_commit(14'000'000);
    engine.stop();
    const Words parts = files("/part/");  // of the base, and of the log file
    for (const std::string& path : {files("/base/")[0], files("/log/").back(), parts.at(0),
                                    parts.at(1), files("/origin")[0]}) {
        flip_byte(path);
        CHECK(restore().says(path + " is damaged"));
        CHECK(fs::exists(out) == path.ends_with("origin"));
        flip_byte(path);
    }
}

TEST_CASE_FIXTURE(Archived, "restore: damage in the primary's log is named, and a base follows") {
    const Words small = {"--log-segment-bytes", "64KiB"};
    start(small);
    fs::rename(dir.path("disk"), dir.path("away"));
    write_text(dir.path("disk"), "");
    for (int i = 0; i < 12; ++i) commit(20'000);
    engine.kill();
    flip_byte(files_in(db + "-tanist/log", ".log").end()[-2], 1000);
    fs::remove(dir.path("disk"));
    fs::rename(dir.path("away"), dir.path("disk"));
    start(small);
    CHECK(eventually([&] { return engine.says("the log is damaged"); }));
    CHECK(eventually([&] { return rows() == "12"; }));
}

TEST_CASE_FIXTURE(Archived, "restore: an earlier base stands in for a damaged one") {
    start({"--base-every", "100ms"});
    archive_commit();
    REQUIRE(eventually([&] { return files("/base/").size() > 1; }));
    engine.stop();
    flip_byte(files("/base/").back());
    CHECK(restore().says("an earlier base is taken"));
    CHECK(rows() == "1");
}

TEST_CASE_FIXTURE(Archived, "restore: a file of which the server kept only half is replaced") {
    start();
    archive_commit();
    engine.stop();
    std::string torn;
    SUBCASE("a log file") { torn = files("/log/").back(); }
    SUBCASE("a base") { torn = files("/base/").back(); }
    fs::resize_file(torn, fs::file_size(torn) / 2);
    start();
    archive_commit();
    CHECK(rows() == "2");
}

TEST_CASE_FIXTURE(Archived,
                  "restore: a file that is copied over the open database spoils no base") {
    fs::copy_file(db, dir.path("old.db"));
    StockSqlite(db).must("INSERT INTO t VALUES(1)");
    start({"--base-every", "4s"});
    StockSqlite idle(db);
    idle.must("CREATE TABLE u(x)");
    REQUIRE(eventually([&] { return status()["archive"]["through"] == 2; }));
    REQUIRE(shell(dir, "cp old.db app.db").code == 0);
    REQUIRE(
        eventually([&] { return engine.says("archiving fails") || files("/base/").size() > 1; }));
    CHECK(rows("--to-position 1:2") == "1");
}

TEST_CASE_FIXTURE(Archived, "restore: an encrypted archive shows nothing and needs its key") {
    start_encrypted();
    archive_commit();
    lose_machine();
    const std::string zstd_frame = "\x28\xb5\x2f\xfd";
    for (const std::string& path : files(".zst"))
        CHECK(file_text(path).substr(64, 4) != zstd_frame);
    CHECK(restore().says("is encrypted; name the key"));
    CHECK(rows("--key-file key") == "1");
}

TEST_CASE_FIXTURE(Archived, "archive: after a change of the key, the new key alone restores") {
    start();
    archive_commit();
    engine.stop();
    start_encrypted();
    CHECK(restore().code == 3);
    CHECK(rows("--key-file key") == "1");
}

TEST_CASE_FIXTURE(Archived, "archive: a store that fails is a problem, and holds up no commit") {
    start();
    fs::rename(dir.path("disk"), dir.path("unmounted"));
    commit();
    CHECK(has_problem("archiving fails"));
    fs::rename(dir.path("unmounted"), dir.path("disk"));
    CHECK(eventually([&] { return rows() == "1" && status()["problem"] == ""; }));
}

TEST_CASE_FIXTURE(Archived,
                  "archive: records that the log has dropped are counted, a base follows") {
    start({"--log-segment-bytes", "64KiB", "--log-bytes-max", "128KiB"});
    fs::rename(dir.path("disk"), dir.path("unmounted"));
    REQUIRE(eventually([&] { return !commit(70'000).empty() && status()["log"]["first"] > 4; }));
    fs::rename(dir.path("unmounted"), dir.path("disk"));
    wait_archived();
    CHECK(status()["archive"]["lost"] > 0);
    CHECK(rows() == StockSqlite(db).ask("SELECT count(*) FROM t"));
    CHECK(restore("--to-position 1:2").says("are missing"));
}

TEST_CASE_FIXTURE(Archived, "archive: SIGTERM archives a commit that is not captured yet") {
    every = "1h";
    start();
    ::kill(engine.pid(), SIGSTOP);
    StockSqlite(db).must("PRAGMA wal_autocheckpoint=0; INSERT INTO t VALUES(zeroblob(100000000))");
    ::kill(engine.pid(), SIGTERM);
    ::kill(engine.pid(), SIGCONT);
    CHECK(engine.wait() == 0);
    CHECK(rows() == "1");
}

TEST_CASE_FIXTURE(Archived, "archive: an emptied store is filled again without a commit") {
    start();
    archive_commit();
    fs::rename(archive, dir.path("gone"));
    CHECK(eventually([&] { return rows() == "1"; }));
}

TEST_CASE_FIXTURE(Archived, "archive: another file in the database's place gets a base at once") {
    every = "1h";
    start();
    const std::string before = commit();
    StockSqlite(dir.path("new.db"))
        .must("PRAGMA page_size=512; CREATE TABLE t(x); INSERT INTO t VALUES(1), (2)");
    REQUIRE(eventually([&] { return !fs::exists(db + "-wal"); }));
    fs::rename(dir.path("new.db"), db);
    CHECK(eventually([&] { return rows() == "2"; }));
    CHECK(rows("--to-position " + before) == "1");
}

TEST_CASE_FIXTURE(Archived, "archive: a log that begins again at LSN 1 gets a base") {
    start({"--base-every", "100ms"});
    REQUIRE(eventually([&] { return !archive_commit().empty() && files("/base/").size() > 4; }));
    engine.stop();
    fs::remove_all(Layout(db).log());
    start();
    archive_commit();
    CHECK(rows() == StockSqlite(db).ask("SELECT count(*) FROM t"));
}

TEST_CASE_FIXTURE(Archived, "archive: a full disk costs no file, in the archive or in a restore") {
    const SmallDisk disk(dir.path("disk"), 5 << 20);
    WARN_MESSAGE(disk.is_mounted(), "not tested: needs the right to mount");
    if (!disk.is_mounted()) return;
    start({"--base-every", "100ms"});
    write_text(dir.path("disk/filler"), std::string(4 << 20, 'x'));
    commit(2'000'000);
    CHECK(has_problem("No space left"));
    CHECK(rows() == "0");
    fs::remove(dir.path("disk/filler"));
    CHECK(eventually([&] { return files("/base/").size() == 2 && rows() == "1"; }));
    CHECK(tanist("restore disk/archive disk/big.db").says("No space left"));
    CHECK(files_in(dir.path("disk"), "big.db").empty());
    engine.kill();
}

TEST_CASE_FIXTURE(Archived, "archive: expired files go, and the last state stays") {
    start({"--keep", "200ms", "--base-every", "100ms"});
    // A base that overlaps several commits would need all their log files.
    for (int i = 0; i < 3; ++i) {
        archive_commit();
        REQUIRE(eventually([&] { return status()["archive"]["base"] == status()["log"]["end"]; }));
    }
    CHECK(eventually([&] { return files("/base/").size() <= 2 && files("/log/").size() == 1; }));
    CHECK(rows() == "3");
}

TEST_CASE_FIXTURE(Archived, "archive: an engine that stands in for the service archives, too") {
    start();
    engine.stop();
    commit();
    REQUIRE(engine_ends());
    CHECK(rows() == "1");
}

TEST_CASE_FIXTURE(Archived, "archive: a setting that the running engine lacks is a problem") {
    engine = Daemon(dir, {"--db", db});
    write_text(Layout(db).settings(), "archive = \"disk/archive\"\n");
    CHECK(has_problem("nothing is archived"));
}

TEST_CASE_FIXTURE(Archived, "restore_if_missing: tanistd fills one empty machine after the other") {
    fs::create_directory(archive);
    // A machine that is lost while it removes a history may leave that folder without data.
    for (const char* keep : {"2s", "2s", "200ms"}) {
        lose_machine();
        start({"--restore-if-missing", "true", "--keep", keep});
        REQUIRE(program("CREATE TABLE IF NOT EXISTS t(x)").code == 0);
        archive_commit();
    }
    CHECK(eventually([&] { return shell(dir, "ls disk/archive | wc -l").text == "1\n"; }));
    CHECK(rows() == "3");
}

TEST_CASE_FIXTURE(Archived, "restore_if_missing: the extension fills the database and no other") {
    start();
    archive_commit();
    lose_machine();
    const std::string sql = "INSERT INTO t VALUES(2); VACUUM INTO 'copy.db'";
    CHECK(program(
              sql, "app.db",
              "TANIST_RESTORE_IF_MISSING=true TANIST_ARCHIVE_EVERY=20ms TANIST_ARCHIVE=" + archive)
              .text == "");
    REQUIRE(engine_ends());
    CHECK(rows() == "2");
}

TEST_CASE_FIXTURE(Archived, "restore_if_missing: without its archive, no empty database begins") {
    const Outcome opened =
        program("SELECT 1", "file:new.db?restore_if_missing=true&archive=/no/disk");
    CHECK(opened.says("new.db is missing and was not restored: /no does not exist"));
    archive = "/no/disk";
    CHECK(serve(dir.path("new.db"), {"--restore-if-missing", "true"}).wait() == 1);
    CHECK(!fs::exists(dir.path("new.db")));
}

TEST_CASE_FIXTURE(Archived, "restore_if_missing: it is refused where more may be found elsewhere") {
    every = "1h";
    CHECK(serve(out, {"--restore-if-missing", "true"}).says("mount its disk"));
    start();
    commit();
    engine.kill();
    for (const char* suffix : {"", "-wal", "-shm"}) fs::remove(db + suffix);
    CHECK(serve(db, {"--restore-if-missing", "true"}).says("the archive ends at 1:1"));
    CHECK(serve(out, {"--restore-if-missing", "true", "--replicas", "ipc://" + out + ".sock"})
              .says("promote one of them"));
    CHECK(
        program("SELECT 1", "moved.db", "TANIST_RESTORE_IF_MISSING=true TANIST_ARCHIVE=" + archive)
            .says("of another path"));
}

TEST_CASE_FIXTURE(Archived, "archive: an encrypted one never goes on in plain text") {
    start_encrypted();
    engine.stop();
    for (int machine = 0; machine < 2; ++machine, lose_machine()) {
        engine = serve(db, {"--restore-if-missing", "true", "--encrypt-at-rest", "false",
                            "--encrypt-at-rest-key", dir.path("key")});
        CHECK(has_problem("would write plain text"));
    }
}

TEST_CASE_FIXTURE(Archived,
                  "archive: the URI goes before the environment, a later edit before both") {
    program("INSERT INTO t VALUES(1)", "file:app.db?archive=disk/archive&archive_every=20ms",
            "TANIST_ARCHIVE=off");
    REQUIRE(engine_ends());
    CHECK(rows() == "1");
    engine = Daemon(dir, {"--db", db});  // says nothing, so it archives as before
    archive_commit();
    write_text(Layout(db).settings(), "archive = \"other\"\n");
    CHECK(has_problem("other settings than the newest"));
    CHECK(tanist("doctor app.db").says("has no log files"));
}

TEST_CASE_FIXTURE(Archived, "restore: a copy that archives beside a quiet original never wins") {
    start({"--base-every", "400ms"});
    archive_commit();
    const Daemon copy = serve(dir.path("staging.db"), {"--restore-if-missing", "true"});
    StockSqlite(dir.path("staging.db")).must("DELETE FROM t");
    CHECK(has_problem("a restore cannot choose"));
    CHECK(eventually([&] { return restore().says("two clusters wrote"); }));
    CHECK(tanist("restore disk/archive/" + status().value("group", "") + " out.db").code == 0);
    CHECK(StockSqlite(out).ask("SELECT count(*) FROM t") == "1");
}

TEST_CASE("archive: the history goes on with the new primary, and keeps what it discarded") {
    ArchivedTrio trio("1d");
    for (TrioNode* replica : {&trio.b, &trio.c}) replica->daemon.stop();
    trio.a.ask("INSERT INTO t VALUES('lost')");
    REQUIRE(trio.restores(trio.a));
    const std::string lost = trio.json("status a.db")["position"];
    trio.a.daemon.kill();
    for (TrioNode* replica : {&trio.b, &trio.c}) replica->start(trio.dir);
    trio.must("promote b.db --yes --force --accept-loss --assert-fenced " + trio.a.endpoint);
    CHECK((trio.b.writes() && trio.restores(trio.b)));
    trio.must("restore archive lost.db --to-position " + lost);
    CHECK(StockSqlite(trio.dir.path("lost.db")).ask("SELECT x FROM t") == "lost");
}

TEST_CASE("archive: a replica makes the bases after the first") {
    ArchivedTrio trio("100ms");
    REQUIRE(eventually([&] { return trio.a.writes() && trio.bases() > 1; }));
    CHECK(eventually([&] {
        return trio.b.daemon.says("a base is archived") || trio.c.daemon.says("a base is archived");
    }));
    CHECK(!trio.a.daemon.says("differs"));
    for (TrioNode* node : {&trio.a, &trio.b, &trio.c}) node->daemon.stop();
    fs::remove(files_in(trio.archive, "/base/").front());
    CHECK(trio.restores(trio.a));
}

TEST_CASE("archive: a page that a replica's disk has changed comes into no restore") {
    ArchivedTrio trio("100ms", "CREATE TABLE old AS SELECT zeroblob(99999)");
    trio.c.daemon.stop();
    const auto written = fs::last_write_time(trio.b.db);
    std::fstream(trio.b.db, std::ios::in | std::ios::out).seekp(50'000).put('x');
    fs::last_write_time(trio.b.db, written);
    CHECK(eventually(
        [&] { return trio.a.writes() && trio.a.daemon.says("a replica's base differs"); }));
    CHECK(trio.restores(trio.a));
}

TEST_CASE("archive: a replica reports a primary that archives nothing") {
    Trio trio;
    trio.b.daemon.stop();
    trio.b.options = {"--archive", trio.dir.path("archive"), "--archive-every", "20ms"};
    trio.b.start(trio.dir);
    CHECK(eventually([&] { return trio.run("status b.db").says("does not add its commits"); }));
}

TEST_CASE("restore: a restored file rejoins its cluster as a replica, unless it was changed") {
    ArchivedTrio trio("1d");
    trio.b.daemon.kill();
    shell(trio.dir, "rm -r b.db*");
    for (const char* name : {"b.db", "changed.db"})
        trio.must(std::string("restore archive ") + name);
    REQUIRE(trio.a.writes());
    trio.b.start(trio.dir);
    CHECK(Trio::equal_soon(trio.a, {&trio.b}));
    StockSqlite(trio.dir.path("changed.db")).must("INSERT INTO t VALUES(1)");
    CHECK(shell(trio.dir, kTanistd + " --db changed.db --listen 'tcp://127.0.0.1:*'").code == 3);
}

TEST_CASE_FIXTURE(Archived,
                  "archive: a directory that others can write is neither used nor believed") {
    start();
    fs::permissions(archive, fs::perms(0777));
    commit();
    CHECK(has_problem("chmod go-w " + archive));
    CHECK(restore().code == 3);
    fs::permissions(archive, fs::perms(0755));
    CHECK(eventually([&] { return rows() == "1"; }));
}

TEST_CASE_FIXTURE(Archived,
                  "restore: root takes a user's archive only by hand, and never by his link" *
                      doctest::skip(::geteuid() != 0)) {
    start();
    lose_machine();
    REQUIRE(shell(dir, "sh -c 'chmod 755 .; ln -s disk/archive his; chown -h 65534 his'").code ==
            0);
    CHECK(tanist("restore his out.db").says("a link that another user made"));
    REQUIRE(shell(dir, "chown -R 65534 disk/archive").code == 0);
    CHECK(serve(db, {"--restore-if-missing", "true"}).says("user 65534 can change"));
    CHECK(rows() == "0");
}

TEST_CASE_FIXTURE(Archived, "restore: a lock on the database's directory does not hold it up") {
    start();
    lose_machine();
    Result<File> neighbour = File::open_unchecked(dir.root(), File::Mode::read);
    REQUIRE(*neighbour->try_lock(true));
    CHECK(serve(db, {"--restore-if-missing", "true"}).ready());
}
