#include <filesystem>

#include "tests/unit/log/log_fixture.h"

namespace tanist {
namespace {

struct LongLog : LogFixture {
    LongLog() { append(300); }
    LogPoint point(uint64_t lsn) { return log->reader()->header_of(Lsn(lsn))->point(); }
    Status truncate(const LogPoint& last) {
        Status done = Log::truncate(std::move(log), last);
        REQUIRE_MESSAGE(reopen(), error);
        return done;
    }
};

TEST_CASE_FIXTURE(LongLog, "truncate: the log keeps the earlier records, and goes on after them") {
    uint64_t last = 0;
    SUBCASE("in the first segment") { last = 1; }
    SUBCASE("between two segments") { last = log->last_segment_first().value - 1; }
    SUBCASE("in the last segment") { last = 299; }
    SUBCASE("at the end") { last = 300; }
    REQUIRE(truncate(point(last)).ok());
    CHECK(end_lsn() == last);
    append(100, 2);
    CHECK(walk_log(log_dir(), nullptr, true, {})->records == last + 100);
}

TEST_CASE_FIXTURE(LongLog, "truncate: a point of another history drops nothing") {
    CHECK(truncate({point(5).position, {}}).error().code == Errc::invalid);
    CHECK(end_lsn() == 300);
}

TEST_CASE_FIXTURE(LongLog, "truncate: a hard link to a segment keeps its bytes") {
    std::filesystem::create_hard_link(segment_path(1), dir.path("link"));
    const Bytes before = *read_file(dir.path("link"), 1 << 20);
    REQUIRE(truncate(point(5)).ok());
    CHECK(*read_file(dir.path("link"), 1 << 20) == before);
}

}  // namespace
}  // namespace tanist
