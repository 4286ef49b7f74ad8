// What an application may do while the engine writes the WAL back, however long the disk takes.
#include <functional>
#include <utility>

#include "tests/support/eventually.h"
#include "tests/unit/capture/capture_fixture.h"

namespace tanist {
namespace {

// Called in the middle of the engine's checkpoint, as if its fsync took that long.
std::function<void()> during_checkpoint;

int slow_checkpoint(sqlite3* db, const char* schema, int mode, int* frames, int* backfilled) {
    if (during_checkpoint) std::exchange(during_checkpoint, nullptr)();
    return sqlite3_wal_checkpoint_v2(db, schema, mode, frames, backfilled);
}

// Called once, right before the engine takes the read slots for a restart.
std::function<void()> before_read_slots;
sqlite3_io_methods watched_methods;
decltype(sqlite3_io_methods::xShmLock) real_shm_lock = nullptr;

int watch_read_slots(sqlite3* db, const char* schema, int operation, void* out) {
    const int rc = sqlite3_file_control(db, schema, operation, out);
    if (operation != SQLITE_FCNTL_FILE_POINTER) return rc;
    sqlite3_file* file = *static_cast<sqlite3_file**>(out);
    if (file->pMethods == &watched_methods) return rc;
    watched_methods = *std::exchange(file->pMethods, &watched_methods);
    real_shm_lock = watched_methods.xShmLock;
    watched_methods.xShmLock = [](sqlite3_file* of, int first, int count, int flags) {
        if (first == lock_read(1) && count > 1 && before_read_slots)
            std::exchange(before_read_slots, nullptr)();
        return real_shm_lock(of, first, count, flags);
    };
    return rc;
}

struct SlowDisk : Primary {
    SqliteApi api = linked_sqlite();
    SlowDisk() {
        api.wal_checkpoint_v2 = slow_checkpoint;
        api.file_control = watch_read_slots;
        handle = std::move(SqliteHandle::open(api, path, {})).value();
        Result<std::unique_ptr<SqliteHandle>> slow = SqliteHandle::open(api, path, {});
        REQUIRE(slow.ok());
        checkpoints = std::move(*slow);
        options.wal_bytes_max = 64u << 10;
        open_log();
        start_capture();
    }
    ~SlowDisk() { during_checkpoint = before_read_slots = nullptr; }
};

TEST_CASE("write_back: the application reads and writes meanwhile, without a busy timeout") {
    SlowDisk p;
    Stock app(p.path);
    app.run("PRAGMA busy_timeout=0; PRAGMA wal_autocheckpoint=0");
    for (int k = 0; k < 100; ++k) app.run("INSERT INTO t VALUES(NULL, zeroblob(3000))");
    (void)p.poll();
    bool asked = false;
    during_checkpoint = [&] {
        asked = true;
        CHECK(app.number("SELECT count(*) FROM t") == 100);
        CHECK(app.try_run("INSERT INTO t VALUES(NULL, 1)") == SQLITE_OK);
    };
    p.maintain();
    CHECK(asked);
    CHECK(p.header().max_frame == 0);  // the second pass found nobody at work
    CHECK(p.poll().commits <= 1);
    CHECK(p.count(RecordKind::gap) == 1);
}

TEST_CASE("write_back: readers and writers go on if the disk stalls in the last pass") {
    SlowDisk p;
    Stock app(p.path);
    app.run("PRAGMA busy_timeout=0; PRAGMA wal_autocheckpoint=0");
    for (int k = 0; k < 20; ++k) app.run("INSERT INTO t VALUES(NULL, zeroblob(3000))");
    app.run("PRAGMA wal_checkpoint");
    (void)p.poll();
    int rc = -1;
    before_read_slots = [&] { app.run("INSERT INTO t VALUES(NULL, 1)"); };
    during_checkpoint = [&] { rc = app.try_run("INSERT INTO t SELECT NULL, count(*) FROM t"); };
    p.maintain();
    CHECK(rc == SQLITE_OK);
    CHECK(app.number("SELECT count(*) FROM t") == 22);
}

TEST_CASE("write_back: a restart refuses an open transaction only if the WAL keeps growing") {
    SlowDisk p;
    Stock app(p.path);
    app.run("BEGIN");
    for (const int answer : {SQLITE_OK, SQLITE_BUSY}) {
        app.run(insert(1, "randomblob(500000)") + "; COMMIT; PRAGMA wal_checkpoint");
        app.run("BEGIN; SELECT count(*) FROM t");
        (void)p.poll();
        before_read_slots = [] {};
        while (before_read_slots) p.maintain();
        CHECK(app.try_run(insert(2)) == answer);
    }
}

TEST_CASE("write_back: no checkpoint begins while a reader keeps a long WAL") {
    SlowDisk p;
    Stock reader(p.path);
    reader.run("PRAGMA wal_checkpoint; BEGIN; SELECT count(*) FROM t");
    Stock(p.path).run(insert(1, "zeroblob(17000000)"));
    (void)p.poll();
    during_checkpoint = [] {};
    p.maintain();
    CHECK(bool(during_checkpoint));
    reader.run("COMMIT");
    CHECK(testing::eventually([&] { return p.maintain(), p.header().max_frame == 0; }));
}

// A writer syncs its frames before it shows them, and the file watch does not fire again then.
TEST_CASE("capture: frames that are written and not yet visible make the engine look again soon") {
    SlowDisk p;
    Stock app(p.path);
    app.run("INSERT INTO t VALUES(NULL, 1)");
    (void)p.poll();
    CHECK_FALSE(p.capturer->commit_has_begun());
    app.run("BEGIN; INSERT INTO t VALUES(NULL, 2)");
    REQUIRE(sqlite3_db_cacheflush(app.db()) == SQLITE_OK);
    CHECK(p.capturer->commit_has_begun());
}

}  // namespace
}  // namespace tanist
