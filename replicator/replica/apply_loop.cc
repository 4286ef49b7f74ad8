#include "replicator/replica/apply_loop.h"

#include <algorithm>
#include <utility>

#include "replicator/apply/wal_writer.h"
#include "replicator/group/diverged/diverged_files.h"
#include "replicator/members/setup.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sync/own_database.h"
#include "replicator/sync/record_check.h"
#include "replicator/sync/staging.h"

namespace tanist {
namespace {

constexpr Nanos kIdle = 1s;     // then settle the database
constexpr Nanos kRetry = 50ms;  // after a failed apply or install
constexpr Nanos kPollEvery = 1s;
constexpr Nanos kDiskBusyFor = 150ms;       // after a slow sync of the log
constexpr Nanos kMaintainWithin = 3s;       // Linux writes thousands of files back within this time
constexpr Nanos kTimeIsDurableAfter = 60s;  // Linux writes an inode back within 35 s
// If records keep coming quickly, all that arrive within a pause form one local commit.
// In a group a turn costs more, because it also writes the files.
struct Pace {
    Nanos quick_turn;
    Nanos apply_together;
};
constexpr Pace kPace{1500us, 4ms};
constexpr Pace kPaceOfGroup{2ms, 6ms};
constexpr int kQuickTurns = 3;
constexpr uint64_t kWorthAPause = 2;  // records

constexpr int kTriesWithLoss = 4;                  // a failed read may pass
constexpr const char* kCheckpoint = "checkpoint";  // in BadBlocks
constexpr const char* kLostPages = "has lost pages that its disk did not take";

// A sync replaces a damaged file, such as a partial copy. It must not replace a file that only
// lacks permissions.
bool means_damaged_file(const Error& error) { return error.code == Errc::corrupt; }

// True if the WAL lacks its header or its last frame. A reader's checkpoint may truncate the WAL,
// but resets the wal-index first.
bool is_wal_cut(SqliteHandle& database) {
    const auto before = database.header();
    if (!before || !*before || (*before)->max_frame == 0) return false;
    uint8_t first[kWalHeaderBytes] = {};
    const Result<FileStat> wal = stat_path(database.path() + "-wal");
    if (!wal || !database.read_wal(0, first)) return false;
    if (decode_wal_header(first) &&
        wal->bytes >= wal_frame_offset((*before)->max_frame + 1, (*before)->page_bytes))
        return false;
    const auto after = database.header();
    return after && *after == *before;
}

// A reader's open may leave a database of one page, and so may a sync's. Tables need more. The copy
// of another replica has no commits of its own.
// A connection would leave a -wal and -shm of this user, and may keep a last close from its
// checkpoint.
Result<bool> has_own_data(const std::string& db) {
    const uint64_t bytes = TANIST_TRY(stat_if_there(db)).bytes;
    if (bytes == 0) return false;
    DatabaseHeader header{};
    const File file = TANIST_TRY(File::open_unchecked(db, File::Mode::read));
    TANIST_TRY(file.read_at(0, header));
    if (!std::equal(kDatabaseMagic.begin(), kDatabaseMagic.end(), header.begin())) return true;
    const bool has_frames = TANIST_TRY(stat_if_there(db + "-wal")).bytes > kWalHeaderBytes;
    return !is_replica_page_1(header) && (has_frames || bytes > page_bytes_in(header));
}

}  // namespace

Status ApplyLoop::open(std::string* sync_reason) {
    shared_.control.set_shown(Lsn(0));  // until the files are checked
    if (shared_.staged_form.sealed()) {
        // Pages of a sync that was interrupted before encryption was switched on.
        Staging left(shared_.layout.base(), shared_.layout.db, shared_.staged_form);
        TANIST_TRY(left.keep_own_form());
    }
    intent_ = TANIST_TRY(IntentFile::open(shared_.layout.intent()));
    const std::optional<Intent> last = TANIST_TRY(intent_.read());
    if (!last) return ok_status();  // no database yet
    // A replica that awaits a sync has no unpacker, so nobody checks its files.
    if (shared_.layout.is_group()) shared_.control->group.pending.store(1);
    intent_.set_database(shared_.layout.db, last->inode);
    take_over_wal();
    // The first sync was interrupted just before its copy became the database.
    if (last->syncing && !path_exists(shared_.layout.db)) return ok_status();
    if (!shared_.log)
        return corrupt(shared_.layout.intent() +
                       " belongs to a replica, but the node "
                       "file knows no group; remove " +
                       shared_.layout.directory + " and the database to start anew");
    reader_ = shared_.log->reader();
    RecentPages recent(shared_.layout.recent_pages());
    if (Status same = last->syncing ? ok_status() : compare_with_note(*last, &recent); !same)
        TANIST_TRY(intent_.fsync_failed() && same.error().code == Errc::io ? begin_anew(kLostPages)
                                                                           : same);
    if (!path_exists(shared_.layout.db)) return ok_status();
    if (intent_.fsync_failed() && (last->syncing || !not_ours_.empty())) return ok_status();
    // A backup may have taken the file's place while the sync was due.
    if (last->syncing) {
        auto file = SqliteHandle::open(shared_.api, shared_.layout.db, {.switch_to_wal = true});
        if (!file) return means_damaged_file(file.error()) ? ok_status() : file.error();
    }
    if (Status opened = open_applier(std::move(recent)); !opened) {
        const bool syncs = last->syncing || !not_ours_.empty();
        return syncs && means_damaged_file(opened.error()) ? ok_status() : opened;
    }
    *sync_reason = !not_ours_.empty() ? not_ours_
                   : last->syncing    ? "an earlier sync was interrupted"
                                      : "";
    if (sync_reason->empty()) *sync_reason = TANIST_TRY(why_log_does_not_fit(applier_->applied()));
    if (sync_reason->empty()) open_files();
    return ok_status();
}

void ApplyLoop::open_files() {
    if (!shared_.layout.is_group() || unpacker_) return;
    unpacker_ = std::make_unique<Unpacker>(shared_.api, shared_.layout, shared_.control,
                                           *shared_.hanging_tasks);
}

// Afterwards no task has a connection to the pack.
void ApplyLoop::close_files() {
    unpacker_.reset();
    shared_.hanging_tasks->clear();
}

int64_t ApplyLoop::intent_written_ns() const {
    const Result<FileStat> file = stat_path(shared_.layout.intent());
    return file ? file->modified_ns : 0;
}

// Runs before anything is written to the database: a write would put the log's newest pages into
// it.
Status ApplyLoop::compare_with_note(const Intent& last, RecentPages* recent) {
    if (!path_exists(shared_.layout.db)) return begin_anew("was removed");
    auto database = SqliteHandle::open(shared_.api, shared_.layout.db, {.switch_to_wal = true});
    if (!database && means_damaged_file(database.error())) return begin_anew("is damaged");
    if (!database) return std::move(database).error();
    if (!(*database)->switched_from().empty()) return begin_anew(kNotOurs);  // maybe a backup
    const Lsn known = std::max(last.target.position.lsn, shared_.log->end().position.lsn);
    if (TANIST_TRY(read_durable_mark(shared_.layout.db)) > known) {
        if (shared_.layout.is_group()) TANIST_TRY(doubt_files(shared_.layout));
        return begin_anew("is newer than " + shared_.layout.directory);
    }
    // A replay up to the log's end would put older pages among those of the lost commits.
    const Lsn end = shared_.log->end().position.lsn;
    if (last.boot != intent_.boot() && last.durable.position.lsn <= end &&
        end < last.target.position.lsn)
        return begin_anew("may have commits that its log has lost");
    const bool was_written = outside_.found_at_start(**database, last.done.position.lsn);
    const bool same_boot = last.boot == intent_.boot();
    const LogPoint& at = same_boot ? last.done : last.durable;
    const Lsn through = (same_boot || last.bounded ? last.target : shared_.log->end()).position.lsn;
    const std::string saved = shared_.layout.recent_pages();
    *recent = TANIST_TRY(RecentPages::load(saved, *reader_, at, through));
    // A power cut may have taken the intent's newest time.
    const int64_t written_ns = intent_written_ns();
    const DatabaseNote note{
        .inode = last.inode,
        .written_ns = same_boot ? written_ns : written_ns + kTimeIsDurableAfter.count(),
        .is_in_range =
            [&](uint32_t page_bytes) {
                return RecentPages::is_between(saved, *reader_, at, through, **database,
                                               page_bytes);
            },
        .durable = at};
    std::string happened = TANIST_TRY(why_not_ours(**database, *recent, note));
    if (happened.empty() && was_written) happened = kNotOurs;
    return happened.empty() ? ok_status() : begin_anew(happened);
}

// A sync would end the lag that an operator has asked for. After a boot, the log replaces the
// frames that the disk lacks.
Status ApplyLoop::may_replace_file() const {
    if (!intent_.fsync_failed() || !shared_.applies_late() || !path_exists(shared_.layout.db))
        return ok_status();
    return corrupt(
        shared_.layout.db + " " + kLostPages +
        "; reboot to repair it, or to end its lag, stop tanistd and move that file away");
}

// A program may make its database at the path after the first start has found that path empty.
// Every file that has got pages from a sync has an intent. If a sink has the file open, it watches
// that file itself, and a close here would drop its locks.
Status ApplyLoop::refuse_foreign_database() {
    const Layout& layout = shared_.layout;
    if (applier_ || (sink_ && !sink_->replaces()) || TANIST_TRY(intent_.read())) return ok_status();
    const bool is_foreign =
        !TANIST_TRY(may_replace_database(layout)) && TANIST_TRY(has_own_data(layout.db));
    const std::string sentence =
        layout.db +
        " holds another database, so this replica takes no sync; move that file away, or start "
        "tanistd with --replace; to make it a primary, stop tanistd, and move " +
        layout.directory + " away";
    shared_.control.set_problem(Topic::database, is_foreign ? sentence : "");
    return is_foreign ? refused(sentence) : ok_status();
}

// From here on only a sync can continue, also after a restart. The file may be a copy with all its
// commits, so the intent keeps their last point for TailCheck.
Status ApplyLoop::begin_anew(const std::string& happened) {
    if (!path_exists(shared_.layout.directory)) {
        has_lost_place_ = true;
        return Error{Errc::io, shared_.layout.directory + " is away"};
    }
    TANIST_TRY(may_replace_file());
    shared_.control->applied_lsn.store(0);  // or tanist_wait would vouch for this file
    saved_at_.reset();
    not_ours_ = shared_.layout.db + " " + happened;
    note(NoteLevel::warning, "a delta sync makes the replica anew", {{"reason", not_ours_}});
    shared_.control.set_problem(Topic::database, not_ours_);  // until the sync is installed
    take_over_wal();
    const Result<std::optional<Intent>> last = intent_.read();
    Status noted =
        last ? intent_.write({.done = last->value_or(Intent{}).done, .syncing = true}, true)
             : last.error();
    shared_.leave_database_version();
    return noted;
}

// The operator of this machine may restore the database at any time. An idle loop checks in each
// turn, because it settles afterwards. Earlier changes by others would then count as the replica's
// own.
void ApplyLoop::maintain_database(bool idle) {
    const Instant now = boot_now();
    if (stuck_ || (!idle && now - polled_at_ < kPollEvery)) return;
    polled_at_ = now;
    SharedLock::close_deleted();
    const Result<FileStat> found = stat_path(shared_.layout.db);
    const bool untouched =
        found && found->id() == database_.id() && found->modified_ns == database_.modified_ns;
    Result<std::string> happened = std::string(outside_.take_truncation() ? kNotOurs : "");
    if ((!untouched || compares_all_) && happened->empty()) {
        const auto extent = std::exchange(compares_all_, false) ? RecentPages::Extent::all
                                                                : RecentPages::Extent::sample;
        DatabaseNote note{database_.inode, intent_written_ns(), extent, {}, applier_->applied()};
        if (applier_->waits_for()) {
            note.is_in_range = [this](uint32_t page_bytes) {
                return RecentPages::is_between(shared_.layout.recent_pages(), *reader_,
                                               applier_->applied(), applier_->cover(),
                                               applier_->handle(), page_bytes);
            };
        }
        happened = why_not_ours(applier_->handle(), applier_->recent_pages(), note);
    }
    if (!happened || happened->empty()) {
        if (happened && found) database_ = *found;
        const auto inodes = wal_inodes(shared_.layout.db);
        wal_is_lost_ = (inodes && *inodes != wal_inodes_) ||
                       (!intent_.fsync_failed() && is_wal_cut(applier_->handle()));
        if (wal_is_lost_) happened = std::string("has lost its -wal or -shm");
    }
    if (happened.ok() && !happened->empty()) give_up_database(*happened);
}

// A sync relies on the pages that it has found in place, so it begins again, too.
void ApplyLoop::begin_turn() {
    if (!applier_ || installed_) return;
    const OutsideWrites::Found found = outside_.found(applier_->handle());
    compares_all_ |= found == OutsideWrites::Found::maybe;
    if (found != OutsideWrites::Found::yes) return;
    if (stuck_ && !syncing_) return;
    if (syncing_) sync_failed({Errc::busy, shared_.layout.db + " " + kNotOurs});
    give_up_database(kNotOurs);
}

void ApplyLoop::end_turn() {
    shared_.unreadable.store(bad_blocks_.is_failing(kCheckpoint));
    shared_.fsync_failed.store(intent_.fsync_failed());
    if (applier_ && applier_->file_differs() && !stuck_ && !syncing_) give_up_database(kNotOurs);
    if (!applier_) return;
    const bool follows = !syncing_ && !stuck_ && !shared_.promoted.load() && !applier_->waits_for();
    outside_.end_turn(applier_->handle(), retry_ || maintain_failed_,
                      follows ? std::optional(applier_->applied().position.lsn) : std::nullopt);
}

void ApplyLoop::give_up_database(const std::string& happened) {
    const bool exists = path_exists(shared_.layout.db);
    // The applier's connections may have the former file open.
    close_files();
    applier_.reset();
    if (!exists) follow_file({});
    if (Status anew = begin_anew(happened); !anew) {
        shared_.control.set_problem(Topic::database, anew.error().message);
    } else if (exists && !wal_is_lost_ && !intent_.fsync_failed()) {
        static_cast<void>(open_applier());  // the sync replaces what cannot be opened
    }
    need_sync(not_ours_);
}

// Nothing on the disk says so, and a restart tries the file again.
void ApplyLoop::replace_unreadable_file(const Error& cause) {
    has_bad_block_ = true;
    shared_.control.set_problem(
        Topic::database,
        cause.message +
            "; a sync replaces the file, or if the disk has recovered, restart tanistd");
    need_sync(cause.message);
}

void ApplyLoop::need_sync(const std::string& reason) {
    stuck_ = true;
    shared_.to_net.put(receiver_event::NeedsSync{reason});
}

// SQLite does not notice that a reader's file was replaced, as by a sync with another page size.
void ApplyLoop::maintain_former_readers() {
    const bool is_read = former_file_.is_open() && former_file_.others();
    // New readers may come before the sync.
    const uint64_t owner = intent_.inode();
    const bool awaits_wal = !syncing_ && (!applier_ || owner != database_.inode);
    if (awaits_wal && take_over_wal() && intent_.inode() != owner) {
        const Result<std::optional<Intent>> last = intent_.read();
        // If this fails, a restart may copy the whole file.
        if (last && *last && (*last)->syncing) static_cast<void>(intent_.write(**last, false));
    }
    if (!former_file_.is_open()) return;
    if (!is_read) former_file_ = {};
    shared_.control.set_notice(Topic::former_readers,
                               is_read ? shared_.layout.db +
                                             " is a new file, and a program still reads the former "
                                             "one; restart its readers, or they see no new commit"
                                       : "");
}

// Closes the descriptor of a file that has left the path, unless it has readers. A deleted file
// would keep the space that its sync needs.
void ApplyLoop::follow_file(SharedLock next) {
    SharedLock former = std::exchange(file_, std::move(next));
    if (former.is_open() && former.others()) former_file_ = std::move(former);
    shared_.control->file_changes.fetch_add(1);
}

// The WAL belongs to the file that the intent names. If a reader of that file checkpoints, it
// copies frames there, and counts them as done. So another file gets the WAL only while no program
// uses it. False: the next sync must replace file and WAL.
bool ApplyLoop::take_over_wal() {
    const std::string& db = shared_.layout.db;
    const uint64_t owner = intent_.inode(), named = inode_at(db);
    if (owner != 0 && owner != named && is_index_used_by_others(db)) return false;
    // A sync would write to the applier's file.
    intent_.set_database(db, applier_ ? database_.inode : named == kNoInode ? 0 : named);
    return true;
}

Result<std::string> ApplyLoop::why_log_does_not_fit(const LogPoint& at) {
    const LogStat stat = shared_.log->stat();
    const Lsn lsn = at.position.lsn;
    if (at == stat.base || at == stat.end) return std::string();
    if (lsn < stat.base.position.lsn && shared_.applies_late())
        return corrupt(shared_.layout.log() +
                       " has lost its oldest records; move it away to sync "
                       "this replica, which ends its lag");
    if (lsn <= stat.base.position.lsn) return std::string("the log begins after the database");
    if (lsn >= stat.end.position.lsn) return std::string("the database is ahead of the log");
    const RecordHeader header = TANIST_TRY(reader_->header_of(lsn));
    if (header.chain == at.chain) return std::string();
    return std::string("the log is of another history than the database");
}

Status ApplyLoop::open_applier(std::optional<RecentPages> recent) {
    if (!recent) recent.emplace(shared_.layout.recent_pages());
    auto opened = TANIST_TRY(
        Applier::open(shared_.api, shared_.layout.db, intent_, *reader_, std::move(*recent)));
    database_ = TANIST_TRY(stat_path(shared_.layout.db));
    wal_inodes_ = TANIST_TRY(wal_inodes(shared_.layout.db));
    if (file_.id() != database_.id()) follow_file(TANIST_TRY(SharedLock::open(shared_.layout.db)));
    applier_ = std::move(opened);
    has_database_.store(true);
    outside_.follow(file_);
    if (const std::optional<RecordHeader> last = applier_->waits_for()) {
        // If may_be_at() cannot exclude the record, the replay waits for the primary.
        Result<bool> there =
            may_be_at(applier_->handle(), *reader_, *last, applier_->applied().position.lsn);
        if (there.ok() && !*there) TANIST_TRY(applier_->replay_without_last(*reader_));
    }
    applied_to(applier_->applied());
    return ok_status();
}

LogPoint ApplyLoop::applied() const {
    return applier_ && !shared_.installing.load() ? applier_->applied() : LogPoint{};
}

void ApplyLoop::stop() {
    if (!thread_.joinable()) return;
    shared_.to_apply.close();
    thread_.join();
}

// After a late mount, the paths lead to the files of another node, so the commands are dropped.
// The directory may come back. But a sync would take each dropped page for an equal one, so this
// replica starts again in any case.
bool ApplyLoop::has_lost_place() {
    has_lost_place_ |= shared_.control.was_removed();
    if (has_lost_place_) shared_.lost_sync.store(true);
    return has_lost_place_;
}

void ApplyLoop::run() {
    name_thread("tanist-apply");
    give_way(shared_.gives_way);
    if (unpacker_) publish_applied();
    end_turn();
    const Pace pace = shared_.layout.is_group() ? kPaceOfGroup : kPace;
    for (int quick_turns = 0;;) {
        Nanos for_files = unpacker_ && !syncing_ ? unpacker_->until_due() : kIdle;
        if (std::exchange(polls_readers_, false)) for_files = RestartWait::kPollEvery;
        if (applier_ && !syncing_ && applier_->is_writing_back()) for_files = Nanos(0);
        const Nanos for_delay =
            applier_ && !stuck_ && !syncing_ ? delay_.next() - boot_now() : kIdle;
        const Nanos next = std::clamp(std::min(for_delay, for_files), Nanos(1ms), kIdle);
        const uint64_t published = publications_;
        const Instant ready = boot_now();
        std::vector<ApplyCommand> commands = shared_.to_apply.wait(retry_ ? kRetry : next);
        quick_turns =
            boot_now() - ready < pace.quick_turn ? std::min(quick_turns + 1, kQuickTurns) : 0;
        if (commands.empty() && shared_.to_apply.closed()) break;
        if (has_lost_place()) continue;
        begin_turn();
        for (ApplyCommand& command : commands) std::visit([&](auto& c) { handle(c); }, command);
        if (syncing_)
            try_install();
        else
            apply_what_is_due();
        if (unpacker_ && applier_ && !syncing_ && published == publications_) publish_applied();
        const bool idle = has_rested();
        maintain_former_readers();
        if (idle) static_cast<void>(refuse_foreign_database());  // for the status
        if (applier_ && !syncing_) maintain_database(idle);
        if (applier_ && !syncing_) maintain(idle);
        end_turn();
        const bool nobody_waits = !syncing_ && boot_now() < shared_.net_polls_at.load();
        if (quick_turns == kQuickTurns && nobody_waits) {
            const uint64_t before = shared_.durable_lsn.load();
            pause_for(pace.apply_together);
            if (shared_.durable_lsn.load() - before < kWorthAPause) quick_turns = 0;
        }
    }
    end_sync();
    begin_turn();
    if (applier_ && shared_.promoted.load()) maintain_database(true);
    if (unpacker_ && shared_.is_elected.load()) unpacker_->interrupt();
    apply_pause_ = {};  // no later try comes
    if (!has_lost_place_) apply_what_is_due();
    unpacker_.reset();
    // Without this bound, a start after a boot would pass a new hold. If the write fails,
    // `tanist hold` warns.
    if (applier_ && !shared_.promoted.load()) static_cast<void>(applier_->set_bounded(true));
    // Writers wait for a promotion, and its engine goes on in this WAL.
    const Status settled = !applier_                 ? ok_status()
                           : shared_.promoted.load() ? applier_->make_durable()
                                                     : applier_->settle();
    shared_.fsync_failed.store(intent_.fsync_failed());
    if (settled) return end_turn();
    note(NoteLevel::warning, "the replica's stop is not durable",
         {{"reason", settled.error().message}});
}

// True once in each kIdle without an applied record. Commands do not count, because a comparison
// may send them without end. Long work on a file reads the pack, so its WAL could not be emptied.
bool ApplyLoop::has_rested() {
    const Instant now = boot_now();
    const bool works = std::exchange(rests_at_, applied()) != applied() ||
                       (unpacker_ && unpacker_->has_long_work());
    if (!works && now - rests_since_ < kIdle) return false;
    rests_since_ = now;
    return !works;
}

void ApplyLoop::maintain(bool idle) {
    // Nothing is applied during these syncs, so they wait a little for a disk that is busy.
    const Instant now = boot_now();
    const bool disk_is_busy = now - shared_.slow_sync_at.load() < kDiskBusyFor;
    if (!idle && disk_is_busy && now - maintained_at_ < kMaintainWithin) return;
    const bool rereads = bad_blocks_.is_failing(kCheckpoint);  // only settle() is sure to do that
    if (has_bad_block_ || ((intent_.fsync_failed() || rereads) && !repairs_.allows(now))) return;
    maintained_at_ = now;
    // Most turns of maintain() touch no disk, so their success ends no problem.
    const bool settles =
        idle || rereads || (owes_settle_ && !maintain_failed_ && repairs_.allows(now));
    Status maintained = maintain_pause_.run([&] {
        return settles ? applier_->settle(true) : applier_->maintain(shared_.layout.is_group());
    });
    shared_.keep_from_lsn.store(applier_->durable().position.lsn.value);
    if (!maintained) {
        if (maintained.error().code == Errc::busy) return;
        if (maintained.error().code == Errc::no_space) shared_.apply_lacks_room.store(true);
        const bool is_lost = maintained.error().code == Errc::corrupt && intent_.fsync_failed();
        tries_with_loss_ = is_lost ? tries_with_loss_ + 1 : 0;
        if (tries_with_loss_ >= kTriesWithLoss) {
            maintained = may_replace_file();
            if (maintained) return give_up_database(kLostPages);
        }
        shared_.control.set_problem(Topic::checkpoint, maintained.error().message);
        if (maintained.error().is_bad_read && bad_blocks_.lasts(kCheckpoint, now) &&
            !shared_.applies_late())
            replace_unreadable_file(maintained.error());
        maintain_failed_ = true;
        if (!std::exchange(owes_settle_, true))
            note(NoteLevel::error, "apply is not durable",
                 {{"reason", maintained.error().message}});
        return;
    }
    tries_with_loss_ = 0;
    bad_blocks_.was_read(kCheckpoint);
    maintain_failed_ = false;
    if (settles && std::exchange(owes_settle_, false))
        shared_.control.set_problem(Topic::checkpoint, "");
}

void ApplyLoop::handle(apply_command::Apply&) {}

void ApplyLoop::applied_to(const LogPoint& point) {
    shared_.control->applied_lsn.store(point.position.lsn.value, std::memory_order_relaxed);
    shared_.control->applied_epoch.store(point.position.epoch.value);
    shared_.keep_from_lsn.store(applier_ ? applier_->durable().position.lsn.value : 0);
    shared_.replay_lsn.store(applier_ && applier_->waits_for() ? applier_->cover().value : 0);
    shared_.control->captured_tick.fetch_add(1);
    futex_wake_all(&shared_.control->captured_tick);
}

// In a group a record is applied when the databases show it.
void ApplyLoop::publish_applied(bool records_wait) {
    ++publications_;
    Lsn shown = applier_->applied().position.lsn;
    LateFiles late;
    if (shared_.layout.is_group()) {
        shown = unpacker_ ? unpacker_->catch_up(shown, late, patience_for_readers(), records_wait)
                          : Lsn(0);
        shared_.control.set_shown(shown, late);
    }
    applied_to(applier_->applied());
    shared_.to_net.put_quietly(receiver_event::Applied{shown, std::move(late)});
    if (boot_now() >= shared_.net_polls_at.load()) shared_.to_net.wake();
}

}  // namespace tanist
