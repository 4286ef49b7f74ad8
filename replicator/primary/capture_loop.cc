#include "replicator/primary/capture_loop.h"

#include <algorithm>
#include <utility>

#include "replicator/config/node_file.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/shm/bypass.h"
#include "replicator/shm/failed_wal_sync.h"

namespace tanist {
namespace {

constexpr Nanos kPollShortest = 300us;
constexpr Nanos kPollLongest = 4ms;
// If commits are closer together than this, the poll interval grows. Each batch costs the replica a
// sync, and both nodes several wake-ups. A commit that waits ends the pause.
constexpr Nanos kBusyCommitEvery = 600us;
// How many looks in a row must find nothing before the thread sleeps. While programs notify, the
// ship thread captures, and one look is enough.
constexpr int kQuietPolls = 3;
constexpr Nanos kSleepLongest = 1s;       // the engine's heartbeat
constexpr Nanos kPollBeforeRest = 100ms;  // while nobody uses the database
constexpr Nanos kSleepInTrouble = 50ms;
// A file watch fires when frames are written. The commit is visible only after its writer's fsync,
// which no watch reports. So look again after this share of the time since the first sight.
constexpr Nanos kBegunPoll = 200us;
constexpr int kBegunShare = 32;
// Other programs' checkpoints may wait for the engine without writing, so no watch reports them.
// Without a watch (no inotify instance is left), commits are not reported either. So the thread
// polls, after this share of the time since the last commit.
constexpr int kQuietShare = 8;
constexpr Nanos kQuietShortest = 10ms;
constexpr int kUnwatchedShare = 64;
constexpr Nanos kUnwatchedShortest = 2ms;
constexpr Nanos kUnwatchedLongest = 20ms;
// The extension reports each commit, but a watch of the WAL would wake two more threads, and slow
// the writer down. So for this long after such a commit the WAL is polled instead.
constexpr Nanos kNotifiesFor = 20ms;
constexpr Nanos kPollBetweenNotifications = 10ms;
constexpr Nanos kMaintainEvery = 100ms;
// No commit waits for this sync. The log's files that are recycled before the next sync never have
// to reach the disk, which the application needs for its own syncs.
constexpr Nanos kSyncEvery = 1s;
constexpr Nanos kSyncEveryUnderLoad = 5s;
// Each new WAL of a pack begins with a sync of the log. A long one would delay the WAL's header.
constexpr Nanos kSyncEveryInGroup = 250ms;
constexpr Nanos kQuietFor = 200ms;
// While commits wait for replicas. A primary that was set back is known by the synced records that
// it lacks (config/primary_synced.h).
constexpr Nanos kSyncEveryWhileWaited = 20ms;
// If the last sync took less, the ship thread syncs by itself instead of waking another thread.
constexpr Nanos kQuickSync = 3ms;
constexpr Nanos kMarkPatience = 200ms;

// A restored file may have the wrong read-only mark. A change of role publishes the role before it
// takes the WRITE lock for the mark, so the role is read again under that lock.
Status fit_mark_to_role(const SqliteApi& api, const Layout& layout, const Control& control) {
    const bool marked = TANIST_TRY(is_marked_read_only(api, layout.db));
    // A fenced group's pack gets its mark when the packer has closed its gate.
    if (!marked && layout.is_group()) return ok_status();
    const auto misfits = [&]() -> Result<bool> {
        const Role wrong = marked ? Role::primary : Role::fenced;
        if (static_cast<Role>(control->role.load()) != wrong) return false;
        const NodeFile node = TANIST_TRY(read_node_file(layout.node()));
        return node.role == wrong && !node.mark_pending && node.superseded_by.value == 0;
    };
    if (!TANIST_TRY(misfits())) return ok_status();
    WriteHold hold = TANIST_TRY(WriteHold::take(api, layout.db, kMarkPatience));
    if (TANIST_TRY(misfits())) TANIST_TRY(hold.set_writable(marked));
    return ok_status();
}

}  // namespace

CaptureLoop::CaptureLoop(const SqliteApi& api, CaptureLoopOptions options, Log& log,
                         Control& control, std::function<void()> log_grew)
    : api_(api),
      options_(std::move(options)),
      log_(log),
      control_(control),
      log_grew_(std::move(log_grew)),
      poll_interval_(kPollShortest),
      wal_floor_(log),
      syncer_([this](Lsn lsn) { durable_through(lsn); }, [this] { wake(); }) {
    file_use_.admit_reader = [this] { return admit_reader(); };
    file_use_.reader_has_closed = [this] { wake(); };
}

CaptureLoop::~CaptureLoop() { stop(); }

Status CaptureLoop::start() {
    // A voter finds a loss before its election, which starts another engine.
    control_.reset_notices(Topic::loss, options_.barrier ? control_.notice(Topic::loss) : "");
    control_.reset_problems();  // left by an earlier engine
    TANIST_TRY(attach({.create = true, .switch_to_wal = true, .busy_timeout_ms = 5000}));
    if (!watch_.works()) {
        note(NoteLevel::warning, "commits of other programs are looked for, not waited for",
             {{"database", options_.layout.db}, {"reason", FileWatch::why_none()}});
    }
    thread_ = std::thread([this] { run(); });
    return ok_status();
}

void CaptureLoop::report_switch() {
    const std::string& from = handle_->switched_from();
    if (from.empty()) return;
    control_.set_notice(Topic::event, options_.layout.db + " was in journal mode '" + from +
                                          "' and was switched to WAL, which replication needs");
    note(NoteLevel::warning, "switched to WAL, which replication needs",
         {{"database", options_.layout.db}, {"from", from}});
}

void CaptureLoop::stop() {
    if (!thread_.joinable()) return;
    stopping_.store(true);
    wake();
    thread_.join();
    const std::lock_guard lock(poll_mutex_);
    attached_.notify_all();
    // A program may have opened and closed the database just now.
    if (!capturer_ && is_wanted()) {
        const Status attached = attach({.busy_timeout_ms = 500});
        if (!attached) detach();
    }
    if (!capturer_) return;
    poll_pause_ = {};  // no later try comes
    while (poll() && !capturer_->took_visible()) {
    }
    const bool in_use = is_in_use();
    const bool is_restored = capturer_->check_file(in_use) == FileChange::restored;
    if (is_restored && !in_use) drop_wal();
    if (!capturer_) return;
    // The lock keeps the close from writing the former WAL back. The next engine sets it aside.
    if (is_restored && file_lock_.take()) return detach();
    if (keeps_open_.load()) return detach();
    capturer_->allow_last_try();
    if (auto closed = capturer_->close_cleanly(false); !closed) {
        note(NoteLevel::warning, "clean stop not recorded", {{"reason", closed.error().message}});
        // The last connection to close writes back what it knows of the WAL, which other programs
        // may have changed. So these connections stay open until the process ends.
        if (closed.error().code == Errc::refused) {
            capturer_.reset();
            static_cast<void>(handle_.release());
            static_cast<void>(checkpoints_.release());
            return;
        }
    }
    detach();
}

// Reads in the order in which a commit moves. A file of the backlog is pending without a time.
bool CaptureLoop::log_lacks_commits() const {
    const ControlGroup& group = control_->group;
    const bool is_unpacked = group.pending > group.problems || group.pending_since_ns != 0;
    // If this thread hangs between two looks, `caught_up_` is out of date.
    const bool hangs = boot_now() - Instant{control_->engine_beat_ns.load()} > 2 * kSleepLongest;
    return is_unpacked || hangs || !caught_up_.load();
}

uint64_t CaptureLoop::request_barrier() {
    uint64_t number = barriers_asked_.fetch_add(1) + 1;
    wake();
    return number;
}

Status CaptureLoop::await_barrier(Nanos patience, const std::function<Status(Nanos)>& pause) {
    const uint64_t barrier = request_barrier();
    for (const Instant give_up = boot_now() + patience; !barrier_passed(barrier);) {
        if (boot_now() >= give_up)
            return Error{Errc::busy,
                         "the log does not get what was committed; see: tanist status " +
                             options_.layout.argument()};
        TANIST_TRY(pause(2ms));
    }
    return ok_status();
}

void CaptureLoop::request_epoch_record() {
    epoch_record_due_.store(true);
    wake();
}

void CaptureLoop::wake() { control_.wake_engine(true); }

void CaptureLoop::run() {
    name_thread("tanist-capture");
    run_soon_after_waking();
    while (!stopping_.load()) {
        if (at_rest_.load())
            stay_at_rest();
        else
            capture_once();
    }
}

void CaptureLoop::capture_once() {
    // Read before the look: a later wake-up, for a commit that the look missed, then ends the wait.
    wake_word_seen_ = control_->wake_word.load();
    uint64_t barriers = barriers_asked_.load();
    bool captured;
    {
        const std::lock_guard lock(poll_mutex_);
        const bool is_asked = view_.barriers_done.load() != barriers;
        if (is_asked) leave_moved_file();
        leave_stale_wal();
        if (!capturer_) return;
        const bool is_restored =
            is_asked && has_connections() && capturer_->check_file(true) == FileChange::restored;
        // Beside an empty WAL, the GAP is logged at once.
        if (is_asked) view_.is_restored.store(is_restored && control_.captured().frame != 0);
        captured = poll_and_notify();
        const bool passed = is_asked && problem_.empty() && capturer_->took_visible();
        if (passed) view_.barriers_done.store(barriers);
        if (passed) log_grew_();
        if (epoch_record_due_.load()) mark_epoch();
        maintain();
        answer_last_close();
    }
    if (barriers_asked_.load() == barriers && !at_rest_.load()) rest(captured);
}

// Requires: poll_mutex_.
void CaptureLoop::mark_epoch() {
    auto appended = capturer_->append_epoch_record();
    if (!appended || !*appended) return;
    epoch_record_due_.store(false);
    log_grew_();
    static_cast<void>(begin_sync());
}

// Announces new records first, so that replicas sync their logs while this node syncs its own.
bool CaptureLoop::poll_and_notify() {
    const bool captured = poll_with_sync_count();
    if (captured) log_grew_();
    sync_as_asked();
    return captured;
}

// If a sync was asked for before the look, its commit is in the log after the look.
bool CaptureLoop::poll_with_sync_count() {
    syncs_asked_ = control_->local_sync_asked.load(std::memory_order_seq_cst);
    return poll();
}

// After a power cut the database is found in the log by its WAL's salt (local_log.h). So at least
// one record of each WAL is made durable.
void CaptureLoop::sync_as_asked(bool here) {
    const CapturedPoint captured = control_.captured();
    const uint64_t wal = wal_generation(captured.salt1, captured.salt2);
    if (syncs_asked_ == syncs_begun_ && wal == synced_wal_) return;
    if (!begin_sync(here) || !capturer_->took_all()) return;
    syncs_begun_ = syncs_asked_;
    synced_wal_ = wal;
}

void CaptureLoop::poll_here() {
    notified_ns_.store(boot_now().ns, std::memory_order_relaxed);
    const std::unique_lock lock(poll_mutex_, std::try_to_lock);
    if (!lock.owns_lock() || (capturer_ && capturer_->may_take_long()))
        wake();
    else if (capturer_)
        poll_with_sync_count();
}

void CaptureLoop::sync_from_here() {
    const std::unique_lock lock(poll_mutex_, std::try_to_lock);
    if (!lock.owns_lock() || (capturer_ && capturer_->may_take_long()))
        wake();
    else if (capturer_)
        sync_as_asked(true);
}

void CaptureLoop::keep_open(bool keeps) {
    keeps_open_.store(keeps);
    const std::lock_guard lock(poll_mutex_);
    // If this fails, settle_under_write_lock() says why.
    if (keeps && !capturer_ && !attach({.busy_timeout_ms = 5000})) detach();
}

std::optional<Lsn> CaptureLoop::capture_now(bool is_awaited) {
    const Instant now = boot_now();
    if (is_awaited) notified_ns_.store(now.ns, std::memory_order_relaxed);
    const bool sleeps_long = now - Instant{view_.last_commit_ns.load()} > kMaintainEvery;
    const std::lock_guard lock(poll_mutex_);
    // A restart of the WAL during the first look needs a second one.
    for (int polls = 0; polls < 2 && capturer_ && !view_.lost_sync.load(); ++polls) {
        if (poll_and_notify() && sleeps_long) wake();
        if (capturer_->took_all()) return capturer_->committed();
    }
    return {};
}

Status CaptureLoop::settle_under_write_lock() {
    const std::lock_guard lock(poll_mutex_);
    if (Status attached = capturer_ ? ok_status() : attach({.busy_timeout_ms = 5000}); !attached) {
        detach();
        return attached;
    }
    const Lsn before = capturer_->captured();
    Status settled = capturer_->settle_under_write_lock();
    if (capturer_->captured() != before) log_grew_();
    return settled;
}

// False: an earlier sync still runs and may miss records that are in the log now, or the log fails.
bool CaptureLoop::begin_sync(bool here) {
    if (!sync_is_over()) return false;
    if (here && sync_took_ < kQuickSync) return sync_here();
    auto begun = log_.begin_sync(true);
    // Only the other thread needs descriptors of its own. No sync has failed.
    if (!begun && lacks_descriptors(begun.error())) return sync_here();
    if (!record_sync(begun ? ok_status() : begun.error())) return false;
    if (!*begun) {
        // All is durable. The capturer may have synced the log itself, as it does before a rest.
        if (control_->durable_lsn.load() >= log_.end().position.lsn.value) return true;
        if (const auto synced = log_.sync()) durable_through(synced->position.lsn);
        return true;
    }
    synced_ = boot_now();
    syncing_ = true;
    syncer_.put(std::move(**begun));
    return true;
}

bool CaptureLoop::sync_here() {
    synced_ = boot_now();
    const Result<LogPoint> synced = log_.sync();
    sync_took_ = boot_now() - synced_;
    if (synced) durable_through(synced->position.lsn);
    return record_sync(synced ? ok_status() : synced.error());
}

// Returns whether the step of a sync has succeeded.
bool CaptureLoop::record_sync(const Status& outcome) {
    if (!std::exchange(sync_fails_, !outcome) && !outcome)
        note(NoteLevel::error, "the log cannot be synced", {{"reason", outcome.error().message}});
    return outcome.ok();
}

// If the sync is not over, the syncer wakes this thread at its end.
bool CaptureLoop::sync_is_over() {
    if (!syncing_) return true;
    syncer_.ask_again();
    auto done = syncer_.take();
    if (!done) return false;
    syncing_ = false;
    sync_took_ = done->took;
    auto synced = log_.end_sync(done->task, done->outcome);
    if (record_sync(synced ? ok_status() : synced.error())) durable_through(*synced);
    return true;
}

void CaptureLoop::durable_through(Lsn lsn) {
    std::atomic<uint64_t>& durable = control_->durable_lsn;
    uint64_t known = durable.load(std::memory_order_relaxed);
    while (known < lsn.value &&
           !durable.compare_exchange_weak(known, lsn.value, std::memory_order_release)) {
    }
    control_.bump_local_sync();
}

void CaptureLoop::adapt_poll_interval(uint64_t commits) {
    const Instant now = boot_now();
    const Nanos since =
        now - Instant{view_.last_commit_ns.exchange(now.ns, std::memory_order_relaxed)};
    commits_are_rare_ = commits == 1 && since > kQuietPolls * kBusyCommitEvery;
    const bool is_busy = since < static_cast<int64_t>(commits) * kBusyCommitEvery;
    poll_interval_ = is_busy ? std::min(kPollLongest, poll_interval_ * 5 / 4)
                             : std::max(kPollShortest, poll_interval_ / 2);
}

bool CaptureLoop::poll() {
    if (control_->at_rest.load(std::memory_order_relaxed) != 0) publish_attached();
    Lsn before = capturer_->captured();
    Lsn committed = capturer_->committed();
    caught_up_.store(false);
    auto progress = poll_pause_.run([&] { return capturer_->poll(); });
    std::string problem;
    bool captured = false;
    if (progress) {
        view_.log_bytes.fetch_add(progress->bytes, std::memory_order_relaxed);
        if (progress->commits > 0 || progress->found_gap) {
            adapt_poll_interval(progress->commits);
        }
        // sqlite3_rsync restores a file by a commit, with all bytes of page 1.
        const bool got_mark = progress->found_mark && !options_.layout.is_group() &&
                              static_cast<Role>(control_->role.load()) == Role::primary;
        if (progress->found_gap || got_mark) fit_mark();
    } else {
        problem = progress.error().message;
    }
    lacks_room_ = !progress && progress.error().code == Errc::no_space;
    capture_fails_ = lacks_room_ || (!progress && progress.error().code == Errc::io);
    set_failing();
    if (auto maintained = capturer_->maintain_wal(); !maintained && problem.empty())
        problem = maintained.error().message;
    caught_up_.store(progress && capturer_->took_visible());
    // The next poll() counts what maintain_wal() captured, but it is shipped now.
    captured = capturer_->captured() != before || capturer_->committed() != committed;
    publish_problem(problem);
    return captured;
}

// A program's transaction may outlast kMarkPatience, so maintain() tries again.
void CaptureLoop::fit_mark() {
    const Status fitted = fit_mark_to_role(api_, options_.layout, control_);
    const bool was_owed = std::exchange(owes_mark_, !fitted);
    mark_waits_for_lock_ = !fitted && fitted.error().code == Errc::busy;
    if (owes_mark_ == was_owed) return;
    if (static_cast<Role>(control_->role.load()) == Role::fenced && !options_.layout.is_group())
        control_->fence_lacks_mark.store(owes_mark_);
    if (fitted) return;
    note(NoteLevel::warning, "the read-only mark may be wrong; the daemon tries again",
         {{"reason", fitted.error().message}});
}

void CaptureLoop::publish_problem(const std::string& sentence) {
    if (sentence == problem_) return;
    problem_ = sentence;
    control_.set_problem(Topic::capture, sentence);
    if (!sentence.empty()) note(NoteLevel::error, "capture is held up", {{"reason", sentence}});
}

void CaptureLoop::set_failing() {
    if (sync_fails_) view_.lost_sync.store(true);
    const bool failing = capture_fails_ || sync_fails_;
    if (view_.failing.exchange(failing) != failing && failing && options_.in_trouble) {
        options_.in_trouble();
    }
}

void CaptureLoop::rest(bool captured) {
    quiet_polls_ = captured ? 0 : quiet_polls_ + 1;
    bool needs_polling, is_rare, is_stock;
    Nanos interval;
    {
        const std::lock_guard lock(poll_mutex_);
        needs_polling = capturer_->needs_polling();
        interval = capturer_->is_urgent() ? kPollShortest : poll_interval_;
        is_rare = commits_are_rare_ || options_.layout.is_group();
        is_stock = !options_.layout.is_group() && control_.nobody_present();
    }
    const int enough = is_rare ? 0 : is_notified_for() ? 1 : kQuietPolls;
    if (quiet_polls_ >= enough && !needs_polling) {
        sleep_until_woken();
        return;
    }
    // A program without the extension does not tell of its close.
    if (is_stock) watch_.arm_for_any_access(options_.layout.db);
    control_->wake_mode.store(static_cast<uint32_t>(WakeMode::polling));
    futex_wait(&control_->wake_word, wake_word_seen_, interval);
    control_->wake_mode.store(static_cast<uint32_t>(WakeMode::awake));
}

bool CaptureLoop::is_notified_for() const {
    return boot_now() - Instant{notified_ns_.load(std::memory_order_relaxed)} < kNotifiesFor;
}

void CaptureLoop::sleep_until_woken() {
    // The packer captures each of its commits itself, so a pack needs neither polls nor a watch.
    const bool is_pack = options_.layout.is_group();
    if (!is_pack && is_notified_for()) {
        control_->wake_mode.store(static_cast<uint32_t>(WakeMode::asleep));
        futex_wait(&control_->wake_word, wake_word_seen_, kPollBetweenNotifications);
        control_->wake_mode.store(static_cast<uint32_t>(WakeMode::awake));
        return;
    }
    {
        const std::lock_guard lock(poll_mutex_);
        if (come_to_rest(false) == Use::none || at_rest_.load()) return;
    }
    const uint32_t wake_word = control_->wake_word.load();
    control_->wake_mode.store(static_cast<uint32_t>(WakeMode::asleep));
    const bool is_reported = !is_pack && has_written_within(control_, kOnlyFile, kNotifiesFor);
    if (!is_pack && !is_reported) watch_.arm(options_.layout.db + "-wal");
    // A pack's checkpoint writes page by page, and each write would wake two threads.
    const bool watches = !is_pack || pack_watches_.allows(boot_now());
    if (watches) watch_.arm_for_any_access(options_.layout.db);
    Nanos longest = kSleepLongest;
    if (poll_again(longest)) {
        quiet_polls_ = 0;
    } else if (!stopping_.load()) {
        if (is_reported) longest = std::min(longest, kPollBetweenNotifications);
        if (!watches) longest = std::min(longest, kWatchPackEvery);
        if (alone_since_.ns != 0) longest = std::min(longest, kPollBeforeRest);
        futex_wait(&control_->wake_word, wake_word, longest);
        if (control_->wake_word.load() != wake_word) alone_since_ = {};
    }
    control_->wake_mode.store(static_cast<uint32_t>(WakeMode::awake));
}

// `longest`: how long the thread may sleep afterwards.
bool CaptureLoop::poll_again(Nanos& longest) {
    const std::lock_guard lock(poll_mutex_);
    leave_stale_wal();
    if (!capturer_) return true;
    const bool captured = poll_and_notify();
    longest = std::min(problem_.empty() ? kSleepLongest : kSleepInTrouble, until_next_poll());
    return captured;
}

// How long to wait for the next look if nobody wakes the thread. Requires: poll_mutex_.
Nanos CaptureLoop::until_next_poll() {
    const Instant now = boot_now();
    if (!capturer_->commit_has_begun()) {
        begun_ = Instant{0};
    } else if (begun_.ns == 0) {
        begun_ = now;
    }
    if (begun_.ns != 0) return std::max(kBegunPoll, (now - begun_) / kBegunShare);
    const Nanos quiet = now - Instant{view_.last_commit_ns.load(std::memory_order_relaxed)};
    if (watch_.works()) return std::clamp(quiet / kQuietShare, kQuietShortest, kSleepLongest);
    return std::clamp(quiet / kUnwatchedShare, kUnwatchedShortest, kUnwatchedLongest);
}

void CaptureLoop::maintain() {
    Instant now = boot_now();
    control_->engine_beat_ns.store(now.ns, std::memory_order_relaxed);
    sync_waited_commits(now);
    if (now - maintained_ < kMaintainEvery) return;
    maintained_ = now;
    if (log_.was_removed() || control_.was_removed()) view_.lost_sync.store(true);
    leave_moved_file();
    // A read-only connection outlasts a chmod, and could never write the WAL back.
    if (capturer_ && was_read_only_ && !is_read_only_by_mode(options_.layout.db) &&
        !keeps_open_.load() && file_use_.readers.load() == 0) {
        control_->at_rest.store(1, std::memory_order_seq_cst);
        detach();
    }
    if (capturer_ && has_connections()) capturer_->check_file(true);
    if (capturer_ && owes_mark_) fit_mark();
    SharedLock::close_deleted();
    notify_archive();
    wal_floor_.saw(control_.captured());
    if (const Status kept = retain(); !kept)
        note(NoteLevel::warning, "log retention failed", {{"reason", kept.error().message}});
    LogStat stat = log_.stat();
    control_->log_bytes.store(stat.bytes, std::memory_order_relaxed);
    control_->log_first_lsn.store(stat.first.value, std::memory_order_relaxed);
    sync_now_and_then(now);
}

void CaptureLoop::notify_archive() {
    if (options_.archive == nullptr) return;
    const uint64_t durable = control_->durable_lsn.load();
    if (std::exchange(archivable_, durable) != durable) options_.archive->poll_again();
}

// With leases the voters compare the logs, so nobody needs this sync.
void CaptureLoop::sync_waited_commits(Instant now) {
    const Instant notified{notified_ns_.load(std::memory_order_relaxed)};
    if (notified.ns == 0 || control_->lease_deadline_ns.load() != 0) return;
    const bool unsynced = synced_ < notified + kNotifiesFor &&
                          control_->durable_lsn.load() < log_.end().position.lsn.value;
    if (unsynced && now - synced_ >= kSyncEveryWhileWaited) begin_sync();
}

void CaptureLoop::sync_now_and_then(Instant now) {
    if (!sync_is_over()) return;
    const bool quiet = now - Instant{view_.last_commit_ns.load()} > kQuietFor;
    const Nanos under_load = options_.layout.is_group() ? kSyncEveryInGroup : kSyncEveryUnderLoad;
    const bool due = now - synced_ >= (quiet ? kSyncEvery : under_load) &&
                     control_->durable_lsn.load() < log_.end().position.lsn.value;
    if (due) {
        begin_sync();
        return;
    }
    // Syncs a segment's head alone, for retain().
    auto begun = log_.begin_sync(false);
    if (!begun || !*begun) return;
    syncing_ = true;
    syncer_.put(std::move(**begun));
}

}  // namespace tanist
