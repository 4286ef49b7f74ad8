// Disks that fail once, have no room, or are elsewhere.
#include <doctest/doctest.h>
#include <sys/mount.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "tests/support/disk_limits.h"
#include "tests/support/replica_fixture.h"

using namespace tanist;
using namespace tanist::testing;

namespace {

const std::string kLayer = TANIST_BUILD_DIR "/tests/process/failing_disk.so";

// Daemons that are started while it lives meet a failed fdatasync of their log after each fail().
class FailingSyncs {
  public:
    explicit FailingSyncs(std::string order) : order_(std::move(order)) {
        ::setenv("LD_PRELOAD", kLayer.c_str(), 1);
        ::setenv("TANIST_SYNC_FAILS", order_.c_str(), 1);
    }
    ~FailingSyncs() {
        ::unsetenv("LD_PRELOAD");
        ::unsetenv("TANIST_SYNC_FAILS");
    }
    static bool possible() { return std::filesystem::exists(kLayer); }  // not with sanitizers
    FailingSyncs(const FailingSyncs&) = delete;
    FailingSyncs& operator=(const FailingSyncs&) = delete;

    void fail() const { std::ofstream(order_).put('\n'); }
    bool has_failed() const { return !std::filesystem::exists(order_); }

  private:
    std::string order_;
};

struct DiskFaults {
    ReplicaFixture pair;
    Database app;
    int rows = 0;

    DiskFaults() {
        REQUIRE(app.open(pair.primary(), {}) == SQLITE_OK);
        REQUIRE(app.run("PRAGMA journal_mode=WAL; CREATE TABLE t(x)") == SQLITE_OK);
    }
    bool commit_is_replicated() {
        REQUIRE(app.run("INSERT INTO t VALUES(randomblob(3000))") == SQLITE_OK);
        return pair.replica_answers("SELECT count(*) FROM t", ++rows);
    }
    bool says(const std::string& path, const std::string& text) const {
        return eventually([&] { return pair.status_of(path).find(text) != std::string::npos; });
    }
};

}  // namespace

TEST_CASE_FIXTURE(DiskFaults,
                  "disk: after one failed sync of the primary's log replication goes on") {
    if (!FailingSyncs::possible()) return;
    pair.start_replica();
    const FailingSyncs syncs(pair.dir().path("fail"));
    pair.start_engine();
    REQUIRE(commit_is_replicated());
    syncs.fail();
    CHECK(commit_is_replicated());
    REQUIRE(eventually([&] { return syncs.has_failed(); }));
    CHECK(commit_is_replicated());
    CHECK(eventually([&] { return pair.count_in("engine.log", "starts again") == 1; }));
    CHECK(pair.count_in("engine.log", "Input/output error") > 0);
    CHECK(commit_is_replicated());
    CHECK(pair.equal());
}

TEST_CASE_FIXTURE(DiskFaults, "disk: after one failed sync of a replica's log it follows again") {
    if (!FailingSyncs::possible()) return;
    {
        const FailingSyncs syncs(pair.dir().path("fail"));
        pair.start_replica();
        pair.start_engine();
        REQUIRE(commit_is_replicated());
        syncs.fail();
        CHECK(commit_is_replicated());
        CHECK(syncs.has_failed());
    }
    CHECK(pair.count_in("replica.log", "starts again") == 1);
    CHECK(commit_is_replicated());
    CHECK(pair.equal());
}

TEST_CASE_FIXTURE(DiskFaults,
                  "disk: a replica whose log does not fit says so and begins when it does") {
    const std::string directory = pair.replica() + "-tanist";
    std::filesystem::create_directories(directory);
    const SmallDisk disk(directory, 4 << 20);
    if (!disk.is_mounted()) return;
    pair.start_replica();
    pair.start_engine();
    CHECK(commit_is_replicated());
    REQUIRE(app.run("UPDATE t SET x = randomblob(500000)") == SQLITE_OK);  // the log must grow
    CHECK(says(pair.replica(), "16.7 MB are needed"));
    CHECK(says(pair.primary(), "16.7 MB are needed"));
    REQUIRE(::mount("none", directory.c_str(), nullptr, MS_REMOUNT, "size=64m") == 0);
    CHECK(commit_is_replicated());
    CHECK(says(pair.replica(), "\"problem\":\"\""));
}

TEST_CASE_FIXTURE(DiskFaults,
                  "disk: <db>-tanist may lie on another file system than the database") {
    const std::string elsewhere = pair.dir().path("elsewhere");
    std::filesystem::create_directories(elsewhere);
    const SmallDisk disk(elsewhere, 64 << 20);
    if (!disk.is_mounted()) return;
    std::filesystem::create_directory_symlink(elsewhere, pair.replica() + "-tanist");
    pair.start_replica();
    pair.start_engine();
    CHECK(commit_is_replicated());
    CHECK(pair.equal());
}
