// The engine keeps a WAL that the last close would have removed. A restore may follow before the
// engine gets a processor.
#include "tests/support/application.h"
#include "tests/support/cluster.h"
#include "tests/support/stock_program.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

constexpr const char* kShowBoth =
    "SELECT group_concat(x) FROM (SELECT x FROM t UNION ALL SELECT x FROM u)";

// backup.db lacks a commit that the file has, and has the file's size and counters.
void back_up_and_go_on(Cluster& cluster) {
    cluster.shell(
        "CREATE TABLE t(x); CREATE INDEX i ON t(x); CREATE TABLE u(x); INSERT INTO t "
        "VALUES('restored')");
    REQUIRE(is_one_file(cluster.primary()));
    std::filesystem::copy_file(cluster.primary(), cluster.path("backup.db"));
    cluster.shell("UPDATE t SET x = 'replaced'");
    // An engine that opens the file for the first sync seems to be at rest, and must not be frozen.
    REQUIRE(cluster.replica_answers("SELECT x FROM t", "replaced"));
    REQUIRE(is_one_file(cluster.primary()));
}

const std::string kRestores[] = {"cp $0 $1", "cp -p $0 $1", "mv $0 $1",
                                 "dd conv=notrunc status=none if=$0 of=$1"};

// The restore falls into a later tick of the file system's clock than the last commit.
void restore_backup(const Cluster& cluster, const std::string& command) {
    const Result<FileStat> wal = stat_path(cluster.primary() + "-wal");
    REQUIRE(eventually([&] { return !wal || file_clock_ns() > wal->changed_ns; }));
    output_of({"sh", "-c", command, cluster.path("backup.db"), cluster.primary()});
}

std::jthread wake_engine_when_asked(const Cluster& cluster) {
    auto control = Control::open(Layout(cluster.primary()).control(), false, false);
    (*control)->engine_beat_ns.store(boot_now().ns);  // however long the test has taken
    return std::jthread([&cluster, shared = std::move(*control)] {
        eventually([&] { return shared->last_closes != shared->last_closes_done; });
        cluster.signal_engine(SIGCONT);
    });
}

// The engine holds no lock but the one that keeps a WAL, and waits. A sync may wake it just before
// the signal, so the state is checked again.
void freeze_engine_at_rest(const Cluster& cluster) {
    auto control = Control::open(Layout(cluster.primary()).control(), false, false);
    const auto sleeps_at_rest = [&] {
        return (*control)->at_rest && !path_exists(cluster.primary() + "-wal") &&
               (*control)->wake_mode == static_cast<uint32_t>(WakeMode::asleep);
    };
    REQUIRE(eventually([&] {
        if (!sleeps_at_rest()) return false;
        cluster.freeze_engine();
        if (sleeps_at_rest()) return true;
        cluster.signal_engine(SIGCONT);
        return false;
    }));
}

// The replica is deleted, so that a sync reads the file. If the engine is frozen in a moment in
// which it locks writers out, another sync is tried.
void write_while_frozen_in_sync(const Cluster& cluster, const std::string& sql) {
    auto control = Control::open(Layout(cluster.primary()).control(), false, false);
    REQUIRE(eventually([&] {
        REQUIRE(cluster.replica_answers("SELECT x FROM t", "replaced"));
        REQUIRE(is_one_file(cluster.primary()));
        const uint32_t closed_at = control->captured().change;
        std::filesystem::remove(cluster.replica());
        REQUIRE(eventually([&] { return control->captured().change != closed_at; }));
        cluster.freeze_engine();
        const std::string tried = "sqlite3 -batch \"$0\" \"$1\" 2>/dev/null && echo done || true";
        if (output_of({"sh", "-c", tried, cluster.primary(), sql}) == "done\n") return true;
        cluster.signal_engine(SIGCONT);
        return false;
    }));
}

}  // namespace

TEST_CASE("file: a restore is whole although the engine has slept through the commit before it") {
    for (const std::string& command : kRestores) {
        CAPTURE(command);
        Cluster cluster;
        back_up_and_go_on(cluster);
        freeze_engine_at_rest(cluster);
        stock(cluster.primary(), "INSERT INTO u VALUES('later')");
        restore_backup(cluster, command);
        cluster.signal_engine(SIGCONT);
        CHECK(cluster.replica_answers(kShowBoth, "restored"));
    }
}

TEST_CASE("file: a restore is whole although a sync had the file open") {
    for (const std::string& command : kRestores) {
        CAPTURE(command);
        Cluster cluster;
        back_up_and_go_on(cluster);
        write_while_frozen_in_sync(cluster, "INSERT INTO u VALUES('later')");
        restore_backup(cluster, command);
        cluster.signal_engine(SIGCONT);
        CHECK(cluster.replica_answers(kShowBoth, "restored"));
    }
}

TEST_CASE("file: a program with the extension may start right after a restore") {
    for (const std::string& command : kRestores) {
        CAPTURE(command);
        Cluster cluster;
        back_up_and_go_on(cluster);
        Application killed(cluster.primary());
        killed.run("INSERT INTO u VALUES('later')");
        REQUIRE(cluster.replica_answers(kShowBoth, "replaced,later"));
        cluster.signal_engine(SIGSTOP);
        killed.kill();
        restore_backup(cluster, command);
        std::jthread waker = wake_engine_when_asked(cluster);
        cluster.shell("INSERT INTO u VALUES('new')");
        CHECK(cluster.replica_answers(kShowBoth, "restored,new"));
    }
}

TEST_CASE("file: a new engine notices a restore in place that changes only pages far behind") {
    Cluster cluster;
    cluster.shell("CREATE TABLE first AS SELECT zeroblob(200000)");
    back_up_and_go_on(cluster);
    cluster.kill_engine();
    cluster.shell("INSERT INTO first VALUES(NULL)");
    freeze_engine_at_rest(cluster);
    stock(cluster.primary(), "UPDATE t SET x = 'later'; INSERT INTO u VALUES('later')");
    restore_backup(cluster, "dd conv=notrunc status=none if=$0 of=$1");
    cluster.signal_engine(SIGCONT);
    CHECK(cluster.replica_answers(kShowBoth, "restored"));
}

TEST_CASE("file: a commit after a restore is kept although the engine has slept through both") {
    for (const std::string& command : kRestores) {
        CAPTURE(command);
        Cluster cluster;
        back_up_and_go_on(cluster);
        freeze_engine_at_rest(cluster);
        restore_backup(cluster, command);
        stock(cluster.primary(), "INSERT INTO u VALUES('new')");
        output_of({"chmod", "600", cluster.primary()});
        cluster.signal_engine(SIGCONT);
        CHECK(cluster.replica_answers(kShowBoth, "restored,new"));
    }
}

TEST_CASE("file: a checkpoint that the engine has slept through is no restore") {
    Cluster cluster;
    back_up_and_go_on(cluster);
    freeze_engine_at_rest(cluster);
    stock(cluster.primary(), "UPDATE t SET x = 'kept'");
    stock(cluster.primary(), "PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO u VALUES('too')");
    restore_backup(cluster, "touch $1");
    cluster.signal_engine(SIGCONT);
    CHECK(cluster.replica_answers(kShowBoth, "kept,too"));
}

TEST_CASE("file: one that was moved away keeps no WAL under its new name") {
    Cluster cluster;
    cluster.shell("CREATE TABLE t(x)");
    REQUIRE(is_one_file(cluster.primary()));
    std::filesystem::rename(cluster.primary(), cluster.path("away.db"));
    CHECK(eventually([&] {
        stock(cluster.path("away.db"), "INSERT INTO t VALUES(1)");
        return !path_exists(cluster.path("away.db-wal"));
    }));
}

TEST_CASE("file: a sync that has just opened the former file gives the replica the new one") {
    Cluster cluster;
    cluster.shell("CREATE TABLE t AS SELECT zeroblob(30000000) x",
                  "&ack=applied:1&ack_timeout=60s");
    stock(cluster.path("backup.db"), "PRAGMA journal_mode=WAL; CREATE TABLE u AS SELECT 'new' x");
    REQUIRE(is_one_file(cluster.primary()));
    std::filesystem::remove(cluster.replica());
    REQUIRE(eventually(
        [&] { return path_exists(cluster.primary() + "-wal") || path_exists(cluster.replica()); }));
    std::filesystem::rename(cluster.path("backup.db"), cluster.primary());
    CHECK(cluster.replica_answers("SELECT x FROM u", "new"));
}

TEST_CASE("file: a backup keeps its WAL, also if that is copied first") {
    Cluster cluster;
    back_up_and_go_on(cluster);
    Application source(cluster.path("backup.db"));
    source.run("INSERT INTO u VALUES('in the WAL')");
    freeze_engine_at_rest(cluster);
    restore_backup(cluster, "cp $0-shm $1-shm; cp $0-wal $1-wal; cp $0 $1");
    cluster.signal_engine(SIGCONT);
    CHECK(cluster.replica_answers(kShowBoth, "restored,in the WAL"));
}

TEST_CASE("file: a restored database with a rollback journal takes the first write at once") {
    for (const std::string command : {"cp $0 $1", "mv $0 $1", ": > $1", "rm $1"}) {
        CAPTURE(command);
        Cluster cluster;
        cluster.shell("CREATE TABLE t(x)");
        stock(cluster.path("backup.db"), "CREATE TABLE t(x)");
        freeze_engine_at_rest(cluster);
        restore_backup(cluster, command);
        std::jthread waker = wake_engine_when_asked(cluster);
        cluster.shell("CREATE TABLE u AS SELECT 'new' x");
        CHECK(cluster.replica_answers("SELECT x FROM u", "new"));
    }
}
