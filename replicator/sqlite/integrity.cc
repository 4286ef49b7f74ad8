#include "replicator/sqlite/integrity.h"

#include "replicator/sqlite/sqlite_query.h"

namespace tanist {
namespace {

constexpr int kBusyTimeoutMs = 10'000;

bool means_damage(int code) {
    return (code & 0xff) == SQLITE_CORRUPT || (code & 0xff) == SQLITE_NOTADB;
}

Result<std::string> run_check(const SqliteApi& api, sqlite3* db, const std::string& path) {
    const QueryResult checked = query(api, db, "PRAGMA integrity_check(5)");
    const std::string sqlite_says = api.errmsg(db);
    std::string found;
    for (const auto& row : checked.rows) found += (found.empty() ? "" : "\n") + row[0];
    if (checked.rc == SQLITE_OK) return found == "ok" ? "" : found;
    if (means_damage(checked.rc)) return found.empty() ? sqlite_says : found;
    return Error{Errc::io, path + " cannot be checked: " + sqlite_says};
}

// The schema is data. SQLite still computes the expressions of indexes and generated columns, with
// functions that have no side effects.
Result<std::string> open_and_check(const SqliteApi& api, const std::string& path,
                                   const std::string& name, int flags) {
    const char* distrust = "PRAGMA trusted_schema=OFF; PRAGMA ignore_check_constraints=ON";
    sqlite3* db = nullptr;
    Result<std::string> found = Error{Errc::io, "cannot open " + path};
    if (api.open_v2(name.c_str(), &db, flags, api.stock_vfs()) == SQLITE_OK &&
        api.exec(db, distrust, nullptr, nullptr, nullptr) == SQLITE_OK) {
        api.busy_timeout(db, kBusyTimeoutMs);
        found = run_check(api, db, path);
    }
    api.close(db);
    return found;
}

}  // namespace

Result<std::string> find_damage(const SqliteApi& api, const std::string& path) {
    return open_and_check(api, path, path, SQLITE_OPEN_READWRITE);
}

Result<std::string> find_damage_in_copy(const SqliteApi& api, const std::string& path) {
    std::string uri = "file:";
    for (const char c : path) {
        uri += c == '%' ? "%25" : c == '?' ? "%3f" : c == '#' ? "%23" : std::string(1, c);
    }
    return open_and_check(api, path, uri + "?immutable=1",
                          SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOFOLLOW);
}

}  // namespace tanist
