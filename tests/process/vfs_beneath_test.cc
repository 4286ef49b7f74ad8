// A VFS that was the default before the extension was loaded. That needs a process of its own.
#include <doctest/doctest.h>
#include <sqlite3.h>

#include <cstdlib>
#include <set>
#include <string>
#include <utility>

#include "tests/support/load_without_daemon.h"
#include "tests/support/temp_dir.h"

namespace {

std::set<int> wal_write_lengths;

// A database's file offers blocking locks, as with SQLITE_ENABLE_SETLK_TIMEOUT.
void offer_blocking_locks(sqlite3_file* file) {
    static const sqlite3_io_methods below = *file->pMethods;
    static sqlite3_io_methods methods = below;
    methods.xFileControl = [](sqlite3_file* db, int op, void* argument) {
        return op == SQLITE_FCNTL_LOCK_TIMEOUT ? SQLITE_OK : below.xFileControl(db, op, argument);
    };
    file->pMethods = &methods;
}

void register_measuring_vfs() {
    if (sqlite3_vfs_find("measuring") != nullptr) return;
    static sqlite3_vfs* const unix_vfs = sqlite3_vfs_find("unix");
    static sqlite3_vfs vfs = *unix_vfs;
    static sqlite3_io_methods below, methods;
    vfs.zName = "measuring";
    vfs.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out) {
        const int rc = unix_vfs->xOpen(unix_vfs, name, file, flags, out);
        if (rc == SQLITE_OK && (flags & SQLITE_OPEN_MAIN_DB) != 0) offer_blocking_locks(file);
        if (rc != SQLITE_OK || (flags & SQLITE_OPEN_WAL) == 0) return rc;
        methods = below = *std::exchange(file->pMethods, &methods);
        methods.xWrite = [](sqlite3_file* wal, const void* in, int count, sqlite3_int64 at) {
            wal_write_lengths.insert(count);
            return below.xWrite(wal, in, count, at);
        };
        return rc;
    };
    REQUIRE(sqlite3_vfs_register(&vfs, 1) == SQLITE_OK);
}

struct OverAnotherVfs {
    const tanist::TempDir dir;
    sqlite3* db = nullptr;

    OverAnotherVfs() {
        register_measuring_vfs();
        tanist::testing::load_without_daemon();
        const std::string uri =
            "file:" + dir.path("a.db") + "?vfs=tanist&replicas=tcp://127.0.0.1:1";
        const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI;
        REQUIRE(sqlite3_open_v2(uri.c_str(), &db, flags, nullptr) == SQLITE_OK);
        REQUIRE(sqlite3_exec(db, "CREATE TABLE t(x)", nullptr, nullptr, nullptr) == SQLITE_OK);
    }
    ~OverAnotherVfs() { sqlite3_close(db); }
};

}  // namespace

// SQLite's cksumvfs takes every longer write for a page, and ends it with a checksum.
TEST_CASE_FIXTURE(OverAnotherVfs,
                  "vfs beneath: it gets a frame's header and page apart, as from SQLite") {
    CHECK(wal_write_lengths == std::set{24, 32, 4096});
}

TEST_CASE_FIXTURE(OverAnotherVfs, "vfs beneath: its blocking locks are not offered to SQLite") {
    int timeout_ms = 1000;
    CHECK(sqlite3_file_control(db, "main", SQLITE_FCNTL_LOCK_TIMEOUT, &timeout_ms) ==
          SQLITE_NOTFOUND);
}

TEST_CASE_FIXTURE(OverAnotherVfs, "vfs beneath: it gets no commit that has not passed the gate") {
    sqlite3_file* wal = nullptr;
    sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal);
    const unsigned char last_frame[24] = {0, 0, 0, 2, 0, 0, 0, 2};
    CHECK(wal->pMethods->xWrite(wal, last_frame, 24, 32 + 10 * 4120) != SQLITE_OK);
}
