#include <filesystem>

#include "tests/unit/log/log_fixture.h"

using namespace tanist;

namespace {

// Ten records in one segment. The third one has a wrong byte.
struct DamagedLog : LogFixture {
    DamagedLog() {
        append(10);
        flip_third();
    }
    void flip_third() { flip_byte(1, kRecordsAt + 2 * kSmallRecordBytes + 300); }
    bool is_found() { return !log->check(Lsn(1), Lsn(UINT64_MAX)); }
    uint64_t first_after_drop(uint64_t needed = UINT64_MAX) {
        REQUIRE(log->drop_damaged(Lsn(needed)));
        return log->stat().first.value;
    }
};

}  // namespace

TEST_CASE_FIXTURE(DamagedLog, "damage: a check names the record, and doubts all so far") {
    CHECK(log->check(Lsn(1), Lsn(2)));
    CHECK(log->check(Lsn(4), Lsn(UINT64_MAX)));
    CHECK(first_after_drop() == 1);
    REQUIRE(is_found());
    CHECK(log->damage()->lsn == Lsn(3));
    append(1);
    REQUIRE(is_found());
    CHECK(log->stat().in_doubt == Lsn(10));
}

TEST_CASE_FIXTURE(DamagedLog, "damage: one bad read is none") {
    const auto reader = log->reader();
    CHECK(!reader->check_payload(*reader->header_of(Lsn(3))));
    flip_third();
    CHECK(!is_found());
    append(1);
    CHECK(log->stat().segments == 1);
}

TEST_CASE_FIXTURE(DamagedLog, "damage: its segment goes once the next one has a record") {
    REQUIRE(is_found());
    REQUIRE(log->begin(0));
    log->abandon();
    CHECK(first_after_drop() == 1);
    append(1);
    CHECK(first_after_drop() == 11);
    CHECK(!log->damage());
    CHECK(list_directory(log_dir())->size() == 1);  // a bad sector is not used again
    CHECK(reopen());
}

TEST_CASE_FIXTURE(DamagedLog, "damage: good records behind it stay while they are needed") {
    REQUIRE(is_found());
    append(1);
    CHECK(first_after_drop(4) == 1);
    CHECK(first_after_drop(10) == 1);
    CHECK(first_after_drop(11) == 11);
}

TEST_CASE_FIXTURE(DamagedLog, "damage: a removed file is not taken for a dropped one") {
    std::filesystem::remove(segment_path(1));
    CHECK(log->reader()->header_of(Lsn(5)).error().code == Errc::corrupt);
    CHECK(log->reader()->header_of(Lsn(11)).error().code == Errc::not_found);
}
