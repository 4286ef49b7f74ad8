#include "replicator/peer/local/diverged_tail.h"

#include <algorithm>
#include <unordered_set>

#include "replicator/apply/intent.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/toml_text.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/sqlite/sqlite_handle.h"
#include "replicator/sync/page_reader.h"
#include "replicator/sync/table_tree.h"

namespace tanist {
namespace {

constexpr size_t kCopyBytes = 1u << 20;
constexpr size_t kFactsBytesMax = 4096;
constexpr uint64_t kTailSegmentBytes = 1u << 20;  // most tails are short, and room may be scarce
constexpr uint64_t kContextSegmentBytes = 64u << 10;  // a segment grows to fit its first record

Status copy_record(LogReader& from, const RecordHeader& record, Log& to) {
    TANIST_TRY(to.begin(record.payload_bytes));
    Bytes part;
    for (uint64_t done = 0; done < record.payload_bytes; done += part.size()) {
        part.resize(std::min<uint64_t>(kCopyBytes, record.payload_bytes - done));
        TANIST_TRY(from.read(record.lsn, kRecordHeaderBytes + done, part));
        TANIST_TRY(to.write(part));
    }
    return to.finish_received(record);
}

// The pages whose newest images are in the records after the last GAP of `log`.
Result<std::unordered_set<uint32_t>> pages_in(Log& log) {
    std::unordered_set<uint32_t> found;
    const std::unique_ptr<LogReader> reader = log.reader();
    for (Lsn lsn = log.base().position.lsn.next(); lsn <= log.end().position.lsn;
         lsn = lsn.next()) {
        auto record = TANIST_TRY(reader->header_of(lsn));
        if (record.kind == RecordKind::gap) found.clear();
        if (!TANIST_TRY(reader->takes_effect(record))) continue;
        auto pages = TANIST_TRY(reader->page_list(record));
        for (const Pgno pgno : pages) found.insert(pgno.value);
    }
    return found;
}

// A file that is in doubt may be a copy with all its commits. But an install may have replaced
// them.
Result<SavedDatabase> database_to_save(const Layout& layout) {
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    if (!path_exists(layout.db) || !last || last->is_installing()) return SavedDatabase::lost;
    return last->syncing ? SavedDatabase::doubted : SavedDatabase::own;
}

Status has_room_for_pages(const Layout& layout, uint64_t bytes) {
    const Result<uint64_t> room = free_bytes(layout.diverged());
    if (!room || *room >= bytes) return ok_status();
    return Error{Errc::no_space, "they need " + size_text(bytes) + "; make room, or move " +
                                     layout.db + " to another disk while its tanistd is stopped"};
}

// Appends the `wanted` pages as one commit.
Status append_pages(PageReader& pages, const std::vector<uint32_t>& wanted, const Layout& layout,
                    Log& to) {
    if (wanted.empty()) return ok_status();
    const auto count = static_cast<uint32_t>(wanted.size());
    const uint32_t page_bytes = pages.page_bytes();
    TANIST_TRY(has_room_for_pages(layout, raw_payload_bytes(count, page_bytes)));
    Bytes part;
    ByteWriter numbers(part);
    for (const uint32_t pgno : wanted) numbers.u32(pgno);
    part.resize(page_image_offset(count, page_bytes, 0));
    TANIST_TRY(to.begin(raw_payload_bytes(count, page_bytes)));
    TANIST_TRY(to.write(part));
    part.resize(page_bytes);
    for (const uint32_t pgno : wanted) {
        TANIST_TRY(pages.read(pgno, part));
        TANIST_TRY(to.write(part));
    }
    RecordHeader record;
    record.epoch = std::max(to.end().position.epoch, Epoch(1));  // no record has epoch 0
    record.commit_time_ns = unix_now_ns();
    record.page_bytes = page_bytes;
    record.db_pages = pages.db_pages();
    record.page_count = count;
    TANIST_TRY(to.finish(record));
    return to.publish();
}

// A damaged file must not keep its node from syncing.
Result<SavedDatabase> save_database(const SqliteApi& api, const Layout& layout, Log& to) {
    const SavedDatabase found = TANIST_TRY(database_to_save(layout));
    if (found == SavedDatabase::lost) return found;
    auto handle = SqliteHandle::open(api, layout.db, {.switch_to_wal = true});
    if (!handle && handle.error().code == Errc::corrupt) return SavedDatabase::lost;
    if (!handle) return std::move(handle).error();
    auto pages = TANIST_TRY(PageReader::open(**handle));
    if (pages.db_pages() <= 1) return SavedDatabase::lost;  // emptied: a table needs a page
    // Pages that `to` has are left out: a replica's database may have older images of them.
    auto logged = TANIST_TRY(pages_in(to));
    std::vector<uint32_t> wanted;
    for (uint32_t pgno = 1; pgno <= pages.db_pages(); ++pgno) {
        if (!logged.contains(pgno)) wanted.push_back(pgno);
    }
    TANIST_TRY(append_pages(pages, wanted, layout, to));
    return found;
}

// A database from before the tail's base may have other trees than those that the tail has changed.
Status save_context(const SqliteApi& api, const Layout& layout, Log& tail, Log& to) {
    TANIST_TRY(to.reset({}));
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    if (TANIST_TRY(database_to_save(layout)) != SavedDatabase::own || !last ||
        last->done.position.lsn < tail.base().position.lsn)
        return refused(layout.db + " is not known to have the commits before these");
    auto handle = TANIST_TRY(SqliteHandle::open(api, layout.db, {.switch_to_wal = true}));
    auto pages = TANIST_TRY(PageReader::open(*handle));
    Bytes image(pages.page_bytes());
    Status read = pages.read(1, image);
    const uint32_t usable_bytes = usable_bytes_of(image);
    const PageImages source = [&](uint32_t pgno) {
        if (pgno > pages.db_pages()) return std::optional<Bytes>();
        if (read) read = pages.read(pgno, image);
        return read ? std::optional(image) : std::nullopt;
    };
    const auto changed = TANIST_TRY(pages_in(tail));
    const std::set<uint32_t> context =
        context_pages(source, usable_bytes, [&](uint32_t pgno) { return changed.contains(pgno); });
    TANIST_TRY(read);
    TANIST_TRY(append_pages(pages, {context.begin(), context.end()}, layout, to));
    TANIST_TRY(to.sync());
    return ok_status();
}

// Writes the log of a tail that has no `facts` yet.
Status write_tail(const SqliteApi& api, const Layout& layout, Log& log, DivergedTail& tail,
                  Log& to) {
    TANIST_TRY(to.reset(tail.common));
    const std::unique_ptr<LogReader> reader = log.reader();
    bool complete = tail.proved;
    for (Lsn lsn = tail.common.position.lsn.next(); lsn <= tail.end.position.lsn;
         lsn = lsn.next()) {
        auto record = TANIST_TRY(reader->header_of(lsn));
        if (record.kind == RecordKind::gap) complete = false;
        TANIST_TRY(copy_record(*reader, record, to));
    }
    TANIST_TRY(to.publish());
    if (!complete) tail.database = TANIST_TRY(save_database(api, layout, to));
    TANIST_TRY(to.sync());
    return ok_status();
}

std::string facts_path(const Layout& layout, const std::string& name) {
    return layout.diverged() + "/" + name + "/facts";
}

std::string common_lines(const LogPoint& common, bool proved) {
    return "common = " + toml_quote(to_string(common.position)) +
           "\ncommon_chain = " + toml_quote(to_string(common.chain)) +
           "\ncommon_proved = " + (proved ? "true" : "false") + "\n";
}

std::string end_lines(const LogPoint& end) {
    return "end = " + toml_quote(to_string(end.position)) +
           "\nend_chain = " + toml_quote(to_string(end.chain)) + "\n";
}

// The lines of `facts` that tell one tail from another.
std::string range_lines(const DivergedTail& tail) {
    return common_lines(tail.common, tail.proved) + end_lines(tail.end);
}

bool facts_have(const Layout& layout, const std::string& name, const std::string& lines) {
    const Result<Bytes> facts = read_file(facts_path(layout, name), kFactsBytesMax);
    return facts && std::string(facts->begin(), facts->end()).find(lines) != std::string::npos;
}

bool any_facts_have(const Layout& layout, const std::string& lines) {
    const Result<std::vector<std::string>> names = list_directory(layout.diverged());
    return names && std::any_of(names->begin(), names->end(), [&](const std::string& name) {
               return facts_have(layout, name, lines);
           });
}

// Two histories may end at the same position, and a history may be cut twice.
std::string name_for(const Layout& layout, const DivergedTail& tail) {
    const std::string first = std::to_string(tail.end.position.epoch.value) + "-" +
                              std::to_string(tail.end.position.lsn.value);
    for (int number = 1;; ++number) {
        const std::string name = number == 1 ? first : first + "-" + std::to_string(number);
        const bool free = !path_exists(facts_path(layout, name));
        if (free || facts_have(layout, name, range_lines(tail))) return name;
    }
}

std::string facts_text(const DivergedTail& tail) {
    std::string text =
        "# Commits of this node that its cluster does not have. See `tanist diverged`.\n";
    text += "version = 1\n";
    text += range_lines(tail);
    constexpr const char* kDatabase[] = {"not needed", "own", "doubted", "lost"};
    text += "database = " + toml_quote(kDatabase[static_cast<int>(tail.database)]) + "\n";
    text += "commits = " + std::to_string(tail.commits) + "\n";
    text += "bytes = " + std::to_string(tail.bytes) + "\n";
    text += "saved_unix_ns = " + std::to_string(tail.saved_unix_ns) + "\n";
    text += "primary_epoch = " + std::to_string(tail.primary_epoch.value) + "\n";
    text += "primary = " + toml_quote(tail.primary) + "\n";
    return text;
}

}  // namespace

Result<DivergedTail> save_diverged_tail(const SqliteApi& api, const Layout& layout,
                                        const Settings& settings, Log& log,
                                        const Divergence& found) {
    DivergedTail tail(found);
    // If the log has lost its records, `common` is the database's own point.
    tail.end = found.common.position.lsn > log.end().position.lsn ? found.common : log.end();
    tail.has_all_commits = tail.proved;
    tail.name = name_for(layout, tail);
    tail.saved_unix_ns = unix_now_ns();
    const std::string directory = layout.diverged() + "/" + tail.name;
    const std::string facts = facts_path(layout, tail.name);
    const bool saved_before = TANIST_TRY(is_there(facts));
    TANIST_TRY(make_directory(layout.diverged()));
    TANIST_TRY(make_directory(directory));
    auto wanted = TANIST_TRY(log_options(layout, settings));
    wanted.segment_bytes = std::min(wanted.segment_bytes, kTailSegmentBytes);
    auto copy = TANIST_TRY(Log::open(directory + "/log", log.group(), wanted));
    if (!saved_before) TANIST_TRY(write_tail(api, layout, log, tail, *copy));
    const std::unique_ptr<LogReader> reader = copy->reader();
    const Lsn end = copy->end().position.lsn;
    for (Lsn lsn = tail.common.position.lsn.next(); lsn <= end; lsn = lsn.next()) {
        auto record = TANIST_TRY(reader->header_of(lsn));
        tail.commits += record.kind == RecordKind::commit;
        tail.commits -= record.kind == RecordKind::abort && tail.commits > 0;
        tail.has_all_commits &= record.kind != RecordKind::gap;
        tail.bytes += record.record_bytes();
    }
    if (saved_before) return tail;
    // The tail is complete without a context, so a failure here must not delay the sync.
    if (tail.commits > 0 && !layout.is_group()) {
        wanted.segment_bytes = kContextSegmentBytes;
        const auto context = Log::open(directory + "/context", log.group(), wanted);
        const Status saved =
            context ? save_context(api, layout, *copy, **context) : context.error();
        if (!saved) {
            note(NoteLevel::warning, "an export of the diverged commits will doubt every row",
                 {{"reason", saved.error().message}});
        }
    }
    // Only a tail with commits is a question to the operator. A group has its commits in its files,
    // too. The alarm precedes `facts`, so that no crash hides it.
    if (tail.database == SavedDatabase::lost && tail.commits == 0 && !layout.is_group()) {
        raise_alarm(layout, "tanistd",
                    tail.primary +
                        " may lack commits that this node had, and neither its log nor " +
                        layout.db + " has them; look in your backups");
    }
    TANIST_TRY(replace_file(facts, view_of(facts_text(tail))));
    TANIST_TRY(sync_directory(layout.diverged()));
    return tail;
}

Result<bool> copy_at_log_end(const SqliteApi& api, const Layout& layout, Log& log,
                             const std::string& path) {
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    const Lsn end = log.end().position.lsn;
    if (!last || last->is_installing() || last->done.position.lsn >= end ||
        last->done.position.lsn < log.base().position.lsn)
        return false;
    auto handle = TANIST_TRY(SqliteHandle::open(api, layout.db, {}));
    auto pages = TANIST_TRY(PageReader::open(*handle));
    File copy = TANIST_TRY(File::open(path, File::Mode::create_new));
    const uint32_t page_bytes = pages.page_bytes();
    uint32_t db_pages = pages.db_pages();
    Bytes images(kCopyBytes);
    for (uint64_t at = 0; at < uint64_t{db_pages} * page_bytes; at += images.size()) {
        TANIST_TRY(pages.read(static_cast<uint32_t>(at / page_bytes + 1), images));
        TANIST_TRY(copy.write_at(at, images));
    }
    images.resize(page_bytes);
    const std::unique_ptr<LogReader> reader = log.reader();
    for (Lsn lsn = last->done.position.lsn.next(); lsn <= end; lsn = lsn.next()) {
        const RecordHeader record = TANIST_TRY(reader->header_of(lsn));
        if (record.kind == RecordKind::gap) break;
        if (!TANIST_TRY(reader->takes_effect(record))) continue;
        if (record.page_bytes != page_bytes) return corrupt(layout.db + " does not fit its log");
        const std::vector<Pgno> list = TANIST_TRY(reader->page_list(record));
        for (uint32_t i = 0; i < list.size(); ++i) {
            TANIST_TRY(reader->read_image(record, i, images));
            TANIST_TRY(copy.write_at(uint64_t{list[i].value - 1} * page_bytes, images));
        }
        db_pages = record.db_pages;
    }
    TANIST_TRY(copy.truncate(uint64_t{db_pages} * page_bytes));
    return true;
}

Status drop_diverged_tail(const Layout& layout, std::unique_ptr<Log> log, const LogPoint& common) {
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    const Lsn cut = common.position.lsn;
    // After a boot, only a bounded intent says how far the database can be.
    const bool is_known =
        last && !last->syncing && (last->bounded || last->boot == boot_id_of(layout.directory));
    // Once the records are gone, only the intent can tell that the database may have them.
    if (last && !last->syncing && !(is_known && last->target.position.lsn <= cut)) {
        IntentFile intent = TANIST_TRY(IntentFile::open(layout.intent()));
        intent.set_database(layout.db, last->inode);
        TANIST_TRY(intent.write({.done = last->done, .syncing = true}, true));
    }
    // A start may replay each record after `durable`.
    const bool needs_records = is_known && last->target.position.lsn <= cut &&
                               last->durable.position.lsn < cut && log->base().position.lsn < cut &&
                               cut <= log->end().position.lsn;
    return needs_records ? Log::truncate(std::move(log), common) : log->reset(common);
}

bool is_database_saved(const Layout& layout, const LogPoint& end) {
    return any_facts_have(layout, "common_proved = false\n" + end_lines(end)) ||
           any_facts_have(layout, common_lines({}, true) + end_lines(end));
}

Result<std::optional<LogPoint>> database_beyond_log(const Layout& layout, const LogPoint& end) {
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    const bool is_beyond = last && last->done.position.lsn > end.position.lsn;
    return is_beyond && !is_saved_after(layout, end) ? std::optional(last->done) : std::nullopt;
}

bool is_saved_after(const Layout& layout, const LogPoint& common) {
    return common != LogPoint{} && any_facts_have(layout, common_lines(common, true));
}

}  // namespace tanist
