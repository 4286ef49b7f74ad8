#include "replicator/sqlite/sqlite_statements.h"

namespace tanist {

int64_t Statements::Row::integer(int column) const { return api.column_int64(statement, column); }

ByteView Statements::Row::bytes(int column) const {
    const auto* data = static_cast<const uint8_t*>(api.column_blob(statement, column));
    return {data, static_cast<size_t>(api.column_bytes(statement, column))};
}

std::string Statements::Row::text(int column) const {
    const ByteView found = bytes(column);
    return {found.begin(), found.end()};
}

Statements::~Statements() {
    for (const auto& [sql, statement] : prepared_) api_.finalize(statement);
}

void Statements::swap(Statements& other) {
    std::swap(handle_, other.handle_);
    std::swap(prepared_, other.prepared_);
    std::swap(failed_, other.failed_);
}

Status Statements::run(const char* sql, Values values, const Visit& visit) {
    sqlite3_stmt*& statement = prepared_[sql];
    int rc = SQLITE_OK;
    if (statement == nullptr) rc = api_.prepare_v2(handle_->connection(), sql, -1, &statement, {});
    for (int i = 1; rc == SQLITE_OK && i <= std::ssize(values); ++i) {
        const auto& value = values.begin()[i - 1];
        if (const auto* bytes = std::get_if<ByteView>(&value)) {
            rc = api_.bind_blob(statement, i, bytes->empty() ? nullptr : bytes->data(),
                                static_cast<int>(bytes->size()), nullptr);
        } else {
            rc = api_.bind_int64(statement, i, std::get<int64_t>(value));
        }
    }
    while (rc == SQLITE_OK || rc == SQLITE_ROW) {
        rc = api_.step(statement);
        if (rc == SQLITE_ROW && visit) visit({api_, statement});
    }
    Status done = rc == SQLITE_DONE ? ok_status() : handle_->last_error();
    failed_ = failed_ || !done;
    api_.reset(statement);
    return done;
}

}  // namespace tanist
