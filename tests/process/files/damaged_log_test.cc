// A log is damaged while its daemon runs. Its own node says so, and replication goes on.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "replicator/log/log.h"
#include "tests/support/application.h"
#include "tests/support/daemons.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

using Words = std::vector<std::string>;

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
    // The file and the offset of the record that is 20 before the log's end.
    std::pair<std::string, uint64_t> place_in(const std::string& db) const {
        std::vector<std::pair<std::string, uint64_t>> places;
        REQUIRE(walk_log(Layout(db).log(), nullptr, false, [&](auto& segment, auto at, auto&) {
            places.emplace_back(Layout(db).log() + "/" + segment, at);
        }));
        return places.at(places.size() - 20);
    }
    void flip(const std::string& db, uint64_t in_record = kRecordHeaderBytes + 22) const {
        const auto [path, at] = place_in(db);
        std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
        const auto offset = static_cast<std::streamoff>(at + in_record);
        const int byte = file.seekg(offset).get();
        file.seekp(offset).put(static_cast<char>(byte ^ 0x40));
    }
    // The replica has applied none of its last 40 records, and its daemon has not written them.
    void damage_held_replica(const Words& more = {}) {
        REQUIRE(tanist("hold replica.db").code == 0);
        write(40);
        REQUIRE(shows(primary, "at risk    none"));
        replica_daemon.stop();
        Words words = more;
        words.insert(words.end(), {"--db", replica, "--listen", endpoint});
        replica_daemon = Daemon(dir, words);
        flip(replica);
    }
    bool is_whole_soon(const std::string& db) const {
        return eventually([&] { return tanist("log verify " + db).code == 0; });
    }
};

}  // namespace

TEST_CASE_FIXTURE(Damaged, "damaged log: the primary names it, and its replica syncs once") {
    SUBCASE("a delta") { write_without_replica(), flip(primary); }
    SUBCASE("the base of a delta") {
        write_without_replica(), flip(primary, kRecordHeaderBytes + 12);
    }
    SUBCASE("a header") { write_without_replica(), flip(primary, 44); }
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

TEST_CASE_FIXTURE(Damaged, "damaged log: a removed segment stops neither replica nor next start") {
    options = {"--log-segment-bytes", "64KiB"};
    write_without_replica(3000);
    std::filesystem::remove(place_in(primary).first);
    start_replica(endpoint);
    CHECK(equal_soon());
    CHECK(engine.says(".log was removed"));
    CHECK(is_whole_soon(primary));
    restart_engine();
    write(1);
    CHECK(equal_soon());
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
    damage_held_replica();
    REQUIRE(tanist("hold --release replica.db").code == 0);
    CHECK(equal_soon());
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
}

TEST_CASE_FIXTURE(Damaged, "damaged log: a replica that lags on purpose waits for its operator") {
    damage_held_replica({"--apply-delay", "1ms"});
    REQUIRE(tanist("hold --release replica.db").code == 0);
    REQUIRE(shows(replica, "`tanist resync`"));
    CHECK(ask_replica("SELECT count(*) FROM t") != "40");
    CHECK(eventually([&] { return tanist("resync app.db " + endpoint).code == 0; }));
    CHECK(equal_soon());
}
