// The last close on a voter or a fenced node whose daemon was killed.
#include <doctest/doctest.h>

#include "tests/support/electorate.h"
#include "tests/support/stock_program.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// Nobody takes over, so `a` is the primary again when it comes back.
struct KilledPrimary : Electorate {
    const std::string gaps_before = gaps();
    explicit KilledPrimary(const std::string& before_close = "true") {
        Application app(a.db, {.parameters = "vfs=tanist", .extension = kExtension});
        REQUIRE(app.run("INSERT INTO t VALUES('confirmed')") == "ok");
        for (Voter* node : {&b, &c, &a}) node->daemon.kill();
        stock(a.db, "INSERT INTO t VALUES('not captured')");
        shell(dir, before_close);
    }
    std::string gaps() const { return run("log dump a.db | grep -ci gap").text; }
    void start_all() {
        for (Voter* node : {&a, &b, &c}) start(*node);
    }
};

}  // namespace

TEST_CASE_FIXTURE(KilledPrimary, "voter: the file alone is complete after the last close") {
    REQUIRE(is_one_file(a.db));
    std::filesystem::copy_file(a.db, dir.path("copy.db"));
    CHECK(stock(dir.path("copy.db"), "SELECT count(*) FROM t") == "2\n");
}

TEST_CASE_FIXTURE(KilledPrimary, "voter: a last close without its daemon leaves no gap") {
    REQUIRE(is_one_file(a.db));
    start_all();
    REQUIRE(elected({&a, &b, &c}) != nullptr);
    CHECK(equal_soon(a, {&b, &c}));
    CHECK(gaps() == gaps_before);
}

// The voter is suspect only if its next daemon finds no log.
TEST_CASE("voter: a last close makes no log in the place of a lost one") {
    const KilledPrimary group("rm a.db-tanist/log/*");
    CHECK(std::filesystem::is_empty(group.a.db + "-tanist/log"));
    CHECK(file_text(group.a.db + "-tanist/engine.log").find("WAL stays") != std::string::npos);
}

TEST_CASE("fenced: the file alone is complete after the last close") {
    Pair pair("CREATE TABLE t(x)");
    SUBCASE("by tanistd") {}
    SUBCASE("by the extension") { ::setenv("TANIST_DAEMON", "/nowhere", 1); }
    {
        Application app(pair.primary, {.parameters = "vfs=tanist", .extension = kExtension});
        ::unsetenv("TANIST_DAEMON");
        REQUIRE(app.run("INSERT INTO t VALUES(1)") == "ok");
        REQUIRE(shell(pair.dir, kTanist + " fence " + pair.primary).code == 0);
        pair.engine.kill();
    }
    CHECK_FALSE(path_exists(pair.primary + "-wal"));
}
