#include "replicator/primary/ship/moved_cells.h"

#include <doctest/doctest.h>
#include <sqlite3.h>

#include <random>

#include "tests/support/whole_records.h"
#include "tests/unit/log/log_fixture.h"

using namespace tanist;

namespace {

// Sends the pages that each statement changes in a real database.
struct SentDatabase {
    sqlite3* db = nullptr;
    Bytes sent;  // the database as the receiver has it
    RunEncoder encoder;
    RunSplitter splitter;
    RunDecoder decoder;
    std::mt19937 dice{1};

    SentDatabase() { sqlite3_open(":memory:", &db); }
    ~SentDatabase() { sqlite3_close(db); }

    // Returns the bytes of the moves and steps, after the receiver has made the record from them.
    size_t send(const std::vector<uint32_t>& numbers, ByteView images) {
        const auto count = static_cast<uint32_t>(numbers.size());
        RecordHeader header = commit_header(count, static_cast<uint32_t>(images.size() / count));
        header.group = group_of(7);
        header.lsn = Lsn(1);
        header.payload_bytes = header.raw_bytes = raw_payload_bytes(count, header.page_bytes);
        Bytes whole(kRecordHeaderBytes), run;
        seal_record(header, std::span(whole).first<kRecordHeaderBytes>());
        for (const uint32_t pgno : numbers) ByteWriter(whole).u32(pgno);
        whole.resize(padded(whole.size()));
        ByteWriter(whole).raw(images);
        REQUIRE(encode_record(encoder, whole, run, find_moved_cells));
        const DeltaRecord record = splitter.split(run, RunForm::with_moves).value().at(0);
        REQUIRE((decode_record(decoder, record) == whole));
        return record.moves.size() + record.steps.size();
    }
    size_t run(const std::string& sql) {
        REQUIRE(sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK);
        sqlite3_int64 size = 0;
        const std::shared_ptr<uint8_t[]> now(sqlite3_serialize(db, "main", &size, 0), sqlite3_free);
        sent.resize(size);
        std::vector<uint32_t> numbers{1};
        Bytes images(4096);  // in WAL mode most commits leave page 1 alone
        for (uint32_t at = 4096; at < size; at += 4096) {
            if (std::memcmp(&now[at], &sent[at], 4096) == 0) continue;
            numbers.push_back(at / 4096 + 1);
            ByteWriter(images).raw({&now[at], 4096});
            std::memcpy(&sent[at], &now[at], 4096);
        }
        return send(numbers, images);
    }
    // The average. Each time, `?` becomes another number.
    size_t run_often(const std::string& sql) {
        size_t bytes = 0;
        for (int i = 0; i < 1000; ++i)
            bytes += run(std::string(sql).replace(sql.find('?'), 1, std::to_string(dice())));
        return bytes / 1000;
    }
};

}  // namespace

TEST_CASE_FIXTURE(SentDatabase, "moved cells: inserts that balance a tree send few old rows") {
    SUBCASE("table") { run("CREATE TABLE t(x INTEGER PRIMARY KEY, y)"); }
    SUBCASE("index") { run("CREATE TABLE t(x PRIMARY KEY, y) WITHOUT ROWID"); }
    for (const std::string clears : {"ON", "OFF"}) {
        run("PRAGMA secure_delete=" + clears);
        CHECK(run_often("REPLACE INTO t VALUES(?, randomblob(100))") < 400);
    }
}

TEST_CASE_FIXTURE(SentDatabase, "moved cells: an index of short keys keeps its pointers") {
    run("CREATE TABLE t(x PRIMARY KEY) WITHOUT ROWID");
    for (int i = 0; i < 3; ++i) CHECK(run_often("REPLACE INTO t VALUES(?)") < 85);
}

TEST_CASE_FIXTURE(SentDatabase, "moved cells: updates that defragment a page send few old rows") {
    run("CREATE TABLE t(x INTEGER PRIMARY KEY, y)");
    run_often("INSERT INTO t(y) VALUES(randomblob(100 + ? % 2))");
    CHECK(run_often(
              "UPDATE t SET y = randomblob(50 + n % 101) FROM (SELECT ? n) WHERE x = n % 1000") <
          250);
}

TEST_CASE_FIXTURE(SentDatabase, "moved cells: rows with overflow pages move, too") {
    SUBCASE("table") { run("CREATE TABLE t(x INTEGER PRIMARY KEY, y)"); }
    SUBCASE("index") { run("CREATE TABLE t(x PRIMARY KEY, y) WITHOUT ROWID"); }
    CHECK(run_often("REPLACE INTO t VALUES(?, randomblob(4200))") < 5600);
}

TEST_CASE_FIXTURE(SentDatabase,
                  "moved cells: a row that repeats another row's value is sent whole") {
    run("CREATE TABLE t(y); INSERT INTO t VALUES(randomblob(1000))");
    CHECK(run("INSERT INTO t SELECT y FROM t; DELETE FROM t WHERE rowid = 1") > 1000);
}

TEST_CASE_FIXTURE(SentDatabase,
                  "moved cells: pages that only look like a tree's arrive unchanged") {
    Bytes images(3 * 512);
    for (int i = 0; i < 3000; ++i) {
        for (auto edits = dice() % 300; edits > 0; --edits)
            images[dice() % images.size()] =
                static_cast<uint8_t>(dice() % 8 == 0 ? dice() : dice() % 2);
        images[dice() % 3 * 512] = std::array<uint8_t, 4>{2, 5, 10, 13}[dice() % 4];
        std::rotate(images.begin(), images.begin() + 512, images.end());
        send({2, 3, i % 2 == 0 ? 4u : 2u + 16384}, images);  // the last may share a slot
    }
}
