// A database as programs without the extension see it.
#pragma once

#include <filesystem>

#include "tests/support/eventually.h"
#include "tests/support/process/child.h"

namespace tanist::testing {

// A process that has SQLite alone.
inline std::string stock(const std::string& db, const std::string& sql) {
    return output_of({"sqlite3", "-batch", "-cmd", ".timeout 10000", db, sql});
}

inline bool is_one_file(const std::string& db) {
    return eventually([&] {
        return !std::filesystem::exists(db + "-wal") && !std::filesystem::exists(db + "-shm");
    });
}

}  // namespace tanist::testing
