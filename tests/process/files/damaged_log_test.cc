// A log is damaged while its daemon runs. Its own node says so, and replication goes on.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "replicator/log/log.h"
#include "replicator/log/segment.h"
#include "tests/support/application.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

using Words = std::vector<std::string>;

constexpr uint64_t kInDelta = kRecordHeaderBytes + 22;
constexpr uint64_t kInHeader = 44;

void flip_byte(const std::string& path, uint64_t at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = file.seekg(static_cast<std::streamoff>(at)).get();
    file.seekp(static_cast<std::streamoff>(at)).put(static_cast<char>(byte ^ 0x40));
}

// The file and the offset of the record that is `back` before the log's end.
std::pair<std::string, uint64_t> place_in(const std::string& db, size_t back = 20) {
    std::vector<std::pair<std::string, uint64_t>> places;
    REQUIRE(walk_log(Layout(db).log(), nullptr, false, [&](auto& segment, auto at, auto&) {
        places.emplace_back(Layout(db).log() + "/" + segment, at);
    }));
    return places.at(places.size() - back);
}
void flip(const std::string& db, uint64_t in_record = kInDelta) {
    const auto [path, at] = place_in(db);
    flip_byte(path, at + in_record);
}

struct Damaged : Pair {
    const std::string endpoint = replica_daemon.endpoint();
    Words options;  // of the primary

    Damaged() : Pair("CREATE TABLE t(x)") { REQUIRE(equal_soon()); }
    Outcome tanist(const std::string& words) const { return shell(dir, kTanist + " " + words); }
    bool shows(const std::string& db, const std::string& part) const {
        return eventually([&] { return tanist("status " + db).says(part); });
    }
    void write(int commits, int bytes = 10) const {
        Application app(primary);
        for (int i = 0; i < commits; ++i)
            REQUIRE(app.run("INSERT INTO t VALUES(randomblob(" + std::to_string(bytes) + "))") ==
                    "ok");
    }
    // A daemon reads its own newest records from memory.
    void restart_engine() {
        engine.stop();
        Words words = options;
        words.insert(words.end(), {"--db", primary, "--replicas", endpoint});
        engine = Daemon(dir, words);
        REQUIRE_MESSAGE(engine.ready(), engine.said());
    }
    void write_without_replica(int bytes = 10) {
        replica_daemon.stop();
        restart_engine();
        write(40, bytes);
        restart_engine();
    }
    // The replica has applied none of its last 40 records, and its daemon has not written them.
    void damage_held_replica(const Words& more = {}, uint64_t in_record = kInDelta) {
        REQUIRE(tanist("hold replica.db").code == 0);
        write(40);
        REQUIRE(shows(primary, "at risk    none"));
        replica_daemon.stop();
        Words words = more;
        words.insert(words.end(), {"--db", replica, "--listen", endpoint});
        replica_daemon = Daemon(dir, words);
        flip(replica, in_record);
    }
    bool is_whole_soon(const std::string& db) const {
        return eventually([&] { return tanist("log verify " + db).code == 0; });
    }
};

struct DamagedTrio : Trio {
    void write(int commits, const std::string& value = "'lost in a'") const {
        Application app(a.db);
        for (int i = 0; i < commits; ++i)
            REQUIRE(app.run("INSERT INTO t VALUES(" + value + ")") == "ok");
    }
    // b takes over without the last commits of a, which is paused.
    void lose_commits_of_a(int commits) {
        b.daemon.stop();
        c.daemon.stop();
        write(commits);
        REQUIRE(eventually([&] { return !path_exists(a.db + "-wal"); }));
        a.pause();
        b.start(dir);
        c.start(dir);
        must("promote b.db --yes --force --accept-loss --assert-fenced " + a.endpoint);
        REQUIRE(b.writes());
    }
    // b takes over without the commits that the replica c has. c is stopped, and `mishap` happens.
    void lose_commits_of_c(const std::string& mishap) {
        b.daemon.stop();
        write(5, "'lost in c'");
        REQUIRE(equal_soon(a, {&c}));
        a.daemon.stop();
        c.daemon.stop();
        b.start(dir);
        must("promote b.db --yes --force --accept-loss --degrade --assert-fenced " + a.endpoint);
        REQUIRE(b.writes());
        befall_c(mishap);
    }
    void befall_c(const std::string& mishap) const {
        REQUIRE(shell(dir, "sh -c '" + mishap + "'").code == 0);
    }
    // Starts the node. Returns everything that it has saved, once it follows b.
    std::string saved_by(TrioNode& node) {
        node.start(dir);
        REQUIRE_MESSAGE(equal_soon(b, {&node}), node.daemon.said());
        const auto saved = json("diverged list " + node.db)["diverged"];
        REQUIRE_MESSAGE(saved.size() == 1, node.daemon.said());
        const std::string tail = node.db + " " + saved[0]["name"].get<std::string>();
        export_after_sync(dir, tail + " lost.db");
        return run("diverged show " + tail).text + file_text(dir.path("lost.db"));
    }
};

const std::string kLoseLog = "rm -r c.db-tanist/log; ";
const std::string kCopyFile = "cp c.db copy; mv copy c.db; ";

}  // namespace

TEST_CASE_FIXTURE(Damaged, "damaged log: the primary names it, and its replica syncs once") {
    SUBCASE("a delta") { write_without_replica(), flip(primary); }
    SUBCASE("the base of a delta") {
        write_without_replica(), flip(primary, kRecordHeaderBytes + 12);
    }
    SUBCASE("a header") { write_without_replica(), flip(primary, kInHeader); }
    SUBCASE("a large record") { write_without_replica(300'000), flip(primary, 100'000); }
    start_replica(endpoint);
    CHECK(equal_soon());
    CHECK(shows(primary, "the log was damaged"));
    CHECK(is_whole_soon(primary));
    write(5);
    CHECK(equal_soon());
    const std::string said = replica_daemon.said();
    CHECK(said.find("sync is installed") == said.rfind("sync is installed"));
    CHECK(!replica_daemon.says("its log failed"));
}

TEST_CASE_FIXTURE(Damaged, "damaged log: removed segments stop neither replica nor next start") {
    options = {"--log-segment-bytes", "64KiB"};
    write_without_replica(3000);
    const std::string first = place_in(primary).first, second = place_in(primary, 8).first;
    REQUIRE(first != second);
    REQUIRE((std::filesystem::remove(first) && std::filesystem::remove(second)));
    start_replica(endpoint);
    CHECK(equal_soon());
    CHECK(eventually([&] { return engine.says(".log was removed"); }));
    CHECK(is_whole_soon(primary));
    restart_engine();
    write(1);
    CHECK(equal_soon());
}

TEST_CASE_FIXTURE(Damaged, "damaged log: a replica that is past the damage needs no sync") {
    write(40);
    REQUIRE(equal_soon());
    options = {"--archive-command", "test -e %p"};
    replica_daemon.stop();
    restart_engine();
    flip(primary);
    write(1, 17'000'000);  // closes the segment, so the archive checks it
    REQUIRE(shows(primary, "the log was damaged"));
    REQUIRE((engine_looks_again() && engine_looks_again()));
    start_replica(endpoint);
    CHECK(equal_soon());
    CHECK(!replica_daemon.says("delta sync"));
    CHECK(is_whole_soon(primary));
}

TEST_CASE_FIXTURE(Damaged, "damaged log: a primary at rest captures again") {
    write(40);
    restart_engine();
    REQUIRE(eventually([&] { return !path_exists(primary + "-wal"); }));
    flip(primary, kInHeader);
    write(1);
    CHECK(equal_soon());
    CHECK(is_whole_soon(primary));
}

TEST_CASE_FIXTURE(Damaged, "damaged log: while capture is held up, the risk is unknown") {
    options = {"--log-segment-bytes", "64KiB"};
    restart_engine();
    std::filesystem::create_directories(Layout(primary).log() + "/fresh.tmp/in the way");
    write(5, 100'000);
    CHECK(shows(primary, "at risk    unknown"));
    std::filesystem::remove_all(Layout(primary).log() + "/fresh.tmp");
    CHECK(shows(primary, "at risk    none"));
}

TEST_CASE_FIXTURE(Damaged, "damaged log: a commit that is held back behind it is confirmed") {
    write_without_replica();
    Application app(primary, {.parameters = "vfs=tanist&ack=durable:1&on_timeout=wait",
                              .extension = kExtension});
    flip(primary);
    app.send("INSERT INTO t VALUES('waits')");
    REQUIRE(eventually([&] {
        return (*Control::open(Layout(primary).control(), false, false))->prepare.logged_word != 0;
    }));
    start_replica(endpoint);
    REQUIRE(eventually([&] { return ask_replica("SELECT count(*) FROM t") == "41"; }));
    CHECK(app.answer() == "ok");
}

TEST_CASE_FIXTURE(Damaged, "damaged log: a replica that cannot apply its own log syncs") {
    SUBCASE("a delta") { damage_held_replica(); }
    SUBCASE("a header") { damage_held_replica({}, kInHeader); }
    REQUIRE(tanist("hold --release replica.db").code == 0);
    CHECK(equal_soon());
    CHECK(!replica_daemon.says("commits that the primary does not have"));
    CHECK(replica_daemon.says("because its log is damaged"));
    CHECK(is_whole_soon(replica));
}

TEST_CASE_FIXTURE(Damaged, "damaged log: a replica that cannot apply it is not promoted") {
    damage_held_replica();
    engine.kill();
    REQUIRE(tanist("hold --release replica.db").code == 0);
    REQUIRE(shows(replica, "its log is damaged"));
    const Outcome promoted = tanist("promote replica.db --yes");
    CHECK(promoted.code == 3);
    CHECK(promoted.says("needs a sync from a primary"));
    CHECK(ask_replica("SELECT count(*) FROM t") == "20");
}

TEST_CASE_FIXTURE(Damaged, "damaged log: no sync begins while the intent cannot be read") {
    damage_held_replica();
    const std::string intent = Layout(replica).intent();
    std::filesystem::rename(intent, intent + ".away");
    std::filesystem::create_directory(intent);
    REQUIRE(tanist("hold --release replica.db").code == 0);
    CHECK(shows(replica, "no sync can begin"));
    std::filesystem::remove(intent);
    std::filesystem::rename(intent + ".away", intent);
    CHECK(equal_soon());
}

TEST_CASE_FIXTURE(Damaged, "damaged log: no sync begins while `led` cannot be read") {
    damage_held_replica();
    const std::string led = Layout(replica).led();
    SUBCASE("no file") { std::filesystem::create_directory(led); }
    SUBCASE("cut short") { std::ofstream(led) << "x"; }
    REQUIRE(tanist("hold --release replica.db").code == 0);
    CHECK(shows(replica, "no sync can begin"));
    std::filesystem::remove(led);
    CHECK(equal_soon());
}

TEST_CASE_FIXTURE(Damaged, "damaged log: a replica that lags on purpose waits for its operator") {
    damage_held_replica({"--apply-delay", "1ms"});
    REQUIRE(tanist("hold --release replica.db").code == 0);
    REQUIRE(shows(replica, "`tanist resync`"));
    CHECK(ask_replica("SELECT count(*) FROM t") != "40");
    CHECK(tanist("backup replica.db kept.db").code == 0);
    CHECK(eventually([&] { return tanist("resync app.db " + endpoint).code == 0; }));
    CHECK(equal_soon());
    CHECK(eventually([&] { return !tanist("status replica.db").says("damaged log"); }));
}

TEST_CASE_FIXTURE(Damaged, "damaged log: the way on promotes no replica that cannot apply it") {
    damage_held_replica({"--apply-delay", "1ms"});
    REQUIRE(tanist("hold --release replica.db").code == 0);
    REQUIRE(shows(replica, "`tanist resync`"));
    engine.kill();
    CHECK(shows(replica, "tanist backup"));
    CHECK(!tanist("status replica.db").says("tanist promote"));
}

TEST_CASE_FIXTURE(DamagedTrio, "damaged log: a replica that finds it at its start syncs") {
    b.options = {"--log-segment-bytes", "64KiB"};
    restart();
    write(130, "randomblob(3000)");
    REQUIRE(equal_soon(a, {&b}));
    b.daemon.stop();
    std::filesystem::remove(Layout(b.db).recent_pages());   // so the start reads the records
    flip_byte(place_in(b.db, 8).first, kRecordsAt + 2000);  // not a closed segment's last record
    b.start(dir);
    REQUIRE(a.writes());
    CHECK(equal_soon(a, {&b}));
    CHECK(json("diverged list b.db")["diverged"].empty());
}

TEST_CASE_FIXTURE(DamagedTrio, "damaged log: a primary hands over, and follows") {
    write(40);
    REQUIRE(equal_soon(a, {&b, &c}));
    flip(a.db);
    CHECK(run("switchover a.db --to " + b.endpoint).code == 0);
    REQUIRE(b.writes());
    CHECK(equal_soon(b, {&a, &c}));
    CHECK(json("diverged list a.db")["diverged"].empty());
}

TEST_CASE_FIXTURE(DamagedTrio, "damaged log: commits that only the database has are saved") {
    a.options = {"--log-segment-bytes", "64KiB"};
    restart();
    SUBCASE("in the last segment") { lose_commits_of_a(30); }
    SUBCASE("in a closed one") { lose_commits_of_a(120); }
    flip(a.db);
    a.go_on();
    REQUIRE(equal_soon(b, {&a, &c}));
    const auto saved = json("diverged list a.db")["diverged"];
    REQUIRE(saved.size() == 1);
    export_after_sync(dir, "a.db " + saved[0]["name"].get<std::string>() + " lost.db");
    CHECK(file_text(dir.path("lost.db")).find("lost in a") != std::string::npos);
}

TEST_CASE_FIXTURE(DamagedTrio, "lost log: diverged commits are saved from a file in doubt") {
    SUBCASE("copied") { lose_commits_of_c(kLoseLog + kCopyFile); }
    SUBCASE("touched") { lose_commits_of_c(kLoseLog + "touch c.db"); }
    SUBCASE("without intent") { lose_commits_of_c(kLoseLog + "rm c.db-tanist/intent"); }
    SUBCASE("with a damaged intent") { lose_commits_of_c(kLoseLog + "echo x >c.db-tanist/intent"); }
    SUBCASE("with an emptied intent") { lose_commits_of_c(kLoseLog + ": >c.db-tanist/intent"); }
    SUBCASE("without intent, after a backup") {
        lose_commits_of_c(kLoseLog + "rm c.db-tanist/intent; " + kTanist + " backup c.db kept.db");
    }
    const std::string saved = saved_by(c);
    CHECK(saved.find("lost in c") != std::string::npos);
    CHECK(saved.find("may be another database") != std::string::npos);
}

TEST_CASE_FIXTURE(DamagedTrio, "lost log: the doubt about a file outlasts restarts") {
    SUBCASE("copied") { lose_commits_of_c(kLoseLog + kCopyFile); }
    SUBCASE("without intent") { lose_commits_of_c(kLoseLog + "rm c.db-tanist/intent"); }
    b.pause();
    for (int i = 0; i < 2; ++i) c.start(dir), c.daemon.kill();
    b.go_on();
    CHECK(saved_by(c).find("lost in c") != std::string::npos);
}

TEST_CASE_FIXTURE(DamagedTrio, "lost log: a lost intent is made anew from the log") {
    lose_commits_of_c("rm c.db-tanist/intent");
    b.pause();
    c.start(dir);
    c.daemon.stop();
    befall_c(kLoseLog);
    b.go_on();
    CHECK(saved_by(c).find("lost in c") != std::string::npos);
}

TEST_CASE_FIXTURE(DamagedTrio, "lost log: a former primary's new log proves nothing") {
    write(10, "'common'");
    REQUIRE(equal_soon(a, {&b}));
    std::filesystem::remove(b.db);  // after its sync, the log of b begins later
    REQUIRE(eventually([&] { return b.daemon.says("was removed") && all_stream(a); }));
    REQUIRE(equal_soon(a, {&b}));
    lose_commits_of_a(5);
    a.daemon.kill();
    std::filesystem::remove_all(Layout(a.db).log());
    CHECK(saved_by(a).find("lost in a") != std::string::npos);
}

TEST_CASE_FIXTURE(DamagedTrio, "lost log: diverged commits that no file has raise an alarm") {
    SUBCASE("removed") { lose_commits_of_c(kLoseLog + "rm c.db"); }
    SUBCASE("emptied") { lose_commits_of_c(kLoseLog + ": >c.db"); }
    SUBCASE("damaged") { lose_commits_of_c(kLoseLog + "yes | head -c 8192 >c.db"); }
    CHECK(saved_by(c).find("are not saved") != std::string::npos);
    CHECK(run("status c.db").says("may lack commits that this node had"));
}

TEST_CASE_FIXTURE(DamagedTrio, "lost log: a file in doubt is not saved if the primary has all") {
    c.daemon.stop();
    must("switchover a.db --to " + b.endpoint);
    SUBCASE("copied") { befall_c(kLoseLog + kCopyFile); }
    SUBCASE("removed") { befall_c(kLoseLog + "rm c.db"); }
    SUBCASE("with its log, without intent") { befall_c("rm c.db-tanist/intent"); }
    c.start(dir);
    REQUIRE(b.writes());
    CHECK(equal_soon(b, {&c}));
    CHECK(json("diverged list c.db")["diverged"].empty());
    CHECK(!path_exists(Layout(c.db).alarm()));
}

TEST_CASE_FIXTURE(DamagedTrio, "lost log: a due sync replaces a backup in rollback mode") {
    a.daemon.stop();
    c.daemon.stop();
    befall_c(kLoseLog);
    befall_c(kCopyFile);
    c.start(dir);
    c.daemon.stop();
    befall_c("rm -f c.db c.db-wal c.db-shm");
    StockSqlite(c.db).must("CREATE TABLE in_rollback_mode(x)");
    c.start(dir);
    a.start(dir);
    CHECK(equal_soon(a, {&c}));
}
