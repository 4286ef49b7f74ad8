// What an operator gets back of commits that a failover discarded: rows, where the pages tell.
#include <doctest/doctest.h>

#include <filesystem>

#include "replicator/os/file.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

constexpr const char* kRows =
    "CREATE TABLE person(id INTEGER PRIMARY KEY, name TEXT, photo BLOB, score REAL);"
    "CREATE INDEX by_name ON person(name);"
    "CREATE TABLE setting(name TEXT PRIMARY KEY, value) WITHOUT ROWID;"
    "INSERT INTO setting VALUES('color', 'red');"
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000)"
    " INSERT INTO person SELECT i, 'name ' || i, NULL, i / 2.0 FROM n";

// a had commits that only it knows, then b was promoted, wrote, and a came back.
struct Discarded {
    Trio trio;
    std::string name;
    std::string out;

    Discarded(const std::string& by_a, const std::string& by_b, bool encrypted = false,
              const std::string& before_both = "") {
        StockSqlite(trio.a.db).must(kRows + (";" + before_both));
        if (encrypted) {
            REQUIRE(trio.a.daemon.stop() == 0);
            std::ofstream(Layout(trio.a.db).settings(), std::ios::app)
                << "\nencrypt_at_rest = true\n";
            trio.a.start(trio.dir);
        }
        REQUIRE(Trio::equal_soon(trio.a, {&trio.b, &trio.c}));
        trio.b.daemon.kill();
        trio.c.daemon.kill();
        const uint64_t before = trio.json("status a.db")["log"]["end"];
        StockSqlite(trio.a.db).must(by_a);
        REQUIRE(eventually([&] { return trio.json("status a.db")["log"]["end"] > before; }));
        trio.a.daemon.kill();
        trio.b.start(trio.dir);
        trio.c.start(trio.dir);
        trio.must("promote b.db --yes");
        StockSqlite(trio.b.db).must(by_b);
        trio.a.start(trio.dir);
        REQUIRE(Trio::equal_soon(trio.b, {&trio.a}));
        const auto list = trio.json("diverged list a.db")["diverged"];
        REQUIRE(list.size() == 1);
        name = list[0]["name"];
        export_to("lost.db");
    }
    void export_to(const std::string& file) {
        export_after_sync(trio.dir, "a.db " + name + " " + file);
        out = trio.dir.path(file);
    }
    std::string ask(const std::string& sql) const { return StockSqlite(out).ask(sql); }
};

}  // namespace

TEST_CASE("diverged export: rows side by side, those that differ and no others") {
    const Discarded export_of(
        "BEGIN; UPDATE person SET name = 'lost', photo = zeroblob(20000) WHERE id = 5;"
        "DELETE FROM person WHERE id = 7; INSERT INTO person VALUES(9000, 'new', NULL, 1.5);"
        "CREATE TABLE extra(x); INSERT INTO extra VALUES(-3); COMMIT",
        "UPDATE person SET name = 'kept', score = 0.1 WHERE id = 5");
    const auto row = [&](const std::string& which) {
        return export_of.ask(
            "SELECT group_concat(kind || '|' || coalesce(here, '-') || '|' || coalesce(now, '-'), "
            "' ') FROM tanist_row WHERE " +
            which);
    };
    CHECK(row("tbl='person' AND key=5 AND col='name'") == "changed|lost|kept");
    CHECK(row("tbl='person' AND key=5 AND col='score'") == "changed|2.5|0.1");
    CHECK(export_of.ask("SELECT length(here) FROM tanist_row WHERE col='photo' AND key=5") ==
          "20000");
    CHECK(row("tbl='person' AND key=7 AND col='name'") == "only now|-|name 7");
    CHECK(row("tbl='person' AND key=9000 AND col='id'") == "only here|9000|-");
    CHECK(row("tbl='extra'") == "only here|-3|-");
    CHECK(export_of.ask("SELECT count(DISTINCT key) FROM tanist_row WHERE tbl='person'") == "3");
}

TEST_CASE("diverged export: encrypted at rest, the saved commits show nothing, and are read") {
    const Discarded export_of("UPDATE person SET name = 'a secret sentence' WHERE id = 5",
                              "SELECT 1", true);
    CHECK(export_of.ask("SELECT here FROM tanist_row WHERE key=5") == "a secret sentence");
    int files = 0;
    for (const auto& entry :
         std::filesystem::recursive_directory_iterator(Layout(export_of.trio.a.db).diverged())) {
        if (!entry.is_regular_file()) continue;
        const std::string path = entry.path().string();
        CAPTURE(path);
        CHECK((stat_path(path)->mode & 0777) == 0600);
        CHECK(file_text(path).find("secret") == std::string::npos);
        files += 1;
    }
    CHECK(files > 1);
}

TEST_CASE("diverged export: what has no rowid is there as pages") {
    const Discarded export_of("UPDATE setting SET value = 'blue'", "SELECT 1");
    CHECK(export_of.ask("SELECT count(*) FROM tanist_row") == "0");
    CHECK(export_of.ask("SELECT count(*) FROM tanist_page WHERE in_rows = 0 AND "
                        "instr(here, 'blue') AND instr(now, 'red')") == "1");
}

TEST_CASE("diverged export: a long value has no part of the other history") {
    // A row that keeps its size is overwritten in place, so its overflow pages are not written.
    const Discarded export_of("UPDATE person SET name = upper(name) WHERE id IN (1, 2)",
                              "UPDATE person SET photo = randomblob(9000) WHERE id = 1", false,
                              "UPDATE person SET photo = zeroblob(9000) WHERE id = 1");
    CHECK(export_of.ask("SELECT key FROM tanist_row WHERE here = zeroblob(9000) AND NOT doubted") ==
          "1");
}

TEST_CASE("diverged export: deleted rows are found wherever the primary has them now") {
    const Discarded export_of("DELETE FROM person WHERE id BETWEEN 1001 AND 3000 OR id = 4500",
                              "UPDATE person SET photo = zeroblob(300); VACUUM");
    CHECK(export_of.ask("SELECT count(DISTINCT key) FROM tanist_row WHERE kind = 'only now'") ==
          "2001");
}

TEST_CASE("diverged export: columns meet by name, and an added one has its default") {
    const Discarded export_of("UPDATE person SET score = 7, role = NULL WHERE id = 5",
                              "ALTER TABLE person DROP COLUMN photo", false,
                              "ALTER TABLE person ADD COLUMN role DEFAULT 'admin'");
    CHECK(export_of.ask("SELECT group_concat(col || quote(here) || now) FROM tanist_row") ==
          "score7.02.5,roleNULLadmin");
    CHECK(export_of.ask("SELECT group_concat(name) FROM tanist_schema") == "person");
}

TEST_CASE("diverged export: a page that the primary gave to another table is no row of that") {
    const Discarded export_of(
        "UPDATE person SET score = -1 WHERE id = 2500",
        "DELETE FROM person WHERE id BETWEEN 2000 AND 3000; CREATE TABLE other"
        " AS SELECT zeroblob(1000) FROM person LIMIT 100");
    CHECK(export_of.ask(
              "SELECT count(*) FROM tanist_row WHERE tbl = 'other' AND kind = 'only here'") == "0");
    CHECK(export_of.ask("SELECT here FROM tanist_row WHERE key = 2500 AND col = 'score'") ==
          "-1.0");
}

TEST_CASE("diverged export: without the saved context every row is doubted") {
    Discarded export_of("UPDATE person SET name = 'lost' WHERE id = 5", "SELECT 1");
    CHECK(export_of.ask("SELECT doubted FROM tanist_row WHERE here = 'lost'") == "0");
    CHECK(shell(export_of.trio.dir, "find a.db-tanist/diverged/*/context -size +1M").text.empty());
    std::filesystem::remove_all(Layout(export_of.trio.a.db).diverged() + "/" + export_of.name +
                                "/context");
    export_of.export_to("again.db");
    CHECK(export_of.ask("SELECT doubted FROM tanist_row WHERE here = 'lost'") == "1");
}

TEST_CASE("diverged export: a new page of both histories belongs to the table that got it here") {
    const auto fill = [](const std::string& table) {
        return "INSERT INTO " + table + " SELECT printf('%1000s', '" + table +
               "') FROM person LIMIT 12;";
    };
    std::string before = "CREATE TABLE one(x); CREATE TABLE two(x);", by_a, by_b = fill("two");
    SUBCASE("a leaf of each") { before += fill("one") + fill("two"); }
    SUBCASE("a root here") { before = "CREATE TABLE two(x)", by_a = "CREATE TABLE one(x);"; }
    SUBCASE("a root now") {
        by_b = "CREATE TABLE three(x); CREATE TABLE four(x);" + fill("four");
        for (int i = 0; i < 100; ++i)
            before += "CREATE TABLE long_name_" + std::to_string(i) + "(x);";
    }
    const Discarded export_of(by_a + fill("one"), by_b, false, before);
    CHECK(export_of.ask("SELECT group_concat(DISTINCT tbl) FROM tanist_row WHERE here NOTNULL") ==
          "one");
    CHECK(export_of.ask("SELECT count(*) FROM tanist_row WHERE tbl = 'one'") == "12");
}
