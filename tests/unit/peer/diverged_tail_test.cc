#include "replicator/peer/local/diverged_tail.h"

#include <doctest/doctest.h>

#include "tests/unit/log/log_fixture.h"

using namespace tanist;

TEST_CASE_FIXTURE(LogFixture, "diverged tail: a second cut further back saves the rest, too") {
    const Layout layout(dir.path("a.db"));
    REQUIRE(make_directory(layout.directory).ok());
    std::vector<LogPoint> points;
    for (int i = 0; i < 10; ++i) {
        append(1);
        points.push_back(log->end());
    }
    for (const size_t common : {8u, 5u}) {
        Divergence found;
        found.common = points[common - 1];
        found.proved = true;
        CHECK(save_diverged_tail(linked_sqlite(), layout, {}, *log, found)->commits == 10 - common);
    }
}
