#include "replicator/group/unpacker/unpacker.h"

#include <algorithm>

#include "replicator/base/background_pause.h"
#include "replicator/group/diverged/diverged_files.h"
#include "replicator/group/mounts.h"
#include "replicator/os/clock.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

constexpr uint64_t kOpenFilesMax = 1280;
constexpr size_t kFilesInRoundMax = 1024;  // of each queue
constexpr Nanos kGivingWayLongest = 500us;
constexpr Nanos kRescanEvery = 60s;
// Making a file system durable may take seconds, for the data of other programs.
constexpr size_t kFilesSyncedSingly = 200;
constexpr int64_t kKeepChangesEvery = 4096;  // well below the length of the pack's list

// SQLite creates the -wal before the -shm. If the -wal is newer, a later reader may have made it.
// Only then are the processes searched, and only once.
bool has_readers_of_lost_wal(const std::string& path, std::optional<UsersOfRemovedWals>& users) {
    const Result<FileStamp> wal = stamp_of(path + "-wal");
    if (!wal) return !refuse_readers_of_lost_wal(path);
    const Result<FileStamp> index = stamp_of(path + "-shm");
    if (!index || index->born_ns >= wal->born_ns) return false;
    if (!users) users = UsersOfRemovedWals::find();
    return !users->refuse(path);
}

// The pack replaces whatever a replica's directory has. A file that stayed would accept a later
// loss of the disk.
Status accept_directory(const Layout& layout, const std::string& directory) {
    if (directory.empty()) return ok_status();
    TANIST_TRY(record_mounts(layout, directory));
    const std::string order = layout.path_of(directory) + kAcceptFile;
    return path_exists(order) ? remove_path(order) : ok_status();
}

// For the number of each rename: the name that the later renames give to that file.
std::map<int64_t, std::string> find_last_names(const std::vector<Pack::Change>& changes) {
    std::map<int64_t, std::string> last_names;
    std::map<std::string, std::string> leads_to;
    for (auto change = changes.rbegin(); change != changes.rend(); ++change) {
        if (change->old_name.empty()) continue;
        const auto later = leads_to.extract(change->name);
        leads_to[change->old_name] = last_names[change->number] =
            later ? later.mapped() : change->name;
    }
    return last_names;
}

}  // namespace

Unpacker::Unpacker(const SqliteApi& api, const Layout& layout, Control& control,
                   HangingTasks& hanging)
    : context_(new Context{api, layout}),
      control_(control),
      hanging_(hanging),
      open_max_(std::min(kOpenFilesMax, allow_many_descriptors() / 8)),
      ledger_(layout),
      follows_(stat_path(layout.follows()).ok()) {
    control_->group.files_lead.store(0);
    control_->group.pending.store(1);  // until a round has counted
    report_long_work();
    comparison_.resume(ledger_.names());
}

Unpacker::~Unpacker() {
    close_all();
    ledger_.save();
    if (pack_) static_cast<void>(save_doubts());  // a doubt that stays costs only a copy
    if (differing_ == differing_saved_) comparison_.keep();
}

Lsn Unpacker::catch_up(Lsn applied, LateFiles& late, Nanos for_readers, bool records_wait) {
    for_readers_ = for_readers;
    records_wait_ = records_wait;
    end_long_work();
    round(applied, limits::kLargeFileBytes);
    if (boot_now() >= close_due_) {
        close_idle();
        if (!compares_) comparison_.take_requests();
        if (watch_ && !control_.was_removed()) ledger_.set_problem(".files", restore_own_files());
    }
    Lsn shown = backlog_shows_.value_or(seen_);
    late = {.others = shown, .names = {}};
    if (backlog_shows_ && backlog_.size() + behind_.size() <= LateFiles::kNamesMax) {
        late.others = seen_;
        for (const std::string& name : backlog_) late.names.push_back(LateFiles::hash_of(name));
    }
    for (const BehindEntry* entry : behind_list_) {
        const auto& [name, behind] = *entry;
        shown = std::min(shown, behind.shown);
        const bool stays = behind.queue() != Queue::commits || behind.waits_for_readers ||
                           behind.failing_since.ns != 0 || !may_begin(name, behind);
        if (stays && late.names.size() < LateFiles::kNamesMax)
            late.names.push_back(behind.hash);
        else
            late.others = std::min(late.others, behind.shown);
    }
    // After a kill, each file that the ledger lacks would be read whole.
    if (shown != Lsn(0) && !std::exchange(has_checked_all_, true)) ledger_.save();
    return shown;
}

Nanos Unpacker::until_due() const {
    const Instant now = boot_now();
    Instant due = open_.empty() ? now + 1s : close_due_;
    const Instant poll = now + kLongWorkPoll;
    for (const BehindEntry* entry : behind_list_) {
        const auto& [name, behind] = *entry;
        const bool waits_for_thread = behind.is_long || !may_begin(name, behind);
        due = std::min(due, waits_for_thread ? std::max(behind.due, poll) : behind.due);
    }
    if (!backlog_.empty() || !next_backlog_.empty() || !unlisted_.empty()) due = now;
    if (!compares_) due = std::min(due, std::max(comparison_.due(), comparison_due_));
    return pack_ ? due - now : 1s;
}

// Tags hold in every history. LSNs and the numbers of changes do not.
void Unpacker::forget_history() {
    pack_.reset();
    watch_.reset();  // so the next round scans
    has_checked_all_ = false;
    seen_ = Lsn(0);
    backlog_shows_ = seen_;
    for (LongWork& work : long_work_) work.began = seen_;
    for (auto& [name, behind] : behind_) touch(name).shown = seen_;
    control_->group.pending.store(1);
}

void Unpacker::compare_all() {
    NameSet names = ledger_.names();
    names.insert(differing_.begin(), differing_.end());  // they may have been deleted
    comparison_.add(std::move(names));
    if (differing_ == differing_saved_) comparison_.keep();
}

// While a difference is known, an operator may be waiting for its end. So there are no pauses then.
Status Unpacker::compare_pages() {
    const Instant began = boot_now();
    if (compares_ || began < std::max(comparison_.due(), comparison_due_)) return ok_status();
    do {
        TANIST_TRY(compare_step());
    } while (!compares_ && comparison_.due() <= began && boot_now() - began < kChoreLongest);
    const Instant now = boot_now();
    comparison_due_ = differing_.empty() ? now + background_pause(now - began, 1s) : now;
    return ok_status();
}

void Unpacker::save_differing() {
    Status saved =
        differing_ == differing_saved_ ? ok_status() : write_names(layout_.differing(), differing_);
    if (saved) differing_saved_ = differing_;
    if (saved) comparison_.keep_when_due();
    ledger_.set_problem(".compared", saved);
}

Status Unpacker::finish() {
    for (auto& [name, behind] : behind_) behind.due = {};
    round({}, limits::kHugeWorkBytes);
    const Instant give_up = boot_now() + kLockedFilePatience;
    const auto is_left_to_packer = [this](const auto& one) {
        return one.second.is_long || !may_begin(one.first, one.second);
    };
    while (!pack_ || !std::ranges::all_of(behind_, is_left_to_packer)) {
        if (boot_now() >= give_up) return failure_;
        pause_for(kLongWorkPoll);
        end_long_work();
        round({}, limits::kHugeWorkBytes);
    }
    ledger_.save();
    return ok_status();
}

// Unless `singly`, this syncs their whole file systems. Returns the directories that failed.
NameSet Unpacker::sync_directories(bool singly) {
    NameSet failed;
    std::map<uint64_t, bool> is_synced;  // by device
    for (const std::string& directory : watch_->patterns().directories()) {
        const std::string path = layout_.path_of(directory);
        const Result<FileStat> found = stat_path(path);
        if (found && !singly && !is_synced.contains(found->device)) {
            is_synced[found->device] = sync_file_system(path).ok();
            // A file system reports a lost write of any of its files, and only once. On
            // btrfs, several devices share that report.
            if (!is_synced[found->device]) control_->file_system_failed.store(1);
        }
        if (!found || !(singly ? sync_directory(path).ok() : is_synced[found->device]))
            failed.insert(directory);
    }
    return failed;
}

Status Unpacker::hand_over() {
    interrupt();
    if (const Status finished = finish(); !pack_) return finished;
    close_all();
    // A disk may be mounted at any time. So these identities vouch only for the files that are
    // found in place afterwards.
    const NameSet directories = TANIST_TRY(identify_directories(layout_, watch_->patterns()));
    const bool singly = ledger_.size() <= kFilesSyncedSingly;
    NameSet behind;
    for (const auto& [name, unused] : behind_) behind.insert(name);
    const NameSet unsynced = sync_directories(singly);
    NameSet failed;
    std::optional<UsersOfRemovedWals> users;
    for (const auto& [name, known] : ledger_.files()) {
        if (control_->file_system_failed.load() != 0 || unsynced.contains(directory_part(name)) ||
            (singly && !behind.contains(name) && !sync_database(layout_.path_of(name))))
            failed.insert(name);
        if (behind.contains(name)) continue;  // a call for that file may hang
        const Result<FileStamp> stamp = stamp_of(layout_.path_of(name));
        const bool is_in_place = stamp && stamp->identity() == known.place.stamp.identity();
        if (!is_in_place || has_readers_of_lost_wal(layout_.path_of(name), users))
            behind.insert(name);
    }
    for (const std::string& name : failed) ledger_.distrust(name);
    ledger_.save();
    if (!failed.empty() && !ledger_.is_saved()) {
        control_->file_system_failed.store(1);  // or the next try would trust these files
        return Error{Errc::io, layout_.ledger() + " cannot be written; repair that disk"};
    }
    // With an older ledger, a boot would report a loss for each file that has changed since.
    if (const Status synced = sync_file_and_name(layout_.ledger());
        !synced && !ledger_.files().empty()) {
        note(NoteLevel::warning,
             "the ledger is not durable, so a power cut may report false losses",
             {{"reason", synced.error().message}});
    }
    behind.merge(failed);
    TANIST_TRY(write_names(layout_.behind(), behind));
    TANIST_TRY(write_names(layout_.directories(), directories));
    TANIST_TRY(remove_path(layout_.follows()));
    control_->file_system_failed.store(0);
    return sync_directory(layout_.directory);
}

void Unpacker::round(Lsn applied, uint64_t bytes_max) {
    bytes_max_ = bytes_max;
    const Status done = unpack(applied);
    if (!done) {
        failure_ = done.error();
        pack_.reset();
        watch_.reset();
    }
    ledger_.set_problem(".", done);
    save_differing();
    ledger_.publish(control_->group);
    control_->group.pending.store(behind_.size() + (backlog_shows_ ? backlog_.size() : 0));
}

Status Unpacker::open_pack() {
    const Result<NameSet> doubted = read_doubted(layout_);
    const Result<NameSet> behind = read_names(layout_.behind());
    if (!doubted || !behind) return doubted ? behind.error() : doubted.error();
    doubts_saved_ = *doubted;
    doubted_.insert(doubted->begin(), doubted->end());
    trusted_ = *behind;
    differing_saved_ = TANIST_TRY(read_names(layout_.differing()));
    differing_.insert(differing_saved_.begin(), differing_saved_.end());
    take_hanging_tasks();  // the doubts are known now
    pack_ = TANIST_TRY(Pack::open(api_, layout_.db));
    return ok_status();
}

// Damage in the pages of one file must not stop the others, and an overdue task keeps its
// connection. Only this thread applies records, so the new connection sees the same state.
Status Unpacker::renew_pack(bool is_lent) {
    if (!is_lent && !pack_->failed()) return ok_status();
    if (!is_lent && !is_damage(failure_)) return failure_;
    pack_ = TANIST_TRY(Pack::open_to_read(api_, layout_.db));
    return ok_status();
}

Status Unpacker::unpack(Lsn applied) {
    if (!pack_) TANIST_TRY(open_pack());
    TANIST_TRY(pack_->begin_read());
    TANIST_TRY(find_changes());
    TANIST_TRY(keep_old_changes());
    seen_ = applied;
    if (!follows_) TANIST_TRY(begin_to_follow());
    TANIST_TRY(update_files());
    TANIST_TRY(save_doubts());
    return pack_->commit();
}

// Only this state of the pack tells whether a file has commits of its own. An absent file has none,
// so a new replica makes its files in ordinary rounds. A snapshot keeps that state for huge files.
// An overdue task keeps it with its connection.
Status Unpacker::begin_to_follow() {
    const uint64_t bytes_max = std::exchange(bytes_max_, limits::kHugeWorkBytes);
    for (const std::string& name : NameSet(backlog_)) {
        if (!may_begin(name))
            take_from_backlog(name);  // it stays in doubt
        else if (path_exists(layout_.path_of(name)))
            TANIST_TRY(update({name}, Queue::rest, {}));
    }
    bytes_max_ = bytes_max;
    std::vector<std::string> huge;
    for (const auto& [name, behind] : behind_) {
        if (behind.is_long && !behind.has_thread) huge.push_back(name);
    }
    if (!huge.empty()) begin_long_update(huge, TANIST_TRY(Pack::open_to_read(api_, layout_.db)));
    TANIST_TRY(save_doubts());
    TANIST_TRY(replace_file(layout_.follows(), {}));
    follows_ = true;
    return ok_status();
}

Status Unpacker::restore_own_files() const {
    if (follows_ && !path_exists(layout_.follows()))
        TANIST_TRY(replace_file(layout_.follows(), {}));
    return watch_->patterns().restore(layout_);
}

Status Unpacker::save_doubts() {
    if (doubted_ != doubts_saved_) TANIST_TRY(write_names(layout_.doubted(), doubted_));
    doubts_saved_ = doubted_;
    return ok_status();
}

Status Unpacker::update_files() {
    // A connection makes later commits cheap, but is slow to open. So a round opens only one.
    open_most_ = std::min(open_.size() + 1, open_max_);
    for (const Queue queue : {Queue::commits, Queue::costly, Queue::rest})
        TANIST_TRY(update_queue(queue));
    TANIST_TRY(check_backlog());
    return does_all() ? ok_status() : compare_pages();
}

// In the order of their turns. Only a few files can get a thread, so the other long ones stay out.
std::vector<std::string> Unpacker::find_due(Queue queue) const {
    const Instant now = boot_now();
    struct Entry {
        Instant due;
        bool has_commits;
        const std::string* name;
    };
    std::vector<Entry> due, for_threads;
    for (const BehindEntry* entry : behind_list_) {
        const auto& [name, behind] = *entry;
        if (behind.due > now || behind.queue() != queue || !may_begin(name, behind)) continue;
        (behind.is_long && !does_all() ? for_threads : due)
            .push_back({behind.due, behind.has_commits, &name});
    }
    std::vector<std::string> names;
    // A large commit must not wait for a thread behind thousands of deletions.
    bool commit_has_thread = std::ranges::any_of(long_work_, [this](const LongWork& one) {
        return !one.is_overdue && behind_.at(one.names[0]).has_commits;
    });
    while (!for_threads.empty() && names.size() < free_threads()) {
        const auto next = std::ranges::min_element(for_threads, {}, [&](const Entry& one) {
            return std::pair(commit_has_thread || !one.has_commits, one.due);
        });
        commit_has_thread |= next->has_commits;
        names.push_back(*next->name);
        for_threads.erase(next);
    }
    const auto last = does_all() ? due.end() : due.begin() + std::min(due.size(), kFilesInRoundMax);
    std::ranges::nth_element(due, last, {}, &Entry::due);
    std::ranges::sort(due.begin(), last, {}, &Entry::due);
    for (auto one = due.begin(); one != last; ++one) names.push_back(*one->name);
    return names;
}

Status Unpacker::update_queue(Queue queue) {
    // The log may have commits, too. They would wait for this queue once for each MiB before them.
    const bool gives_way = queue != Queue::commits;
    const Nanos longest = gives_way && records_wait_ ? kGivingWayLongest : kUnpackLongest;
    const Instant until = does_all() ? Instant{INT64_MAX} : boot_now() + longest;
    std::vector<std::string> batch;
    for (std::string& name : find_due(queue)) {
        if (!may_begin(name)) continue;
        Behind& behind = behind_.at(name);
        // Without a free thread the file's commits go on, and its WAL grows.
        if (const auto open = open_.find(name);
            open != open_.end() && !behind.is_long && free_threads() != 0)
            behind.is_long = open->second.copy->has_long_write_back(bytes_max_);
        if (behind.is_long && !does_all()) {
            begin_long_update(batch_from(name));
            TANIST_TRY(renew_pack(false));
        } else {
            batch.push_back(std::move(name));
        }
        if (batch.size() < kTasksAtOnce) continue;
        TANIST_TRY(update(std::exchange(batch, {}), queue, until));
        if (boot_now() > until) break;
    }
    return update(batch, queue, until);
}

// Names return to the backlog with each write and each scan. They wait for the next pass, and a
// busy round gives the pass time of its own. So the last name gets its turn.
Status Unpacker::check_backlog() {
    for (const Instant until = does_all() ? Instant{INT64_MAX} : boot_now() + kChoreLongest;;) {
        if (backlog_.empty()) {
            backlog_shows_.reset();
            backlog_.swap(next_backlog_);
        }
        if (backlog_.empty() || boot_now() >= until) return ok_status();
        std::vector<std::string> batch;
        std::copy_n(backlog_.begin(), std::min(backlog_.size(), kTasksAtOnce),
                    std::back_inserter(batch));
        std::erase_if(batch, [this](const std::string& name) {
            const auto behind = behind_.find(name);
            const bool waits =
                !may_begin(name) || (behind != behind_.end() && behind->second.is_long);
            if (waits) take_from_backlog(name);
            return waits;
        });
        TANIST_TRY(update(batch, Queue::rest, until));
    }
}

bool Unpacker::is_doubted(const std::string& name) const {
    return (!follows_ && !trusted_.contains(name)) || doubted_.contains(name);
}

Unpacker::Behind& Unpacker::touch(const std::string& name) {
    if (is_doubted(name)) doubted_.insert(name);
    Behind fresh{.hash = LateFiles::hash_of(name), .shown = seen_, .due = boot_now()};
    const auto [entry, is_new] = behind_.try_emplace(name, std::move(fresh));
    if (is_new)
        behind_list_.insert(std::ranges::lower_bound(behind_list_, name, {}, &BehindEntry::first),
                            &*entry);
    entry->second.is_touched = true;
    return entry->second;
}

// Requires: the file is behind.
void Unpacker::erase_behind(const std::string& name) {
    behind_list_.erase(std::ranges::lower_bound(behind_list_, name, {}, &BehindEntry::first));
    behind_.erase(name);
}

void Unpacker::take_from_backlog(const std::string& name) {
    if (backlog_.erase(name) == 0) return;
    Behind& behind = touch(name);
    behind.shown = std::min(behind.shown, backlog_shows_.value_or(seen_));
}

Status Unpacker::find_changes() {
    std::string lines = TANIST_TRY(pack_->pattern_lines());
    if (!watch_ || lines != pattern_lines_) {
        Patterns patterns = TANIST_TRY(Patterns::parse(lines));
        pattern_lines_ = std::move(lines);
        TANIST_TRY(remove_path(layout_.dropped()));
        TANIST_TRY(patterns.write(layout_));  // the extension must know a file before it exists
        watch_.emplace(layout_.root(), std::move(patterns), false);
        return scan(false);
    }
    std::vector<DirectoryWatch::Change> local;
    const bool is_complete =
        watch_->take(local) && (!place_checks_.allows(boot_now()) || watch_->is_in_place());
    const std::vector<Pack::Change> changes = TANIST_TRY(pack_->changes_after(last_change_));
    const std::map<int64_t, std::string> last_names = find_last_names(changes);
    for (const Pack::Change& change : changes) {
        if (change.number - 1 != last_change_) return scan(false);
        last_change_ = change.number;
        if (!change.old_name.empty()) TANIST_TRY(rename(change, last_names.at(change.number)));
        Behind& behind = touch(change.name);
        behind.has_commits |= change.lists_pages;
        behind.is_costly |= !change.is_small;
    }
    for (const DirectoryWatch::Change& change : local) {
        if (check_name(change.name)) next_backlog_.insert(change.name);
    }
    if (!is_complete || boot_now() >= scan_due_) TANIST_TRY(scan(true));
    return continue_scan(is_complete && !does_all() ? boot_now() + DirectoryWatch::kListingLongest
                                                    : Instant{INT64_MAX});
}

// In a busy group, the pack forgets a file's changes during one long update. The next update would
// then compare the whole file and take as long, so that file would never catch up.
Status Unpacker::keep_old_changes() {
    if (std::abs(last_change_ - changes_kept_at_) < kKeepChangesEvery) return ok_status();
    changes_kept_at_ = last_change_;
    const auto extend = [this](const std::string& name, int64_t from, OldChanges& old) -> Status {
        if (old.from != from) old = {from, from};
        if (old.to == 0) return ok_status();
        const std::optional<PackedFile> packed = TANIST_TRY(pack_->find(name));
        return packed ? old.extend(*pack_, *packed) : ok_status();
    };
    for (LongWork& work : long_work_) {
        if (work.copy) TANIST_TRY(extend(work.names[0], work.copy->target(), work.old_changes));
    }
    for (auto& [name, behind] : behind_) {
        const auto known = ledger_.files().find(name);
        if (known != ledger_.files().end() &&
            known->second.place.stamp.bytes > limits::kLargeFileBytes)
            TANIST_TRY(extend(name, known->second.tag, behind.old_changes));
    }
    return ok_status();
}

Status Unpacker::scan(bool is_routine) {
    Result<std::vector<std::string>> names = pack_->names();
    const Result<int64_t> last = pack_->last_change();
    if (!names || !last) return names ? last.error() : names.error();
    scan_due_ = boot_now() + kRescanEvery;
    const std::set<std::string> directories = watch_->patterns().directories();
    for (const auto problems = ledger_.problems(); const auto& [name, problem] : problems) {
        if (name.starts_with("./") && !directories.contains(name.substr(2)))
            ledger_.set_problem(name, ok_status());
    }
    unlisted_ = directories;
    lookups_.take_postponed();
    if (!is_routine) TANIST_TRY(list_directories({INT64_MAX}, *names));
    for (const auto& [name, known] : ledger_.files()) names->push_back(name);
    for (const std::string& name : *names) {
        if (check_name(name)) (is_routine ? next_backlog_ : backlog_).insert(name);
    }
    if (!is_routine && !backlog_shows_) backlog_shows_ = seen_;
    last_change_ = *last;
    return ok_status();
}

// As on the primary, a routine scan takes several rounds, and trouble makes no other directory due.
Status Unpacker::continue_scan(Instant until) {
    lookups_.collect();
    if (unlisted_.empty() && boot_now() >= relisting_due_) {
        relisting_due_ = {INT64_MAX};
        unlisted_ = ledger_.directories_in_trouble();
        unlisted_.merge(lookups_.take_postponed());
    }
    if (does_all()) unlisted_.merge(lookups_.take_postponed());
    std::vector<std::string> names;
    TANIST_TRY(list_directories(until, names));
    for (const std::string& name : names) {
        if (check_name(name)) next_backlog_.insert(name);
    }
    return ok_status();
}

// Takes at least one directory from `unlisted_`. Adds the files that may have changed to `names`.
// If `until` is never, no directory is postponed.
Status Unpacker::list_directories(Instant until, std::vector<std::string>& names) {
    for (bool is_first = true; !unlisted_.empty() && (is_first || boot_now() < until);
         is_first = false) {
        const std::string directory = std::move(unlisted_.extract(unlisted_.begin()).value());
        if (until != Instant{INT64_MAX} && !lookups_.prefetch_directory(directory)) {
            relisting_due_ = std::min(relisting_due_, boot_now() + 1s);
            continue;
        }
        const bool had_trouble = ledger_.problems().contains("./" + directory);
        Status listed = check_mounts(layout_, directory);
        if (listed) listed = make_parents(layout_.root(), directory);
        if (listed && had_trouble) {
            for (std::string& name : TANIST_TRY(pack_->names_in(directory))) {
                if (const auto behind = behind_.find(name); behind != behind_.end())
                    behind->second.due = std::min(behind->second.due, boot_now());
                names.push_back(std::move(name));
            }
        }
        if (listed) listed = watch_->list(directory, "", names);
        if (listed) listed = watch_->patterns().mark(layout_, directory);
        if (listed) listed = accept_directory(layout_, directory);
        lookups_.record_disk(directory);
        ledger_.set_problem("./" + directory, listed);
        if (!listed) relisting_due_ = std::min(relisting_due_, boot_now() + 1s);
    }
    return ok_status();
}

}  // namespace tanist
