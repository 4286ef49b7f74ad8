#include "replicator/group/pack_job.h"
#include "replicator/os/disk.h"

#include <doctest/doctest.h>

#include <random>

#include "replicator/base/hash.h"
#include "replicator/group/file_copy.h"
#include "tests/support/stock_sqlite.h"
#include "tests/support/temp_dir.h"

using namespace tanist;

namespace {

// Each row fills one page. Each of these changes takes a job several steps.
constexpr const char* kAppend =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600) "
    "INSERT INTO t SELECT 1000, randomblob(3000) FROM n";
constexpr const char* kRewrite = "UPDATE t SET b = randomblob(3000)";
constexpr const char* kCount = "UPDATE t SET n = n + 1";

struct Packed {
    TempDir dir;
    std::string path = dir.path("x.db");
    std::unique_ptr<Pack> pack;
    FileView view{linked_sqlite(), path};
    RoomRefusal refusal;
    uint64_t published = 0;  // hash of the state that the last complete job saw

    Packed() {
        change("PRAGMA auto_vacuum=FULL; CREATE TABLE t(n, b)");
        change(kAppend);
        REQUIRE(Pack::create(linked_sqlite(), dir.path("pack")).ok());
        pack = Pack::open(linked_sqlite(), dir.path("pack")).value();
        REQUIRE(pack->begin_write().ok());
        run_job();
    }
    void change(const std::string& sql) {
        StockSqlite(path).must("PRAGMA synchronous=OFF;" + sql);
        REQUIRE(age(path).ok());
    }
    PackedFile file() { return *pack->find("x.db").value(); }
    // A job that needs more steps is dropped.
    void run_job(size_t steps_max = SIZE_MAX) {
        REQUIRE(view.refresh().ok());
        PackJob job = PackJob::begin(*pack, view, "x.db", {}, {}).value();
        while (!job.step(*pack, view, refusal).value()) {
            if (job.steps() == steps_max) return;
            REQUIRE(pack->fold(0, 100, {job.file().id}).ok());
        }
        published = hash_of(view.pages(), [&](auto... page) { return view.read(page...); });
    }
    bool has_published_state() {
        const PackedFile now = file();
        return published ==
               hash_of(now.pages, [&](auto... page) { return pack->read(now, page...); });
    }
    static uint64_t hash_of(uint32_t pages,
                            const std::function<Status(uint32_t, MutableBytes)>& read) {
        uint64_t hash = 0;
        std::array<uint8_t, 4096> image;
        for (uint32_t pgno = 1; pgno <= pages; ++pgno) {
            REQUIRE(read(pgno, image).ok());
            hash = 31 * hash + hash64(image);
        }
        return hash;
    }
};

}  // namespace

TEST_CASE_FIXTURE(Packed, "pack job: small changes of many pages leave nothing to merge") {
    change(kCount);
    run_job();
    CHECK_FALSE(file().merging);
    CHECK(has_published_state());
}

TEST_CASE_FIXTURE(Packed, "pack job: a fold leaves the bases of a job's patches alone") {
    change(kCount);
    run_job();
    change("UPDATE t SET n = n - 1, b = CAST(substr(b, 1, 2999) || x'01' AS BLOB)");
    run_job();
    CHECK(has_published_state());
}

TEST_CASE_FIXTURE(Packed, "pack job: appended pages are stored once") {
    change(kAppend);
    run_job();
    int steps = 0;
    while (pack->tidy(file().id).value()) ++steps;
    CHECK(steps <= 2);  // the few pages that lead to the new ones, and the flag
    CHECK(has_published_state());
}

TEST_CASE_FIXTURE(Packed, "pack job: a small change does not wait for the merge of a large one") {
    change(kRewrite);
    run_job();
    change("UPDATE t SET n = 2000 WHERE rowid % 100 = 0");
    run_job();
    CHECK(file().merging);
    CHECK(has_published_state());
}

TEST_CASE_FIXTURE(Packed, "pack job: overdue reads leave out no page") {
    change(kRewrite);
    REQUIRE((view.refresh().ok() && sync_database(path).ok()));
    PackJob job = PackJob::begin(*pack, view, "x.db", {}, {}).value();
    drop_from_cache(File::open_unchecked(path, File::Mode::read).value().fd(), 0, view.bytes());
    Worker worker;
    for (Result<bool> done = false; !done || !*done;) {
        if (view.reader().is_reading()) continue;
        view.reader().begin_step(worker, Nanos(0));
        done = job.step(*pack, view, refusal);
        REQUIRE((done.ok() || view.reader().overdue_since()));
    }
    view.reader().end_step();
    published = hash_of(view.pages(), [&](auto... page) { return view.read(page...); });
    CHECK(has_published_state());
}

TEST_CASE_FIXTURE(Packed, "pack job: pages beyond a file's end are found and deleted") {
    REQUIRE(pack->stage(file(), file().pages + 1, Bytes(4096)).ok());
    CHECK(pack->untidy().value().size() == 1);
    CHECK(pack->tidy(file().id).value());
    CHECK(pack->untidy().value().empty());
}

TEST_CASE_FIXTURE(Packed, "pack job: no order of jobs, drops, merges and folds changes a state") {
    const std::array changes{kAppend,
                             kRewrite,
                             kCount,
                             "DELETE FROM t WHERE rowid > 600",
                             "DELETE FROM t WHERE rowid > 590",
                             "INSERT INTO t VALUES(1000, randomblob(30000))",
                             "UPDATE t SET b = randomblob(3000) WHERE rowid % 50 = 0"};
    std::mt19937 dice(1);
    for (int turn = 0; turn < 150; ++turn) {
        change(changes[dice() % changes.size()]);
        run_job(dice() % 3 == 0 ? 1 + dice() % 5 : SIZE_MAX);
        if (dice() % 3 == 0) REQUIRE(pack->tidy(file().id).ok());
        if (dice() % 4 == 0) REQUIRE(pack->fold(0, 100, {}).ok());
        REQUIRE_MESSAGE(has_published_state(), "turn ", turn);
    }
}
