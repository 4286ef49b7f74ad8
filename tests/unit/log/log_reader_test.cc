#include <thread>

#include "tests/support/bytes_read.h"
#include "tests/unit/log/log_fixture.h"

using namespace tanist;

TEST_CASE_FIXTURE(LogFixture, "log_reader: only the first reader walks to the end of a segment") {
    options.segment_bytes = 4 << 20;
    REQUIRE(reopen());
    append(2000);
    REQUIRE(log->reader()->header_of(Lsn(2000)).ok());
    const uint64_t before = bytes_read();
    const auto reader = log->reader();
    CHECK(reader->header_of(Lsn(1990)).ok());
    CHECK(bytes_read() - before < log->stat().bytes / 10);
    for (uint64_t lsn = 2000; lsn > 0; --lsn) REQUIRE(reader->header_of(Lsn(lsn)).ok());
}

TEST_CASE_FIXTURE(LogFixture, "log_reader: a look for an abort beside an append opens no file") {
    append(1);
    const auto reader = log->reader();
    REQUIRE(reader->header_of(Lsn(1)));
    REQUIRE(remove_path(segment_path(1)));  // a second open would fail
    for (uint64_t lsn = 1; lsn < 80; ++lsn) {
        const RecordHeader last = *reader->header_of(Lsn(lsn));
        const std::jthread writer([&] { append(1); });
        bool answers = true;
        while (answers && end_lsn() == lsn) answers = reader->is_aborted(last).ok();
        REQUIRE(answers);
    }
}
