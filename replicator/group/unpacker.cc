#include "replicator/group/unpacker.h"

#include <algorithm>

#include "replicator/base/background_pause.h"
#include "replicator/os/clock.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {
namespace {

constexpr uint64_t kOpenFilesMax = 1280;
constexpr uint32_t kCompareStepBytes = 1u << 20;
constexpr Nanos kCloseAfter = 2s;
// A connection costs as much as several writes without one. It pays only if commits come often.
constexpr Nanos kBusyWithin = 1s;
constexpr Nanos kChoreLongest = 5ms;
constexpr Nanos kUnpackLongest = 20ms;
constexpr Nanos kGivingWayLongest = 500us;
constexpr Nanos kRescanEvery = 60s;
constexpr size_t kLongWorkMax = 2;  // so that one huge file holds up no other large change
constexpr size_t kDeletionsAtOnce = 32;
constexpr Nanos kLongWorkPoll = 5ms;
constexpr Nanos kLockedFilePatience = 1s;
// Making a file system durable may take seconds, for the data of other programs.
constexpr size_t kFilesSyncedSingly = 200;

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

// A view is refused while a reader is in the middle of its open.
bool proves_nothing(const Error& error) {
    return error.code == Errc::busy || error.code == Errc::refused ||
           error.code == Errc::not_found || lacks_descriptors(error);
}

// Runs on a thread of its own, so it needs its own connection to the pack.
Result<bool> update_at_length(const SqliteApi& api, const Layout& layout, FileCopy& copy,
                              Nanos for_readers) {
    copy.write_back(UINT64_MAX);
    if (copy.waits_for_readers(for_readers, UINT64_MAX)) return false;
    const auto pack = TANIST_TRY(Pack::open(api, layout.db));
    TANIST_TRY(pack->begin_read());
    return copy.update(*pack, UINT64_MAX);
}

}  // namespace

Unpacker::Unpacker(const SqliteApi& api, const Layout& layout, Control& control)
    : api_(api),
      layout_(layout),
      control_(control),
      open_max_(std::min(kOpenFilesMax, allow_many_descriptors() / 8)),
      ledger_(layout),
      follows_(stat_path(layout.follows()).ok()) {
    control_->group.files_lead.store(0);
}

Unpacker::~Unpacker() {
    end_long_work(Wait::yes);
    while (!open_.empty()) close(std::string(open_.begin()->first));
    ledger_.save();
}

Lsn Unpacker::catch_up(Lsn applied, LateFiles& late, Nanos for_readers, bool records_wait) {
    for_readers_ = for_readers;
    records_wait_ = records_wait;
    end_long_work(Wait::no);
    round(applied, follows_ ? limits::kLargeFileBytes : UINT64_MAX);
    if (boot_now() >= close_due_) {
        close_idle();
        if (watch_ && !control_.was_removed())
            ledger_.set_problem(".files", watch_->patterns().restore(layout_));
    }
    Lsn shown = backlog_shows_.value_or(seen_);
    late = {.others = shown, .names = {}};
    if (backlog_shows_ && backlog_.size() + behind_.size() <= LateFiles::kNamesMax) {
        late.others = seen_;
        for (const std::string& name : backlog_) late.names.push_back(LateFiles::hash_of(name));
    }
    for (const auto& [name, behind] : behind_) {
        shown = std::min(shown, behind.shown);
        const bool stays =
            behind.gives_way() || behind.waits_for_readers || behind.failing_since.ns != 0;
        if (stays && late.names.size() < LateFiles::kNamesMax)
            late.names.push_back(LateFiles::hash_of(name));
        else
            late.others = std::min(late.others, behind.shown);
    }
    return shown;
}

Nanos Unpacker::until_due() const {
    const Instant now = boot_now();
    Instant due = open_.empty() ? now + 1s : close_due_;
    const Instant poll = now + kLongWorkPoll;
    for (const auto& [name, behind] : behind_)
        due = std::min(due, behind.is_long ? std::max(behind.due, poll) : behind.due);
    if (!backlog_.empty() || !next_backlog_.empty()) due = now;
    due = std::min(due, std::max(comparison_.due(), comparison_due_));
    return pack_ ? due - now : 1s;
}

void Unpacker::compare_all() {
    for (const auto& [name, known] : ledger_.files()) comparison_.add(name);
    for (const std::string& name : differing_) comparison_.add(name);  // it may have been deleted
}

// While a difference is known, an operator may be waiting for its end. So there are no pauses then.
Status Unpacker::compare_pages() {
    const Instant began = boot_now();
    if (began < std::max(comparison_.due(), comparison_due_)) return ok_status();
    do {
        TANIST_TRY(compare_step());
    } while (comparison_.due() <= began && boot_now() - began < kChoreLongest);
    const Instant now = boot_now();
    comparison_due_ = differing_.empty() ? now + background_pause(now - began, 1s) : now;
    return ok_status();
}

// A whole file at once would hold its commits back. A file that is behind, locked or missing keeps
// its last result until a later turn.
Status Unpacker::compare_step() {
    const std::string name = comparison_.turn().name;
    const uint32_t done = comparison_.turn().pages;
    const auto packed = TANIST_TRY(pack_->find(name));
    if (!packed || done >= packed->pages) {
        differing_.erase(name);
        comparison_.finish();
        return ok_status();
    }
    if (packed->tag != ledger_.get(name).tag || behind_.contains(name)) {
        comparison_.postpone({Errc::busy, name + " is not up to date"});
        return ok_status();
    }
    PageList pages;
    add_range(pages, done, std::min(done + kCompareStepBytes / packed->page_bytes, packed->pages));
    FileCopy closed(api_, layout_, name, ledger_.get(name), false);
    FileCopy& copy = open_.contains(name) ? *open_.at(name).copy : closed;
    const Result<bool> is_equal = copy.has_pages(*pack_, *packed, pages);
    if (is_equal && *is_equal) {
        comparison_.advance(pages.back());
    } else if (!is_equal && (pack_->failed() || proves_nothing(is_equal.error()))) {
        comparison_.postpone(is_equal.error());  // the primary compares the pack itself
        if (pack_->failed()) failure_ = is_equal.error();
        // A read-only reader that closes last leaves a WAL, which only an update recovers.
        if (!pack_->failed() && !open_.contains(name)) next_backlog_.insert(name);
    } else {
        if (differing_.insert(name).second)
            note(NoteLevel::error, "a database differs from the pack", {{"name", name}});
        comparison_.finish();
    }
    return reopen_failed_pack();
}

void Unpacker::save_differing() {
    Status saved =
        differing_ == differing_saved_ ? ok_status() : write_names(layout_.differing(), differing_);
    if (saved) differing_saved_ = differing_;
    ledger_.set_problem(".compared", saved);
}

Status Unpacker::finish(Lsn applied) {
    end_long_work(Wait::yes);
    for (auto& [name, behind] : behind_) behind.due = {};
    round(applied, UINT64_MAX);
    const Instant give_up = boot_now() + kLockedFilePatience;
    while (!pack_ || !behind_.empty()) {
        if (boot_now() >= give_up) return failure_;
        pause_for(kLongWorkPoll);
        round(applied, UINT64_MAX);
    }
    ledger_.save();
    return ok_status();
}

Status Unpacker::hand_over() {
    if (const Status finished = finish({}); !pack_) return finished;
    while (!open_.empty()) close(std::string(open_.begin()->first));
    const bool singly = ledger_.size() <= kFilesSyncedSingly;
    NameSet behind;
    for (const auto& [name, unused] : behind_) behind.insert(name);
    NameSet unsynced;
    NameSet failed;
    std::optional<UsersOfRemovedWals> users;
    for (const std::string& directory : watch_->patterns().directories()) {
        if ((singly ? sync_directory : sync_file_system)(layout_.path_of(directory))) continue;
        unsynced.insert(directory);
        // A file system reports a lost write of any of its files, and only once.
        if (!singly) control_->file_system_failed.store(1);
    }
    for (const auto& [name, known] : ledger_.files()) {
        if (control_->file_system_failed.load() != 0 || unsynced.contains(directory_part(name)) ||
            (singly && !sync_database(layout_.path_of(name))))
            failed.insert(name);
        if (has_readers_of_lost_wal(layout_.path_of(name), users)) behind.insert(name);
    }
    for (const std::string& name : failed) ledger_.distrust(name);
    ledger_.save();
    if (!failed.empty() && !ledger_.is_saved()) {
        control_->file_system_failed.store(1);  // or the next try would trust these files
        return Error{Errc::io, layout_.ledger() + " cannot be written; repair that disk"};
    }
    behind.merge(failed);
    TANIST_TRY(write_names(layout_.behind(), behind));
    TANIST_TRY(write_names(layout_.directories(), {}));  // they are of an earlier time as primary
    TANIST_TRY(remove_path(layout_.follows()));
    control_->file_system_failed.store(0);
    return sync_directory(layout_.directory);
}

void Unpacker::round(Lsn applied, uint64_t bytes_max) {
    const Status done = unpack(applied, bytes_max);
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
    const Result<NameSet> doubted = read_names(layout_.doubted());
    const Result<NameSet> behind = read_names(layout_.behind());
    if (!doubted || !behind) return doubted ? behind.error() : doubted.error();
    doubts_saved_ = *doubted;
    doubted_.insert(doubted->begin(), doubted->end());
    trusted_ = *behind;
    differing_saved_ = TANIST_TRY(read_names(layout_.differing()));
    differing_.insert(differing_saved_.begin(), differing_saved_.end());
    pack_ = TANIST_TRY(Pack::open(api_, layout_.db));
    return ok_status();
}

// Damage in the pages of one file must not stop the others. Only this thread applies records, so
// the new connection sees the same state.
Status Unpacker::reopen_failed_pack() {
    if (!pack_->failed()) return ok_status();
    if (!is_damage(failure_)) return failure_;
    pack_ = TANIST_TRY(Pack::open(api_, layout_.db));
    return pack_->begin_read();
}

Status Unpacker::unpack(Lsn applied, uint64_t bytes_max) {
    if (!pack_) TANIST_TRY(open_pack());
    TANIST_TRY(pack_->begin_read());
    TANIST_TRY(find_changes());
    seen_ = applied;
    TANIST_TRY(update_files(bytes_max));
    if (doubted_ != doubts_saved_) TANIST_TRY(write_names(layout_.doubted(), doubted_));
    doubts_saved_ = doubted_;
    if (!follows_) TANIST_TRY(replace_file(layout_.follows(), {}));
    follows_ = true;
    return pack_->commit();
}

Status Unpacker::update_files(uint64_t bytes_max) {
    // A connection makes later commits cheap, but is slow to open. So a round opens only one.
    const size_t open_most = std::min(open_.size() + 1, open_max_);
    for (const bool gives_way : {false, true})
        TANIST_TRY(update_queue(gives_way, bytes_max, open_most));
    TANIST_TRY(check_backlog(bytes_max));
    return bytes_max == UINT64_MAX ? ok_status() : compare_pages();
}

// In the order of their turns. Only a few files can get a thread, so the other long ones stay out.
std::vector<std::string> Unpacker::find_due(bool gives_way, bool does_all) const {
    const Instant now = boot_now();
    using Entry = const decltype(behind_)::value_type*;
    std::vector<Entry> due, for_threads;
    for (const auto& entry : behind_) {
        const auto& [name, behind] = entry;
        if (behind.due <= now && behind.gives_way() == gives_way && !behind.has_thread)
            (behind.is_long && !does_all ? for_threads : due).push_back(&entry);
    }
    std::vector<std::string> names;
    // A large commit must not wait for a thread behind thousands of deletions.
    bool commit_has_thread = std::ranges::any_of(
        long_work_, [this](const auto& one) { return behind_.at(one.names[0]).has_commits; });
    while (!for_threads.empty() && long_work_.size() + names.size() < kLongWorkMax) {
        const auto next = std::ranges::min_element(for_threads, {}, [&](Entry one) {
            return std::pair(commit_has_thread || !one->second.has_commits, one->second.due);
        });
        commit_has_thread |= (*next)->second.has_commits;
        names.push_back((*next)->first);
        for_threads.erase(next);
    }
    std::ranges::sort(due, {}, [](Entry one) { return one->second.due; });
    for (const Entry one : due) names.push_back(one->first);
    return names;
}

Status Unpacker::update_queue(bool gives_way, uint64_t bytes_max, size_t open_most) {
    const bool does_all = bytes_max == UINT64_MAX;
    const Instant now = boot_now();
    // The log may have commits, too. They would wait for this queue once for each MiB before them.
    const Nanos longest = gives_way && records_wait_ ? kGivingWayLongest : kUnpackLongest;
    for (const std::string& name : find_due(gives_way, does_all)) {
        Behind& behind = behind_.at(name);
        if (behind.has_thread) continue;
        // Without a free thread the file's commits go on, and its WAL grows.
        if (!behind.is_long && long_work_.size() < kLongWorkMax)
            behind.is_long = copy_of(name).has_long_write_back(bytes_max);
        behind.waits_for_readers = !does_all && !behind.is_long &&
                                   copy_of(name).waits_for_readers(for_readers_, bytes_max);
        if (behind.waits_for_readers) {
            behind.due = now + RestartWait::kPollEvery;
        } else if (does_all || !behind.is_long) {
            FileCopy& copy = copy_of(name);
            const Nanos unchanged_for(file_clock_ns() - copy.known().place.stamp.changed_ns);
            if (open_.size() > open_most || unchanged_for > kBusyWithin) copy.avoid_connection();
            updated(name, copy.update(*pack_, bytes_max));
        } else {
            begin_long_work(batch_from(name));
        }
        TANIST_TRY(reopen_failed_pack());
        if (!does_all && boot_now() - now > longest) break;
    }
    return ok_status();
}

// Names return to the backlog with each write and each scan. They wait for the next pass, and a
// busy round gives the pass time of its own. So the last name gets its turn.
Status Unpacker::check_backlog(uint64_t bytes_max) {
    for (const Instant end = boot_now() + kChoreLongest;;) {
        if (backlog_.empty()) {
            backlog_shows_.reset();
            backlog_.swap(next_backlog_);
        }
        if (backlog_.empty() || (bytes_max != UINT64_MAX && boot_now() >= end)) return ok_status();
        const std::string name = std::move(backlog_.extract(backlog_.begin()).value());
        Behind& behind = touch(name);
        behind.shown = std::min(behind.shown, backlog_shows_.value_or(seen_));
        if (!behind.is_long) updated(name, copy_of(name).update(*pack_, bytes_max));
        TANIST_TRY(reopen_failed_pack());
    }
}

Unpacker::Behind& Unpacker::touch(const std::string& name) {
    if (!follows_ && !trusted_.contains(name)) doubted_.insert(name);
    return behind_.try_emplace(name, Behind{seen_, boot_now(), {}, false}).first->second;
}

Status Unpacker::find_changes() {
    Patterns patterns = TANIST_TRY(pack_->patterns());
    if (!watch_ || watch_->patterns() != patterns) {
        TANIST_TRY(patterns.write(layout_));  // the extension must know a file before it exists
        watch_.emplace(layout_.root(), std::move(patterns), false);
        return scan(false);
    }
    std::vector<DirectoryWatch::Change> local;
    const bool is_complete = watch_->take(local);
    const std::vector<Pack::Change> changes = TANIST_TRY(pack_->changes_after(last_change_));
    for (const Pack::Change& change : changes) {
        if (change.number - 1 != last_change_) return scan(false);
        last_change_ = change.number;
        if (!change.old_name.empty()) rename(change);
        touch(change.name).has_commits |= change.lists_pages;
    }
    for (const DirectoryWatch::Change& change : local) {
        if (check_name(change.name)) next_backlog_.insert(change.name);
    }
    return is_complete && boot_now() < scan_due_ ? ok_status() : scan(true);
}

Status Unpacker::scan(bool is_routine) {
    Result<std::vector<std::string>> names = pack_->names();
    const Result<int64_t> last = pack_->last_change();
    if (!names || !last) return names ? last.error() : names.error();
    scan_due_ = boot_now() + kRescanEvery;
    for (const std::string& directory : watch_->patterns().directories()) {
        Status listed = make_parents(layout_.root(), directory);
        if (listed) listed = watch_->list(directory, "", *names);
        if (listed) listed = watch_->patterns().mark(layout_, directory);
        ledger_.set_problem("./" + directory, listed);
        if (!listed) scan_due_ = boot_now() + 1s;
    }
    for (const auto& [name, known] : ledger_.files()) names->push_back(name);
    for (const std::string& name : *names) {
        if (check_name(name)) (is_routine ? next_backlog_ : backlog_).insert(name);
    }
    if (!is_routine && !backlog_shows_) backlog_shows_ = seen_;
    last_change_ = *last;
    return ok_status();
}

// This only spares a copy: update() makes both names equal to the pack in any case. A reader's WAL
// would stay under the old name.
void Unpacker::rename(const Pack::Change& change) {
    const Behind& old = touch(change.old_name);
    if (old.is_long || doubted_.contains(change.old_name) || old.failing_since.ns != 0 ||
        open_.contains(change.name) || is_slow_to_close(change.old_name))
        return;
    close(change.old_name);
    KnownFile known = ledger_.get(change.old_name);
    const std::string from = layout_.path_of(change.old_name);
    const std::string to = layout_.path_of(change.name);
    if (!is_at_rest(from, known.place) || !make_parents(layout_.root(), change.name) ||
        path_exists(to + "-wal") || !rename_to_new(from, to))
        return;
    if (const Result<FileStamp> stamp = stamp_of(to)) known.place.stamp = *stamp;
    ledger_.set(change.name, known);
    ledger_.set(change.old_name, {});
    note(NoteLevel::info, "database renamed", {{"name", change.name}, {"from", change.old_name}});
}

FileCopy& Unpacker::copy_of(const std::string& name) {
    Open& open = open_[name];
    open.used = boot_now();
    if (!open.copy) {
        open.copy = std::make_unique<FileCopy>(api_, layout_, name, ledger_.get(name),
                                               doubted_.contains(name));
    }
    return *open.copy;
}

void Unpacker::updated(const std::string& name, const Result<bool>& outcome) {
    const FileCopy& copy = *open_.at(name).copy;
    ledger_.set(name, copy.known());
    if (copy.known().has_other_writer && control_.notice(Topic::other_writer).empty()) {
        control_.set_notice(
            Topic::other_writer,
            "another program has checkpointed or written " + name +
                ", so its commits apply more slowly; stop that, and restart this daemon");
    }
    if (!copy.is_doubted()) doubted_.erase(name);
    Behind& behind = behind_.at(name);
    if (!outcome) {
        const Instant now = boot_now();
        if (behind.failing_since.ns == 0) behind.failing_since = now;
        behind.due = now + std::clamp<Nanos>((now - behind.failing_since) / 8, 1ms, 1s);
        failure_ = outcome.error();
        if (pack_ && pack_->failed()) {
            if (is_damage(failure_)) failure_.message += "; run tanist resync on the primary";
        } else if (failure_.is_bad_read) {
            failure_.message += "; if that lasts, move the file away: it comes back from the pack";
        }
        if (now - behind.failing_since >= kLockedFilePatience) ledger_.set_problem(name, failure_);
    } else if (!*outcome) {
        behind.is_long = true;
        behind.due = boot_now();  // files that have waited longer get a thread first
    } else {
        behind_.erase(name);
        backlog_.erase(name);
        ledger_.set_problem(name, ok_status());
        if (!copy.is_open() || (open_.size() > open_max_ && !is_slow_to_close(name))) close(name);
    }
}

// A deletion only waits for one sync, and each round looks at all files that are behind. So the
// deletions of neighbours share a thread.
std::vector<std::string> Unpacker::batch_from(const std::string& name) {
    std::vector<std::string> names;
    for (auto next = behind_.find(name); next != behind_.end() && names.size() < kDeletionsAtOnce;
         ++next) {
        const Behind& behind = next->second;
        if (!behind.is_long || behind.has_thread || behind.failing_since.ns != 0) break;
        const auto packed = pack_->find(next->first);
        if (!packed) failure_ = packed.error();  // for reopen_failed_pack()
        if (!packed || *packed) break;
        names.push_back(next->first);
    }
    return names.empty() ? std::vector{name} : names;
}

void Unpacker::begin_long_work(std::vector<std::string> names) {
    std::vector<FileCopy*> copies;
    for (const std::string& name : names) copies.push_back(&copy_of(name));
    auto outcomes = run_in_background([this, copies, for_readers = for_readers_] {
        std::vector<Result<bool>> each;
        const Instant end = boot_now() + kUnpackLongest;
        for (FileCopy* copy : copies) {
            each.push_back(update_at_length(api_, layout_, *copy, for_readers));
            if (boot_now() >= end) break;  // a new database may need one of these names
        }
        return each;
    });
    if (!outcomes.valid()) return updated(names[0], needs_thread(names[0]));
    for (const std::string& name : names) behind_.at(name).has_thread = true;
    long_work_.push_back({seen_, std::move(names), std::move(outcomes)});
}

void Unpacker::end_long_work(Wait wait) {
    for (auto work = long_work_.begin(); work != long_work_.end();) {
        if (wait == Wait::no && is_running(work->outcomes)) {
            ++work;
            continue;
        }
        const std::vector<Result<bool>> outcomes = work->outcomes.get();
        for (const std::string& name : work->names) behind_.at(name).has_thread = false;
        for (size_t i = 0; i < outcomes.size(); ++i) {
            const std::string& name = work->names[i];
            updated(name, outcomes[i]);
            if (!outcomes[i] || !*outcomes[i]) continue;
            Behind& again = touch(name);  // the pack may have gone on
            again.shown = work->began;
            again.has_commits = true;
        }
        work = long_work_.erase(work);
    }
}

bool Unpacker::is_slow_to_close(const std::string& name) const {
    const auto open = open_.find(name);
    return open != open_.end() && open->second.copy->wal_backlog_bytes() > limits::kLargeFileBytes;
}

void Unpacker::close(const std::string& name) {
    const auto open = open_.extract(name);
    if (!open) return;
    open.mapped().copy->close();
    ledger_.set(name, open.mapped().copy->known());
}

void Unpacker::close_idle() {
    const Instant now = boot_now();
    close_due_ = now + 1s;
    for (auto next = open_.begin(); next != open_.end();) {
        auto& [name, open] = *next++;
        if (now - open.used < kCloseAfter || behind_.contains(name)) continue;
        open.used = now;
        if (open.copy->write_back(limits::kLargeFileBytes))
            close(std::string(name));
        else if (open.copy->has_long_write_back(limits::kLargeFileBytes))
            touch(name);
        if (boot_now() - now < kChoreLongest) continue;
        close_due_ = boot_now() + kChoreLongest;
        return;
    }
}

}  // namespace tanist
