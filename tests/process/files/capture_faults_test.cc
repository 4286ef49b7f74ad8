// What SQLite itself does at its worst moments, with a real engine and a real replica: the cases of
// docs/decisions that a capture of the WAL's bytes, instead of its index, gets wrong.
#include <doctest/doctest.h>

#include "replicator/base/bytes.h"
#include "replicator/log/log.h"
#include "tests/support/application.h"
#include "tests/support/daemons.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

uint32_t big_endian(const std::string& text, size_t at) {
    return load_be32(reinterpret_cast<const uint8_t*>(text.data()) + at);
}

// The WAL as bytes and the number of frames that its index counts. No connection of this process
// may be open: closing the wal-index would drop its locks.
struct RawWal {
    explicit RawWal(const std::string& database)
        : bytes(file_text(database + "-wal")), index(file_text(database + "-shm")) {
        REQUIRE(bytes.size() > 32);
        page_bytes = big_endian(bytes, 8);
        // The wal-index is in the machine's own byte order.
        std::memcpy(&counted, index.data() + 16, sizeof counted);
    }
    size_t frame_at(uint32_t frame) const { return 32 + (frame - 1) * size_t{24 + page_bytes}; }
    bool has(uint32_t frame) const { return frame_at(frame) + 24 + page_bytes <= bytes.size(); }
    bool is_valid_commit(uint32_t frame) const {
        const size_t at = frame_at(frame);
        return has(frame) && big_endian(bytes, at + 4) != 0 &&
               bytes.substr(at + 8, 8) == bytes.substr(16, 8);
    }
    bool has_zero_salt(uint32_t frame) const {
        return bytes.substr(frame_at(frame) + 8, 16) == std::string(16, '\0');
    }

    std::string bytes;
    std::string index;
    uint32_t page_bytes = 0;
    uint32_t counted = 0;
};

}  // namespace

TEST_CASE("capture: a commit frame that never counted is not shipped, and the next commit is") {
    Pair pair("CREATE TABLE phantom(x); CREATE TABLE t(x)");
    REQUIRE(pair.equal_soon());
    {
        Application writer(pair.primary);
        writer.send("INSERT INTO phantom VALUES(1)", Accident::die_after_commit_frame);
        REQUIRE(writer.wait() == SIGKILL);
    }
    const RawWal wal(pair.primary);
    REQUIRE(wal.is_valid_commit(wal.counted + 1));
    REQUIRE(pair.engine_looks_again());
    CHECK(pair.ask_replica("SELECT count(*) FROM phantom") == "0");
    Application(pair.primary).run("INSERT INTO t VALUES(1)");
    CHECK(pair.equal_soon());
    CHECK(pair.ask_replica("SELECT (SELECT count(*) FROM phantom) || (SELECT count(*) FROM t)") ==
          "01");
    INFO(pair.engine.said());
    CHECK(pair.gaps() == 1);  // the first one, of a new log
}

TEST_CASE("capture: a writer killed between the two header copies leaves what recovery finds") {
    Pair pair("CREATE TABLE t(x)");
    REQUIRE(pair.equal_soon());
    {
        Application writer(pair.primary);
        writer.send("INSERT INTO t VALUES(1)", Accident::die_between_headers);
        REQUIRE(writer.wait() == SIGKILL);
    }
    REQUIRE(Application(pair.primary).run("INSERT INTO t VALUES(2)") == "ok");
    CHECK(pair.equal_soon());
    CHECK(pair.ask_replica("SELECT group_concat(x) FROM t") == "1,2");
}

namespace {

constexpr int kUpdates = 20;

// The schedule of the WAL-reset bug: a checkpointer reads the header of a WAL that is backfilled
// entirely, a writer restarts that WAL with a commit, the checkpointer goes on with the old header
// and marks more frames as backfilled than the new WAL has; the writer commits more. How many of
// the writer's commits a new connection sees.
int run_reset_schedule(const std::string& path, const OpenOptions& writer_options) {
    Application checkpointer(path);
    Application writer(path, writer_options);
    writer.run("PRAGMA wal_autocheckpoint=0");
    for (int i = 0; i < 3 * kUpdates; ++i) writer.run("INSERT INTO t VALUES(0, zeroblob(3000))");
    REQUIRE(writer.run("PRAGMA wal_checkpoint(PASSIVE)") == "0");
    checkpointer.send("PRAGMA wal_checkpoint(PASSIVE)", Accident::stop_in_checkpoint);
    REQUIRE(checkpointer.answer() == "stopped");
    const auto update = [&](int row) {
        return writer.run("UPDATE t SET x=1 WHERE rowid=" + std::to_string(row));
    };
    REQUIRE(update(1) == "ok");
    checkpointer.go();
    REQUIRE(checkpointer.answer() == "0");
    for (int row = 2; row <= kUpdates; ++row) REQUIRE(update(row) == "ok");
    return std::stoi(Application(path).run("SELECT count(*) FROM t WHERE x=1"));
}

}  // namespace

TEST_CASE("capture: the WAL-reset bug's schedule loses commits of stock SQLite without an engine") {
    // Fixed in 3.51.3; without the bug the two cases below prove nothing.
    if (sqlite3_libversion_number() >= 3051003) return;
    TempDir dir;
    StockSqlite(dir.path("app.db")).must("PRAGMA journal_mode=WAL; CREATE TABLE t(x, y)");
    CHECK(run_reset_schedule(dir.path("app.db"), {}) < kUpdates);
}

TEST_CASE("capture: the WAL-reset bug's schedule loses nothing beside the engine") {
    OpenOptions with_extension;
    with_extension.extension = kExtension;
    with_extension.parameters = "vfs=tanist";
    for (const OpenOptions& writer : {OpenOptions{}, with_extension}) {
        CAPTURE(writer.parameters);
        Pair pair("CREATE TABLE t(x, y)");
        CHECK(run_reset_schedule(pair.primary, writer) == kUpdates);
        CHECK(pair.equal_soon());
        CHECK(pair.ask_replica("SELECT count(*) FROM t WHERE x=1") == std::to_string(kUpdates));
    }
}

namespace {

// SQLite before 3.51.1 leaves frames without salt and checksum when a savepoint is rolled back
// whose frames were rewritten in place.
const char* const kZeroSaltTransaction = R"(
    PRAGMA cache_size=10; PRAGMA wal_autocheckpoint=0; BEGIN;
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<300)
        INSERT INTO t SELECT i, randomblob(900) FROM n;
    SAVEPOINT s;
    WITH RECURSIVE n(i) AS (SELECT 301 UNION ALL SELECT i+1 FROM n WHERE i<600)
        INSERT INTO t SELECT i, randomblob(900) FROM n;
    UPDATE t SET x=randomblob(900) WHERE id>500;
    ROLLBACK TO s;
    WITH RECURSIVE n(i) AS (SELECT 1001 UNION ALL SELECT i+1 FROM n WHERE i<1050)
        INSERT INTO t SELECT i, randomblob(900) FROM n;
    COMMIT)";

}  // namespace

TEST_CASE("capture: frames without salt and checksum are shipped like any other") {
    if (sqlite3_libversion_number() >= 3051001) return;
    Pair pair("CREATE TABLE t(id INTEGER PRIMARY KEY, x)");
    REQUIRE(pair.equal_soon());
    REQUIRE(Application(pair.primary).run(kZeroSaltTransaction).find("error") == std::string::npos);
    const RawWal wal(pair.primary);
    REQUIRE(wal.has_zero_salt(wal.counted));
    CHECK(pair.equal_soon());
    Application(pair.primary).run("INSERT INTO t VALUES(5000, 'after')");
    CHECK(pair.equal_soon());
    CHECK(pair.ask_replica("SELECT count(*) FROM t") == "351");
}

TEST_CASE("capture: a killed engine takes up a WAL that ends with frames without checksum") {
    if (sqlite3_libversion_number() >= 3051001) return;
    Pair pair("CREATE TABLE t(id INTEGER PRIMARY KEY, x)");
    Application leader(pair.primary);  // keeps the wal-index alive
    leader.run(kZeroSaltTransaction);
    REQUIRE(pair.equal_soon());
    pair.engine.kill();
    leader.run("INSERT INTO t VALUES(5000, 'while nobody looked')");
    pair.start_engine();
    CHECK(pair.equal_soon());
}

namespace {

// Positions of the log in the order in which it holds them.
std::vector<uint64_t> lsns_of(const std::string& database) {
    std::vector<uint64_t> lsns;
    auto walk = walk_log(Layout(database).log(), nullptr, true,
                         [&](const std::string&, uint64_t, const RecordHeader& header) {
                             lsns.push_back(header.lsn.value);
                         });
    REQUIRE_MESSAGE(walk.ok(), (walk.ok() ? "" : walk.error().message));
    return lsns;
}

}  // namespace

TEST_CASE("capture: a WAL that a stock process deleted while no engine ran is no harm") {
    const std::string write = "INSERT INTO t VALUES(1); INSERT INTO t VALUES(2);";
    for (const std::string& meanwhile :
         {std::string("SELECT * FROM t"), write,
          "PRAGMA journal_mode=DELETE;" + write + "PRAGMA journal_mode=WAL; " + write}) {
        CAPTURE(meanwhile);
        Pair pair("CREATE TABLE t(x)");
        Application(pair.primary).run(write);
        REQUIRE(pair.equal_soon());
        REQUIRE(pair.engine.stop() == 0);
        const std::vector<uint64_t> before = lsns_of(pair.primary);
        Application(pair.primary).run(meanwhile);
        REQUIRE(::access((pair.primary + "-wal").c_str(), F_OK) != 0);
        pair.start_engine();
        Application(pair.primary).run("INSERT INTO t VALUES(3)");
        CHECK(pair.equal_soon());
        const std::vector<uint64_t> after = lsns_of(pair.primary);
        CHECK(after.size() > before.size());
        for (size_t i = 1; i < after.size(); ++i) CHECK(after[i] == after[i - 1] + 1);
    }
}

// Each wal-index gets a random mark. In half of the rounds it looks like a later count of the last.
TEST_CASE("capture: an engine that is killed beside a reader leaves no gap") {
    Pair pair("CREATE TABLE t(x)");
    REQUIRE(pair.equal_soon());
    const uint64_t gaps = pair.gaps();
    for (int round = 0; round < 8; ++round) {
        REQUIRE(eventually([&] { return !path_exists(pair.primary + "-wal"); }));
        Application reader(pair.primary);
        reader.run("SELECT * FROM t");
        REQUIRE((pair.engine_looks_again() && pair.engine_looks_again()));
        pair.engine.kill();
        pair.start_engine();
    }
    CHECK(pair.gaps() == gaps);
}
