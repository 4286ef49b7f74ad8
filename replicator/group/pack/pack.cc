#include "replicator/group/pack/pack.h"

#include <algorithm>
#include <bit>
#include <cinttypes>
#include <cstdio>

#include "replicator/base/limits.h"
#include "replicator/os/file.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

using SqlRow = Statements::Row;

// This text is the format's version: a pack with any other schema is refused.
constexpr std::string_view kPackSchema =
    "CREATE TABLE tanist_group_1(patterns);"
    "CREATE TABLE files(id INTEGER PRIMARY KEY, name UNIQUE, page_bytes, pages, tag, change, txn, "
    "merging, life, identity, modified, wal_end);"
    "CREATE TABLE pages(key INTEGER PRIMARY KEY, image);"
    "CREATE TABLE patches(key INTEGER PRIMARY KEY, patch);"
    "CREATE TABLE changes(number INTEGER PRIMARY KEY, txn, name, old_name, previous, old_tag, "
    "pages);";

constexpr int64_t kFileIdMax = INT32_MAX - 1;  // the first key of the next id is positive, too
constexpr int64_t kChangesKept = 65536;
constexpr int64_t kChangesDroppedTogether = 256;
constexpr size_t kListedPagesMax = 1u << 18;
constexpr size_t kRecalledPagesMax = 4096;  // well beyond the usual length of a WAL
constexpr size_t kRecalledOfChange = 4;
constexpr size_t kRecalledInRow = 8;

// A staged page has the negative key.
int64_t key_of(int64_t id, uint32_t pgno) { return id << 32 | pgno; }

// A patch is a list of blocks, each after its offset as a u16.
constexpr size_t kBlockBytes = 16;

bool apply_patch(ByteView patch, MutableBytes image) {
    for (ByteReader in(patch); in.left() > 0;) {
        const size_t at = in.u16();
        const ByteView block = in.raw(kBlockBytes);
        if (!in.ok() || at + kBlockBytes > image.size()) return false;
        std::memcpy(&image[at], block.data(), kBlockBytes);
    }
    return true;
}

// It varies, so that databases with the same load do not all write whole pages at once.
size_t patch_bytes_max(int64_t id, size_t page_bytes) {
    return std::min<size_t>(page_bytes, 4096) * (16 + id % 32) / 128;
}

// An earlier version would refuse new columns. It reads this list as its first number.
std::string times_of(const PackedFile& file) {
    if (file.changed_ns == 0) return "";
    return std::to_string(file.modified_ns) + " " + std::to_string(file.changed_ns);
}

std::variant<int64_t, ByteView> modified_column(const PackedFile& file, const std::string& times) {
    if (times.empty()) return file.modified_ns;
    return view_of(times);
}

}  // namespace

Bytes make_patch(const PackedFile& file, ByteView base, ByteView image) {
    if (base.empty()) return {};
    const size_t bytes_max = patch_bytes_max(file.id, image.size());
    Bytes patch;
    for (size_t at = 0; at < image.size(); at += kBlockBytes) {
        if (std::memcmp(&base[at], &image[at], kBlockBytes) == 0) continue;
        ByteWriter(patch).u16(static_cast<uint16_t>(at));
        ByteWriter(patch).raw(image.subspan(at, kBlockBytes));
        if (patch.size() > bytes_max) return {};
    }
    return patch;
}

void normalize(PageList& list, uint32_t last) {
    std::erase_if(list, [&](uint32_t pgno) { return pgno == 0 || pgno > last; });
    if (!std::ranges::is_sorted(list)) std::ranges::sort(list);
    list.erase(std::unique(list.begin(), list.end()), list.end());
}

void add_range(PageList& list, uint32_t after, uint32_t last) {
    while (after < last) list.push_back(++after);
}

Status Pack::create(const SqliteApi& api, const std::string& path) {
    TANIST_TRY(File::open(path, File::Mode::create_new));  // private, as any of the files may be
    auto handle = TANIST_TRY(SqliteHandle::open(api, path, {.switch_to_wal = true}));
    handle->leave_no_wal();
    return handle->run("BEGIN;" + std::string(kPackSchema) +
                       "INSERT INTO tanist_group_1 VALUES(NULL); COMMIT");
}

Result<std::unique_ptr<Pack>> Pack::open(const SqliteApi& api, const std::string& path) {
    auto handle = TANIST_TRY(SqliteHandle::open(api, path, {.leaves_wal_as_found = true}));
    TANIST_TRY(
        handle->run("PRAGMA synchronous=NORMAL; PRAGMA busy_timeout=50;"
                    "PRAGMA cache_size=-16384; PRAGMA temp_store=MEMORY; PRAGMA cell_size_check=ON;"
                    "PRAGMA secure_delete=ON"));
    const FileStat file = TANIST_TRY(stat_path(path));
    std::unique_ptr<Pack> pack(new Pack(api, std::move(handle), file.id()));
    TANIST_TRY(pack->checkpoint_in_commits(true));
    return pack;
}

Result<std::unique_ptr<Pack>> Pack::open_to_read(const SqliteApi& api, const std::string& path) {
    auto pack = open(api, path);
    if (pack) TANIST_TRY((*pack)->begin_read());
    return pack;
}

// A view or trigger of another node's choice must never run here.
Status Pack::check_schema() {
    std::string schema;
    TANIST_TRY(sql_.run("SELECT sql FROM sqlite_schema WHERE sql NOT NULL", {},
                        [&](const SqlRow& row) { schema += row.text(0) + ";"; }));
    if (schema == kPackSchema) return ok_status();
    TANIST_TRY(commit());
    return Error{Errc::version, handle_->path() + " is not the pack of a group in format 1"};
}

Status Pack::begin_read() {
    TANIST_TRY(sql_.run("BEGIN"));
    return check_schema();
}

Status Pack::begin_write() {
    transaction_ = 0;
    TANIST_TRY(sql_.run("BEGIN IMMEDIATE"));
    return check_schema();
}

Status Pack::commit() { return sql_.run("COMMIT"); }

Error Pack::damaged() const {
    return corrupt(handle_->path() +
                   " is damaged; on a replica whose primary runs remove it, on a primary "
                   "run tanist pause, stop tanistd, move it away and run tanist init");
}

Result<int64_t> Pack::integer(const char* sql, Statements::Values values) {
    int64_t found = 0;
    TANIST_TRY(sql_.run(sql, values, [&](const SqlRow& row) { found = row.integer(0); }));
    return found;
}

// -- reading

Result<std::string> Pack::pattern_lines() {
    std::string lines;
    TANIST_TRY(sql_.run("SELECT patterns FROM tanist_group_1", {},
                        [&](const SqlRow& row) { lines = row.text(0); }));
    return lines;
}

Result<std::vector<std::string>> Pack::names() { return names_changed_by(INT64_MAX); }

Result<std::vector<std::string>> Pack::names_in(const std::string& directory) {
    std::vector<std::string> names;
    const std::string end = directory + std::string(limits::kNameBytesMax, '\xff');
    TANIST_TRY(sql_.run("SELECT name FROM files WHERE name BETWEEN ? AND ?",
                        {view_of(directory), view_of(end)}, [&](const SqlRow& row) {
                            if (lies_in(directory, row.text(0))) names.push_back(row.text(0));
                        }));
    for (const std::string& name : names) TANIST_TRY(check_name(name));
    return names;
}

Result<std::vector<std::string>> Pack::names_changed_by(uint64_t transactions) {
    return select_names(
        "SELECT name FROM files WHERE name NOT NULL AND "
        "txn > (SELECT txn FROM changes ORDER BY number DESC) - ?",
        transactions);
}

// A name that is gone was deleted, unless its last change is a rename.
Result<std::vector<std::string>> Pack::names_deleted_by(uint64_t transactions) {
    return select_names(
        "SELECT name FROM (SELECT name, txn, is_rename, max(number) FROM ("
        "SELECT name, txn, 0 AS is_rename, number FROM changes UNION ALL "
        "SELECT old_name, txn, 1, number FROM changes) GROUP BY name) WHERE NOT is_rename AND "
        "txn > (SELECT txn FROM changes ORDER BY number DESC) - ? EXCEPT SELECT name FROM files",
        transactions);
}

Result<std::vector<std::string>> Pack::select_names(const char* sql, uint64_t transactions) {
    std::vector<std::string> names;
    TANIST_TRY(sql_.run(sql, {static_cast<int64_t>(transactions)},
                        [&](const SqlRow& row) { names.push_back(row.text(0)); }));
    for (const std::string& name : names) TANIST_TRY(check_name(name));
    return names;
}

Result<std::vector<std::string>> Pack::names_with_awaited_wal() {
    std::vector<std::string> names;
    TANIST_TRY(sql_.run("SELECT name FROM files WHERE name NOT NULL AND typeof(modified) = 'blob'",
                        {}, [&](const SqlRow& row) { names.push_back(row.text(0)); }));
    for (const std::string& name : names) TANIST_TRY(check_name(name));
    return names;
}

Result<std::optional<PackedFile>> Pack::find(const std::string& name) {
    std::optional<PackedFile> file;
    TANIST_TRY(
        sql_.run("SELECT id, page_bytes, pages, tag, change, merging, life, identity, modified, "
                 "wal_end FROM files WHERE name = ?",
                 {view_of(name)}, [&](const SqlRow& row) {
                     file = {.id = row.integer(0),
                             .page_bytes = static_cast<uint32_t>(row.integer(1)),
                             .pages = static_cast<uint32_t>(row.integer(2)),
                             .tag = row.integer(3),
                             .change = row.integer(4),
                             .merging = row.integer(5) != 0,
                             .life = row.integer(6),
                             .identity = row.integer(7),
                             .modified_ns = row.integer(8),
                             .wal_end = row.integer(9)};
                     std::sscanf(row.text(8).c_str(), "%*s %" SCNd64, &file->changed_ns);
                 }));
    if (!file) return file;
    const uint64_t bytes = uint64_t{file->pages} * file->page_bytes;
    if (bytes > file_bytes_max_)
        file_bytes_max_ = TANIST_TRY(
            integer("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"));
    if (file->id <= 0 || file->id > INT32_MAX || !std::has_single_bit(file->page_bytes) ||
        file->page_bytes < limits::kPageBytesMin || file->page_bytes > limits::kPageBytesMax ||
        file->pages == 0 || bytes > file_bytes_max_)
        return damaged();
    return file;
}

Result<std::map<int64_t, std::string>> Pack::names_of(const std::set<int64_t>& identities) {
    std::map<int64_t, std::string> names;
    TANIST_TRY(sql_.run("SELECT identity, name FROM files WHERE name NOT NULL", {},
                        [&](const SqlRow& row) {
                            if (identities.contains(row.integer(0)))
                                names[row.integer(0)] = row.text(1);
                        }));
    return names;
}

Result<bool> Pack::get(int64_t key, MutableBytes image, Bytes* base) {
    bool found = false;
    TANIST_TRY(sql_.run("SELECT image, patch FROM pages LEFT JOIN patches USING(key) WHERE key = ?",
                        {key}, [&](const SqlRow& row) {
                            const ByteView stored = row.bytes(0);
                            if (stored.size() != image.size()) return;
                            copy_bytes(stored, image.data());
                            if (base != nullptr) base->assign(stored.begin(), stored.end());
                            found = apply_patch(row.bytes(1), image);
                        }));
    return found;
}

Status Pack::read(const PackedFile& file, uint32_t pgno, MutableBytes image, Bytes* base) {
    if (interrupted_ != nullptr && interrupted_->load()) return interrupted_update();
    if (base != nullptr) base->clear();
    return kept_ ? read_kept(file, pgno, image) : read_stored(file, pgno, image, base);
}

// A staged image is about to replace the base, so its page takes no patch.
Status Pack::read_stored(const PackedFile& file, uint32_t pgno, MutableBytes image, Bytes* base) {
    Result<bool> found = file.merging ? get(-key_of(file.id, pgno), image, nullptr) : false;
    if (found && !*found) found = get(key_of(file.id, pgno), image, base);
    if (!found) return found.error();
    return *found ? ok_status() : damaged();
}

// Adds the pages of the file's last change, and gives `file` the tag and the change before. False:
// the list of changes ends here.
Result<bool> Pack::step_back(PackedFile& file, PageList& pages) {
    const int64_t number = file.change;
    TANIST_TRY(sql_.run("SELECT previous, old_tag, pages FROM changes WHERE number = ?", {number},
                        [&](const SqlRow& row) {
                            file.change = row.integer(0);
                            file.tag = row.integer(1);
                            for (ByteReader in(row.bytes(2)); in.left() >= 4;)
                                pages.push_back(in.u32());
                        }));
    return file.change < number && file.tag != 0;
}

Result<std::optional<PageList>> Pack::changed_since(const PackedFile& file, int64_t tag) {
    PageList pages;
    for (PackedFile at = file; at.tag != tag;) {
        if (!TANIST_TRY(step_back(at, pages))) return std::optional<PageList>();
    }
    normalize(pages, file.pages);
    return std::optional(std::move(pages));
}

Result<bool> Pack::has_dropped(PackedFile file, int64_t tag, int64_t number) {
    for (PageList unused; file.tag != tag; unused.clear()) {
        if (file.change <= number) return true;
        if (!TANIST_TRY(step_back(file, unused))) break;
    }
    return false;
}

// The WAL may have any number of the newest pages, so the distance between the chosen ones doubles.
// If no change is listed, the first and the last page still tell most other files from this one.
Result<std::vector<PageHash>> Pack::hash_last_changes(const PackedFile& file) {
    PageList listed;
    PackedFile at = file;
    for (size_t pages = 0; pages < kRecalledPagesMax;) {
        PageList changed;
        if (!TANIST_TRY(step_back(at, changed))) break;
        std::copy_n(changed.rbegin(), std::min(changed.size(), kRecalledOfChange),
                    std::back_inserter(listed));
        pages += 1 + changed.size();
    }
    listed.insert(listed.end(), {1, file.pages});
    std::set<uint32_t> seen;
    std::vector<PageHash> hashes;
    Bytes image(file.page_bytes);
    for (const uint32_t pgno : listed) {
        if (pgno == 0 || pgno > file.pages || !seen.insert(pgno).second) continue;
        if (seen.size() > kRecalledInRow && !std::has_single_bit(seen.size())) continue;
        TANIST_TRY(read(file, pgno, image));
        hashes.insert(hashes.begin(), LastChanges::hash_of(pgno, image));
    }
    return hashes;
}

Result<int64_t> Pack::count_changes(const std::string& name) {
    return integer("SELECT count(*) FROM changes WHERE ? IN (name, old_name)", {view_of(name)});
}

Result<uint32_t> Pack::last_stored_page(const PackedFile& file) {
    return static_cast<uint32_t>(
        TANIST_TRY(integer("SELECT coalesce(max(key), 0) FROM pages WHERE key BETWEEN ? AND ?",
                           {key_of(file.id, 1), key_of(file.id, UINT32_MAX)})));
}

Result<Pack::Space> Pack::space() {
    const uint64_t page_bytes = TANIST_TRY(integer("PRAGMA page_size"));
    const uint64_t bytes = TANIST_TRY(integer("PRAGMA page_count")) * page_bytes;
    const uint64_t unused = TANIST_TRY(integer("PRAGMA freelist_count")) * page_bytes;
    return Space{unused, bytes - std::min(bytes, TANIST_TRY(stat_path(handle_->path())).bytes)};
}

Result<int64_t> Pack::last_change() { return integer("SELECT max(number) FROM changes"); }

Result<std::vector<Pack::Change>> Pack::changes_after(int64_t number) {
    std::vector<Change> changes;
    TANIST_TRY(sql_.run(
        "SELECT number, name, old_name, old_tag, length(pages) / 4 FROM changes WHERE number > ? "
        "ORDER BY number",
        {number}, [&](const SqlRow& row) {
            changes.push_back({row.integer(0), row.text(1), row.text(2), row.integer(3) != 0,
                               std::cmp_less_equal(row.integer(4), kSmallChangePages)});
        }));
    for (const Change& change : changes) {
        TANIST_TRY(check_name(change.name));
        if (!change.old_name.empty()) TANIST_TRY(check_name(change.old_name));
    }
    return changes;
}

// -- writing

Status Pack::set_patterns(const Patterns& patterns) {
    return sql_.run("UPDATE tanist_group_1 SET patterns = ?1 WHERE patterns IS NOT ?1",
                    {view_of(patterns.lines())});
}

// Rising ids keep the pages of a new file at the end of their table. If databases come and go for
// years, the ids reach their limit, and a new file takes any free one.
Result<PackedFile> Pack::add(uint32_t page_bytes) {
    const int64_t highest = TANIST_TRY(integer("SELECT max(id) FROM files"));
    int64_t id = highest >= 0 && highest < kFileIdMax ? highest + 1 : 0;
    while (id == 0 || TANIST_TRY(integer("SELECT count(*) FROM files WHERE id = ?", {id})) != 0)
        id = 1 + static_cast<int64_t>(random_u64() % kFileIdMax);
    TANIST_TRY(
        sql_.run("INSERT INTO files(id, page_bytes) VALUES(?, ?)", {id, int64_t{page_bytes}}));
    return PackedFile{.id = id, .page_bytes = page_bytes};
}

// An UPDATE of equal size writes only those pages of the pack whose bytes change.
Status Pack::put(int64_t key, ByteView image) {
    return sql_.run("INSERT INTO pages VALUES(?1, ?2) ON CONFLICT(key) DO UPDATE SET image = ?2",
                    {key, image});
}

Status Pack::write_patch(const PackedFile& file, uint32_t pgno, ByteView patch) {
    return sql_.run("REPLACE INTO patches VALUES(?, ?)", {key_of(file.id, pgno), patch});
}

// A merging file may have old rows beyond its end, too.
Status Pack::write(const PackedFile& file, uint32_t pgno, ByteView image) {
    const int64_t key = key_of(file.id, pgno);
    if (file.merging) TANIST_TRY(sql_.run("DELETE FROM pages WHERE key = ?", {-key}));
    if (file.merging || pgno <= file.pages)
        TANIST_TRY(sql_.run("DELETE FROM patches WHERE key = ?", {key}));
    return put(key, image);
}

Result<std::optional<int64_t>> Pack::fold(int64_t after, int count, const std::set<int64_t>& busy) {
    for (Bytes image; count > 0; --count, image.clear()) {
        TANIST_TRY(
            sql_.run("SELECT key, image, patch FROM patches CROSS JOIN pages USING(key) WHERE key "
                     "> ? ORDER BY key LIMIT 1",
                     {after}, [&](const SqlRow& row) {
                         after = row.integer(0);
                         const ByteView base = row.bytes(1);
                         image.assign(base.begin(), base.end());
                         if (!apply_patch(row.bytes(2), image)) image.clear();  // read() reports it
                     }));
        if (image.empty()) return std::optional<int64_t>();
        if (busy.contains(after >> 32)) return std::optional(key_of(after >> 32, UINT32_MAX));
        TANIST_TRY(sql_.run("DELETE FROM patches WHERE key = ?", {after}));
        TANIST_TRY(put(after, image));
    }
    return std::optional(after);
}

// Nobody reads beyond a file's end, so those pages go to their final place at once.
Result<bool> Pack::stage(const PackedFile& file, uint32_t pgno, ByteView image) {
    const bool is_read = pgno <= file.pages;
    TANIST_TRY(put(is_read ? -key_of(file.id, pgno) : key_of(file.id, pgno), image));
    return is_read;
}

Result<int64_t> Pack::add_change(const Change& change, const PackedFile& before, ByteView pages) {
    if (transaction_ == 0) {
        transaction_ = 1;
        change_ = 0;
        TANIST_TRY(sql_.run("SELECT number, txn FROM changes ORDER BY number DESC LIMIT 1", {},
                            [&](const SqlRow& row) {
                                change_ = row.integer(0);
                                transaction_ = row.integer(1) % INT64_MAX + 1;
                            }));
    }
    if (change_ == INT64_MAX) return damaged();
    TANIST_TRY(sql_.run("INSERT INTO changes VALUES(?, ?, ?, ?, ?, ?, ?)",
                        {++change_, transaction_, view_of(change.name), view_of(change.old_name),
                         before.change, before.tag, pages}));
    if (change_ % kChangesDroppedTogether == 0)
        TANIST_TRY(sql_.run("DELETE FROM changes WHERE number < ?", {change_ - kChangesKept}));
    return change_;
}

Status Pack::publish(const std::string& name, PackedFile& file, const PageList& changed) {
    if (file.tag == 0) {
        TANIST_TRY(sql_.run("UPDATE files SET name = NULL WHERE name = ?", {view_of(name)}));
        TANIST_TRY(sql_.run("UPDATE files SET name = ? WHERE id = ?", {view_of(name), file.id}));
    }
    const bool is_listed = file.tag != 0 && changed.size() <= kListedPagesMax;
    Bytes list;
    for (size_t i = 0; is_listed && i < changed.size(); ++i) ByteWriter(list).u32(changed[i]);
    file.change = TANIST_TRY(add_change({0, name, ""}, is_listed ? file : PackedFile{}, list));
    file.tag = static_cast<int64_t>(random_u64() | 1);
    const std::string times = times_of(file);
    return sql_.run(
        "UPDATE files SET pages = ?, tag = ?, change = ?, txn = ?, merging = ?, life = ?, identity "
        "= ?, modified = ?, wal_end = ? WHERE id = ?",
        {int64_t{file.pages}, file.tag, file.change, transaction_, int64_t{file.merging}, file.life,
         file.identity, modified_column(file, times), file.wal_end, file.id});
}

Status Pack::set_place(const std::string& name, const PackedFile& file) {
    const std::string times = times_of(file);
    return sql_.run("UPDATE files SET identity = ?, modified = ?, wal_end = ? WHERE name = ?",
                    {file.identity, modified_column(file, times), file.wal_end, view_of(name)});
}

Status Pack::rename(const PackedFile& file, const std::string& from, const std::string& to) {
    TANIST_TRY(add_change({0, to, from}, {}, {}));
    TANIST_TRY(sql_.run("UPDATE files SET name = NULL WHERE name = ?", {view_of(to)}));
    return sql_.run("UPDATE files SET name = ?, txn = ?, identity = ? WHERE id = ?",
                    {view_of(to), transaction_, file.identity, file.id});
}

Status Pack::remove(const std::string& name) {
    TANIST_TRY(add_change({0, name, ""}, {}, {}));
    return sql_.run("UPDATE files SET name = NULL WHERE name = ?", {view_of(name)});
}

Result<std::vector<int64_t>> Pack::untidy() {
    std::vector<int64_t> ids;
    TANIST_TRY(
        sql_.run("SELECT id FROM files WHERE name IS NULL OR merging OR EXISTS (SELECT 1 FROM "
                 "pages WHERE key > (id << 32) + files.pages AND key < (id + 1) << 32) UNION "
                 "SELECT -key >> 32 FROM pages WHERE key < 0",
                 {}, [&](const SqlRow& row) { ids.push_back(row.integer(0)); }));
    return ids;
}

Result<int64_t> Pack::tidy(int64_t id) {
    bool is_dead = false;
    bool merging = false;
    int64_t page_bytes = limits::kPageBytesMax;
    uint32_t pages = 0;
    TANIST_TRY(sql_.run("SELECT name IS NULL, merging, page_bytes, pages FROM files WHERE id = ?",
                        {id}, [&](const SqlRow& row) {
                            is_dead = row.integer(0) != 0;
                            merging = !is_dead && row.integer(1) != 0;
                            page_bytes = std::clamp<int64_t>(row.integer(2), 1, page_bytes);
                            pages = is_dead ? 0 : static_cast<uint32_t>(row.integer(3));
                        }));
    // Deletes the first pages between two keys, or moves them. Returns their bytes.
    const auto clear = [&](int64_t first, int64_t last, bool move) -> Result<int64_t> {
        int64_t end = 0;
        int64_t bytes = 0;
        TANIST_TRY(sql_.run("SELECT key FROM pages WHERE key BETWEEN ? AND ? ORDER BY key LIMIT ?",
                            {first, last, kTidyBytes / page_bytes}, [&](const SqlRow& row) {
                                end = row.integer(0);
                                bytes += page_bytes;
                            }));
        if (bytes == 0) return bytes;
        TANIST_TRY(
            sql_.run("DELETE FROM patches WHERE key IN (SELECT key * ? FROM pages WHERE key "
                     "BETWEEN ? AND ?)",
                     {int64_t{move ? -1 : 1}, first, end}));
        TANIST_TRY(sql_.run(move
                                ? "UPDATE OR REPLACE pages SET key = -key WHERE key BETWEEN ? AND ?"
                                : "DELETE FROM pages WHERE key BETWEEN ? AND ?",
                            {first, end}));
        return bytes;
    };
    Result<int64_t> cleared = clear(-key_of(id, UINT32_MAX), -key_of(id, 1), merging);
    if (!cleared || *cleared != 0) return cleared;
    cleared = clear(key_of(id, pages) + 1, key_of(id, UINT32_MAX), false);
    if (!cleared || *cleared != 0 || !(is_dead || merging)) return cleared;
    TANIST_TRY(sql_.run(
        is_dead ? "DELETE FROM files WHERE id = ?" : "UPDATE files SET merging = 0 WHERE id = ?",
        {id}));
    return page_bytes;
}

}  // namespace tanist
