// A replica overwrites its WAL after 1,000 frames, which no play of crash_main reaches. Here the
// replica has no primary, so no delta sync can hide damage.
#include <doctest/doctest.h>

#include <csignal>

#include "tests/crash/machine.h"
#include "tests/support/primary.h"
#include "tests/support/process/child.h"

namespace tanist::crash {
namespace {

constexpr const char* kRows = "SELECT (SELECT count(*) FROM t) || ',' || (SELECT count(*) FROM u)";

// Three commits to one table, then three to another. So the later ones repair no earlier page.
struct History {
    Primary primary{"512"};
    TempDir dir;

    History() {
        primary.db.must("PRAGMA wal_checkpoint(TRUNCATE)");
        std::filesystem::copy_file(primary.path(), dir.path("first.db"));
        primary.commit("CREATE TABLE u(x); INSERT INTO t(x) VALUES(1)");
        for (int i = 0; i < 2; ++i) primary.commit("INSERT INTO t(x) VALUES(1)");
        for (int i = 0; i < 3; ++i) primary.commit("INSERT INTO u VALUES(randomblob(2000))");
        primary.log.reset();
    }
};

struct Replica {
    TempDir dir;
    std::string db = dir.path("root/replica.db");
    std::string log;
    Machine machine{dir.path("root"), dir.path("machine"), TANIST_CRASH_DIR "/crash_layer.so"};

    explicit Replica(History& history) : log(directory_of(history.primary.path()) + "/log") {
        std::filesystem::copy_file(history.dir.path("first.db"), db);
        machine.boot(true);
    }
    int run(const std::string& steps) {
        testing::ChildOptions how;
        how.environment = machine.environment(Role::replica);
        return testing::run({TANIST_CRASH_DIR "/crash_applier", db, log, steps}, how);
    }
    // False: there are not so many steps.
    bool loses_power(const std::string& steps, uint64_t at_step, testing::Dice& dice) {
        machine.arm({Role::replica, Blow::cut_power, kStepFile, at_step});
        const int ended = run(steps);
        machine.disarm();
        Stakes stakes;
        REQUIRE(machine.lose_power(dice, stakes) == "");
        return ended == 128 + SIGKILL;
    }
};

}  // namespace

TEST_CASE("WAL restart: a power cut brings back no part of a WAL that is being overwritten") {
    History history;
    testing::Dice dice(1);
    uint64_t step = 1;
    for (bool was_cut = true; was_cut; ++step) {
        for (int cuts = 0; cuts < 10; ++cuts) {
            Replica replica(history);
            was_cut = replica.loses_power("aaadcaaas", step, dice);
            REQUIRE(replica.run("A") == 0);
            CHECK_MESSAGE(StockSqlite(replica.db).ask(kRows) == "3,3", "cut at step ", step);
        }
    }
    CHECK(step > 20);
}

}  // namespace tanist::crash
