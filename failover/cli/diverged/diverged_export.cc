#include "failover/cli/diverged/diverged_export.h"

#include <map>

#include "failover/cli/diverged/diverged_rows.h"
#include "replicator/apply/intent.h"
#include "replicator/base/bytes.h"
#include "replicator/config/node_file.h"
#include "replicator/group/ledger.h"
#include "replicator/log/log.h"
#include "replicator/members/log_key.h"
#include "replicator/os/file.h"
#include "replicator/process/unfinished_file.h"
#include "replicator/sqlite/sqlite_handle.h"
#include "replicator/sqlite/sqlite_query.h"
#include "replicator/sync/page_reader.h"

namespace tanist {
namespace {

constexpr const char* kSchema =
    "CREATE TABLE tanist_commit(epoch INTEGER, lsn INTEGER PRIMARY KEY, commit_time_ns INTEGER,"
    " pages INTEGER, db_pages INTEGER);"
    "CREATE TABLE tanist_page(pgno INTEGER PRIMARY KEY, lsn INTEGER, in_rows INTEGER, here BLOB,"
    " now BLOB);"
    "CREATE TABLE tanist_row(tbl TEXT, key INTEGER, kind TEXT, col TEXT, here, now,"
    " doubted INTEGER);"
    "CREATE TABLE tanist_earlier_row(tbl TEXT, key INTEGER, kind TEXT, col TEXT, here, now,"
    " lsn INTEGER);"
    "CREATE TABLE tanist_earlier_page AS SELECT * FROM tanist_page;"
    "CREATE TABLE tanist_schema(name TEXT PRIMARY KEY, here TEXT, now TEXT)";
constexpr const char* kDropRepeated =
    "DELETE FROM tanist_earlier_row WHERE (tbl, key, kind, col, quote(here)) IN"
    " (SELECT tbl, key, kind, col, quote(here) FROM tanist_row);"
    "DELETE FROM tanist_earlier_page AS earlier"
    " WHERE here = (SELECT here FROM tanist_page WHERE pgno = earlier.pgno)";
constexpr size_t kEncodingAt = 56;  // offset in page 1
constexpr uint32_t kUtf8 = 1;

// The place of a page's last image in a saved log.
struct LastImage {
    RecordHeader record;
    uint32_t index = 0;
};
using LastImages = std::map<uint32_t, LastImage>;

Status record_pages(LogReader& log, const RecordHeader& record, LastImages& last) {
    const std::vector<Pgno> pages = TANIST_TRY(log.page_list(record));
    for (uint32_t i = 0; i < pages.size(); ++i) last[pages[i].value] = {record, i};
    return ok_status();
}

// Calls `at_gap` for each GAP that follows a commit, with the pages that have changed since the
// last call, and that commit's LSN.
Status write_commits(SqliteHandle& out, Log& tail, LastImages& last,
                     const std::function<Status(const LastImages&, Lsn)>& at_gap) {
    LastImages changed;
    Lsn committed;
    const std::unique_ptr<LogReader> log = tail.reader();
    for (Lsn lsn = tail.base().position.lsn.next(); lsn <= tail.end().position.lsn;
         lsn = lsn.next()) {
        const RecordHeader record = TANIST_TRY(log->header_of(lsn));
        if (record.kind == RecordKind::gap && !changed.empty())
            TANIST_TRY(at_gap(std::exchange(changed, {}), committed));
        if (record.kind != RecordKind::commit) continue;
        if (TANIST_TRY(log->is_aborted(record))) continue;
        TANIST_TRY(log->check_payload(record));
        TANIST_TRY(out.run(
            "INSERT INTO tanist_commit VALUES(" + std::to_string(record.epoch.value) + "," +
            std::to_string(lsn.value) + "," + std::to_string(record.commit_time_ns) + "," +
            std::to_string(record.page_count) + "," + std::to_string(record.db_pages) + ")"));
        TANIST_TRY(record_pages(*log, record, last));
        TANIST_TRY(record_pages(*log, record, changed));
        committed = lsn;
    }
    return ok_status();
}

// The pages of a saved log.
struct SavedPages {
    std::unique_ptr<Log> log;  // null: there is none
    std::unique_ptr<LogReader> reader;
    LastImages last;

    Status open(const std::string& directory, const std::string& key_file) {
        LogOptions options;
        options.cipher = TANIST_TRY(log_cipher_of(directory, key_file));
        log = TANIST_TRY(Log::open(directory, GroupId{}, options));
        reader = log->reader();
        return ok_status();
    }
    // Requires: `last` has the page.
    Result<Bytes> image(uint32_t pgno) const {
        const auto& [record, index] = last.at(pgno);
        Bytes page(record.page_bytes);
        TANIST_TRY(reader->read_image(record, index, page));
        return page;
    }
};

// A context that cannot be read is empty, and the rows are doubted.
SavedPages read_context(const std::string& directory, const std::string& key_file) {
    SavedPages context;
    if (!context.open(directory, key_file)) return {};
    const Result<RecordHeader> record = context.reader->header_of(context.log->end().position.lsn);
    if (!record || !context.reader->check_payload(*record) ||
        !record_pages(*context.reader, *record, context.last))
        return {};
    return context;
}

// Both histories: `here` with the discarded commits, `now` as in the present database.
class TwoHistories {
  public:
    // A page that cannot be read counts as absent, so the rows are wrong. `reads` gets that error.
    TwoHistories(const SavedPages& tail, SavedPages context, PageReader& present, Status& reads)
        : tail_(&tail), context_(std::move(context)), present_(present), reads_(reads) {}
    TwoHistories(PageReader& whole, PageReader& present, Status& reads)
        : whole_(&whole), present_(present), reads_(reads) {}

    bool has_context() const { return whole_ != nullptr || !context_.last.empty(); }
    uint32_t whole_pages() const { return whole_ != nullptr ? whole_->db_pages() : 0; }
    bool is_saved(uint32_t pgno) const {
        return whole_ != nullptr || tail_->last.contains(pgno) || context_.last.contains(pgno);
    }
    std::optional<Bytes> now(uint32_t pgno) const { return page_of(present_, pgno); }
    // A page that was not saved is read from the present database.
    std::optional<Bytes> here(uint32_t pgno) const {
        if (whole_ != nullptr) return page_of(*whole_, pgno);
        if (tail_->last.contains(pgno)) return if_read(tail_->image(pgno));
        return context_.last.contains(pgno) ? if_read(context_.image(pgno)) : now(pgno);
    }

  private:
    std::optional<Bytes> page_of(PageReader& database, uint32_t pgno) const {
        if (pgno == 0 || pgno > database.db_pages()) return std::nullopt;
        Bytes page(database.page_bytes());
        const Status read = database.read(pgno, page);
        return if_read(read ? Result<Bytes>(std::move(page)) : read.error());
    }
    std::optional<Bytes> if_read(Result<Bytes> page) const {
        if (page) return std::move(*page);
        reads_ = page.error();
        return std::nullopt;
    }

    // Either a tail with its context was saved, or the whole database.
    const SavedPages* tail_ = nullptr;
    PageReader* whole_ = nullptr;
    const SavedPages context_;
    PageReader& present_;
    Status& reads_;
};

// A scratch database that yields the columns of one table. The table's SQL is never run, because
// any writer of the database controls it. It is put into sqlite_schema, where SQLite only parses it
// as a table definition.
class Scratch {
  public:
    Scratch() { linked_sqlite().open_v2(":memory:", &db_, kFlags, nullptr); }
    ~Scratch() { linked_sqlite().close(db_); }
    Scratch(const Scratch&) = delete;
    Scratch& operator=(const Scratch&) = delete;

    // Nothing: the table has no rowids, or this SQLite does not understand its definition.
    std::optional<TableShape> shape_of(const SchemaEntry& entry) {
        const SqliteApi& api = linked_sqlite();
        // SQLite writes every table definition in this form. A virtual table would run its module.
        if (entry.root == 0 || !entry.sql.starts_with("CREATE TABLE ")) return {};
        const std::string define =
            "CREATE TABLE placeholder AS SELECT NULL; PRAGMA writable_schema=ON; "
            "UPDATE sqlite_schema SET name=" +
            text_literal(entry.name) + ", tbl_name=" + text_literal(entry.name) +
            ", sql=" + text_literal(entry.sql) + "; PRAGMA writable_schema=RESET";
        if (api.exec(db_, define.c_str(), nullptr, nullptr, nullptr) != SQLITE_OK) return {};
        TableShape shape{entry.name, entry.root, {}};
        // Virtual generated columns (2) are not stored.
        const std::string sql =
            "SELECT name, upper(type) = 'INTEGER' AND pk = 1 AND "
            "(SELECT count(*) FROM pragma_table_xinfo(t.n) WHERE pk > 0) = 1, upper(type) FROM "
            "(SELECT " +
            text_literal(entry.name) +
            " AS n) AS t, pragma_table_xinfo(t.n) "
            "WHERE hidden <> 2 AND NOT (SELECT wr FROM pragma_table_list WHERE name = t.n)";
        for (const auto& column : query(api, db_, sql, 3).rows) {
            shape.columns.push_back({column[0], column[1] == "1", has_real_affinity(column[2]),
                                     read_absent(entry.name, column[0])});
        }
        if (shape.columns.empty()) return {};
        return shape;
    }

  private:
    static constexpr int kFlags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    static std::string text_literal(const std::string& text) { return sql_literal(SqlText{text}); }
    static std::string identifier(const std::string& name) {
        std::string quoted;
        for (const char letter : name) quoted.append(letter == '"' ? 2 : 1, letter);
        return '"' + quoted + '"';
    }
    // sqlite.org/datatype3.html, section 3.1.
    static bool has_real_affinity(const std::string& type) {
        const auto has = [&](const char* part) { return type.find(part) != std::string::npos; };
        return std::ranges::none_of(std::array{"INT", "CHAR", "CLOB", "TEXT", "BLOB"}, has) &&
               std::ranges::any_of(std::array{"REAL", "FLOA", "DOUB"}, has);
    }
    // The placeholder's row has one field, so SQLite supplies the others. It evaluates only
    // literals.
    SqlValue read_absent(const std::string& table, const std::string& column) {
        const std::string sql = "SELECT typeof(v), quote(v), lower(hex(v)) FROM (SELECT " +
                                identifier(column) + " AS v FROM " + identifier(table) +
                                " NOT INDEXED)";
        const QueryResult found = query(linked_sqlite(), db_, sql, 3);
        if (found.rows.empty() || found.first() == "null") return {};
        const std::vector<std::string>& row = found.rows[0];
        if (row[0] == "integer") return int64_t{std::atoll(row[1].c_str())};
        if (row[0] == "real") return std::atof(row[1].c_str());
        Bytes bytes(row[2].size() / 2);
        parse_hex(row[2], bytes.data(), bytes.size());
        return row[0] == "blob" ? SqlValue(bytes) : SqlText{{bytes.begin(), bytes.end()}};
    }

    sqlite3* db_ = nullptr;
};

RowSide side_of(PageImages pages, ByteView first_page) {
    RowSide side{std::move(pages), usable_bytes_of(first_page), {}};
    for (const SchemaEntry& entry : read_schema(side.pages, side.usable_bytes)) {
        Scratch scratch;
        if (auto shape = scratch.shape_of(entry)) side.tables.push_back(std::move(*shape));
    }
    return side;
}

Status write_schemas(SqliteHandle& out, const RowSide& here, const RowSide& now) {
    std::map<std::string, std::pair<SqlValue, SqlValue>> both;
    for (const SchemaEntry& entry : read_schema(here.pages, here.usable_bytes))
        both[entry.name].first = SqlText{entry.sql};
    for (const SchemaEntry& entry : read_schema(now.pages, now.usable_bytes))
        both[entry.name].second = SqlText{entry.sql};
    for (const auto& [name, sql] : both) {
        if (sql.first == sql.second) continue;
        TANIST_TRY(out.run("INSERT INTO tanist_schema VALUES(" + sql_literal(SqlText{name}) + "," +
                           sql_literal(sql.first) + "," + sql_literal(sql.second) + ")"));
    }
    return ok_status();
}

// Writes the rows that can be compared, and their pages to `understood`.
Status write_rows(SqliteHandle& out, const TwoHistories& pages, const LastImages& last,
                  std::set<uint32_t>& understood) {
    const auto first = pages.here(1);
    if (!first || first->size() < 100) return ok_status();
    if ((*first)[kEncodingAt + 3] != kUtf8) return ok_status();  // other encodings: pages only
    std::set<uint32_t> changed;
    for (const auto& [pgno, image] : last) changed.insert(pgno);
    // An equal leaf may have been freed since, or may lead to other overflow pages.
    for (uint32_t pgno = 1; pgno <= pages.whole_pages(); ++pgno) changed.insert(pgno);
    RowSide here = side_of([&](uint32_t pgno) { return pages.here(pgno); }, *first);
    const RowSide now =
        side_of([&](uint32_t pgno) { return pages.now(pgno); }, pages.now(1).value_or(*first));
    here.is_saved = [&](uint32_t pgno) { return pages.is_saved(pgno); };
    // The present rows of these tables are unknown, so "only here" may be wrong.
    std::set<std::string> unread;
    for (const SchemaEntry& entry : read_schema(now.pages, now.usable_bytes)) {
        if (entry.sql.starts_with("CREATE TABLE ")) unread.insert(entry.name);
    }
    for (const TableShape& table : now.tables) unread.erase(table.name);
    Status written = write_schemas(out, here, now);
    understood = compare_rows(here, now, changed, [&](const RowDifference& one) {
        if (!written) return;
        const bool doubted = one.doubted || !pages.has_context() || unread.contains(one.table);
        written = out.run("INSERT INTO tanist_row VALUES(" + sql_literal(SqlText{one.table}) + "," +
                          std::to_string(one.rowid) + ",'" + one.kind + "'," +
                          sql_literal(SqlText{one.column}) + "," + sql_literal(one.here) + "," +
                          sql_literal(one.now) + "," + (doubted ? "1)" : "0)"));
    });
    return written;
}

Status write_pages(SqliteHandle& out, const TwoHistories& pages, const LastImages& last,
                   const std::set<uint32_t>& understood) {
    for (const auto& [pgno, image] : last) {
        const auto here = pages.here(pgno);
        if (!here) {
            return corrupt("page " + std::to_string(pgno) + " of the saved log is damaged");
        }
        const auto now = pages.now(pgno);
        if (here == now) continue;
        TANIST_TRY(out.run("INSERT INTO tanist_page VALUES(" + std::to_string(pgno) + "," +
                           std::to_string(image.record.lsn.value) + "," +
                           std::to_string(understood.count(pgno)) + "," + sql_literal(*here) + "," +
                           (now ? sql_literal(*now) : "NULL") + ")"));
    }
    return ok_status();
}

// A GAP may have undone the commits up to `lsn`, as a restore or a lost WAL does. The last state
// then hides them. The context is from after the GAP, so the present trees may fit better.
Status write_earlier(SqliteHandle& out, const TwoHistories& with_context,
                     const TwoHistories& without, const LastImages& changed, Lsn lsn) {
    std::set<uint32_t> understood, more;
    TANIST_TRY(write_rows(out, with_context, changed, understood));
    TANIST_TRY(out.run("DELETE FROM tanist_schema"));
    LastImages rest = changed;
    std::erase_if(rest, [&](const auto& page) { return understood.contains(page.first); });
    TANIST_TRY(write_rows(out, without, rest, more));
    understood.merge(more);
    TANIST_TRY(write_pages(out, without, changed, understood));
    return out.run(
        "INSERT INTO tanist_earlier_row SELECT DISTINCT tbl, key, kind, col, here, now, " +
        std::to_string(lsn.value) +
        " FROM tanist_row; INSERT INTO tanist_earlier_page SELECT * FROM tanist_page;"
        "DELETE FROM tanist_row; DELETE FROM tanist_page; DELETE FROM tanist_schema");
}

// Until a sync has replaced them, the database has the commits itself, and no row would differ.
Status refuse_before_sync(const Layout& layout, Log& tail) {
    const NodeFile node = TANIST_TRY(read_node_file(layout.node()));
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    if (node.role != Role::replica || !last) return ok_status();
    const Result<RecordHeader> record = tail.reader()->header_of(last->done.position.lsn);
    if (!last->syncing && !(record && record->point() == last->done)) return ok_status();
    return refused(layout.db +
                   " does not have its primary's data yet, so the export would miss rows; repeat "
                   "it after the sync, and drop nothing before");
}

// One state of a database. The daemon applies meanwhile, and may move rows between pages.
struct Snapshot {
    std::unique_ptr<SqliteHandle> handle;
    PageReader pages;
};

Result<Snapshot> open_snapshot(const std::string& path) {
    auto handle =
        TANIST_TRY(SqliteHandle::open(linked_sqlite(), path, {.leaves_wal_as_found = true}));
    PageReader pages = TANIST_TRY(PageReader::open(*handle));
    TANIST_TRY(handle->run("BEGIN"));
    TANIST_TRY(handle->run("PRAGMA schema_version"));
    TANIST_TRY(pages.freeze());
    return Snapshot{std::move(handle), std::move(pages)};
}

Status write_differences(SqliteHandle& out, const TwoHistories& pages, const LastImages& changed) {
    std::set<uint32_t> understood;
    TANIST_TRY(write_rows(out, pages, changed, understood));
    return write_pages(out, pages, changed, understood);
}

// A half export would look as if no row differed.
Status write_export(const std::string& path, const std::function<Status(SqliteHandle&)>& fill) {
    const std::unique_ptr<UnfinishedFile> file = TANIST_TRY(UnfinishedFile::create(path));
    std::unique_ptr<SqliteHandle> out = TANIST_TRY(
        SqliteHandle::open(linked_sqlite(), file->file().path(),
                           {.create = true, .switch_to_wal = true, .busy_timeout_ms = 0}));
    out->leave_no_wal();
    TANIST_TRY(out->run("PRAGMA journal_mode=OFF"));
    TANIST_TRY(out->run(kSchema));
    TANIST_TRY(out->run("BEGIN"));
    TANIST_TRY(fill(*out));
    TANIST_TRY(out->run("COMMIT"));
    out.reset();
    return file->finish();
}

}  // namespace

Status export_diverged(const Layout& layout, const std::string& directory,
                       const std::string& key_file, const std::string& path) {
    SavedPages tail;
    TANIST_TRY(tail.open(directory + "/log", key_file));
    TANIST_TRY(refuse_before_sync(layout, *tail.log));
    Snapshot present = TANIST_TRY(open_snapshot(layout.db));
    Status reads = ok_status();
    const TwoHistories pages(tail, read_context(directory + "/context", key_file), present.pages,
                             reads);
    return write_export(path, [&](SqliteHandle& out) -> Status {
        const auto at_gap = [&](const LastImages& changed, Lsn lsn) {
            return write_earlier(out, pages, {tail, {}, present.pages, reads}, changed, lsn);
        };
        TANIST_TRY(write_commits(out, *tail.log, tail.last, at_gap));
        TANIST_TRY(write_differences(out, pages, tail.last));
        TANIST_TRY(reads);
        return out.run(kDropRepeated);
    });
}

Status export_saved_database(const std::string& saved, const std::string& database,
                             const std::string& path) {
    Snapshot here = TANIST_TRY(open_snapshot(saved));
    Snapshot now = TANIST_TRY(open_snapshot(database));
    if (here.pages.page_bytes() != now.pages.page_bytes())
        return invalid(database + " has another page size now");
    Status reads = ok_status();
    const TwoHistories pages(here.pages, now.pages, reads);
    LastImages changed;
    for (uint32_t pgno = 1; pgno <= here.pages.db_pages() && reads; ++pgno) {
        const std::optional<Bytes> former = pages.here(pgno), present = pages.now(pgno);
        if (!former || !present || !is_same_page(pgno, *former, *present)) changed[pgno];
    }
    return write_export(path, [&](SqliteHandle& out) -> Status {
        TANIST_TRY(write_differences(out, pages, changed));
        return reads;
    });
}

}  // namespace tanist
