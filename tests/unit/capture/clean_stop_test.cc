// What an engine leaves behind when it stops in order, and what the next one makes of it.
#include <fstream>
#include <utility>

#include "tests/unit/capture/capture_fixture.h"

namespace tanist {
namespace {
TEST_CASE("capturer: a clean stop lets the WAL be deleted without a rebase") {
    Primary p;
    p.start();
    {
        Stock app(p.path);
        app.run(insert(1));
        (void)p.poll();
        p.stop_cleanly();
        CHECK(app.number("SELECT count(*) FROM t") == 1);
    }
    CHECK_FALSE(path_exists(p.path + "-wal"));
    p.start();
    Stock app(p.path);
    app.run(insert(2));
    (void)p.poll();
    CHECK(p.count(RecordKind::gap) == 1);
    CHECK(p.count(RecordKind::commit) == 2);
    CHECK(p.log_equals_database());
}

// Otherwise max_lag would go on counting a commit that was made during the stop.
TEST_CASE("capturer: a clean stop says that it has captured the last commit") {
    Primary p;
    p.start();
    Stock app(p.path);
    app.run(insert(1));
    const Instant committed = boot_now();
    p.stop_cleanly();
    CHECK(Instant{p.control->caught_up_ns.load()} >= committed);
}

TEST_CASE("capturer: a program that only reads leaves the note of the clean stop as it is") {
    Primary p;
    p.start();
    p.stop_cleanly();
    const File note = File::open(p.options.clean_stop_path, File::Mode::read).value();
    p.start();
    p.capturer->record_use();
    REQUIRE(p.capturer->close_cleanly(true).value());
    CHECK(note.is_in_place());
}

// Each mark is random, and only some pairs of them used to give a gap.
TEST_CASE("capturer: the note's mark is not taken for that of a later wal-index") {
    for (int turn = 0; turn < 24; ++turn) {
        Primary p;
        p.start();
        p.stop_cleanly();
        p.start();
        Stock app(p.path);
        app.number("SELECT count(*) FROM t");
        p.capturer->record_use();
        turn % 2 == 0 ? p.crash() : p.stop_cleanly();
        app.run(insert(1) + (turn % 2 == 0 ? "" : "; PRAGMA wal_checkpoint"));
        p.start();
        REQUIRE(p.count(RecordKind::gap) == 1);
    }
}

TEST_CASE("capturer: commits after a clean stop are captured from a new WAL") {
    Primary p;
    p.start();
    {
        Stock app(p.path);
        app.run(insert(1));
        p.stop_cleanly();
    }
    Stock app(p.path);
    app.run(insert(2));
    app.run(insert(3));
    p.start();
    CHECK(p.count(RecordKind::gap) == 1);
    CHECK(p.count(RecordKind::commit) == 3);
    CHECK(p.log_equals_database());
}

TEST_CASE("capturer: a database written back after a clean stop is a gap") {
    Primary p;
    p.start();
    p.stop_cleanly();
    {
        Stock app(p.path);
        app.run(insert(1));
    }
    p.start();
    CHECK(p.count(RecordKind::gap) == 2);
}

// SQLite recovers the WAL after a kill, so the wal-index tells nothing of the engine's restart.
TEST_CASE("capturer: one that dies before its clean stop is noted has left the WAL") {
    Primary p;
    const std::string note = std::exchange(p.options.clean_stop_path, p.dir.path("missing/note"));
    p.start();
    Stock app(p.path);
    app.run(insert(1));
    REQUIRE_FALSE(p.capturer->close_cleanly(false).ok());
    p.crash();
    p.break_header();
    app.run(insert(2));
    p.options.clean_stop_path = note;
    p.start();
    CHECK(p.count(RecordKind::gap) == 1);
    CHECK(p.count(RecordKind::commit) == 2);
    CHECK(p.log_equals_database());
}

TEST_CASE("capturer: one that dies before it empties the WAL captures nothing twice") {
    Primary p;
    p.start();
    Stock app(p.path);
    app.run(insert(1));
    (void)p.poll();
    const Bytes wal = read_file(p.path + "-wal", 1 << 20).value();
    p.stop_cleanly();
    std::ofstream(p.path + "-wal", std::ios::binary | std::ios::in)
        .write(reinterpret_cast<const char*>(wal.data()), static_cast<std::streamsize>(wal.size()));
    p.break_header();
    p.start();
    CHECK(p.count(RecordKind::gap) == 1);
    CHECK(p.count(RecordKind::commit) == 1);
    CHECK(p.log_equals_database());
}

TEST_CASE("capturer: padding frames do not make up for a commit that no engine saw") {
    Primary p;
    p.start();
    Stock app("file:" + p.path + "?psow=0");
    app.run("PRAGMA synchronous=FULL;" + insert(1));
    (void)p.poll();
    p.crash();
    app.run(insert(2) + "; PRAGMA wal_checkpoint(TRUNCATE);" + insert(3));
    p.start();
    CHECK(p.count(RecordKind::gap) == 2);
}

TEST_CASE("capturer: a WAL that was truncated while the engine woke is a gap") {
    Primary p;
    p.start();
    p.stop_cleanly();
    Stock one(p.path), other(p.path);
    other.number("SELECT count(*) FROM t");
    p.options.file_was_unchanged = true;
    one.run(insert(1) + "; PRAGMA wal_checkpoint(TRUNCATE)");
    other.run(insert(2));
    p.start();
    CHECK(p.count(RecordKind::gap) == 2);
}

}  // namespace
}  // namespace tanist
