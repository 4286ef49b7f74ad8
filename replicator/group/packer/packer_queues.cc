// This file chooses a round's files. Thousands may have changed, and a round has time for hundreds.
// So each Work is in one of three states, and a round walks only the active ones:
//
//   active   it was just touched or stepped, or has a job, a connection, a thread or a request
//   queued   it needs only its next step, and waits for its turn in one of the queues
//   resting  it keeps failing, and waits for its next try
//
// A Work that is not active is sorted by its fields. So call activate() before you change it.
#include <algorithm>

#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"

namespace tanist {
namespace {

constexpr Nanos kRestForEach = 1ms;
constexpr Nanos kBetweenFolds = 10ms;
constexpr size_t kQueuedInRoundMax = 1024;  // of each queue

}  // namespace

Packer::Work& Packer::touch(const std::string& name, bool is_request) {
    auto& [key, work] = *work_.try_emplace(name, api_, layout_.path_of(name)).first;
    activate(key, work);
    const Instant now = work.touched_at = boot_now();
    if (!is_request || work.changed_at.ns == 0) work.changed_at = now;
    work.due = work.due.ns == 0 ? now : std::min(work.due, now);
    if (work.pending_since.ns == 0) work.pending_since = now;
    work.changed = true;
    work.overwritten |= overwritten_.erase(name) != 0;
    return work;
}

Packer::Work& Packer::activate(const std::string& name) {
    auto& [key, work] = *work_.find(name);
    activate(key, work);
    return work;
}

void Packer::activate(const std::string& key, Work& work) {
    active_.emplace(&key, &work);
    if (work.waits_in == nullptr) return;
    std::exchange(work.waits_in, nullptr)->erase({work.due, &key});
    inactive_changes_.erase({work.pending_since, &key});
}

void Packer::deactivate(const std::string& key, Work& work, Schedule& schedule) {
    active_.erase(&key);
    work.waits_in = &schedule;
    schedule.emplace(work.due, &key);
    if (work.pending_since.ns != 0 && !behind_.contains(key))
        inactive_changes_.emplace(work.pending_since, &key);
}

// Events, requests and scans for lost events end a rest. So the pause may grow with the number of
// resting files. Requires: the file is active, and has neither a job nor a connection.
void Packer::rest(const std::string& name) {
    auto& [key, work] = *work_.find(name);
    work.due = std::max(work.due, boot_now() + kRestForEach * std::ssize(resting_));
    deactivate(key, work, resting_);
}

void Packer::end_rest(const std::string& name) {
    const auto found = work_.find(name);
    if (found != work_.end() && found->second.waits_in == &resting_)
        activate(name).due = boot_now();
}

// Requires: the file is active.
void Packer::erase_work(const std::string& name) {
    const auto work = work_.find(name);
    active_.erase(&work->first);
    work_.erase(work);
}

// A later scan finds the changes again, but cannot tell a cp from a commit.
void Packer::clear_work() {
    for (const auto& [name, work] : work_) {
        if (work.overwritten) overwritten_.insert(name);
    }
    active_.clear();
    queued_.clear();
    resting_.clear();
    inactive_changes_.clear();
    work_.clear();
}

Nanos Packer::until_due() const {
    const Instant now = boot_now();
    Instant due = std::min(scan_due_, relisting_due_);
    if (!resting_.empty()) due = std::min(due, resting_.begin()->first);
    if (!backlog_.empty() || !unlisted_.empty() || !tickets_.empty()) due = now;
    const Instant long_step_due = long_steps_.has_room(now) ? now : now + 1ms;
    if (ledger_.problems().contains(".group")) due = std::min(due, round_at_ + kAfterPackFailure);
    if (folded_) due = std::min(due, round_at_ + kBetweenFolds);
    if (!untidy_.empty()) due = std::min(due, std::max(long_step_due, tidy_due_));
    const bool batch_is_full = !long_steps_.batch_has_room(now);
    const auto count = [&](Queue queue, Instant since) {
        const bool is_paced = queue == Queue::long_job || (batch_is_full && gives_way(queue));
        due = std::min(due, is_paced ? std::max(long_step_due, since) : since);
    };
    for (const auto& [name, work] : active_) count(work->queue(), work->due);
    for (const auto& [queue, files] : queued_) {
        if (!files.empty()) count(queue, files.begin()->first);
    }
    return std::max(due, not_before_) - now;
}

// Queues the files that need only a step, and notes what the others hold.
void Packer::survey_active() {
    jobs_ = kept_ = 0;
    in_background_.clear();
    overdue_reads_.clear();
    unfinished_.clear();
    for (auto next = active_.begin(); next != active_.end();) {
        const std::string& name = *next->first;
        Work& work = *(next++)->second;
        jobs_ += work.job.has_value();
        kept_ += work.view.is_kept() && !work.view.has_other_users();
        if (work.view.writes_back() || work.view.recovers() || is_running(work.saving))
            in_background_.insert(work.disk);
        if (const BoundedReader& reader = work.view.reader(); reader.is_reading())
            overdue_reads_.emplace_back(work.disk, *reader.overdue_since());
        if (is_unfinished_copy(name, work)) unfinished_.insert(name);
        if (work.needs_only_a_step() && !behind_.contains(name))
            deactivate(name, work, queued_[work.queue()]);
    }
}

std::map<Packer::Queue, Packer::DueFiles> Packer::find_due() {
    const Instant now = boot_now();
    while (!resting_.empty() && resting_.begin()->first <= now) activate(*resting_.begin()->second);
    survey_active();
    std::map<Queue, DueFiles> due;
    for (const auto& [queue, files] : queued_)
        std::copy_n(files.begin(), count_due(queue, kQueuedInRoundMax),
                    std::back_inserter(due[queue]));
    for (const auto& [name, work] : active_) {
        if (work->due <= now) due[work->queue()].emplace_back(work->due, name);
    }
    examined_until_ = listed_until_;
    round_files_ = 0;
    for (auto& [queue, files] : due) {
        std::ranges::sort(files);
        round_files_ += files.size();
        if (queue != Queue::long_job && !files.empty())
            examined_until_ = std::min(examined_until_, files.front().first);
    }
    return due;
}

// Counts only queued files.
size_t Packer::count_due(Queue queue, size_t most) const {
    const auto files = queued_.find(queue);
    if (files == queued_.end()) return 0;
    const Instant now = boot_now();
    size_t count = 0;
    for (const auto& [due, name] : files->second) {
        if (due > now || count == most) break;
        ++count;
    }
    return count;
}

}  // namespace tanist
