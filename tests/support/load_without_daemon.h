// Loads the extension into this process's stock SQLite. The extension finds no tanistd to start.
#pragma once

#include <doctest/doctest.h>
#include <sqlite3.h>

#include <cstdlib>

namespace tanist::testing {

inline void load_without_daemon() {
    ::setenv("TANIST_DAEMON", "/nonexistent/tanistd", 1);
    sqlite3* db = nullptr;
    REQUIRE(sqlite3_open(":memory:", &db) == SQLITE_OK);
    sqlite3_enable_load_extension(db, 1);
    REQUIRE(sqlite3_load_extension(db, TANIST_BUILD_DIR "/tanist.so", nullptr, nullptr) ==
            SQLITE_OK);
    sqlite3_close(db);
}

}  // namespace tanist::testing
