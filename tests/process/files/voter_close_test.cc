// The last close on a voter whose daemon was killed.
#include <doctest/doctest.h>

#include "tests/support/electorate.h"
#include "tests/support/stock_program.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

// Nobody takes over, so `a` is the primary again when it comes back.
struct KilledPrimary : Electorate {
    const std::string gaps_before = gaps();
    KilledPrimary() {
        Application app(a.db, {.parameters = "vfs=tanist", .extension = kExtension});
        REQUIRE(app.run("INSERT INTO t VALUES('confirmed')") == "ok");
        for (Voter* node : {&b, &c, &a}) node->daemon.kill();
        stock(a.db, "INSERT INTO t VALUES('not captured')");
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
