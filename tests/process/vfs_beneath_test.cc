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

void register_measuring_vfs() {
    static sqlite3_vfs* const unix_vfs = sqlite3_vfs_find("unix");
    static sqlite3_vfs vfs = *unix_vfs;
    static sqlite3_io_methods below, methods;
    vfs.zName = "measuring";
    vfs.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out) {
        const int rc = unix_vfs->xOpen(unix_vfs, name, file, flags, out);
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

}  // namespace

// SQLite's cksumvfs takes every longer write for a page, and ends it with a checksum.
TEST_CASE("vfs beneath: it gets a frame's header and page apart, as from SQLite") {
    register_measuring_vfs();
    tanist::testing::load_without_daemon();
    const tanist::TempDir dir;
    const std::string uri = "file:" + dir.path("a.db") + "?vfs=tanist&replicas=tcp://127.0.0.1:1";
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI;
    sqlite3* db = nullptr;
    REQUIRE(sqlite3_open_v2(uri.c_str(), &db, flags, nullptr) == SQLITE_OK);
    CHECK(sqlite3_exec(db, "CREATE TABLE t(x)", nullptr, nullptr, nullptr) == SQLITE_OK);
    sqlite3_close(db);
    CHECK(wal_write_lengths == std::set{24, 32, 4096});
}
