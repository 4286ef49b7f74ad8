// `tanist backup`: what the copy is, what it leaves behind, and what it refuses.
#include <doctest/doctest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <thread>

#include "tests/support/application.h"
#include "tests/support/daemons.h"

using namespace tanist;
using namespace tanist::testing;
using Json = nlohmann::json;

namespace {

namespace fs = std::filesystem;

Outcome back_up(const TempDir& dir, const std::string& what) {
    return shell(dir, kTanist + " backup " + what);
}

size_t files_like(const TempDir& dir, const std::string& start) {
    size_t count = 0;
    for (const auto& entry : fs::directory_iterator(dir.root())) {
        count += entry.path().filename().string().starts_with(start) ? 1 : 0;
    }
    return count;
}

std::string rows(int count, int bytes) {
    return "CREATE TABLE t(x); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE "
           "i<" +
           std::to_string(count) + ") INSERT INTO t SELECT randomblob(" + std::to_string(bytes) +
           ") FROM n";
}

}  // namespace

TEST_CASE("backup: a replica's copy is equal, writable for everybody, and one file") {
    Pair pair(rows(300, 400));
    REQUIRE(pair.equal_soon());
    const Outcome done = back_up(pair.dir, "replica.db copy.db");
    CHECK_MESSAGE(done.code == 0, done.text);
    CHECK(image_of(pair.dir.path("copy.db")) == image_of(pair.primary));
    CHECK(StockSqlite(pair.dir.path("copy.db")).run("DELETE FROM t") == SQLITE_OK);
    CHECK(files_like(pair.dir, "copy.db") == 1);
}

// The writer makes one record of the log with each row. The copy takes longer than a commit.
TEST_CASE("backup: beside a writer, the copy has what was committed up to its position") {
    Pair pair(rows(10'000, 3000) + "; ALTER TABLE t RENAME TO long; CREATE TABLE t(x)");
    REQUIRE(pair.equal_soon());
    Application writer(pair.primary);
    for (const char* from : {"app.db", "replica.db"}) {
        CAPTURE(from);
        const std::string copy = std::string("of-") + from;
        std::atomic<bool> copied{false};
        std::thread writes([&] {
            while (!copied.load()) writer.run("INSERT INTO t VALUES(randomblob(900))");
        });
        const Outcome done = back_up(pair.dir, std::string(from) + " " + copy + " --json");
        copied.store(true);
        writes.join();
        REQUIRE_MESSAGE(done.code == 0, done.text);
        REQUIRE(pair.equal_soon());
        const auto at = parse_position(Json::parse(done.text).value("position", ""));
        REQUIRE_MESSAGE(at, done.text);
        const std::string status = shell(pair.dir, kTanist + " status app.db --json").text;
        const uint64_t end = Json::parse(status)["log"]["end"];
        const std::string count = "SELECT count(*) FROM t";
        const uint64_t missing =
            std::stoull(pair.ask(count)) - std::stoull(StockSqlite(pair.dir.path(copy)).ask(count));
        CHECK(end - at->lsn.value == missing);
    }
}

TEST_CASE("backup: an existing file is left alone") {
    TempDir dir;
    StockSqlite(dir.path("app.db")).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    write_text(dir.path("copy.db"), "precious");
    const Outcome refused = back_up(dir, "app.db copy.db");
    CHECK(refused.code == 3);
    CHECK(refused.says("copy.db exists already"));
    CHECK(file_text(dir.path("copy.db")) == "precious");
}

TEST_CASE("backup: a copy that does not pass the check is removed") {
    TempDir dir;
    StockSqlite(dir.path("app.db")).must("PRAGMA journal_mode=WAL; " + rows(300, 400));
    std::fstream file(dir.path("app.db"), std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(10 * 4096);
    file << std::string(100, '\7');
    file.close();
    const Outcome failed = back_up(dir, "app.db copy.db");
    CHECK(failed.code == 1);
    CHECK_MESSAGE(failed.says("integrity_check: "), failed.text);
    CHECK(files_like(dir, "copy.db") == 0);
}

TEST_CASE("backup: a killed one leaves nothing under the name, and the next one cleans up") {
    TempDir dir;
    StockSqlite(dir.path("app.db")).must("PRAGMA journal_mode=WAL; " + rows(20'000, 3000));
    const auto begin = [&] {
        Child child({kTanist, "backup", dir.path("app.db"), dir.path("copy.db")},
                    ChildOptions{.log = dir.path("killed.log")});
        REQUIRE(eventually([&] { return files_like(dir, "copy.db.part-") == 1; }));
        return child;
    };
    Child ended = begin();
    ended.signal(SIGTERM);
    REQUIRE(ended.wait_end(std::chrono::seconds(60)));
    CHECK(files_like(dir, "copy.db") == 0);
    begin().kill();
    CHECK(files_like(dir, "copy.db") == 1);
    CHECK_FALSE(fs::exists(dir.path("copy.db")));
    CHECK(back_up(dir, "app.db copy.db").code == 0);
    CHECK(files_like(dir, "copy.db") == 1);
    CHECK(image_of(dir.path("copy.db")) == image_of(dir.path("app.db")));
}

TEST_CASE("backup: the copy is private, because a private directory may hide the original") {
    TempDir dir;
    StockSqlite(dir.path("app.db")).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    fs::permissions(dir.path("app.db"), fs::perms(0664));
    REQUIRE(shell(dir, "bash -c 'umask 027; " + kTanist + " backup app.db copy.db'").code == 0);
    CHECK(fs::status(dir.path("copy.db")).permissions() == fs::perms(0600));
}

TEST_CASE("backup: a replica's copy is writable without the check, too") {
    Pair pair(rows(3, 40));
    REQUIRE(pair.equal_soon());
    REQUIRE(back_up(pair.dir, "replica.db copy.db --no-check").code == 0);
    CHECK(StockSqlite(pair.dir.path("copy.db")).run("DELETE FROM t") == SQLITE_OK);
}

TEST_CASE("backup: a name is refused if an old WAL has it") {
    TempDir dir;
    StockSqlite(dir.path("app.db")).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    write_text(dir.path("copy.db-wal"), "frames of another database");
    CHECK(back_up(dir, "app.db copy.db").says("copy.db-wal exists already"));
}

TEST_CASE("backup: the check runs no constraint of the schema") {
    TempDir dir;
    StockSqlite(dir.path("app.db"))
        .must(
            "PRAGMA journal_mode=WAL; PRAGMA ignore_check_constraints=ON;"
            "CREATE TABLE t(x CHECK(json(x))); INSERT INTO t VALUES('{')");
    const Outcome done = back_up(dir, "app.db 'a?b#%41.db'");
    CHECK_MESSAGE(done.code == 0, done.text);
}

TEST_CASE(
    "backup: root's copy is readable for no other group, and is the owner's in his directory") {
    if (::geteuid() != 0) return;
    TempDir dir;
    fs::create_directory(dir.path("home"));
    StockSqlite(dir.path("home/app.db")).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x)");
    REQUIRE(shell(dir, "sh -c 'chmod 755 .; chmod 640 home/*; chown -R 65534:7 home'").code == 0);
    REQUIRE(back_up(dir, "home/app.db copy.db").code == 0);
    CHECK(shell(dir, "stat -c %u:%a copy.db").text == "0:600\n");
    REQUIRE(back_up(dir, "home/app.db home/copy.db").code == 0);
    CHECK(shell(dir, "stat -c %u:%a home/copy.db").text == "65534:600\n");
    REQUIRE(shell(dir, "install -d -o 65533 third").code == 0);
    CHECK(back_up(dir, "home/app.db third/copy.db").says("would belong to user 65533"));
    CHECK(fs::is_empty(dir.path("third")));
}
