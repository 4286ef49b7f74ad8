// How the packer goes on beside a file or a disk that is slow, or hangs.
#include <algorithm>

#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"

namespace tanist {
namespace {

constexpr Nanos kReadPatience = 10ms;  // of one step
constexpr size_t kInBackgroundOnDiskMax = 2;
constexpr size_t kInBackgroundMax = 8;  // then only the pack's disk gets more

}  // namespace

// The longer something has lasted, the less it matters when its end is seen.
Instant Packer::next_poll(Instant since) {
    const Instant now = boot_now();
    return now + std::clamp<Nanos>((now - since) / 8, 2ms, 1s);
}

// False: the file waits for its disk.
// Each overdue read has a thread. If a disk has too many, its files wait for one to end. But no
// round can end without the pack's disk, so the packer itself then waits for that one.
bool Packer::begin_step(const std::string& name, Work& work) {
    BoundedReader& reader = work.view.reader();
    work.disk = lookups_.disk_of(name);
    const bool is_other_disk = work.disk != Lookups::kDiskOfPack;
    const std::optional<Instant> full_since = is_full_since(work.disk);
    std::optional<Instant> since = reader.is_reading() ? reader.overdue_since() : hangs_since(name);
    if (!since && is_other_disk) since = full_since ? full_since : probe(name, work);
    if (!since) since = prefetch(name, work);
    if (since) {
        wait_for_disk(name, work, *since);
        return false;
    }
    work.stepped_at = round_at_;
    reader.begin_step(worker_, full_since ? Nanos::max() : kReadPatience);
    if (std::exchange(work.waits_for_disk, false) && work.failing_since.ns == 0)
        ledger_.set_problem(name, ok_status());
    return true;
}

// True: a task of an unpacker has had this file, which has not caught up since.
bool Packer::has_had_task(const std::string& name) const {
    const auto has_it = [&](const HangingTask& task) {
        return std::ranges::count(task.names, name) != 0;
    };
    return behind_.contains(name) && std::ranges::any_of(hanging_, has_it);
}

// The events of a task's writes may come after its end, and must not pass for a copy.
void Packer::drop_ended_tasks() {
    const auto is_behind = [this](const std::string& name) { return behind_.contains(name); };
    hanging_.remove_if([&](const HangingTask& task) {
        return !is_running(task.end) && std::ranges::none_of(task.names, is_behind);
    });
}

std::optional<Instant> Packer::hangs_since(const std::string& name) const {
    for (const HangingTask& task : hanging_) {
        if (is_running(task.end) && std::ranges::count(task.names, name) != 0) return task.since;
    }
    return {};
}

// After a promotion, the first step of a file writes it. Returns since when the file's disk has not
// answered.
std::optional<Instant> Packer::probe(const std::string& name, const Work& work) {
    const auto known = ledger_.files().find(name);
    const bool is_marked = known != ledger_.files().end() && known->second.marked;
    const bool writes = behind_.contains(name) || (is_marked && is_writable());
    if (!writes || work.job || draining_ || lookups_.probe_disk(name)) return {};
    return lookups_.waits_since(directory_part(name)).value_or(boot_now());
}

// Returns since when the file waits for a lookup. A busy file needs none, so its commits wake no
// other thread.
std::optional<Instant> Packer::prefetch(const std::string& name, const Work& work) {
    Instant used = work.stepped_at;
    if (const auto known = ledger_.files().find(name); known != ledger_.files().end())
        used = std::max(used, known->second.place.seen);
    if (work.job || (used.ns != 0 && round_at_ - used < kNameStaysCached))
        return lookups_.overdue_since(name);
    return lookups_.prefetch_file(name) ? std::nullopt : lookups_.waits_since(name);
}

// Nothing: the disk may have another overdue read.
std::optional<Instant> Packer::is_full_since(Lookups::Disk disk) const {
    const bool are_all_full =
        disk != Lookups::kDiskOfPack && overdue_reads_.size() >= Lookups::kOverdueMax;
    size_t count = 0;
    Instant newest;
    for (const auto& [its_disk, since] : overdue_reads_) {
        if (its_disk != disk && !are_all_full) continue;
        ++count;
        newest = std::max(newest, since);
    }
    return count >= Lookups::kOverdueOnDiskMax ? std::optional(newest) : std::nullopt;
}

// For a checkpoint, a close, a recovery or a save. False: ask again in a later round.
bool Packer::take_thread(const Work& work) {
    if (in_background_.count(work.disk) >= kInBackgroundOnDiskMax ||
        (work.disk != Lookups::kDiskOfPack && in_background_.size() >= kInBackgroundMax))
        return false;
    in_background_.insert(work.disk);
    return true;
}

// A slow recovery would delay the other files, so it gets a thread. A large file keeps its
// connection until its write-back has had a thread. All programs may end at once, and those
// connections must leave descriptors for the log and the sockets.
bool Packer::puts_recovery_off(Work& work) {
    FileView& view = work.view;
    if (view.is_left_over() && !view.is_kept() && !work.is_awaited()) {
        const Result<FileStat> file = stat_path(view.path());
        // A program may have recovered the file since the last look.
        if (file && file->bytes >= limits::kLargeFileBytes && !view.refresh() &&
            view.is_left_over() && ++kept_ > kept_max_)
            return true;
    }
    return view.is_slow_to_recover() && (!take_thread(work) || view.begin_recovery());
}

// For a file that has had no look since its change.
bool Packer::may_be_copy(const std::string& name, const Work& work) const {
    return !ledger_.files().contains(name) || (work.reported_since.ns != 0 && !work.has_commits);
}

// A job stays, because a slow disk would otherwise never let it end. A file that may be a copy does
// not rest, because deletions wait for it.
void Packer::wait_for_disk(const std::string& name, Work& work, Instant since) {
    work.waits_for_disk = true;
    work.due = next_poll(since);
    const Nanos waited = boot_now() - since;
    if (waited >= kHangIsProblemAfter) ledger_.set_problem(name, hangs(work.view.path()));
    if (work.job) return;
    work.changed = true;
    work.view.unpin();
    if (waited >= kReportAfter && !work.view.reader().overdue_since() && !work.view.is_kept() &&
        !is_running(work.saving) && !may_be_copy(name, work))
        rest(name);
}

// Fails if a read, a lookup or a task has been running for `longest`. The node cannot stop until
// that ends.
Status Packer::check_reads(Nanos longest) const {
    const Instant now = boot_now();
    if (is_running(overdue_comparison_) && now - comparison_began_ >= longest)
        return hangs(compared_views_.back().path());
    for (const auto& [name, work] : work_) {
        const BoundedReader& reader = work.view.reader();
        if (reader.is_reading() && now - *reader.overdue_since() >= longest)
            return hangs(work.view.path());
    }
    for (const HangingTask& task : hanging_) {
        if (is_running(task.end) && now - task.since >= longest)
            return hangs(layout_.path_of(task.names[0]));
    }
    return lookups_.check(longest);
}

}  // namespace tanist
