#include "replicator/sqlite/integrity.h"

#include <algorithm>
#include <sstream>

#include "replicator/os/layout.h"
#include "replicator/sqlite/sqlite_query.h"

namespace tanist {
namespace {

constexpr int kBusyTimeoutMs = 10'000;
constexpr size_t kDamageLinesMax = 6;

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

// Indexes whose entries SQLite computes anew in a check: name, and 1 for a partial one.
constexpr const char* kComputedIndexes = R"(
    SELECT i.name, i.partial FROM sqlite_master t, pragma_index_list(t.name) i
    WHERE t.type = 'table' AND t.rootpage > 0 AND (i.partial OR EXISTS (
        SELECT 1 FROM pragma_index_xinfo(i.name) c WHERE c.key AND (c.cid = -2 OR
            c.cid IN (SELECT cid FROM pragma_table_xinfo(t.name) WHERE hidden = 2)))))";

// Versions differ in round() and in the text of a real number. So a finding proves no damage if
// SQLite has compared stored values with those that it computes.
bool is_of_computed_value(const std::string& finding, const QueryResult& computed_indexes) {
    for (const char* of_full_text : {"fts5: checksum mismatch", "malformed inverted index",
                                     "unable to validate the inverted index"}) {
        if (finding.starts_with(of_full_text)) return true;
    }
    return std::ranges::any_of(computed_indexes.rows, [&](const auto& index) {
        return finding.ends_with(" missing from index " + index[0]) ||
               finding.starts_with("index " + index[0] + " stores an imprecise") ||
               (index[1] == "1" && finding == "wrong # of entries in index " + index[0]);
    });
}

Integrity sort_findings(const QueryResult& findings, const QueryResult& computed_indexes) {
    std::string damage;
    size_t lines = 0;
    for (const auto& row : findings.rows) {
        if (is_of_computed_value(row[0], computed_indexes)) continue;
        std::istringstream text(row[0]);
        for (std::string line; lines < kDamageLinesMax && std::getline(text, line); ++lines)
            damage += (damage.empty() ? "" : "\n") + line;
    }
    if (!damage.empty()) return {.damage = damage};
    return {.unchecked = "an index may be damaged, or Tanist's SQLite computes other values (" +
                         findings.first() + "); run PRAGMA integrity_check in the application"};
}

Result<Integrity> run_check(const SqliteApi& api, sqlite3* db, const std::string& path) {
    const LoadedSchema schema = load_schema(api, db, path);
    if (means_damage(schema.rc)) return Integrity{.damage = schema.complaint};
    if (schema.rc != SQLITE_OK) return Error{Errc::io, schema.complaint};
    if (!schema.complaint.empty()) return check_known_tables(api, db, schema.complaint);
    // Findings that prove nothing count against the limit, too.
    const QueryResult checked = query(api, db, "PRAGMA integrity_check(100000)");
    const std::string sqlite_says = api.errmsg(db);
    if (checked.first() == "ok") return Integrity{};
    if (!checked.rows.empty()) {
        const Integrity found = sort_findings(checked, query(api, db, kComputedIndexes, 2));
        if (!found.damage.empty() || !means_damage(checked.rc)) return found;
    }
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
