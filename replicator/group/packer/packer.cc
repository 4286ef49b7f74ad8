// The packer's rounds. packer_scan.cc and packer_names.cc find the files, packer_queues.cc orders
// them, and packer_file.cc has the steps for one. packer_disks.cc keeps a slow disk from delaying
// the rounds. packer_gate.cc stops the writers for a switchover or a fence. packer_pace.cc keeps
// large changes off a busy link.
#include "replicator/group/packer/packer.h"

#include <algorithm>

#include "replicator/group/unpacker/unpacker.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/shm/failed_wal_sync.h"

namespace tanist {
namespace {

// Commits that nobody waits for share a round.
constexpr Nanos kBetweenRounds = 4ms;
constexpr size_t kFilesOfBusyRound = 8;  // then twice as long
constexpr Nanos kQueueLongest = 10ms;    // in one round
constexpr Nanos kBulkShortest = 1ms;
constexpr Nanos kQueueLongestForEach = 20us;  // of its files; see take_short_steps()
constexpr Nanos kExtendsUntil = 40ms;         // after a round's start
constexpr Nanos kBetweenRoomChecks = 200ms;
constexpr Nanos kOverdueAfter = 200ms;
constexpr Nanos kMarkAgainAfter = 10s;
constexpr Nanos kTakeOverPatience = 200ms;
constexpr int kFoldsWhenIdle = 32;
constexpr const char* kSaveByHand =
    "a database has lost commits, so run tanist backup on a replica, and remove that file";

Status check_configured(const Patterns& patterns, const Patterns& configured) {
    const std::string missing = configured.first_missing_in(patterns);
    if (missing.empty()) return ok_status();
    const char* remedy =
        patterns.with(configured)
            ? "; restart this tanistd (with automatic failover: between tanist pause and tanist "
              "resume)"
            : ", because all its patterns would exceed 64 KiB; pause and stop tanistd, and give "
              "only the present ones to: tanist init --pattern";
    return invalid("the group lacks the configured pattern " + missing + remedy);
}

}  // namespace

Packer::Packer(const SqliteApi& api, const Layout& layout, Patterns patterns,
               const Patterns& configured, Control& control, Capture capture, HangingTasks& hanging)
    : api_(api),
      layout_(layout),
      control_(control),
      capture_(std::move(capture)),
      has_configured_patterns_(check_configured(patterns, configured)),
      hanging_(hanging),
      watch_(layout.root(), std::move(patterns), true),
      ledger_(layout) {
    comparison_.resume(ledger_.names());
    const std::string extra = watch_.patterns().first_missing_in(configured);
    if (extra.empty() || configured == Patterns()) return;
    const std::string sentence =
        "the group keeps the pattern " + extra +
        ", which the configuration lacks; add it there, or pause and stop tanistd "
        "and give the right ones to: tanist init --pattern";
    note(NoteLevel::warning, "a pattern is not configured", {{"reason", sentence}});
    control_.set_notice(Topic::event, sentence);
}

Packer::~Packer() {
    stopping_.store(true);
    wake_.signal();
    if (thread_.joinable()) thread_.join();
    if (draining_ && static_cast<Role>(control_->role.load()) == Role::fenced) {
        mark_held_files();
    } else if (!draining_ && leads_.load()) {
        listen();
        long_steps_.hurry(boot_now());
        round();
    }
    control_->group.writers_wait.store(0);
    keep_comparison();
    ledger_.save();
}

Status Packer::start(Gate gate) {
    for (const std::string& path : {layout_.root(), layout_.directory})
        places_.push_back(TANIST_TRY(File::open_unchecked(path, File::Mode::read)));
    requests_ = TANIST_TRY(WakePipe::make(layout_.requests()));
    control_->group.pending.store(1);
    control_->group.writers_wait.store(0);
    gate_ = gate;
    control_->group.beat_ns.store(boot_now().ns);
    if (!path_exists(layout_.follows())) TANIST_TRY(take_files_over());
    thread_ = std::thread([this] { run(); });
    // So the hook of a small group finds files that every program can write.
    for (const Instant give_up = boot_now() + kTakeOverPatience;
         !leads_.load() && boot_now() < give_up;)
        pause_for(1ms);
    return ok_status();
}

Status Packer::take_files_over() {
    const bool is_promoted = TANIST_TRY(has_state_file(layout_.follows()));
    if (is_promoted) {
        TANIST_TRY(write_names(layout_.unsaved(), {}));  // the files get those states back
        TANIST_TRY(Unpacker(api_, layout_, control_, hanging_).hand_over());
    }
    if (is_promoted || !ledger_.loaded()) ledger_ = Ledger(layout_);
    // A ledger with a bad block counts as none. A sound ledger may show restores and losses.
    if (const Status loaded = ledger_.loaded(); !loaded && !is_damage(loaded.error()))
        return loaded;
    TANIST_TRY(recall_differing());
    const Result<NameSet> behind = read_behind(layout_);
    const Result<NameSet> directories = read_names(layout_.directories());
    if (!behind || !directories) return behind ? directories.error() : behind.error();
    behind_ = *behind;
    directories_ = *directories;
    unsaved_tags_ = recorded_tags_ = TANIST_TRY(read_whole_names(layout_.unsaved(), kSaveByHand));
    if (!is_promoted) TANIST_TRY(complete_behind());
    // After a failure of the next two steps, the first scan tries again and reports the file.
    if (is_writable() && !is_promoted) static_cast<void>(leave_behind(find_removed_wals()));
    if (is_writable()) static_cast<void>(mark_all());
    control_->group.name_changes.fetch_add(1);
    control_->group.files_lead.store(behind_.empty());
    leads_.store(true);
    return ok_status();
}

// A thread that always has work would take the mutex again at once.
std::unique_lock<std::mutex> Packer::enter() {
    ++callers_;
    std::unique_lock lock(mutex_);
    --callers_;
    return lock;
}

void Packer::run() {
    name_thread("tanist-pack");
    while (!stopping_.load()) {
        std::vector<Readable> fds{{wake_.fd()}};
        Nanos wait = 1s;
        Nanos between = kBetweenRounds;
        int changes = -1;
        wake_.drain();
        awake_from_.store(boot_now());
        control_->group.beat_ns.store(boot_now().ns);
        if (callers_.load() > 0) {
            wait = 1ms;
        } else if (const std::lock_guard lock(mutex_); !leads_.load()) {
            Status taken = take_files_over();
            if (taken) continue;
            ledger_ = Ledger(layout_);  // the unpacker has written its own problems
            ledger_.set_problem(".", std::move(taken).error().in("the group takes no writes yet"));
            ledger_.publish(control_->group);
        } else if (!draining_) {
            if (boot_now() >= stamps_due_) {
                compare_stamps();
                drop_ended_tasks();
                if (!overdue_comparison_.valid()) comparison_.take_requests();
                if (pack_) pack_->write_back_when_due(control_);
                ledger_.set_problem(".files", restore_own_files());
                ledger_.set_problem(".hangs", check_reads(kHangIsProblemAfter));
            }
            const size_t was_active = active_.size();
            listen();
            if (until_due() <= 0ns) {
                round();
            } else if (pack_ && active_.size() > was_active) {  // they wait for the link
                survey_active();
                show();
            }
            wait = std::min(wait, compare_pages());
            ledger_.publish(control_->group);
            wait = std::clamp(std::min(until_due(), stamps_due_ - boot_now()), 0ns, wait);
            fds.push_back({requests_.fd()});
            changes = watch_.fd();
            if (round_files_ >= kFilesOfBusyRound) between *= 2;
        }
        if (stopping_.load()) return;
        awake_from_.store(boot_now() + wait);
        wait_readable(fds, std::min(wait, between));
        fds.push_back({changes});
        if (wait > between) wait_readable(fds, wait - between);
    }
}

bool Packer::is_overdue() const { return boot_now() - awake_from_.load() > kOverdueAfter; }

// New connections need these files, and a cleaner of old files may remove them.
Status Packer::restore_own_files() {
    if (control_.was_removed()) return ok_status();  // this daemon ends or starts again
    if (!path_exists(layout_.requests()))
        requests_ = TANIST_TRY(WakePipe::make(layout_.requests()));
    if (!path_exists(layout_.unpacked())) control_->unpacked_hash.store(0);
    if (pack_) TANIST_TRY(remove_path(layout_.dropped()));  // a round has stored the patterns
    return watch_.patterns().restore(layout_);
}

void Packer::start_over(const std::string& name) {
    Work& work = touch(name);
    drop_job(work);
    try_close(work);
}

// True: there was a request. Changes are read last, so they include what preceded the requests.
bool Packer::listen() {
    pace_long_steps();
    lookups_.collect();
    const std::vector<PackRequest> requests = take_requests(requests_);
    for (const PackRequest& request : requests) {
        if (!watch_.patterns().match(request.name)) continue;
        // No round answers behind a closed gate. The fence has packed each file without a problem.
        if (gate_ == Gate::closed && request.is_for_position &&
            !ledger_.problems().contains(request.name)) {
            if (const auto lsn = capture_(true)) answer_requests(control_, {request.ticket}, *lsn);
            continue;
        }
        Work& work = touch(request.name, true);
        if (request.release && work.view.is_kept() && work.view.has_other_users()) {
            tickets_.push_back(request.ticket);
        } else {
            work.releases |= request.release;
            work.asked[request.ticket] = request.inode;
        }
    }
    take_changes();
    return !requests.empty();
}

void Packer::take_changes() {
    // A view that closes a renamed file writes it under the new name, which has no WAL.
    std::set<int64_t> own_writes;
    for (const auto& [name, identity] : std::map(closing_)) {
        own_writes.insert(identity);
        if (!continue_closing(name, identity)) closing_.erase(name);
    }
    std::vector<DirectoryWatch::Change> changes;
    if (!watch_.take(changes)) scan_due_ = {};
    const bool is_behind_fence = !changes.empty() && is_fenced_by_operator();
    for (DirectoryWatch::Change& change : changes) {
        Work& work = touch(change.name);
        if (change.bypasses_sqlite && !has_had_task(change.name))
            record_bypass(change, work, own_writes);
        if (is_behind_fence) record_behind_fence(change);
        if (work.reported_since.ns == 0) work.reported_since = work.changed_at;
        if (change.is_of_name) {
            arrivals_.insert(change.name);
            work.absent_since = {};
        }
        if (!work.has_commits && !change.is_of_name && !change.bypasses_sqlite && !work.overwritten)
            work.has_commits = ledger_.files().contains(change.name);
    }
}

// Linux stamps a file when a write begins, and reports that write at its end. So no earlier look
// proves anything, even if it has seen this stamp.
void Packer::record_bypass(const DirectoryWatch::Change& change, Work& work,
                           const std::set<int64_t>& own_writes) {
    KnownFile known = ledger_.get(change.name);
    if (!work.overwritten) {
        const Result<FileStamp> stamp = stamp_of(layout_.path_of(change.name));
        if (!stamp || own_writes.contains(stamp->identity())) return;
        work.overwritten = *stamp != known.place.stamp;
        // The ledger has the stamp that our own mark has left, and age() has followed that mark.
        if (!work.overwritten && stamp->modified_ns != stamp->changed_ns) return;
    }
    if (!change.is_write) return;
    work.bypassed_at = work.changed_at;
    work.suspects = {};
    known.place.stamp_counts = false;
    // The next daemon could not tell a cp from a commit. A file without a life is another database.
    if (work.overwritten && !known.place.in_rollback_mode) known.life = 0;
    ledger_.set(change.name, known);
}

// After a failure the ledger has tags that the pack never got, so those files are compared whole.
void Packer::round() {
    // Behind a closed gate, only the files that programs without the extension create get marks.
    const bool packs = gate_ != Gate::closed || draining_;
    round_at_ = boot_now();
    if (!packs) {
        clear_work();
        ledger_.set_problem(".group", ok_status());
    }
    const Status done = packs ? pack_what_is_due() : mark_all();
    record_losses();
    if (done && packs) {
        answer();
        pack_->write_back_when_due(control_);
    } else {
        pack_.reset();
        for (auto& [name, work] : work_) start_over(name);
        backlog_.clear();
        unlisted_.clear();
        relisting_due_ = {INT64_MAX};
        untidy_.clear();
        folded_.reset();
        tickets_.clear();
        scan_due_ = done ? boot_now() + kMarkAgainAfter : Instant();
        not_before_ = boot_now() + kAfterPackFailure;
    }
    // A change of role locks the pack for a moment, and a fence makes it read-only.
    const bool is_primary = static_cast<Role>(control_->role.load()) != Role::fenced;
    if (done || packs) unmarked_since_.reset();
    if (!done && !packs)
        report_unmarked(done.error());
    else if (done || (is_primary && done.error().code != Errc::busy))
        ledger_.set_problem(".", done);
    const Instant shown_from = boot_now();
    show();
    show_took_ = boot_now() - shown_from;
}

void Packer::show() {
    ControlGroup& shown = control_->group;
    const bool fails = gate_ != Gate::closed && !pack_;
    size_t pending = backlog_.size() + work_.size() - active_.size() + fails;
    Instant oldest{fails ? shown.pending_since_ns.load() : 0};
    if (fails && oldest.ns == 0) oldest = boot_now();
    const auto count = [&](Instant since) {
        if (since.ns != 0 && (oldest.ns == 0 || since < oldest)) oldest = since;
    };
    if (!inactive_changes_.empty()) count(inactive_changes_.begin()->first);
    for (const auto& [name, work] : active_) {
        if (!work->changed && !work->job) continue;
        ++pending;
        if (!behind_.contains(*name)) count(work->pending_since);  // else the pack has its commits
    }
    shown.pending.store(pending);
    shown.pending_since_ns.store(oldest.ns);
    show_unpacked();
}

Status Packer::open_pack() {
    if (pack_) return pack_->begin_write();
    pack_ = TANIST_TRY(Pack::open(api_, layout_.db));
    pack_->write_back_when_due(control_);
    TANIST_TRY(pack_->begin_write());
    const std::vector<int64_t> untidy = TANIST_TRY(pack_->untidy());
    untidy_ = {untidy.begin(), untidy.end()};
    unpacked_ = TANIST_TRY(pack_->unpacked());
    if (is_writable()) TANIST_TRY(pack_->set_unpacked(unpacked_));  // drops the outdated entries
    return pack_->set_patterns(watch_.patterns());
}

// If the group's directory or its content is moved or unmounted, the pack stays open, but the paths
// lead to no files or to others. A round would take that for deletions and restores.
Status Packer::check_place() const {
    const auto lost = std::ranges::find_if_not(places_, &File::is_in_place);
    if (lost == places_.end()) return ok_status();
    control_->group.name_changes.fetch_add(1);  // so the writers check their paths again
    return Error{Errc::busy, lost->path() + " was moved, replaced or deleted"};
}

Status Packer::pack_what_is_due() {
    TANIST_TRY(check_place());
    TANIST_TRY(open_pack());
    TANIST_TRY(boot_now() >= scan_due_ ? scan() : continue_scan());
    TANIST_TRY(find_renames());
    TANIST_TRY(take_backlog());
    std::map<Queue, DueFiles> due = find_due();
    const Nanos overhead = show_took_ + (boot_now() - round_at_);
    for (const Queue queue : queue_order_)
        TANIST_TRY(take_short_steps(queue, due[queue], overhead));
    // Every commit queues behind the long jobs' pages, so a round takes only one step of those.
    const bool has_room = long_steps_.has_room(boot_now());
    bool stepped = has_room && long_steps_.end_full_batch();
    if (stepped) std::swap(queue_order_[2], queue_order_[3]);  // either could fill every batch
    if (has_room && !due[Queue::long_job].empty()) {
        TANIST_TRY(take_long_step(due[Queue::long_job]));
        stepped = true;
    }
    if (has_room && may_tidy()) {
        TANIST_TRY(tidy());
        stepped = true;
    }
    if (folded_ && !draining_) {
        const int count = round_files_ == 0 ? kFoldsWhenIdle : 1;
        folded_ = TANIST_TRY(pack_->fold(*folded_, count, files_with_job()));
    }
    TANIST_TRY(record_unpacked());
    TANIST_TRY(check_place());
    TANIST_TRY(pack_->commit());
    if (const std::optional<Lsn> lsn = stepped ? capture_(false) : std::nullopt)
        long_steps_.sent(*lsn, boot_now());
    return ok_status();
}

// Hundreds of writers leave the packer little of its time. If only time bounded their queue, each
// sync of the pack would answer few of them. Too many answers at once would overwrite each other.
//
// Each round walks all active files, which takes `overhead`. On a busy processor, that time may be
// far above kQueueLongest. The steps then get as much time, or the files would hardly advance.
Status Packer::take_short_steps(Queue queue, const DueFiles& files, Nanos overhead) {
    const Nanos longest =
        std::max(kQueueLongest, std::min(overhead, kQueueLongestForEach * std::ssize(files)));
    const bool has_only_commits = queue == Queue::commits && files.size() == round_files_;
    const Instant began = boot_now();
    // The answers follow the round. So while a program waits, such a queue only doubles that round.
    Instant end = began + (gives_way(queue) ? std::clamp(began - round_at_, kBulkShortest, longest)
                                            : longest);
    int64_t owed =
        queue == Queue::awaited ? std::min<size_t>(files.size(), ControlGroup::kAnswers) / 2 : 0;
    for (const auto& [since, name] : files) {
        if (gives_way(queue) && !long_steps_.batch_has_room(boot_now())) break;
        TANIST_TRY(advance_or_retry(*name));
        if (--owed > 0 || boot_now() <= end) continue;
        if (gives_way(queue) && boot_now() - began < longest && !is_asked()) {
            end = boot_now() + kBulkShortest;
            continue;
        }
        if (!has_only_commits || !may_extend_round()) break;
        end = boot_now() + longest;
    }
    return ok_status();
}

bool Packer::is_asked() const {
    if (!tickets_.empty()) return true;
    std::vector<Readable> request{{requests_.fd()}};
    wait_readable(request, 0ns);
    return request[0].is;
}

// Each round costs both nodes a commit, and the replica a sync. If processors are scarce, short
// rounds make a backlog of commits grow. So a round goes on if nothing waits for its end.
bool Packer::may_extend_round() const {
    const bool is_awaited = is_asked() || commits_wait();
    const bool has_other_work = !backlog_.empty() || !untidy_.empty();
    return !is_awaited && !has_other_work && boot_now() - round_at_ < kExtendsUntil;
}

// Every second step is for a file whose commit waits.
Status Packer::take_long_step(const DueFiles& files) {
    const auto awaited = std::ranges::find_if(files, [this](const auto& file) {
        return awaited_goes_first_ && work_.at(*file.second).is_awaited();
    });
    awaited_goes_first_ = awaited == files.end();
    return advance_or_retry(*(awaited == files.end() ? files.front() : *awaited).second);
}

// A job relies on its staged pages, and on the bases of its patches.
std::set<int64_t> Packer::files_with_job() const {
    std::set<int64_t> ids;
    for (const auto& [name, work] : active_) {
        if (work->job) ids.insert(work->job->file().id);
        if (work->unfinished.id != 0) ids.insert(work->unfinished.id);
    }
    return ids;
}

// The pack zeroes the pages that it deletes, so those take room in its WAL and in the log. If room
// is short, it erases only what spares it from growing.
bool Packer::may_tidy() {
    if (draining_ || untidy_.empty() || round_at_ < tidy_due_) return false;
    if (check_room("", kPackSpareBytes, layout_.root())) return true;
    const Result<Pack::Space> space = pack_->space();
    if (!space || space->unused_bytes < 2 * Pack::kTidyBytes) return true;
    tidy_due_ = round_at_ + kBetweenRoomChecks;
    return false;
}

// Small files share a step. Otherwise programs could delete them faster than the pack does.
Status Packer::tidy() {
    const std::set<int64_t> busy = files_with_job();
    for (int64_t bytes = 0; bytes < Pack::kTidyBytes && !untidy_.empty();) {
        const int64_t id = *untidy_.begin();
        const int64_t done = busy.contains(id) ? 0 : TANIST_TRY(pack_->tidy(id));
        if (done == 0) untidy_.erase(id);
        bytes += done;
    }
    return ok_status();
}

// Elections count on this node to keep what replicas have confirmed. So the pack's WAL is synced
// first, while the replicas sync their logs.
void Packer::answer() {
    const std::vector<uint32_t> tickets = std::exchange(tickets_, {});
    const std::optional<Lsn> lsn = capture_(!tickets.empty());
    const uint64_t wal = pack_->wal_generation();
    const bool is_synced = tickets.empty() || pack_->sync();
    if (!is_synced) record_failed_sync(control_, wal);
    if (has_failed_sync(control_, wal)) {
        const std::string sentence = layout_.db +
                                     "-wal cannot be synced, so no commit is confirmed until the "
                                     "daemon has written it back; check its disk";
        return ledger_.set_problem(".group", Error{Errc::io, sentence});
    }
    ledger_.set_problem(".group", ok_status());
    if (lsn && is_synced && !tickets.empty()) answer_requests(control_, tickets, *lsn);
}

}  // namespace tanist
