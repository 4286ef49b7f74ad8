// failing_malloc EXTENSION URI [SQL]: lets each allocation of one INSERT into `t` fail in turn.
//
// Each turn has a new connection, which runs SQL first. A turn prints one line: the INSERT's code,
// the rows that it added, and the code of another connection's INSERT, then of this one's next.
#include <sqlite3.h>

#include <cstdio>
#include <cstdlib>

namespace {

thread_local int fails_in = 0;  // allocations; 0: none fails

int run(sqlite3* db, const char* sql) { return sqlite3_exec(db, sql, nullptr, nullptr, nullptr); }
int insert(sqlite3* db) { return run(db, "INSERT INTO t VALUES(1)"); }

sqlite3* open_database(const char* uri) {
    sqlite3* db = nullptr;
    if (sqlite3_open_v2(uri, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, nullptr) != SQLITE_OK)
        std::exit(1);
    sqlite3_extended_result_codes(db, 1);
    sqlite3_busy_timeout(db, 5000);
    return db;
}

int rows_of(sqlite3* db) {
    int rows = 0;
    const auto count = [](void* sum, int, char**, char**) { return ++*static_cast<int*>(sum), 0; };
    sqlite3_exec(db, "SELECT 1 FROM t", count, &rows, nullptr);
    return rows;
}

}  // namespace

extern "C" void* __libc_malloc(size_t bytes);
extern "C" __attribute__((visibility("default"))) void* malloc(size_t bytes) noexcept {
    return fails_in > 0 && --fails_in == 0 ? nullptr : __libc_malloc(bytes);
}

int main(int argc, char** argv) {
    sqlite3* loader = open_database(":memory:");
    sqlite3_enable_load_extension(loader, 1);
    if (argc < 3 || sqlite3_load_extension(loader, argv[1], nullptr, nullptr) != SQLITE_OK)
        return 2;
    sqlite3* other = open_database(argv[2]);
    for (int turn = 1, left = 0; left == 0; ++turn) {
        sqlite3* db = open_database(argv[2]);
        if (argc > 3) run(db, argv[3]);
        const int before = rows_of(db);
        fails_in = turn;
        const int code = insert(db);
        left = fails_in;
        fails_in = 0;
        const int added = rows_of(other) - before;
        const int of_other = insert(other);
        std::printf("%d %d %d %d\n", code, added, of_other, insert(db));
        sqlite3_close(db);
    }
    sqlite3_close(other);
    return sqlite3_close(loader);
}
