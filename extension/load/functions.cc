#include "extension/load/functions.h"

#include <algorithm>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "extension/database_file.h"
#include "extension/host/connection.h"
#include "extension/pragmas.h"
#include "replicator/config/node_file.h"
#include "replicator/config/patterns.h"

namespace tanist {
namespace {

constexpr char kNotReplicated[] =
    "this database is not replicated; run `tanist init` on it and open it again";

constexpr char kNotDirect[] =
    "a function of Tanist that sets or waits was called during another statement; call it by a "
    "SELECT of its own";

// The VFS opens a database as a plain one before its set-up, and if a reader cannot read the files
// of Tanist.
Error why_not_ours(sqlite3* db) {
    for (int index = 2; const char* schema = schema_name(db, index); ++index) {
        if (with_database(db, schema, [](DatabaseFile&) {}))
            return refused(std::string("the main database is not replicated; for an attached one, "
                                       "use a pragma such as PRAGMA ") +
                           schema + ".tanist_wait");
    }
    const char* path = sqlite3_db_filename(db, "main");
    if (path == nullptr || *path == 0) return refused(kNotReplicated);
    const Layout layout(path);
    const std::optional<GroupFile> group = find_group(layout);
    const Result<NodeFile> node = read_node_file((group ? group->group : layout).node());
    const Result<bool> copy = node ? is_copy(layout, *node) : node.error();
    if (!group && copy && !*copy)
        return refused(
            "this connection is older than the set-up, or uses another VFS; open the database "
            "again");
    if (node || node.error().code == Errc::not_found || sqlite3_db_readonly(db, "main") != 1)
        return refused(kNotReplicated);
    return Error(node.error()).in("only the owner of the database may ask Tanist");
}

Result<std::string> ask_main(sqlite3* db, auto question) {
    std::optional<Result<std::string>> answer;
    with_database(db, "main", [&](DatabaseFile& file) { answer = question(file); });
    return answer ? *answer : why_not_ours(db);
}

void give(sqlite3_context* context, const Result<std::string>& answer) {
    if (!answer.ok()) return sqlite3_result_error(context, answer.error().message.c_str(), -1);
    sqlite3_result_text(context, answer->c_str(), -1, SQLITE_TRANSIENT);
}

Result<std::string> position_answer(sqlite3* db) { return ask_main(db, position_text); }
Result<std::string> role_answer(sqlite3* db) { return ask_main(db, role_text); }
Result<std::string> primary_answer(sqlite3* db) { return ask_main(db, primary_text); }
Result<std::string> status_answer(sqlite3* db) { return ask_main(db, status_text); }

// Some drivers hide the error's code. So the answer is of the file that has failed the last COMMIT.
Result<std::string> last_commit_answer(sqlite3* db) {
    std::vector<std::pair<Instant, LastCommit>> files;
    Instant last_asked;
    const auto collect = [&](const DatabaseFile& file) {
        files.emplace_back(file.commits.failed_at(), file.commits.last());
        last_asked = std::max(last_asked, file.commits.asked_at());
    };
    if (!with_database(db, "main", collect)) return refused(kNotReplicated);
    for (int index = 1; const char* schema = schema_name(db, index); ++index)
        with_database(db, schema, collect);
    for (const auto& [failed_at, last] : files) {
        if (failed_at > last_asked) return std::string(to_string(last));
    }
    return std::string(to_string(files.front().second));
}

template <Result<std::string> (*kAnswer)(sqlite3*)>
void scalar(sqlite3_context* context, int, sqlite3_value**) noexcept {
    try {
        give(context, kAnswer(sqlite3_context_db_handle(context)));
    } catch (...) {
        sqlite3_result_error_nomem(context);
    }
}

// SQLite 3.40 lets a CHECK constraint call a function that is SQLITE_DIRECTONLY. So a running
// statement must name the function itself, and none may write.
bool is_called_by_application(sqlite3* db, const std::string& name) {
    const std::string pattern = "%tanist_" + name + "%";
    bool named = false;
    for (sqlite3_stmt* at = nullptr; (at = sqlite3_next_stmt(db, at)) != nullptr;) {
        if (sqlite3_stmt_busy(at) == 0) continue;
        if (sqlite3_stmt_readonly(at) == 0) return false;
        const char* sql = sqlite3_sql(at);
        named = named || (sql != nullptr && sqlite3_strlike(pattern.c_str(), sql, 0) == 0);
    }
    return named;
}

// Acts on the connection's main database. With one argument it sets the value.
template <const char* kName>
void setting(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
    try {
        sqlite3* db = sqlite3_context_db_handle(context);
        const auto text_of = [](sqlite3_value* value) {
            const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
            return std::string(text != nullptr ? text : "");
        };
        std::optional<std::string> value;
        if (count > 0) value = text_of(values[0]);
        const auto run = [&](DatabaseFile& file) -> Result<std::string> {
            if (value && !is_called_by_application(db, kName)) return refused(kNotDirect);
            return std::string(kName) == "wait" ? wait_position(file, value.value_or(""))
                                                : commit_setting(file, kName, value);
        };
        give(context, ask_main(db, run));
    } catch (...) {
        sqlite3_result_error_nomem(context);
    }
}
constexpr char kAck[] = "ack";
constexpr char kCommitMode[] = "commit_mode";
constexpr char kAckTimeout[] = "ack_timeout";
constexpr char kOnTimeout[] = "on_timeout";
constexpr char kWait[] = "wait";

// --- tanist_replicas: one row per replica, read when the scan begins.

constexpr char kColumns[] =
    "CREATE TABLE x(endpoint TEXT, state TEXT, reason TEXT, received INTEGER, durable INTEGER, "
    "applied INTEGER, lag_transactions INTEGER, lag_bytes INTEGER, lag_seconds REAL)";

struct Table {
    sqlite3_vtab base;
    sqlite3* db;
};
struct Cursor {
    sqlite3_vtab_cursor base;
    Json rows;  // "replicas" of the status
    size_t at = 0;
};
Cursor* cursor_of(sqlite3_vtab_cursor* base) { return reinterpret_cast<Cursor*>(base); }

int table_connect(sqlite3* db, void*, int, const char* const*, sqlite3_vtab** out,
                  char**) noexcept {
    const int rc = sqlite3_declare_vtab(db, kColumns);
    if (rc != SQLITE_OK) return rc;
    auto* table = new (std::nothrow) Table{};
    if (table == nullptr) return SQLITE_NOMEM;
    table->db = db;
    *out = &table->base;
    return SQLITE_OK;
}
int table_disconnect(sqlite3_vtab* base) noexcept {
    delete reinterpret_cast<Table*>(base);
    return SQLITE_OK;
}
int table_best_index(sqlite3_vtab*, sqlite3_index_info* info) noexcept {
    info->estimatedCost = 10;
    return SQLITE_OK;
}
int table_open(sqlite3_vtab*, sqlite3_vtab_cursor** out) noexcept {
    auto* cursor = new (std::nothrow) Cursor{};
    if (cursor == nullptr) return SQLITE_NOMEM;
    *out = &cursor->base;
    return SQLITE_OK;
}
int table_close(sqlite3_vtab_cursor* base) noexcept {
    delete cursor_of(base);
    return SQLITE_OK;
}
int table_filter(sqlite3_vtab_cursor* base, int, const char*, int, sqlite3_value**) noexcept {
    try {
        Json& rows = cursor_of(base)->rows = Json();
        cursor_of(base)->at = 0;
        sqlite3* db = reinterpret_cast<Table*>(base->pVtab)->db;
        const auto read = [&](const DatabaseFile& file) { rows = at(status_of(file), "replicas"); };
        if (with_database(db, "main", read)) return SQLITE_OK;
        sqlite3_free(std::exchange(base->pVtab->zErrMsg,
                                   sqlite3_mprintf("%s", why_not_ours(db).message.c_str())));
        return SQLITE_ERROR;
    } catch (...) {
        return SQLITE_NOMEM;
    }
}
int table_next(sqlite3_vtab_cursor* base) noexcept {
    ++cursor_of(base)->at;
    return SQLITE_OK;
}
int table_eof(sqlite3_vtab_cursor* base) noexcept {
    return cursor_of(base)->at >= cursor_of(base)->rows.size() ? 1 : 0;
}
// An unknown lag is NULL.
int table_column(sqlite3_vtab_cursor* base, sqlite3_context* context, int column) noexcept {
    constexpr int kFirstOfLag = 6;
    constexpr const char* kFields[] = {"endpoint", "state",        "reason", "received", "durable",
                                       "applied",  "transactions", "bytes",  "seconds"};
    const Json& row = cursor_of(base)->rows[cursor_of(base)->at];
    const Json& value = at(column < kFirstOfLag ? row : at(row, "lag"), kFields[column]);
    if (value.is_string()) {
        sqlite3_result_text(context, value.get_ref<const std::string&>().c_str(), -1,
                            SQLITE_TRANSIENT);
    } else if (value.is_number_float()) {
        sqlite3_result_double(context, value.get<double>());
    } else if (value.is_number()) {
        sqlite3_result_int64(context, value.get<sqlite3_int64>());
    }
    return SQLITE_OK;
}
int table_rowid(sqlite3_vtab_cursor* base, sqlite3_int64* out) noexcept {
    *out = static_cast<sqlite3_int64>(cursor_of(base)->at);
    return SQLITE_OK;
}

// Without xCreate the table exists on every connection, and CREATE VIRTUAL TABLE is refused.
const sqlite3_module& replicas_module() {
    static const sqlite3_module module = [] {
        sqlite3_module m{};
        m.xConnect = table_connect;
        m.xDisconnect = table_disconnect;
        m.xBestIndex = table_best_index;
        m.xOpen = table_open;
        m.xClose = table_close;
        m.xFilter = table_filter;
        m.xNext = table_next;
        m.xEof = table_eof;
        m.xColumn = table_column;
        m.xRowid = table_rowid;
        return m;
    }();
    return module;
}

}  // namespace

int register_functions(sqlite3* db) {
    struct Function {
        const char* name;
        int arguments;
        void (*call)(sqlite3_context*, int, sqlite3_value**);
    };
    constexpr Function kQuestions[] = {{"tanist_position", 0, scalar<position_answer>},
                                       {"tanist_last_commit", 0, scalar<last_commit_answer>},
                                       {"tanist_role", 0, scalar<role_answer>},
                                       {"tanist_primary", 0, scalar<primary_answer>},
                                       {"tanist_status", 0, scalar<status_answer>},
                                       {"tanist_ack", 0, setting<kAck>},
                                       {"tanist_commit_mode", 0, setting<kCommitMode>},
                                       {"tanist_ack_timeout", 0, setting<kAckTimeout>},
                                       {"tanist_on_timeout", 0, setting<kOnTimeout>}};
    // Only for the application's own statements. Views and triggers come with the database, which a
    // stranger may have made.
    constexpr Function kOrders[] = {{"tanist_ack", 1, setting<kAck>},
                                    {"tanist_commit_mode", 1, setting<kCommitMode>},
                                    {"tanist_ack_timeout", 1, setting<kAckTimeout>},
                                    {"tanist_on_timeout", 1, setting<kOnTimeout>},
                                    {"tanist_wait", 1, setting<kWait>}};
    const auto add = [db](const Function& function, int flags) {
        return sqlite3_create_function(db, function.name, function.arguments, SQLITE_UTF8 | flags,
                                       nullptr, function.call, nullptr, nullptr);
    };
    for (const Function& function : kQuestions) {
        if (const int rc = add(function, 0); rc != SQLITE_OK) return rc;
    }
    for (const Function& function : kOrders) {
        if (const int rc = add(function, SQLITE_DIRECTONLY); rc != SQLITE_OK) return rc;
    }
    return sqlite3_create_module(db, "tanist_replicas", &replicas_module(), nullptr);
}

}  // namespace tanist
