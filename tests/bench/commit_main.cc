// The application of the synchronous benchmarks, stock or with the extension:
//
//   bench_commit DB --threads N (--commits N | --seconds N [--rate N]) --sync LEVEL
//                [--ack RULE --mode MODE] [--insert] --run N
//
// Each thread has its own connection. A transaction changes one row on one page, or inserts one.
// Prints "per_second p50_us p99_us longest_us" of COMMIT as the application sees it.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <thread>
#include <vector>

#include "tests/bench/measure.h"
#include "tests/support/process/arguments.h"
#include "tests/support/process/database.h"
#include "tests/support/process/dice.h"

namespace {

using std::chrono::steady_clock;
using tanist::bench::Series;
using tanist::testing::Arguments;
using tanist::testing::Database;
using tanist::testing::Dice;

struct Load {
    std::string path;
    tanist::testing::OpenOptions how;
    std::string sync, ack, mode;
    int64_t rows = 0;
    bool inserts = false;
    int64_t rate = 0;  // commits a second of each thread; 0: no limit
    steady_clock::time_point end = steady_clock::time_point::max();
};

bool open(Database& db, const Load& load) {
    int rc = db.open(load.path, load.how);
    std::string set = "PRAGMA synchronous=" + load.sync + ";";
    if (!load.mode.empty()) set += "PRAGMA tanist_commit_mode='" + load.mode + "';";
    if (!load.ack.empty()) set += "PRAGMA tanist_ack='" + load.ack + "';";
    if (rc == SQLITE_OK) rc = db.run(set);
    if (rc != SQLITE_OK) std::fprintf(stderr, "bench_commit: %s\n", db.trouble().c_str());
    return rc == SQLITE_OK;
}

// Takes commits off `left` until none is left; `took_us` gets the time of each.
bool work(Database& db, const Load& load, std::atomic<int64_t>& left, uint64_t seed,
          std::vector<double>& took_us) {
    sqlite3_stmt* statement = nullptr;
    const char* sql = load.inserts ? "INSERT INTO t(note) VALUES(printf('%.100c', 'x'))"
                                   : "UPDATE account SET balance=balance+?2 WHERE id=?1";
    if (sqlite3_prepare_v2(db.handle(), sql, -1, &statement, nullptr) != SQLITE_OK) return false;
    Dice dice(seed);
    int rc = SQLITE_DONE;
    auto next = steady_clock::now();
    while (left.fetch_sub(1) > 0 && rc == SQLITE_DONE && steady_clock::now() < load.end) {
        if (load.rate != 0)
            std::this_thread::sleep_until(next += std::chrono::microseconds(1'000'000 / load.rate));
        sqlite3_bind_int64(statement, 1, dice.between(1, load.rows));
        sqlite3_bind_int64(statement, 2, dice.between(-100, 100));
        const auto before = steady_clock::now();
        rc = sqlite3_step(statement);
        const std::chrono::duration<double, std::micro> took = steady_clock::now() - before;
        took_us.push_back(took.count());
        sqlite3_reset(statement);
    }
    if (rc != SQLITE_DONE) std::fprintf(stderr, "bench_commit: %s\n", sqlite3_errmsg(db.handle()));
    sqlite3_finalize(statement);
    return rc == SQLITE_DONE;
}

}  // namespace

int main(int argc, char** argv) {
    Arguments arguments(argc, argv);
    Load load;
    load.how.extension = arguments.text("extension", "");
    load.how.parameters = arguments.text("uri", "");
    load.how.busy_timeout_ms = 60'000;
    load.sync = arguments.text("sync", "NORMAL");
    load.ack = arguments.text("ack", "");
    load.mode = arguments.text("mode", "");
    load.rows = arguments.number("rows", 1000);
    const auto threads = static_cast<size_t>(arguments.number("threads", 1));
    load.inserts = arguments.has("insert");
    load.rate = arguments.number("rate", 0);
    const int64_t seconds = arguments.number("seconds", 0);
    const int64_t commits = arguments.number("commits", seconds == 0 ? 1000 : INT64_MAX);
    const auto run = static_cast<uint64_t>(arguments.number("run", 0));
    arguments.finish(1, "bench_commit DB --threads N --commits N --sync LEVEL ...");
    load.path = arguments.words()[0];

    std::vector<Database> connections(threads);
    for (Database& db : connections) {
        if (!open(db, load)) return 1;
        load.how.extension.clear();  // once in a process
    }
    std::atomic<int64_t> left(commits);
    std::atomic<bool> well(true);
    std::vector<std::vector<double>> took_us(threads);
    const auto before = steady_clock::now();
    if (seconds != 0) load.end = before + std::chrono::seconds(seconds);
    std::vector<std::thread> workers;
    for (size_t i = 0; i < threads; ++i) {
        workers.emplace_back([&, i] {
            if (!work(connections[i], load, left, run * 100 + i, took_us[i])) well = false;
        });
    }
    for (std::thread& worker : workers) worker.join();
    const std::chrono::duration<double> took = steady_clock::now() - before;
    Series all;
    double done = 0;
    for (const auto& of_thread : took_us) {
        for (const double us : of_thread) all.add(us);
        done += static_cast<double>(of_thread.size());
    }
    std::printf("%.1f %.1f %.1f %.1f\n",
                done / (seconds != 0 ? static_cast<double>(seconds) : took.count()),
                all.quantile(0.5), all.quantile(0.99), all.most());
    return well ? 0 : 1;
}
