#include "replicator/sync/sync_sink.h"

#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sync/cached_schema.h"

namespace tanist {
namespace {

constexpr size_t kAskBytes = 4u << 20;
constexpr uint32_t kAskPages = 1024;
constexpr size_t kInstallReadBytes = 1u << 20;
constexpr auto kInstallLockPatience = std::chrono::seconds(10);
constexpr uint8_t kReadVersionWal = 2;

// One local commit of a sync: the staged pages that no record replaces, then the records' pages.
class InstalledPages : public PageSource {
  public:
    InstalledPages(const Staging& staging, LogPages& records, uint32_t page_bytes,
                   uint32_t db_pages)
        : staging_(staging), records_(records), page_bytes_(page_bytes), db_pages_(db_pages) {
        staged_ = staging.list(db_pages);
        std::erase_if(staged_, [&](uint32_t pgno) { return records.contains(Pgno(pgno)); });
    }
    uint32_t page_count() const override {
        return static_cast<uint32_t>(staged_.size()) + records_.page_count();
    }
    uint32_t page_bytes() const override { return page_bytes_; }
    uint32_t db_pages() const override { return db_pages_; }

    Result<Pgno> page(uint32_t index, MutableBytes image) override {
        if (index >= staged_.size()) {
            return records_.page(index - static_cast<uint32_t>(staged_.size()), image);
        }
        if (index < buffered_from_ || index - buffered_from_ >= buffered_count_) {
            TANIST_TRY(fill_from(index));
        }
        const size_t at = size_t{index - buffered_from_} * page_bytes_;
        std::copy_n(buffer_.begin() + static_cast<std::ptrdiff_t>(at), page_bytes_, image.begin());
        return Pgno(staged_[index]);
    }

  private:
    Status fill_from(uint32_t index) {
        const size_t most = std::max<size_t>(1, kInstallReadBytes / page_bytes_);
        uint32_t count = 1;
        while (count < most && index + count < staged_.size() &&
               staged_[index + count] == staged_[index] + count) {
            count += 1;
        }
        buffer_.resize(size_t{count} * page_bytes_);
        buffered_from_ = index;
        buffered_count_ = 0;
        TANIST_TRY(staging_.read(staged_[index], buffer_));
        buffered_count_ = count;
        return ok_status();
    }

    const Staging& staging_;
    LogPages& records_;
    uint32_t page_bytes_;
    uint32_t db_pages_;
    std::vector<uint32_t> staged_;
    Bytes buffer_;
    uint32_t buffered_from_ = 0;
    uint32_t buffered_count_ = 0;
};

// The digest of several pages is the XOR of theirs.
uint32_t digest_of(uint32_t pgno, const Hash128& hash) {
    return load_be32(hash.bytes.data()) * (2 * pgno + 1);
}

Result<uint32_t> digest_of(PageReader& pages, uint32_t last,
                           const std::function<bool(uint32_t pgno)>& counts) {
    uint32_t digest = 0;
    Bytes image(pages.page_bytes());
    for (uint32_t pgno = 1; pgno <= last; ++pgno) {
        if (!counts(pgno)) continue;
        TANIST_TRY(pages.read(pgno, image));
        digest ^= digest_of(pgno, hash128(image));
    }
    return digest;
}

}  // namespace

Status SyncSink::has_room() const {
    const Result<uint64_t> room = free_bytes(directory_);
    if (!room || *room >= progress_.bytes_total) return ok_status();
    return Error{Errc::no_space, "the copy of the database needs " +
                                     size_text(progress_.bytes_total) + ", and " +
                                     size_text(*room) + " are free on the disk of " + directory_};
}

// A database that cannot be opened is replaced, so the reason does not matter.
// An empty file is no replica: the sqlite3 shell creates one when it opens a missing database. It
// becomes private like any new replica, because the primary's database may be.
void SyncSink::open_old_copy() {
    const Result<FileStat> file = stat_path(db_path_);
    if (file && file->bytes == 0 && !make_private(db_path_)) return;
    auto handle = SqliteHandle::open(api_, db_path_, {.switch_to_wal = true});
    if (handle.ok()) old_copy_ = std::move(handle).value();
}

// If an applier has the file, its loop tells a reader's checkpoint from other writes.
Result<SyncSink::Version> SyncSink::read_version() {
    const FileStat file = TANIST_TRY(stat_if_there(db_path_));
    TANIST_TRY(current_->refresh());
    return Version{file.inode, old_copy_ ? file.modified_ns : 0, current_->shows().change};
}

// A restored backup has no read-only mark before the install.
Status SyncSink::check_unchanged() {
    if (TANIST_TRY(read_version()) == version_) return ok_status();
    return refused(db_path_ + " has changed during its sync; stop any program that writes it");
}

Error SyncSink::another_file() const {
    return corrupt(db_path_ + " is not the file on which the sync was begun");
}

Status SyncSink::begin(const SyncBegin& begin, SqliteHandle* current, bool replaces) {
    began_ = begin;
    current_.reset();
    old_copy_.reset();
    next_page_ = 1;
    open_asks_.clear();
    progress_ = {.bytes_total = uint64_t{begin.page_bytes} * begin.db_pages};
    if (begin.db_pages == 0 || begin.page_bytes < limits::kPageBytesMin ||
        begin.page_bytes > limits::kPageBytesMax) {
        return invalid("a sync of a database without pages");
    }
    if (current == nullptr && !replaces) open_old_copy();
    SqliteHandle* readable = current != nullptr ? current : old_copy_.get();
    if (readable != nullptr) {
        Result<PageReader> reader = PageReader::open(*readable);
        if (!reader && current != nullptr) return std::move(reader).error();
        if (reader.ok() && reader->page_bytes() == begin.page_bytes) {
            current_ = std::move(reader).value();
        }
    }
    replaces_ = !current_;
    was_missing_ = !TANIST_TRY(is_there(db_path_));
    if (replaces_) old_copy_.reset();
    if (current_) version_ = TANIST_TRY(read_version());
    in_place_ = 0;
    TANIST_TRY(staging_.begin(begin.page_bytes, begin.db_pages));
    const bool is_first = !current_ && staging_.empty();
    return is_first ? has_room() : ok_status();
}

// Fills in the hash of each page that the replica has, staged or in the present database. A missing
// page has hash zero, which matches no content.
Status SyncSink::hash_range(SyncAsk& ask, Range& range) {
    if (!current_ && staging_.empty()) return ok_status();
    const size_t page_bytes = began_.page_bytes;
    ask.hashes.resize(ask.count);
    range.digests.resize(ask.count);
    Bytes present(std::min<size_t>(kInstallReadBytes, size_t{ask.count} * page_bytes));
    Bytes staged(present.size());
    for (uint32_t done = 0; done < ask.count;) {
        const uint32_t part =
            std::min(ask.count - done, static_cast<uint32_t>(present.size() / page_bytes));
        const uint32_t first = ask.first + done;
        if (current_) {
            TANIST_TRY(current_->read(first, MutableBytes(present).first(part * page_bytes)));
        }
        const bool any_staged = staging_.has_any(first, part);
        if (!current_ && !any_staged) {
            done += part;
            continue;
        }
        if (any_staged) {
            TANIST_TRY(staging_.resume(first, MutableBytes(staged).first(part * page_bytes)));
        }
        for (uint32_t i = 0; i < part; ++i) {
            const bool is_staged = staging_.has(first + i);
            if (!is_staged && !current_) continue;
            const Bytes& from = is_staged ? staged : present;
            const ByteView image = ByteView(from).subspan(i * page_bytes, page_bytes);
            const Hash128 hash = hash128(image);
            if (is_staged || TANIST_TRY(current_->is_stored(first + i, image)))
                ask.hashes[done + i] = hash;
            range.digests[done + i] = digest_of(first + i, hash);
        }
        done += part;
    }
    // The install must write page 1 with a replica's write version, so the primary must send that
    // page.
    if (ask.first == 1 && !staging_.has(1)) ask.hashes[0] = Hash128{};
    while (!ask.hashes.empty() && ask.hashes.back().is_zero()) ask.hashes.pop_back();
    return ok_status();
}

Result<std::optional<SyncAsk>> SyncSink::next_ask() {
    if (next_page_ > began_.db_pages) return std::optional<SyncAsk>{};
    SyncAsk ask;
    ask.first = next_page_;
    ask.count = std::min<uint32_t>({began_.db_pages - next_page_ + 1, kAskPages,
                                    static_cast<uint32_t>(kAskBytes / began_.page_bytes)});
    Range range{ask.first, ask.count};
    TANIST_TRY(hash_range(ask, range));
    ask.ask = next_ask_++;
    next_page_ += ask.count;
    open_asks_[ask.ask] = std::move(range);
    return std::optional<SyncAsk>(std::move(ask));
}

Status SyncSink::got(const SyncPages& pages, std::optional<uint64_t> total) {
    const auto found = open_asks_.find(pages.ask);
    if (found == open_asks_.end()) return invalid("sync pages for a range that was not asked for");
    Range& range = found->second;
    if (pages.images.size() != pages.pages.size() * size_t{began_.page_bytes}) {
        return corrupt("sync pages of another page size");
    }
    for (uint32_t pgno : pages.pages) {
        if (pgno < range.first || pgno - range.first >= range.count) {
            return corrupt("a sync page outside the range asked for");
        }
    }
    TANIST_TRY(staging_.put(pages.pages, pages.images));
    progress_.bytes_received += pages.images.size();
    range.received += pages.pages.size();
    if (pages.last) {
        // Each page that has not come counts as equal.
        if (total && *total != range.received)
            return corrupt(
                "a message of the sync was lost; if that recurs, test the memory of both machines");
        progress_.bytes_done += uint64_t{range.count} * began_.page_bytes;
        for (uint32_t i = 0; i < range.digests.size(); ++i) {
            if (!staging_.has(range.first + i)) in_place_ ^= range.digests[i];
        }
        open_asks_.erase(found);
    }
    return ok_status();
}

bool SyncSink::complete() const { return open_asks_.empty() && next_page_ > began_.db_pages; }

// Adds the records after the base to `records` and returns the point that they lead to.
Result<LogPoint> SyncSink::gather(LogReader& log, Lsn up_to, LogPages& records) const {
    LogPoint end{began_.base, began_.base_chain};
    while (end.position.lsn < up_to) {
        const RecordHeader record = TANIST_TRY(log.header_of(end.position.lsn.next()));
        const std::string name = "record " + to_string(record.position());
        if (record.previous != end.chain) {
            return corrupt(name + " does not continue the sync's base");
        }
        const bool is_commit = record.kind == RecordKind::commit;
        if (record.kind == RecordKind::gap ||
            (is_commit && record.page_bytes != began_.page_bytes)) {
            return refused(name + ": the database moved during the sync; sync anew");
        }
        if (TANIST_TRY(log.takes_effect(record))) TANIST_TRY(records.add(record));
        end = record.point();
    }
    records.finish();
    return end;
}

Result<LogPoint> SyncSink::install(LogReader& log, Lsn up_to, IntentFile& intent,
                                   Applier* applier) {
    if (!complete()) return invalid("the sync is not complete");
    LogPages records(log, {});
    const LogPoint end = TANIST_TRY(gather(log, up_to, records));
    const uint32_t db_pages = records.db_pages() != 0 ? records.db_pages() : began_.db_pages;
    if (replaces_) TANIST_TRY(stage_rest(records));
    if (!replaces_ && !current_) return refused("the install has failed at its last step");
    const uint32_t digest = replaces_ ? 0 : TANIST_TRY(digest_for_plan(records, db_pages));
    const InstallPlan plan{.base = {began_.base, began_.base_chain},
                           .end = end,
                           .page_bytes = began_.page_bytes,
                           .db_pages = db_pages,
                           .replaces = replaces_,
                           .digest = digest,
                           .staged = staged_in_plan(staging_.count(db_pages))};
    TANIST_TRY(write_plan(plan, applier != nullptr ? &applier->handle() : old_copy_.get(), intent));
    if (replaces_) {
        TANIST_TRY(replace_database(plan, intent));
    } else {
        TANIST_TRY(check_unchanged());
        TANIST_TRY(update_database(records, db_pages, end, intent, applier));
    }
    TANIST_TRY(end_install());
    return end;
}

bool SyncSink::stays(uint32_t pgno, const LogPages& records) const {
    return !staging_.has(pgno) && !records.contains(Pgno(pgno));
}

// Reads only the pages that the records replace, add or cut off.
Result<uint32_t> SyncSink::digest_for_plan(const LogPages& records, uint32_t db_pages) {
    const auto changes_side = [&](uint32_t pgno) {
        const bool was_equal = pgno <= began_.db_pages && !staging_.has(pgno);
        return was_equal != (pgno <= db_pages && stays(pgno, records));
    };
    return in_place_ ^
           TANIST_TRY(digest_of(*current_, std::max(began_.db_pages, db_pages), changes_side));
}

// From here on a crash does not undo the install: the next start finishes it. Everything that the
// install builds on must therefore be durable, also database pages that the sync found in place.
// None of it may be written again, because a power failure could tear it.
Status SyncSink::write_plan(const InstallPlan& plan, SqliteHandle* database, IntentFile& intent) {
    TANIST_TRY(staging_.sync());
    if (!plan.replaces) {
        TANIST_TRY(watch_fsync(*database, intent, database->sync_wal()));
        TANIST_TRY(watch_fsync(*database, intent, database->sync_db()));
    }
    return write_install_plan(directory_, plan);
}

Status SyncSink::end_install() {
    current_.reset();
    old_copy_.reset();
    return staging_.remove();
}

// Page images are whole, so steps that were done before the crash can be repeated.
Status SyncSink::finish_install(LogReader& log, IntentFile& intent) {
    const InstallPlan plan = TANIST_TRY(read_install_plan(directory_));
    const bool staged = TANIST_TRY(staging_.is_whole(plan.page_bytes));
    const bool is_missing = TANIST_TRY(stat_if_there(db_path_)).bytes == 0;
    was_missing_ = is_missing;
    if (is_missing && !(plan.replaces && staged)) return another_file();
    // The staged pages have become the database, unless they were removed or have another key.
    if (plan.replaces && !staged) return accept_new_file(plan, intent);
    if (!staged) return corrupt("the pages of a sync are gone");
    began_ = {.base = plan.base.position,
              .base_chain = plan.base.chain,
              .page_bytes = plan.page_bytes,
              .db_pages = plan.db_pages};
    TANIST_TRY(staging_.begin(plan.page_bytes, plan.db_pages, /*for_install=*/true));
    if (plan.staged != 0 && plan.staged != staged_in_plan(staging_.count(plan.db_pages)))
        return corrupt("the list of a sync's pages was truncated or changed");
    if (plan.replaces) {
        TANIST_TRY(replace_database(plan, intent));
        return end_install();
    }
    old_copy_ = TANIST_TRY(SqliteHandle::open(api_, db_path_, {.switch_to_wal = true}));
    current_ = TANIST_TRY(PageReader::open(*old_copy_));
    LogPages records(log, {});
    const LogPoint end = TANIST_TRY(gather(log, plan.end.position.lsn, records));
    if (end != plan.end) return corrupt("the log of a sync is another one");
    const auto counts = [&](uint32_t pgno) { return stays(pgno, records); };
    if (current_->page_bytes() != plan.page_bytes ||
        (plan.digest != 0 &&
         plan.digest != TANIST_TRY(digest_of(*current_, plan.db_pages, counts))))
        return another_file();
    TANIST_TRY(update_database(records, plan.db_pages, end, intent, nullptr));
    return end_install();
}

Result<bool> SyncSink::outdates_schemas(SqliteHandle& database, LogPages& records,
                                        uint32_t db_pages) {
    PageReader reader = TANIST_TRY(PageReader::open(database));
    const auto present = [&](uint32_t pgno, MutableBytes out) { return reader.read(pgno, out); };
    const auto next = [&](uint32_t pgno, MutableBytes out) -> Status {
        if (!records.contains(Pgno(pgno)))
            return staging_.has(pgno) ? staging_.read(pgno, out) : present(pgno, out);
        TANIST_TRY(records.page(records.index_of(Pgno(pgno)), out));
        return ok_status();
    };
    if (reader.page_bytes() != began_.page_bytes) return true;
    return may_overlook_schema(began_.page_bytes, {reader.db_pages(), present}, {db_pages, next});
}

// A schema that cannot be read counts as another one. The install may be its repair.
Status SyncSink::update_database(LogPages& records, uint32_t db_pages, const LogPoint& end,
                                 IntentFile& intent, Applier* applier) {
    const Result<bool> differs =
        outdates_schemas(applier != nullptr ? applier->handle() : *old_copy_, records, db_pages);
    const bool outdates = !differs || *differs;
    if (outdates) TANIST_TRY(outdate_());
    InstalledPages pages(staging_, records, began_.page_bytes, db_pages);
    TANIST_TRY(commit(pages, end, intent, applier));
    return outdates ? outdate_() : ok_status();
}

Status SyncSink::commit(PageSource& pages, const LogPoint& end, IntentFile& intent,
                        Applier* applier) {
    if (applier != nullptr) return applier->install(pages, end);
    std::unique_ptr<SqliteHandle> checkpoints = TANIST_TRY(SqliteHandle::open(api_, db_path_, {}));
    WalWriter writer(*old_copy_, *checkpoints);
    TANIST_TRY(intent.write({.target = end, .syncing = true}, true));
    TANIST_TRY(watch_fsync(*old_copy_, intent,
                           writer.commit(pages, Synchronous::full, kInstallLockPatience)));
    // Pages that the sync found in place may never have been synced to the disk.
    TANIST_TRY(watch_fsync(*old_copy_, intent, old_copy_->sync_db()));
    // The last close writes the WAL back. The intent must be newer than that change of the file.
    current_.reset();
    old_copy_.reset();
    checkpoints.reset();
    intent.set_database(db_path_);
    return intent.write_at_rest(Intent::at(end, end), true);
}

// Adds the records' pages and a replica's page 1, because the staged pages become the database.
Status SyncSink::stage_rest(LogPages& records) {
    Bytes image(began_.page_bytes);
    for (uint32_t i = 0; i < records.page_count(); ++i) {
        const Pgno pgno = TANIST_TRY(records.page(i, image));
        TANIST_TRY(staging_.put({&pgno.value, 1}, image));
    }
    TANIST_TRY(staging_.read(1, image));
    set_replica_page_1(image);
    if (!is_replica_page_1(image)) {
        return invalid("the primary's database has no plain SQLite header");
    }
    image[kReadVersionAt] = kReadVersionWal;
    const uint32_t page_1 = 1;
    return staging_.put({&page_1, 1}, image);
}

Status SyncSink::replace_database(InstallPlan plan, IntentFile& intent) {
    TANIST_TRY(intent.write({.target = plan.end, .syncing = true}, true));
    TANIST_TRY(staging_.become_database(plan.db_pages, was_missing_, [&](const FileStat& file) {
        new_file_ = file;
        plan.digest = digest_of_file(file);
        return write_install_plan(directory_, plan);
    }));
    return accept_new_file(plan, intent);
}

// The intent describes any file that is at the path, and later checks find only later changes. So
// the file is compared with the plan after that write.
Status SyncSink::accept_new_file(const InstallPlan& plan, IntentFile& intent) {
    intent.set_database(db_path_);
    TANIST_TRY(intent.write_at_rest(Intent::at(plan.end, plan.end), true));
    if (digest_of_file(TANIST_TRY(stat_if_there(db_path_))) == plan.digest) return ok_status();
    TANIST_TRY(intent.write({.target = plan.end, .syncing = true}, true));
    return another_file();
}

}  // namespace tanist
