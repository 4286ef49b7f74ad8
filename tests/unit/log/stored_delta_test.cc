#include "replicator/log/stored_delta.h"

#include <filesystem>
#include <map>
#include <random>

#include "tests/unit/log/log_fixture.h"

using namespace tanist;

namespace {

// Commits that change a few bytes of random pages.
struct DeltaLog : LogFixture {
    std::mt19937 random{1};
    std::map<uint32_t, Bytes> pages;
    std::vector<Bytes> payloads;  // by LSN - 1

    DeltaLog() { begin_anew(16 << 20); }
    void begin_anew(uint64_t segment_bytes) {
        log.reset();
        std::filesystem::remove_all(log_dir());
        options = {.segment_bytes = segment_bytes, .recent_bytes = 16 << 10, .deltas = true};
        REQUIRE(reopen());
    }
    void change(const std::vector<uint32_t>& numbers, uint32_t page_bytes = 4096,
                size_t changed = 40) {
        RecordHeader header = commit_header(static_cast<uint32_t>(numbers.size()), page_bytes);
        header.db_pages = 1 << 20;
        Bytes& payload = payloads.emplace_back();
        for (const uint32_t pgno : numbers) ByteWriter(payload).u32(pgno);
        payload.resize(padded(payload.size()));
        for (const uint32_t pgno : numbers) {
            pages[pgno].resize(page_bytes);
            std::generate_n(&pages[pgno][random() % (page_bytes - changed + 1)], changed,
                            [&] { return static_cast<uint8_t>(random()); });
            ByteWriter(payload).raw(pages[pgno]);
        }
        REQUIRE((log->begin(payload.size()) && log->write(payload) && log->finish(header) &&
                 log->publish()));
    }
    void change_often(int commits) {
        for (int i = 0; i < commits; ++i) change({2, 3});
    }
    static Bytes views(LogReader& reader, Lsn lsn) {
        const RecordHeader header = *reader.header_of(lsn);
        Bytes payload;
        ByteWriter(payload).raw(*reader.view(lsn, kRecordHeaderBytes, header.list_bytes()));
        for (uint32_t i = 0; i < header.page_count; ++i)
            ByteWriter(payload).raw(*reader.view(lsn, header.image_at(i), header.page_bytes));
        return payload;
    }
    bool reads(LogReader& reader, size_t index) {
        const Lsn lsn(index + 1);
        Bytes run;
        if (random() % 3 == 0) return views(reader, lsn) == payloads[index];
        if (random() % 2 == 0) return *reader.payload(*reader.header_of(lsn)) == payloads[index];
        const Lsn through = reader.read_run(lsn, Lsn(end_lsn()), 256 << 10, run)->through;
        ByteReader in(run);
        for (; index < through.value; ++index) {
            const auto header = decode_record_header(in.raw(kRecordHeaderBytes));
            if (!header || !std::ranges::equal(in.raw(header->payload_bytes), payloads[index]))
                return false;
        }
        return in.left() == 0;
    }
    uint64_t end_offset() const { return kRecordsAt + log->stat().bytes; }
    bool verifies() const { return walk_log(log_dir(), nullptr, true, {}).ok(); }
};

}  // namespace

TEST_CASE_FIXTURE(DeltaLog,
                  "delta records: a small change of two pages takes less than 400 bytes") {
    change_often(1000);
    CHECK(log->stat().bytes < 1000 * 400);
    CHECK(whole(1, 1000));
}

TEST_CASE_FIXTURE(DeltaLog,
                  "delta records: a new reader can begin at each place of the longest chain") {
    change_often(kDeltaChainMax + 3);
    for (size_t i = 0; i < payloads.size(); ++i) CHECK(reads(*log->reader(), i));
}

TEST_CASE_FIXTURE(DeltaLog,
                  "delta records: any commits read back in any order, across segments and starts") {
    begin_anew(1 << 20);
    for (uint32_t i = 0; i < 800; ++i) {
        const uint32_t page_bytes = 512u << (i / 100);
        const auto other =
            static_cast<uint32_t>(2 + random() % 3 + random() % 2 * 8192);  // shares a slot
        change(i % 3 == 0 ? std::vector{other} : std::vector{1u, other}, page_bytes,
               i % 7 == 0 ? page_bytes : 20);
        if (i % 170 == 0) REQUIRE(reopen());
    }
    const auto reader = log->reader();
    for (int i = 0; i < 500; ++i) REQUIRE(reads(*reader, random() % payloads.size()));
    CHECK(verifies());
}

TEST_CASE_FIXTURE(DeltaLog, "delta records: a new page that is nearly empty takes few bytes") {
    for (uint32_t pgno = 1; pgno <= 100; ++pgno) change({pgno});
    CHECK(log->stat().bytes < 100 * 300);
    CHECK((verifies() && reads(*log->reader(), 50)));
}

TEST_CASE_FIXTURE(DeltaLog, "delta records: a reader at the end sees each commit that follows") {
    const auto reader = log->reader();
    for (size_t i = 0; i < 200; ++i) {
        change({2, 3});
        REQUIRE(reads(*reader, i));
    }
}

TEST_CASE_FIXTURE(DeltaLog,
                  "delta records: a reader forgets its window when the segment is dropped") {
    begin_anew(256 << 10);
    change_often(100);
    const auto reader = log->reader();
    REQUIRE(reader->header_of(Lsn(1)).ok());
    SUBCASE("retention") { REQUIRE(log->retain(Lsn(100), 0).ok()); }
    SUBCASE("reset") { REQUIRE(log->reset({}).ok()); }
    CHECK(reader->header_of(Lsn(1)).error().code == Errc::not_found);
    CHECK(reader->header_of(Lsn(2)).error().code == Errc::not_found);
}

TEST_CASE_FIXTURE(DeltaLog, "delta records: a view of anything but a part of a record is refused") {
    change_often(2);
    const auto reader = log->reader();
    const RecordHeader header = *reader->header_of(Lsn(2));
    CHECK(reader->view(Lsn(2), header.image_at(1), 4096).ok());
    CHECK_FALSE(reader->view(Lsn(2), header.image_at(2), 4096).ok());
    CHECK_FALSE(reader->view(Lsn(2), header.image_at(0) + 8, 4096).ok());
    CHECK_FALSE(reader->view(Lsn(2), header.image_at(0), 8192).ok());
    CHECK_FALSE(reader->view(Lsn(2), 0, 4096).ok());
}

TEST_CASE_FIXTURE(DeltaLog, "delta records: pages that change all over are stored whole") {
    for (int i = 0; i < 10; ++i) change({1}, 512, 512);
    CHECK(log->stat().bytes == 10 * kSmallRecordBytes);
}

TEST_CASE_FIXTURE(
    DeltaLog, "delta records: a torn one ends the log, and the next commit does not build on it") {
    change_often(3);
    flip_byte(1, end_offset() - 20);
    REQUIRE(reopen());
    CHECK(end_lsn() == 2);
    change_often(2);
    CHECK(whole(1, 4));
}

TEST_CASE_FIXTURE(DeltaLog, "delta records: a changed byte of a synced one is damage") {
    change({1}, 512, 512);
    change({1}, 512);
    REQUIRE(log->sync().ok());
    for (uint64_t at = kRecordsAt + kSmallRecordBytes; at < end_offset() - 8; ++at) {
        flip_byte(1, at);
        CHECK_MESSAGE(!walk_log(log_dir(), nullptr, false, {}).ok(), at);
        flip_byte(1, at);
    }
}

TEST_CASE_FIXTURE(
    DeltaLog, "delta records: a long log gives the saved space back, and keeps no more commits") {
    begin_anew(256 << 10);
    change_often(600);
    options.bytes_max = 1 << 20;
    REQUIRE(reopen());
    const Lsn first = *log->retain(Lsn(0), 0);
    CHECK(first.value > 600 - 128);
    CHECK(stat_path(segment_path(first.value))->bytes < 32 << 10);
    CHECK((reopen() && whole(first.value, 600)));
}

TEST_CASE_FIXTURE(LogFixture, "delta records: a segment of an older program gets none") {
    append(1);
    options.deltas = true;
    REQUIRE(reopen());
    for (int i = 0; i < 2; ++i)
        REQUIRE((log->begin(520) && log->write(commit_payload(1, 512, 0)) &&
                 log->finish(commit_header(1))));
    CHECK(log->stat().bytes == 3 * kSmallRecordBytes);
}

TEST_CASE_FIXTURE(DeltaLog, "delta records: the golden log is read, and written the same") {
    const std::string golden = TANIST_SOURCE_DIR "/tests/golden/v1-deltas-from-zeros";
    begin_anew(4096);
    for (const uint32_t other : {2, 3, 2}) change({1, other}, 512);
    Bytes written = *read_file(segment_path(1), 4096);
    std::fill(&written[kMarkAt], &written[kRecordsAt], uint8_t{0});  // the boot id
    const std::string path = golden + "/" + segment_name(Lsn(1));
    if (std::getenv("TANIST_REWRITE_GOLDEN") != nullptr) REQUIRE(replace_file(path, written).ok());
    CHECK(*read_unchecked_file(path, 4096) == written);
    CHECK(walk_log(golden, nullptr, true, {})->records == 3);
}

TEST_CASE_FIXTURE(DeltaLog, "delta records: a segment with flag 2 is read, and gets no more") {
    log.reset();
    std::filesystem::copy_file(TANIST_SOURCE_DIR "/tests/golden/v1-deltas/" + segment_name(Lsn(1)),
                               segment_path(1), std::filesystem::copy_options::overwrite_existing);
    REQUIRE((reopen() && end_lsn() == 3));
    const uint64_t before = log->stat().bytes;
    change({9}, 512);
    CHECK(log->stat().bytes == before + kSmallRecordBytes);
    CHECK(verifies());
}
