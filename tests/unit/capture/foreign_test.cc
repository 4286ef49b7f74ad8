// Somebody writes the WAL who does not share the wal-index: a program above a FUSE mount, say.
#include <cstdio>
#include <utility>

#include "replicator/os/file.h"
#include "replicator/primary/capture/wal_beyond.h"
#include "replicator/sqlite/foreign_writers.h"
#include "tests/support/bytes_read.h"
#include "tests/support/eventually.h"
#include "tests/unit/capture/capture_fixture.h"

namespace tanist {
namespace {

// The same page again and again, each a commit, behind the end that the wal-index knows.
void write_unknown_commits(Primary& p, uint32_t count, uint32_t db_pages = 2) {
    const WalIndexHeader now = p.header();
    WalChecksum running = now.frame_checksum;
    for (uint32_t i = 1; i <= count; ++i) {
        Bytes frame(kWalFrameHeaderBytes + 4096, 0xee);
        encode_wal_frame_header(Pgno(2), db_pages, now.salt, now.big_endian_checksums,
                                ByteView(frame).subspan(kWalFrameHeaderBytes), running,
                                MutableBytes(frame).first(kWalFrameHeaderBytes));
        REQUIRE(p.handle->write_wal(wal_frame_offset(now.max_frame + i, 4096), frame).ok());
    }
}

struct Beside : Primary {
    Beside() {
        start();
        Stock app(path);
        app.run("INSERT INTO t VALUES(1, 1)");
        (void)poll();
    }
    WalBeyond beyond() {
        FrameReader frames(*handle);
        Result<WalBeyond> found = read_wal_beyond(*handle, frames, header());
        REQUIRE(found.ok());
        return *found;
    }
};

TEST_CASE("foreign: a WAL that ends where the wal-index says has nothing beyond") {
    Beside p;
    CHECK(p.beyond().nothing());
    write_unknown_commits(p, 3, 0);  // a transaction that was rolled back
    CHECK(p.beyond().nothing());
}

TEST_CASE("foreign: a WAL with commits that the wal-index does not know stays as it is") {
    Beside p;
    write_unknown_commits(p, 2);
    const uint64_t bytes = stat_path(p.path + "-wal")->bytes;
    CHECK_FALSE(p.capturer->close_cleanly(true).ok());
    const auto closed = p.capturer->close_cleanly(false);
    REQUIRE_FALSE(closed.ok());
    CHECK(closed.error().message.find("shared memory") != std::string::npos);
    p.crash();
    REQUIRE(stat_path(p.path + "-wal").ok());
    CHECK(stat_path(p.path + "-wal")->bytes == bytes);
    p.start();  // SQLite recovers the WAL: they are commits like any others
    CHECK(p.header().max_frame > 2);
}

TEST_CASE("foreign: the engine searches for an idle writer, unless a program's close waits") {
    Beside p;
    FILE* idle = ::popen(("exec 3<>" + p.path + "-wal; exec cat").c_str(), "w");
    REQUIRE(testing::eventually([&] { return !find_foreign_writers(p.path).empty(); }));
    CHECK(p.capturer->close_cleanly(true).ok());
    CHECK_FALSE(p.capturer->close_cleanly(false).ok());
    ::pclose(idle);
}

TEST_CASE("foreign: the search does not read the frames of an open transaction") {
    Beside p;
    Stock app(p.path);
    app.run("PRAGMA cache_size=2; BEGIN; " + insert(2, "zeroblob(5000000)"));
    const uint64_t before = bytes_read();
    CHECK(p.capturer->close_cleanly(true).ok());
    CHECK(bytes_read() - before < 1'000'000);
}

// Its writer may have been killed, and then the next commit overwrites it.
TEST_CASE("foreign: one commit that nobody sees is no reason to stop, and is not cut off") {
    Beside p;
    write_unknown_commits(p, 1);
    const uint64_t bytes = stat_path(p.path + "-wal")->bytes;
    CHECK(p.capturer->close_cleanly(false).ok());
    CHECK(stat_path(p.path + "-wal")->bytes == bytes);
}

}  // namespace
}  // namespace tanist
