#include "extension/host/connection.h"

#include <algorithm>

#include "replicator/os/file.h"

namespace tanist {
namespace {

bool names_schemas() { return sqlite3_libversion_number() >= 3039000; }

}  // namespace

bool writes_several_files(sqlite3* db) {
    constexpr int kTempIndex = 1;  // that database has no WAL
    if (!names_schemas()) return false;
    int written = 0;
    for (int index = 0; const char* schema = schema_name(db, index); ++index)
        written += index != kTempIndex && sqlite3_txn_state(db, schema) == SQLITE_TXN_WRITE;
    return written > 1;
}

bool writes_journal_after(sqlite3* db, const std::string& path) {
    if (!writes_several_files(db)) return false;
    bool is_later = false;
    for (int index = 0; const char* schema = schema_name(db, index); ++index) {
        const char* file = sqlite3_db_filename(db, schema);
        if (file == nullptr || *file == 0 || sqlite3_txn_state(db, schema) != SQLITE_TXN_WRITE)
            continue;
        if (file == path) {
            is_later = true;
        } else if (path_exists(std::string(file) + (is_later ? "-journal" : "-wal"))) {
            return is_later;
        }
    }
    return false;
}

// SQLite makes a super-journal before it commits the first file (vdbeCommit in vdbeaux.c).
bool has_unseen_super_journal(sqlite3* db, bool (*is_unseen)(const sqlite3_vfs*)) {
    sqlite3_vfs* vfs = nullptr;
    if (!writes_several_files(db) ||
        sqlite3_file_control(db, nullptr, SQLITE_FCNTL_VFS_POINTER, &vfs) != SQLITE_OK ||
        !is_unseen(vfs))
        return false;
    int without_wal = 0;
    for (int index = 0; const char* schema = schema_name(db, index); ++index) {
        const char* file = sqlite3_db_filename(db, schema);
        without_wal += file != nullptr && *file != 0 &&
                       sqlite3_txn_state(db, schema) == SQLITE_TXN_WRITE &&
                       !stat_path(std::string(file) + "-wal");
    }
    const char* main = sqlite3_db_filename(db, nullptr);
    if (without_wal < 2 || main == nullptr || *main == 0) return false;
    const Result<std::vector<std::string>> names = list_directory(directory_of(main));
    const std::string start = base_name(main) + "-mj";
    return !names ||
           std::ranges::any_of(*names, [&](auto& name) { return name.starts_with(start); });
}

bool runs_only_queries(sqlite3* db) {
    bool runs = false;
    for (sqlite3_stmt* one = nullptr; (one = sqlite3_next_stmt(db, one)) != nullptr;) {
        if (sqlite3_stmt_busy(one) == 0) continue;
        // COMMIT and RELEASE count as read-only, but have no columns.
        if (sqlite3_stmt_readonly(one) == 0 || sqlite3_column_count(one) == 0) return false;
        runs = true;
    }
    return runs;
}

const char* schema_name(sqlite3* db, int index) {
    if (index == 0) return "main";
    return names_schemas() ? sqlite3_db_name(db, index) : nullptr;
}

void end_stale_snapshots(sqlite3* db, int rc) noexcept {
    int open = 0;  // the statement that commits is one of them
    for (sqlite3_stmt* one = nullptr; (one = sqlite3_next_stmt(db, one)) != nullptr;)
        open += sqlite3_stmt_busy(one) != 0;
    if (open > 1 && (rc == kCommittedUnconfirmed || !names_schemas() || writes_several_files(db)))
        sqlite3_interrupt(db);
}

bool has_codec() {
    return sqlite3_vfs_find("multipleciphers-unix") != nullptr ||
           (sqlite3_api->compileoption_used != nullptr && sqlite3_compileoption_used("HAS_CODEC"));
}

}  // namespace tanist
