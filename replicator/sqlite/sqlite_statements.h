// Runs SQL with parameters on a connection, and keeps the prepared statements. One thread at a
// time.
#pragma once

#include <functional>
#include <unordered_map>
#include <variant>

#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

class Statements {
  public:
    using Values = std::initializer_list<std::variant<int64_t, ByteView>>;
    struct Row {
        int64_t integer(int column) const;
        ByteView bytes(int column) const;  // valid during the visit
        std::string text(int column) const;
        const SqliteApi& api;
        sqlite3_stmt* statement;
    };
    using Visit = std::function<void(const Row&)>;

    // `handle` must outlive this object.
    Statements(const SqliteApi& api, SqliteHandle& handle) : api_(api), handle_(&handle) {}
    Statements(const Statements&) = delete;
    ~Statements();
    void swap(Statements& other);  // includes their connections

    // `sql` must be a literal: its address is the cache key. Empty bytes are bound as NULL.
    Status run(const char* sql, Values values = {}, const Visit& visit = {});
    // True if a statement has failed. SQLite may then have rolled the transaction back.
    bool failed() const { return failed_; }

  private:
    const SqliteApi& api_;
    SqliteHandle* handle_;
    std::unordered_map<const char*, sqlite3_stmt*> prepared_;
    bool failed_ = false;
};

}  // namespace tanist
