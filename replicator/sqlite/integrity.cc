#include "replicator/sqlite/integrity.h"

#include "replicator/os/layout.h"
#include "replicator/sqlite/sqlite_query.h"

namespace tanist {
namespace {

constexpr int kBusyTimeoutMs = 10'000;

bool means_damage(int code) {
    return (code & 0xff) == SQLITE_CORRUPT || (code & 0xff) == SQLITE_NOTADB;
}

// Every version of SQLite writes rows that pass this check.
int check_schema_rows(const SqliteApi& api, sqlite3* db) {
    const QueryResult pages = query(api, db, "PRAGMA page_count");
    if (pages.rc != SQLITE_OK) return pages.rc;
    const QueryResult bad =
        query(api, db,
              "SELECT 1 FROM sqlite_master WHERE name IS NULL OR rootpage IS NULL OR "
              "upper(substr(sql, 1, 6)) <> 'CREATE' OR instr(sql, char(0)) OR "
              "rootpage NOT BETWEEN 0 AND " +
                  pages.first());
    return bad.rows.empty() ? bad.rc : SQLITE_CORRUPT;
}

// A check of the whole file would call the pages of an unknown table unused. SQLite takes a name
// that begins like a number for a request of that check.
Result<Integrity> check_known_tables(const SqliteApi& api, sqlite3* db, const std::string& why) {
    // Another program may change the schema meanwhile.
    query(api, db, "PRAGMA writable_schema=ON");
    const QueryResult tables =
        query(api, db,
              "SELECT quote(name) FROM sqlite_master "
              "WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB '[-+0-9]*'");
    for (const auto& table : tables.rows) {
        const QueryResult checked = query(api, db, "PRAGMA quick_check(" + table[0] + ")");
        // The row about b-trees comes first. Other rows may stem from a half-parsed definition.
        if (checked.first().starts_with("***")) return Integrity{.damage = checked.first()};
        if (means_damage(checked.rc)) return Integrity{.damage = api.errmsg(db)};
        if (checked.rc != SQLITE_OK && checked.rc != SQLITE_ERROR)
            return Error{Errc::io, api.errmsg(db)};
    }
    return Integrity{.unchecked = "Tanist's SQLite does not understand the schema (" + why +
                                  "); run PRAGMA integrity_check in the application"};
}

Result<Integrity> run_check(const SqliteApi& api, sqlite3* db, const std::string& path) {
    const LoadedSchema schema = load_schema(api, db, path);
    if (means_damage(schema.rc)) return Integrity{.damage = schema.complaint};
    if (schema.rc != SQLITE_OK) return Error{Errc::io, schema.complaint};
    if (!schema.complaint.empty()) return check_known_tables(api, db, schema.complaint);
    const QueryResult checked = query(api, db, "PRAGMA integrity_check(5)");
    const std::string sqlite_says = api.errmsg(db);
    std::string found;
    for (const auto& row : checked.rows) found += (found.empty() ? "" : "\n") + row[0];
    if (!found.empty()) return Integrity{.damage = found == "ok" ? "" : found};
    if (means_damage(checked.rc)) return Integrity{.damage = sqlite_says};
    if (checked.rc == SQLITE_ERROR) return check_known_tables(api, db, sqlite_says);
    return Error{Errc::io, sqlite_says};
}

// The schema is data. SQLite still computes the expressions of indexes and generated columns, with
// functions that have no side effects.
Result<Integrity> open_and_check(const SqliteApi& api, const std::string& path,
                                 const std::string& name, int flags) {
    const char* distrust = "PRAGMA trusted_schema=OFF; PRAGMA ignore_check_constraints=ON";
    sqlite3* db = nullptr;
    Result<Integrity> found = Error{Errc::io, "cannot open " + path};
    if (api.open_v2(name.c_str(), &db, flags, api.stock_vfs()) == SQLITE_OK &&
        api.exec(db, distrust, nullptr, nullptr, nullptr) == SQLITE_OK) {
        api.busy_timeout(db, kBusyTimeoutMs);
        found = run_check(api, db, path);
        if (!found) found = Error(found.error()).in(path + " cannot be checked");
    }
    api.close(db);
    return found;
}

}  // namespace

LoadedSchema load_schema(const SqliteApi& api, sqlite3* db, const std::string& path) {
    const QueryResult count = query(api, db, "SELECT count(*) FROM sqlite_master");
    if (count.rc == SQLITE_OK) return {SQLITE_OK, "", count.first() == "0"};
    const std::string complaint = api.errmsg(db);
    if ((count.rc & 0xff) != SQLITE_CORRUPT || path.ends_with(Layout::kPack))
        return {count.rc, complaint};
    // With writable_schema, SQLite skips what it cannot parse. It would also accept a truncated
    // file, so the read transaction begins first.
    int rc = api.exec(db, "BEGIN; PRAGMA schema_version; PRAGMA writable_schema=ON", {}, {}, {});
    if (rc == SQLITE_OK) rc = check_schema_rows(api, db);
    const std::string reason = rc == SQLITE_OK || means_damage(rc) ? complaint : api.errmsg(db);
    const int ended = api.exec(db, "PRAGMA writable_schema=OFF; COMMIT", {}, {}, {});
    return {rc == SQLITE_OK ? ended : rc, reason};
}

Result<Integrity> find_damage(const SqliteApi& api, const std::string& path) {
    return open_and_check(api, path, path, SQLITE_OPEN_READWRITE);
}

Result<Integrity> find_damage_in_copy(const SqliteApi& api, const std::string& path) {
    std::string uri = "file:";
    for (const char c : path) {
        uri += c == '%' ? "%25" : c == '?' ? "%3f" : c == '#' ? "%23" : std::string(1, c);
    }
    return open_and_check(api, path, uri + "?immutable=1",
                          SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOFOLLOW);
}

}  // namespace tanist
