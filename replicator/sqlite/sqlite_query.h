// Runs one query on a connection, and gives its rows as text.
#pragma once

#include <string>
#include <vector>

#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

struct QueryResult {
    int rc = SQLITE_OK;  // after an error, errmsg() has the reason and `rows` has those before it
    std::vector<std::vector<std::string>> rows;  // NULL is ""
    std::string first() const { return rows.empty() ? "" : rows[0][0]; }
};

inline QueryResult query(const SqliteApi& api, sqlite3* db, const std::string& sql,
                         int columns = 1) {
    QueryResult result;
    sqlite3_stmt* statement = nullptr;
    result.rc = api.prepare_v2(db, sql.c_str(), -1, &statement, nullptr);
    if (result.rc != SQLITE_OK) return result;
    while (api.step(statement) == SQLITE_ROW) {
        std::vector<std::string>& row = result.rows.emplace_back();
        for (int i = 0; i < columns; ++i) {
            const auto* text = reinterpret_cast<const char*>(api.column_text(statement, i));
            row.emplace_back(text != nullptr ? text : "");
        }
    }
    result.rc = api.finalize(statement);
    return result;
}

}  // namespace tanist
