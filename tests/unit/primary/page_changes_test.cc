#include "replicator/primary/pages/page_changes.h"

#include <doctest/doctest.h>

#include "tests/support/primary.h"

using namespace tanist;

TEST_CASE("page changes: the last record that wrote a page") {
    Primary primary;
    const LogPoint first = primary.commit("INSERT INTO t VALUES(1, randomblob(9000))");
    PageChanges changes(first.position.lsn, primary.db_pages());
    const LogPoint second = primary.commit("UPDATE t SET x = randomblob(9000)");
    const auto log = primary.log->reader();
    REQUIRE(changes.follow(*log, second.position.lsn).ok());
    CHECK(changes.last_change(1) == Lsn(0));  // with a WAL, page 1 changes only with the size
    CHECK(changes.last_change(primary.db_pages()) == second.position.lsn);
}

// SQLite may make the file longer without writing each new page.
TEST_CASE("page changes: a new size changes every page beyond the old one") {
    Primary primary;
    const LogPoint before = primary.commit("INSERT INTO t VALUES(1, 1)");
    const uint32_t old_size = primary.db_pages();
    PageChanges changes(before.position.lsn, old_size);
    const LogPoint grown = primary.commit("INSERT INTO t VALUES(2, randomblob(90000))");
    REQUIRE(changes.follow(*primary.log->reader(), grown.position.lsn).ok());
    CHECK(changes.last_change(old_size + 5) == grown.position.lsn);
    CHECK(changes.last_change(1'000'000) == grown.position.lsn);
}

TEST_CASE("page changes: nothing is known across a gap") {
    Primary primary;
    PageChanges changes(primary.end().position.lsn, primary.db_pages());
    const LogPoint gap = primary.mark(RecordKind::gap);
    const Status followed = changes.follow(*primary.log->reader(), gap.position.lsn);
    REQUIRE_FALSE(followed.ok());
    CHECK(followed.error().code == Errc::refused);
}
