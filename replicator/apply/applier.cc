#include "replicator/apply/applier.h"

#include <algorithm>
#include <utility>

#include "replicator/apply/log_pages.h"
#include "replicator/base/hash.h"

namespace tanist {
namespace {

// Bytes of the distinct pages of one local commit, unless a single record is larger. A batch should
// fit into the processor cache: each byte is read, hashed, checksummed and written.
constexpr size_t kMergedBytesMax = 1u << 20;
// Records that write the same pages again never fill a batch. Readers must see progress anyway.
constexpr uint64_t kGatheredBytesMax = 8u << 20;
constexpr size_t kKeptIdleBytesMax = 128u << 10;
constexpr uint64_t kRecordsBehind = 16;
constexpr uint32_t kCheckpointFrames = 1000;
// While records are waiting, fresh reads matter more than a short WAL.
constexpr uint32_t kCheckpointFramesBusy = 4000;
constexpr auto kSyncEvery = std::chrono::seconds(1);
constexpr auto kLockPatience = std::chrono::seconds(10);

// The last record that the database may contain, at or after `from`: the log's end, or the record
// before a GAP. Only a sync leads past a GAP.
Result<Lsn> last_appliable(LogReader& log, Lsn from) {
    Lsn last = from;
    for (;;) {
        const std::optional<RecordHeader> record = TANIST_TRY(log.header_if_there(last.next()));
        if (!record || record->kind == RecordKind::gap) return last;
        last = last.next();
    }
}

// A record up to the target of a local commit was already settled.
Result<std::optional<RecordHeader>> unsettled(LogReader& log, Lsn last, const Intent& intent) {
    const std::optional<RecordHeader> record = TANIST_TRY(unsettled_commit(log, last));
    if (!record || TANIST_TRY(log.header_if_there(last.next())))
        return std::optional<RecordHeader>();
    const bool settled =
        intent.target == record->point() || intent.target.position > record->position();
    return settled ? std::nullopt : record;
}

// Passes the pages of a commit on, and keeps the hashes of the last ones.
class HashedPages final : public PageSource {
  public:
    explicit HashedPages(PageSource& pages) : pages_(pages) {}
    uint32_t page_count() const override { return pages_.page_count(); }
    uint32_t page_bytes() const override { return pages_.page_bytes(); }
    uint32_t db_pages() const override { return pages_.db_pages(); }
    bool keeps_write_version() const override { return pages_.keeps_write_version(); }
    Result<Pgno> page(uint32_t index, MutableBytes image) override {
        const Pgno pgno = TANIST_TRY(pages_.page(index, image));
        // Earlier pages need no hash: these displace every entry.
        if (page_count() - index > RecentPages::kPagesMax) return pgno;
        if (pgno.value == 1 && !keeps_write_version()) set_primary_page_1(image);
        hashes.push_back({pgno.value, hash64(image)});
        return pgno;
    }
    std::vector<PageHash> hashes;

  private:
    PageSource& pages_;
};

}  // namespace

// The content of the next local commit.
struct Applier::Batch {
    Batch(LogReader& log, MutableBytes kept) : pages(log, kept) {}
    LogPages pages;
    LogPoint end;
    std::string stopped;  // why the log does not lead on after `end`
};

Result<std::optional<RecordHeader>> unsettled_commit(LogReader& log, Lsn end) {
    for (Lsn lsn = end; lsn.value != 0; lsn = Lsn(lsn.value - 1)) {
        const std::optional<RecordHeader> record = TANIST_TRY(log.header_if_there(lsn));
        if (!record || record->kind == RecordKind::commit) return record;
        if (record->kind != RecordKind::epoch || record->page_bytes != 0) break;
    }
    return std::optional<RecordHeader>();
}

// If the intent cannot be written now, its next write has the flag.
Status watch_fsync(SqliteHandle& database, IntentFile& intent, Status outcome) {
    if (database.take_failed_sync()) static_cast<void>(intent.set_fsync_failed(true));
    return outcome;
}

Result<std::unique_ptr<Applier>> Applier::open(const SqliteApi& api, const std::string& db_path,
                                               IntentFile& intent, LogReader& log,
                                               RecentPages recent) {
    const std::optional<Intent> last = TANIST_TRY(intent.read());
    if (!last) return Error{Errc::not_found, db_path + " was never synced by this node"};
    auto handle = TANIST_TRY(SqliteHandle::open(api, db_path, {}));
    auto checkpoints = TANIST_TRY(SqliteHandle::open(api, db_path, {.parses_schema = false}));
    std::unique_ptr<Applier> applier(
        new Applier(intent, std::move(handle), std::move(checkpoints)));
    applier->recent_ = std::move(recent);
    applier->count_commits();
    TANIST_TRY(applier->recover(log, *last));
    return applier;
}

Status Applier::recover(LogReader& log, const Intent& last) {
    page_bytes_ = TANIST_TRY(writer_.page_bytes());
    syncing_ = last.syncing;
    synced_at_ = boot_now();
    if (syncing_) return ok_status();
    durable_ = last.durable;
    const bool same_boot = last.boot == intent_.boot();
    applied_ = same_boot ? last.done : last.durable;
    cover_ = TANIST_TRY(same_boot ? last.target.position.lsn
                                  : last_appliable(log, applied_.position.lsn));
    if (same_boot) target_ = last.target;
    if (last.bounded) cover_ = std::min(cover_, last.target.position.lsn);
    if (applied_.position.lsn >= cover_) return ok_status();
    if (!same_boot) waits_for_ = TANIST_TRY(unsettled(log, cover_, last));
    return waits_for_ ? ok_status() : replay(log);
}

Status Applier::replay(LogReader& log) {
    Result<ApplyOutcome> replayed = apply(log, cover_);
    // The daemon closes the database until its next try. On a full disk the next open would fail.
    if (!replayed && replayed.error().code == Errc::no_space)
        static_cast<void>(writer_.cut_unused_frames());
    return replayed ? ok_status() : std::move(replayed).error().in("replay after a crash");
}

// Local commits are atomic: if the database is not at the last record, it is at an earlier one.
Status Applier::replay_without_last(LogReader& log) {
    if (!waits_for_) return invalid("no record is waited for");
    cover_ = Lsn(waits_for_->lsn.value - 1);
    waits_for_.reset();
    return replay(log);
}

// Why a record cannot be applied after the point `after`; "" if it can.
std::string Applier::why_not_next(const RecordHeader& record, const LogPoint& after) const {
    const auto name = [&] { return "record " + to_string(record.position()); };
    if (record.kind == RecordKind::gap) {
        return name() + ": the primary's database changed in a way that its log did not see";
    }
    if (record.previous != after.chain) {
        return name() + " does not continue the history of this database";
    }
    if (record.kind == RecordKind::commit && record.page_bytes != page_bytes_) {
        return name() + " has pages of " + std::to_string(record.page_bytes) +
               " bytes, the database of " + std::to_string(page_bytes_);
    }
    return "";
}

// A replica that keeps up applies a few small records at a time, and an idle one should use little
// memory.
void Applier::lend_memory(Lsn up_to) {
    const bool behind = up_to.value - applied_.position.lsn.value > kRecordsBehind;
    const size_t bytes = behind ? kMergedBytesMax : kKeptIdleBytesMax;
    if (kept_.size() < bytes) kept_.resize(bytes);
}

// Takes records after `applied` until `up_to` is reached, the batch is full, or the log cannot
// continue.
Status Applier::gather(LogReader& log, Lsn up_to, Batch& batch) {
    batch.end = applied_;
    for (uint64_t gathered = 0; batch.end.position.lsn < up_to;) {
        const Lsn lsn = batch.end.position.lsn.next();
        const std::optional<RecordHeader> record = TANIST_TRY(log.header_if_there(lsn));
        if (!record) {
            batch.stopped = "record " + std::to_string(lsn.value) + " is no longer in the log";
            break;
        }
        batch.stopped = why_not_next(*record, batch.end);
        if (!batch.stopped.empty()) break;
        if (TANIST_TRY(log.takes_effect(*record))) {
            const bool fits =
                record->payload_bytes <= batch.pages.room() && gathered < kGatheredBytesMax;
            if (fits) gathered += record->payload_bytes;
            if (batch.pages.pages_added() > 0 && lsn > cover_ && !fits) break;
            TANIST_TRY(batch.pages.add(*record));
        }
        batch.end = record->point();
    }
    batch.pages.finish();
    return ok_status();
}

// SQLITE_DBCONFIG_RESET_DATABASE ignores the read-only mark, and removes it. A recovery of the
// wal-index counts from 0.
void Applier::count_commits() {
    const auto header = handle_->header();
    if (!header || !*header) return;
    const uint32_t change = (*header)->change;
    file_differs_ |= change != 0 && change != change_.value_or(change);
    change_ = change;
}

bool Applier::file_differs() {
    count_commits();
    return file_differs_;
}

Status Applier::write(PageSource& pages, Synchronous sync, const std::function<Status()>& prepare) {
    if (pages.page_count() == 0) return ok_status();
    HashedPages hashed(pages);
    std::optional<uint32_t> before;
    TANIST_TRY(writer_.commit(hashed, sync, kLockPatience, [&] {
        count_commits();
        before = std::exchange(change_, std::nullopt);  // a commit that fails may be visible
        return prepare ? prepare() : ok_status();
    }));
    if (before) change_ = *before + 1;
    recent_.record(hashed.hashes, pages.db_pages());
    return ok_status();
}

// A checkpoint changes the file's time, which hides a restore. It also writes over some of the
// restored pages. The comparison must come before the WAL restarts, which tells what these were.
Status Applier::checkpoint_if_longer_than(uint32_t frames, uint64_t step_bytes) {
    is_writing_back_ = false;
    if (intent_.fsync_failed()) return ok_status();  // a checkpoint might copy a lost frame
    const uint32_t before = TANIST_TRY(handle_->checkpoint_info()).backfilled;
    const auto write_back = [&]() -> Status {
        is_writing_back_ =
            step_bytes != 0 && TANIST_TRY(write_back_step(*checkpoints_, step_bytes));
        return is_writing_back_ ? ok_status() : writer_.checkpoint_if_longer_than(frames);
    };
    TANIST_TRY(check_sync(*checkpoints_, write_back()));
    if (TANIST_TRY(handle_->checkpoint_info()).backfilled == before) return ok_status();
    const RecentPages::Verdict pages =
        TANIST_TRY(recent_.compare(*handle_, page_bytes_, RecentPages::Extent::sample));
    if (pages == RecentPages::Verdict::differs) file_differs_ = true;
    return ok_status();
}

Status Applier::commit(Batch& batch) {
    // A start must replay an open intent, which needs the write lock. So the lock comes first.
    const auto intend = [&]() -> Status {
        TANIST_TRY(intent_.write({.done = applied_, .target = batch.end, .durable = durable_},
                                 intent_.bounded()));
        cover_ = batch.end.position.lsn;
        target_ = batch.end;
        return ok_status();
    };
    const Lsn covered = cover_;
    const Status written = check_sync(*handle_, write(batch.pages, Synchronous::normal, intend));
    // The database is surely unchanged, so a start need not pass a hold to complete this commit.
    if (!written && written.error().code == Errc::no_space && covered <= applied_.position.lsn &&
        cover_ != covered && !writer_.has_written_frames() &&
        intent_.write(Intent::at(applied_, durable_), intent_.bounded()))
        cover_ = covered;
    TANIST_TRY(written);
    TANIST_TRY(intent_.write(Intent::at(batch.end, durable_), false));
    applied_ = batch.end;
    waits_for_.reset();
    return ok_status();
}

Result<ApplyOutcome> Applier::apply(LogReader& log, Lsn up_to,
                                    const std::function<bool()>& goes_on) {
    ApplyOutcome outcome;
    if (syncing_) {
        outcome.needs_sync = true;
        outcome.sync_reason = "an earlier sync was interrupted";
    }
    // The database may be at `cover` already, after an interrupted commit. Readers must not see an
    // older state.
    const bool enough = up_to >= cover_;
    while (enough && !outcome.needs_sync && !file_differs() && applied_.position.lsn < up_to) {
        lend_memory(up_to);
        Batch batch(log, kept_);
        TANIST_TRY(gather(log, up_to, batch));
        outcome.needs_sync = !batch.stopped.empty();
        outcome.sync_reason = batch.stopped;
        if (batch.end == applied_ || batch.end.position.lsn < cover_) break;
        TANIST_TRY(commit(batch));
        if (applied_.position.lsn < up_to && goes_on && !goes_on()) break;
        // A step must write back more than this commit has added, or the WAL could grow for ever.
        const uint64_t added = uint64_t{batch.pages.page_count()} * page_bytes_;
        // maintain() tries again and reports the error.
        if (!checkpoint_if_longer_than(kCheckpointFramesBusy, kWriteBackStepBytes + added)) break;
    }
    outcome.applied = applied_;
    return outcome;
}

// A recovery may still show a commit that has failed, so its target stays.
Intent Applier::present_intent(const LogPoint& durable) const {
    const bool is_open = cover_ > applied_.position.lsn && target_.position.lsn == cover_;
    return {.done = applied_, .target = is_open ? target_ : applied_, .durable = durable};
}

// During the replay after a power failure, no target of this boot bounds the database.
Status Applier::set_bounded(bool bounded) {
    if (intent_.bounded() == bounded || syncing_) return ok_status();
    const Intent intent = present_intent(durable_);
    if (intent.target.position.lsn < cover_) return ok_status();
    intent_.set_bounded(bounded);
    Status written = intent_.write(intent, true);
    if (written) return written;
    // The page cache may have the slot that the disk lacks. A slot without fsync wins their tie.
    intent_.set_bounded(!bounded);
    static_cast<void>(intent_.write(intent, false));
    return written;
}

Status Applier::install(PageSource& pages, const LogPoint& point) {
    TANIST_TRY(recent_.hash_anew(*handle_, page_bytes_));
    const bool was_syncing = std::exchange(syncing_, true);
    TANIST_TRY(intent_.write({.target = point, .syncing = true}, true));
    if (Status written = watch_fsync(*handle_, intent_, write(pages, Synchronous::full));
        !written.ok()) {
        const bool nothing_written = written.error().code == Errc::busy;
        if (nothing_written && !was_syncing) TANIST_TRY(take_install_back());
        return written;
    }
    // Pages that the sync found in place may never have been synced to the disk: see
    // make_durable().
    TANIST_TRY(watch_fsync(*handle_, intent_, handle_->sync_db()));
    recent_.save_durably(point);
    TANIST_TRY(intent_.write_at_rest(Intent::at(point, point), true));
    syncing_ = false;
    file_differs_ = false;
    settled_ = {};
    waits_for_.reset();
    applied_ = point;
    durable_ = point;
    cover_ = point.position.lsn;
    return ok_status();
}

// The commit did not get the lock, so the database is unchanged. But if an interrupted commit is
// not covered yet, only the sync can continue.
Status Applier::take_install_back() {
    if (cover_ > applied_.position.lsn) return ok_status();
    TANIST_TRY(intent_.write(Intent::at(applied_, durable_), true));
    syncing_ = false;
    return ok_status();
}

// Writes the WAL again at once, because the kernel drops no dirty page. make_durable() repeats that
// write, and reports its error.
Status Applier::check_sync(SqliteHandle& database, Status outcome) {
    if (watch_fsync(database, intent_, outcome) || !intent_.fsync_failed()) return outcome;
    settled_ = {};
    if (!syncing_) static_cast<void>(writer_.write_again(kLockPatience));
    return std::move(outcome).error().in(
        "the disk may have lost pages, which the replica writes again; check that disk");
}

Status Applier::make_durable() {
    synced_at_ = boot_now();
    if (syncing_ || (durable_ == applied_ && !intent_.fsync_failed())) return ok_status();
    if (intent_.fsync_failed()) {
        TANIST_TRY(writer_.write_again(kLockPatience));
        TANIST_TRY(check_sync(*handle_, handle_->sync_wal()));
        TANIST_TRY(writer_.renew_cache(kLockPatience));
        TANIST_TRY(writer_.write_again(kLockPatience));
    }
    TANIST_TRY(check_sync(*handle_, handle_->sync_wal()));
    // Checkpointed pages are in the file. A checkpointer with synchronous=OFF did not sync them.
    TANIST_TRY(check_sync(*handle_, handle_->sync_db()));
    TANIST_TRY(intent_.set_fsync_failed(false));
    if (durable_ == applied_) return ok_status();
    TANIST_TRY(intent_.write(present_intent(applied_), true));
    durable_ = applied_;
    recent_.save(applied_);
    return ok_status();
}

Status Applier::maintain(bool briefly) {
    if (boot_now() - synced_at_ >= kSyncEvery || intent_.fsync_failed()) {
        if (kept_.size() > kKeptIdleBytesMax) Bytes().swap(kept_);
        TANIST_TRY(make_durable());
    }
    return checkpoint_if_longer_than(kCheckpointFrames / (briefly ? 5 : 1));
}

// Each step of a write-back raises nBackfill, which RestartWait would take for a reason to wait.
bool Applier::waits_for_readers(Nanos longest) {
    if (intent_.fsync_failed() || is_writing_back_) return false;
    return writer_.waits_for_readers(restart_wait_, longest,
                                     [&] { return checkpoint_if_longer_than(1).ok(); });
}

// Syncs before the WAL is emptied: after a power failure the database must have what the intent
// says. While a replay waits, the database may be beyond `applied_`, so the old intent must stay.
Status Applier::settle(bool may_step) {
    if (syncing_ || waits_for_ || settled_ == applied_) return make_durable();
    if (intent_.fsync_failed()) TANIST_TRY(make_durable());
    const Status written_back = checkpoint_if_longer_than(1, may_step ? kWriteBackStepBytes : 0);
    // What is durable in the WAL may leave the log, and that makes room for the checkpoint.
    if (written_back || written_back.error().code == Errc::no_space) TANIST_TRY(make_durable());
    if (!written_back || is_writing_back_) return written_back;
    const Status emptied = writer_.empty_wal(Nanos(0));
    if (!emptied && emptied.error().code != Errc::busy) return emptied;
    settled_ = applied_;
    return intent_.write_at_rest(present_intent(durable_), false);
}

}  // namespace tanist
