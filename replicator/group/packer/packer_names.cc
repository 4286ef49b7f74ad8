// How the packer finds out which files there are.
#include <algorithm>

#include "replicator/base/background_pause.h"
#include "replicator/base/text/printable.h"
#include "replicator/group/diverged/diverged_files.h"
#include "replicator/group/packer/packer.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kStampsEvery = 1s;
constexpr Nanos kComparisonLongest = 2ms;  // between two rounds
constexpr Nanos kComparisonPauseMost = 1s;
constexpr uint32_t kComparisonBytes = 256u << 10;
constexpr size_t kStampsAtOnce = 1000;  // bounds the cost of an idle group
constexpr size_t kBacklogPolls = 256;
constexpr size_t kBacklogJobs = 32;
constexpr size_t kBacklogPrefetched = 32;
constexpr size_t kUnmarkedAtOnce = 200;

// On success, `added` is empty.
Status move_to_list(NameSet& added, const std::string& path) {
    if (added.empty()) return ok_status();
    NameSet names = TANIST_TRY(read_names(path));
    names.insert(added.begin(), added.end());
    TANIST_TRY(write_names(path, names));
    added.clear();
    return ok_status();
}

bool is_unwritten_since(const FilePlace& known, FilePlace now) {
    now.stamp.changed_ns = known.stamp.changed_ns;  // a chmod writes nothing
    const bool is_same_wal =
        now.wal.salt == known.wal.salt && now.wal.max_frame == known.wal.max_frame;
    return now.stamp == known.stamp && (now.wal.max_frame == 0 || is_same_wal);
}

Error still_changes(const std::string& name) {
    return {Errc::busy, name + " is still being written or read"};
}

// Compares the pages after the turn's, up to `last`. The file had the packed state at `known`, and
// the pages of later commits are left out. A file with another stamp proves nothing, because the
// next round may pack all its pages.
Result<bool> has_pages(FileView& view, Pack& pack, const PackedFile& packed, const FilePlace& known,
                       const ComparisonQueue::Turn& turn, uint32_t last) {
    const auto differs = [&]() -> Result<bool> {
        if (!known.stamp_counts || TANIST_TRY(stamp_of(view.path())) != known.stamp)
            return still_changes(turn.name);
        return false;
    };
    if (const Status viewed = view.refresh(); !viewed) {
        const Errc code = viewed.error().code;
        return code == Errc::invalid || code == Errc::corrupt ? differs() : viewed.error();
    }
    const auto later = TANIST_TRY(view.changed_since(known));
    if (!later || view.page_bytes() != packed.page_bytes) return still_changes(turn.name);
    PageList pages;
    add_range(pages, turn.pages, std::min({last, packed.pages, view.pages()}));
    std::erase_if(pages, [&](uint32_t pgno) { return std::ranges::binary_search(*later, pgno); });
    return TANIST_TRY(differing_pages(view, pack, packed, pages)).empty() ? true : differs();
}

}  // namespace

// A scan does not show the order of changes, so a deletion must wait for all that it has found.
Status Packer::take_backlog() {
    size_t jobs = std::ranges::count_if(active_, [now = boot_now()](const auto& one) {
        return one.second->due <= now && one.second->queue() == Queue::bulk;
    });
    jobs = std::min(jobs + count_due(Queue::bulk, kBacklogJobs), kBacklogJobs - 1);
    for (size_t polls = 0; polls < kBacklogPolls && jobs < kBacklogJobs && !backlog_.empty();
         ++polls, backlog_.pop_front()) {
        if (polls % kBacklogPrefetched == 0) prefetch_backlog();
        const std::string& name = backlog_.front();
        // A scan is no change, so the grace time of an absent file goes on.
        if (const auto work = work_.find(name); work != work_.end() && work->second.changed) {
            const Instant due = work->second.due;
            if (due > backlog_since_ && due <= boot_now() && work->second.waits_in != &resting_)
                activate(name).due = backlog_since_;
            continue;
        }
        const KnownFile known = ledger_.get(name);
        const auto packed = pack_->find(name);
        if (pack_->failed()) return packed.error();
        if (packed && *packed && (*packed)->tag == known.tag && !(known.marked && is_writable()) &&
            watch_.patterns().match(name) && !ledger_.problems().contains(name) &&
            !lookups_.waits_since(name) && !watch_.has_wal(name) &&
            is_unchanged(layout_.path_of(name), known.place))
            continue;
        Instant& due = touch(name).due;
        due = std::min(due, backlog_since_);
        ++jobs;
    }
    return ok_status();
}

void Packer::prefetch_backlog() {
    std::vector<Lookups::Lookup> lookups;
    for (size_t i = 0; i < std::min(backlog_.size(), kBacklogPrefetched); ++i) {
        const std::string& name = backlog_[i];
        lookups.push_back({name, [path = layout_.path_of(name)]() -> Worker::Then {
                               static_cast<void>(stamp_of(path));
                               return {};
                           }});
    }
    lookups_.run(std::move(lookups));
}

// A directory's watch reports no write through a mapping, or through a hard link elsewhere. It does
// not even report that such a link was made.
void Packer::compare_stamps() {
    stamps_due_ = boot_now() + kStampsEvery;
    keep_comparison();
    if (!is_writable()) return;
    compare_directories();
    if (uncompared_.empty()) {
        for (const auto& [name, known] : ledger_.files())
            uncompared_.emplace_back(name, known.place.stamp);
    }
    const auto root = std::make_shared<const Result<File>>(
        File::open_unchecked(layout_.root(), File::Mode::read));
    std::vector<Lookups::Lookup> lookups;
    for (; lookups.size() < kStampsAtOnce && !uncompared_.empty(); uncompared_.pop_back()) {
        const auto compare = [this, root, file = uncompared_.back()]() -> Worker::Then {
            const auto& [name, known] = file;
            const Result<FileStamp> stamp =
                *root ? stamp_in(**root, name) : stamp_of(layout_.path_of(name));
            if (!stamp || *stamp == known) return {};
            return [this, name = name, found = *stamp] {
                if (!work_.contains(name) && found != ledger_.get(name).place.stamp) touch(name);
            };
        };
        lookups.push_back({uncompared_.back().first, compare});
    }
    lookups_.run(std::move(lookups));
}

void Packer::compare_all() {
    const auto lock = enter();
    comparison_.add(ledger_.names());
    keep_comparison();
}

void Packer::keep_comparison() {
    ledger_.set_problem(".compared", move_to_list(unrecorded_, layout_.differing()));
    if (unrecorded_.empty()) comparison_.keep();
}

// Runs between the rounds. It has its own connection, so that damage in the pack fails no round.
// The pages are seldom in the cache, so the rounds go on beside a step that waits for the disk.
Nanos Packer::compare_pages() {
    const auto pause = [this] {
        const Nanos worked = std::max(boot_now() - comparison_began_, kComparisonLongest);
        comparison_due_ = boot_now() + background_pause(worked, kComparisonPauseMost);
    };
    if (is_running(overdue_comparison_)) return (boot_now() - comparison_began_) / 4;
    if (overdue_comparison_.valid()) {
        overdue_comparison_.get()();
        pause();
    }
    if (is_running(long_catch_up_.outcome)) return kComparisonPauseMost;  // it has a connection
    close_compared_views();
    if (!is_writable()) {
        comparison_.end_notice();
        return Nanos::max();
    }
    const Instant now = boot_now();
    if (const Instant due = std::max(comparison_.due(), comparison_due_); now < due)
        return due - now;
    comparison_began_ = now;
    Result<std::unique_ptr<Pack>> opened = Pack::open_to_read(api_, layout_.db);
    const std::shared_ptr<Pack> pack = opened ? std::move(*opened) : nullptr;
    do {
        pack ? compare_step(pack) : comparison_.postpone(opened.error());
        if (overdue_comparison_.valid()) return kComparisonLongest;
        close_compared_views();
    } while (comparison_.due() <= now && !(pack && pack->failed()) &&
             boot_now() - now < kComparisonLongest);
    pause();
    return comparison_due_ - boot_now();
}

// The packer may have connected to the file during an overdue step.
void Packer::close_compared_views() {
    compared_views_.remove_if([this](const FileView& view) {
        return std::ranges::none_of(
            active_, [&](const auto& one) { return view.would_unlock(one.second->view); });
    });
}

void Packer::compare_step(const std::shared_ptr<Pack>& pack) {
    const ComparisonQueue::Turn turn = comparison_.turn();
    const auto packed = pack->find(turn.name);
    if (!packed) return comparison_.postpone(packed.error());
    if (!*packed || turn.pages >= (*packed)->pages) return comparison_.finish();
    const KnownFile known = ledger_.get(turn.name);
    const auto work = work_.find(turn.name);
    const bool is_in_use = work != work_.end() && (work->second.job || work->second.view.is_kept());
    if (is_in_use || behind_.contains(turn.name) || known.tag != (*packed)->tag ||
        !close_former_names(turn.name))
        return comparison_.postpone(still_changes(turn.name));
    FileView& view = compared_views_.emplace_back(api_, layout_.path_of(turn.name));
    const auto compare = [this, turn, &view, pack, file = **packed, place = known.place] {
        const uint32_t last = turn.pages + kComparisonBytes / file.page_bytes;
        const Result<bool> is_equal = has_pages(view, *pack, file, place, turn, last);
        return [this, turn, last, is_equal, failed = pack->failed()] {
            compared(turn, last, is_equal, failed);
        };
    };
    Worker::Outcome outcome = worker_.run({compare}, {}, kComparisonLongest);
    for (const Worker::Then& then : outcome.ended) then();
    overdue_comparison_ = std::move(outcome.overdue);
}

// The disk may have damaged the file, so a difference is reported and not packed. A read that keeps
// failing counts as a difference.
void Packer::compared(const ComparisonQueue::Turn& turn, uint32_t pages,
                      const Result<bool>& is_equal, bool pack_failed) {
    if (comparison_.turn().name != turn.name)
        return;  // compare_all() has changed the order meanwhile
    if (!is_equal && (!is_equal.error().is_bad_read || pack_failed ||
                      turn.failures < ComparisonQueue::kFailuresUnreported))
        return comparison_.postpone(is_equal.error());
    if (is_equal && *is_equal) return comparison_.advance(pages);
    note(NoteLevel::error, "a database differs from the pack", {{"name", turn.name}});
    unrecorded_.insert(turn.name);
    differing_lives_.insert(ledger_.get(turn.name).life);
    comparison_.finish();
}

// The difference travels when the file is read whole, and the replicas must then keep a copy. That
// gives the file another life, so it happens once.
Status Packer::recall_differing() {
    const NameSet names = TANIST_TRY(read_names(layout_.differing()));
    if (names.empty()) return ok_status();
    const std::shared_ptr<Pack> pack = TANIST_TRY(Pack::open_to_read(api_, layout_.db));
    for (const std::string& name : names) {
        if (const auto packed = TANIST_TRY(pack->find(name))) differing_lives_.insert(packed->life);
    }
    return ok_status();
}

// Runs between the rounds. The next round meets any error of the pack, and reports it.
std::map<std::string, PackedFile> Packer::find_removed_wals() const {
    std::map<std::string, PackedFile> found;
    const auto pack = Pack::open_to_read(api_, layout_.db);
    if (!pack) return found;
    std::optional<UsersOfRemovedWals> users;
    const auto names = (*pack)->names_with_awaited_wal();
    for (const std::string& name : names ? *names : std::vector<std::string>()) {
        const auto packed = (*pack)->find(name);
        if (packed && *packed && is_only_wal_removed(**packed, layout_.path_of(name), users) &&
            watch_.patterns().match(name) && check_directory(directory_part(name)) &&
            ledger_.refuse_if_served(name))
            found[name] = **packed;
    }
    return found;
}

// After a change of its mark, such a file would pass for a restored one.
void Packer::spare_removed_wals(std::vector<std::string>& to_mark) {
    const auto found = find_removed_wals();
    std::erase_if(to_mark, [&](const std::string& name) { return found.contains(name); });
    if (found.empty() || gate_ != Gate::closed) return ledger_.set_problem(".wals", ok_status());
    ledger_.set_problem(
        ".wals", corrupt(found.begin()->first +
                         " has lost commits with its -wal, and may lack the read-only mark; leave "
                         "it alone: it gets them back when this node leads or follows"));
}

// The list may have been removed or cut. A file belongs on it if the pack has another node's state
// that the file never had. But a kill may come before the pack records a catch-up. So a file that
// has changed stays the truth, and the pack's state of it is saved.
Status Packer::complete_behind() {
    const auto pack = Pack::open_to_read(api_, layout_.db);
    if (!pack) return ok_status();  // the first round reports it
    const size_t listed = behind_.size();
    for (const auto& [name, known] : ledger_.files()) {
        if (!known.marked || behind_.contains(name)) continue;
        const auto packed = (*pack)->find(name);
        if (!packed || !*packed || (*packed)->identity == known.place.stamp.identity() ||
            tag_of_earlier_boot((*packed)->tag) == tag_of_earlier_boot(known.tag))
            continue;
        FileView view(api_, layout_.path_of(name));
        const bool is_viewed = view.refresh_steadily().ok();
        if (view.place().stamp.identity() == (*packed)->identity) continue;
        if (is_viewed && is_unwritten_since(known.place, view.place())) {
            note(NoteLevel::warning, "a database lacks commits of the pack", {{"name", name}});
            behind_.insert(name);
        } else {
            unsaved_tags_.insert(std::to_string((*packed)->tag));
        }
    }
    return behind_.size() == listed ? ok_status() : write_names(layout_.behind(), behind_);
}

// Closes the gates of files whose WALs were removed. catch_up() saves each file, and gives it the
// pack's state. Until then this call may be repeated.
Status Packer::leave_behind(const std::map<std::string, PackedFile>& files) {
    if (files.empty()) return ok_status();
    NameSet doubted = TANIST_TRY(read_doubted(layout_));
    NameSet behind = behind_;
    for (const auto& [name, packed] : files) behind.insert(name);
    TANIST_TRY(write_names(layout_.behind(), behind));
    behind_ = std::move(behind);
    control_->group.files_lead.store(0);
    std::optional<UsersOfRemovedWals> users;
    for (const auto& [name, packed] : files) {
        const std::string path = layout_.path_of(name);
        // If a commit has slipped in, it is taken back. So no later answer may confirm it.
        if (!is_only_wal_removed(packed, path, users)) control_->installs.fetch_add(1);
        doubted.insert(name);  // the removal of its mark may have gone with the WAL
        KnownFile known{.tag = tag_of_earlier_boot(packed.tag), .place = {}, .life = packed.life};
        if (const Result<FileStamp> stamp = stamp_of(path)) known.place.stamp = *stamp;
        ledger_.set(name, known);
        unsaved_tags_.erase(std::to_string(packed.tag));
        const std::string sentence =
            name +
            " has lost commits with its -wal, and gets them back from the "
            "pack; if that undoes a restore, copy the file again, or see: tanist diverged list";
        note(NoteLevel::error, "a database has lost its WAL", {{"reason", sentence}});
        control_.set_notice(Topic::loss, sentence);
    }
    ledger_.save();
    return write_names(layout_.doubted(), doubted);
}

// A file that lacks commits takes its closed gate to the new name. catch_up() releases both names.
Status Packer::keep_behind(const std::string& from, const std::string& to) {
    NameSet doubted = TANIST_TRY(read_doubted(layout_));
    if (doubted.contains(from)) doubted.insert(to);
    TANIST_TRY(write_names(layout_.doubted(), doubted));
    behind_.insert(to);
    for (HangingTask& task : hanging_) {
        if (std::ranges::count(task.names, from) != 0) task.names.push_back(to);
    }
    return write_names(layout_.behind(), behind_);
}

// What is known against a file goes to its new name. A full disk must not stop the rename.
void Packer::keep_doubts(const std::map<std::string, std::string>& new_names) {
    if (new_names.empty()) return;
    NameSet overwritten;
    for (const auto& [from, to] : new_names) {
        if (std::exchange(touch(from).overwritten, false)) overwritten.insert(to);
    }
    for (const std::string& name : overwritten) touch(name).overwritten = true;
    const Result<NameSet> listed = read_names(layout_.differing());
    NameSet before = unrecorded_, after;
    if (listed) before.insert(listed->begin(), listed->end());
    for (const std::string& name : before)
        after.insert(new_names.contains(name) ? new_names.at(name) : name);
    if (after == before) return;
    unrecorded_ = listed && write_names(layout_.differing(), after) ? NameSet() : after;
}

// The name no longer means the file of its view. A slow close goes on beside the rounds.
void Packer::give_up_name(const std::string& name) {
    const FileView& view = touch(name).view;
    const int64_t identity = view.place().stamp.identity();
    if (view.is_kept() || view.is_slow_to_close()) closing_[name] = identity;
    start_over(name);
    continue_closing(name, identity);
}

bool Packer::still_closes(const std::string& name, int64_t identity) const {
    const auto work = work_.find(name);
    if (work == work_.end() || work->second.job) return false;
    const FileView& view = work->second.view;
    return view.place().stamp.identity() == identity && (view.needs_close() || view.recovers());
}

// Programs may open the renamed file, which lacks the commits of its former WAL. So this close
// waits neither for its turn in a queue nor for a free thread. False: it has ended.
bool Packer::continue_closing(const std::string& name, int64_t identity) {
    if (!still_closes(name, identity)) return false;
    FileView& view = work_.at(name).view;
    if (!view.writes_back() && !view.recovers()) view.begin_close();
    return true;
}

// Call this before a look at a file. That look would drop the locks of a view by a former name, and
// miss the commits that this view has yet to write back. False: such a view is still closing.
bool Packer::close_former_names(const std::string& name) {
    if (closing_.empty()) return true;
    const Result<FileStamp> stamp = stamp_of(layout_.path_of(name));
    return !stamp || std::ranges::all_of(closing_, [&](const auto& one) {
        return one.first == name || !still_closes(one.first, stamp->identity()) ||
               try_close(work_.at(one.first));
    });
}

// The pack may lack such a file, so that find_renames() does not know its former name. A second
// name gets no look.
void Packer::close_renamed_connections(const std::map<std::string, FileStamp>& strangers) {
    for (const auto& active : active_) {
        const std::string* name = active.first;
        Work* work = active.second;
        const auto is_new_name = [&](const auto& one) {
            return one.second.identity() == work->view.place().stamp.identity() &&
                   one.first != *name && ledger_.refuse_if_served(one.first);
        };
        if (work->view.is_kept() && std::ranges::any_of(strangers, is_new_name))
            give_up_name(*name);
    }
}

// After a kill, the ledger may be older than the pack. But if both have the same life under a name,
// the pack's identity may be from an earlier term. This node may have given that file other pages.
Result<std::map<int64_t, std::string>> Packer::find_former_names(
    const std::set<int64_t>& identities) {
    std::map<int64_t, std::string> names;
    for (const auto& [identity, name] : TANIST_TRY(pack_->names_of(identities))) {
        const KnownFile known = ledger_.get(name);
        const auto packed = TANIST_TRY(pack_->find(name));
        if (!packed || known.tag == 0 || known.life != packed->life) names.emplace(identity, name);
    }
    for (const int64_t identity : identities) {
        for (const std::string& name : ledger_.names_of(identity)) names.emplace(identity, name);
    }
    return names;
}

// All renames are found before any is made, because the old name of one may be the new name of
// another. They precede the jobs, so a reused name does not displace the data that it had.
Status Packer::find_renames() {
    if (arrivals_.empty()) return ok_status();
    control_->group.name_changes.fetch_add(1);
    // A second name may have become the only one.
    for (const auto& [name, work] : active_) {
        if (work->is_second_name || (work->failing_since.ns != 0 && !work->waits_for_disk))
            arrivals_.insert(*name);
    }
    std::map<std::string, FileStamp> strangers;
    for (const std::string& name : std::exchange(arrivals_, {})) {
        const Result<FileStamp> stamp = stamp_of(layout_.path_of(name));
        if (stamp && stamp->identity() != ledger_.get(name).place.stamp.identity() &&
            check_name(name) && !behind_.contains(name))
            strangers[name] = *stamp;
    }
    if (strangers.empty()) return ok_status();
    std::set<int64_t> identities;
    for (const auto& [name, stamp] : strangers) identities.insert(stamp.identity());
    close_renamed_connections(strangers);
    auto owners = TANIST_TRY(find_former_names(identities));
    std::map<std::string, std::tuple<std::string, PackedFile, KnownFile>> renames;
    for (const auto& [name, stamp] : strangers) {
        const std::string& from = owners[stamp.identity()];
        if (!check_name(from)) continue;
        const KnownFile known = ledger_.get(from);
        const Result<FileStamp> left = stamp_of(layout_.path_of(from));
        const bool is_proved =
            stamp.born_ns != 0 || stamp.modified_ns == known.place.stamp.modified_ns;
        if (!is_proved || (left && left->identity() == stamp.identity())) continue;
        auto moved = pack_->find(from);
        const auto replaced = pack_->find(name);
        if (!moved || !replaced) return moved ? replaced.error() : moved.error();
        if (!*moved) continue;
        PackedFile& file = **moved;
        // After a kill the ledger may be old, and another database may have that name by now.
        if (file.identity != stamp.identity() && file.life != known.life) continue;
        if (!behind_.contains(from)) file.identity = stamp.identity();  // see complete_behind()
        if (*replaced) untidy_.insert((*replaced)->id);
        renames[from] = {name, file, known};
    }
    for (const auto& [from, rename] : renames) {
        if (behind_.contains(from)) TANIST_TRY(keep_behind(from, std::get<0>(rename)));
    }
    std::map<std::string, std::string> new_names;
    for (const auto& [from, rename] : renames) new_names[from] = std::get<0>(rename);
    keep_doubts(new_names);
    for (const auto& [from, rename] : renames) ledger_.set(from, {});
    for (const auto& [from, rename] : renames) {
        const auto& [to, file, known] = rename;
        give_up_name(from);
        give_up_name(to);
        TANIST_TRY(pack_->rename(file, from, to));
        ledger_.set(to, known);
        control_->group.renamed.fetch_add(1);
        note(NoteLevel::info, "database renamed", {{"name", to}, {"from", from}});
    }
    return ok_status();
}

Status Packer::mark_all() {
    scan_due_ = {};
    Status outcome = ok_status();
    std::vector<std::string> names;
    for (const std::string& directory : watch_.patterns().directories()) {
        const Status listed = watch_.list(directory, "", names);
        // If an absent directory comes later, a routine round marks its files.
        const Result<bool> may_hide_files = listed ? false : is_there(layout_.path_of(directory));
        if (!may_hide_files || *may_hide_files) outcome = listed;
        lookups_.record_disk(directory);
    }
    if (gate_ != Gate::closed) ledger_.set_problem(".wals", ok_status());
    if (is_writable() && names.size() > kUnmarkedAtOnce) return outcome;
    if (!draining_) spare_removed_wals(names);
    std::unique_ptr<Pack> pack;
    if (!is_writable()) {  // the fence must hold even without the pack
        if (auto opened = Pack::open_to_read(api_, layout_.db)) pack = std::move(*opened);
    }
    for (const std::string& name : names) {
        // If its disk hangs, the file's step takes the mark off.
        if (is_writable() && ledger_.get(name).marked && !lookups_.await_disk(name)) continue;
        // The close of a second view would drop the locks of the first.
        const auto work = work_.find(name);
        FileView own(api_, layout_.path_of(name));
        if (work == work_.end() || !work->second.job) {
            FileView& view = work == work_.end() ? own : activate(name).view;
            if (const Status set = set_mark(name, view, !is_writable(), pack.get()); !set)
                outcome = set;
        } else if (!ledger_.get(name).marked) {
            outcome = Error{Errc::busy, name + " is still being read"};
        }
    }
    std::vector<DirectoryWatch::Change> own;
    if (is_writable()) watch_.take(own);  // the scan finds the changes of others
    return outcome;
}

}  // namespace tanist
