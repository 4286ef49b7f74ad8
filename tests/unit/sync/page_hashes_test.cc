#include "replicator/sync/page_hashes.h"

#include <doctest/doctest.h>

#include "tests/support/primary.h"

using namespace tanist;

namespace {

struct Pages {
    std::unique_ptr<SqliteHandle> handle;
    PageReader reader;
    explicit Pages(const std::string& path)
        : handle(SqliteHandle::open(linked_sqlite(), path, {}).value()),
          reader(PageReader::open(*handle).value()) {}
    std::vector<uint32_t> differing(const SyncAsk& ask) {
        return find_differing(reader, ask).value();
    }
};

}  // namespace

TEST_CASE("page hashes: only a changed page differs") {
    Primary primary;
    primary.commit("INSERT INTO t VALUES(1, randomblob(20000))");
    Pages pages(primary.path());
    SyncAsk ask{1, 1, 100, hash_pages(pages.reader, 1, 100).value()};
    CHECK(ask.hashes.size() == primary.db_pages());
    CHECK(pages.differing(ask).empty());
    ask.hashes[3].bytes[0] ^= 1;
    CHECK(pages.differing(ask) == std::vector<uint32_t>{4});
}

TEST_CASE("page hashes: a page that only one side has differs") {
    Primary primary;
    Pages pages(primary.path());
    const uint32_t size = primary.db_pages();
    SyncAsk ask{1, 1, 100, hash_pages(pages.reader, 1, 100).value()};
    ask.hashes.pop_back();
    CHECK(pages.differing(ask) == std::vector<uint32_t>{size});
    ask.hashes.resize(size + 1, Hash128{{1}});
    CHECK(pages.differing(ask) == std::vector<uint32_t>{size, size + 1});
}

TEST_CASE("page hashes: a page differs if the file lacks its written-back frame") {
    Primary primary;
    primary.commit("INSERT INTO t VALUES(1, randomblob(20000))");
    primary.db.must("PRAGMA wal_checkpoint");
    Pages pages(primary.path());
    const SyncAsk before{1, 1, 100, hash_pages(pages.reader, 1, 100).value()};
    File file = File::open_unchecked(primary.path(), File::Mode::write).value();
    REQUIRE(file.write_at(3 * pages.reader.page_bytes(), view_of("evil")).ok());
    const SyncAsk after{1, 1, 100, hash_pages(pages.reader, 1, 100).value()};
    CHECK(pages.differing(before) == std::vector<uint32_t>{4});
    CHECK(pages.differing(after) == std::vector<uint32_t>{4});
}

TEST_CASE("page reader: a frozen one shows its moment while commits and checkpoints go on") {
    for (const bool written_back : {false, true}) {
        CAPTURE(written_back);
        Primary primary;
        primary.commit("INSERT INTO t VALUES(1, randomblob(90000))");
        if (written_back) primary.db.must("PRAGMA wal_checkpoint(RESTART)");
        Pages pages(primary.path());
        const std::vector<Bytes> before = primary.image();
        REQUIRE(pages.handle->run("BEGIN; SELECT count(*) FROM sqlite_schema").ok());
        REQUIRE(pages.reader.freeze().ok());
        for (int i = 0; i < 5; ++i) {
            primary.db.must("UPDATE t SET x = randomblob(90000 + " + std::to_string(i) + ")");
            primary.db.must("PRAGMA wal_checkpoint");
        }
        CHECK(pages.reader.db_pages() == before.size());
        Bytes page(pages.reader.page_bytes());
        for (uint32_t i = 0; i < before.size(); ++i) {
            REQUIRE(pages.reader.read(i + 1, page).ok());
            CHECK(page == before[i]);
        }
    }
}
