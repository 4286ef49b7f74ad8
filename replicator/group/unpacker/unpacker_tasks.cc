// The tasks of the unpacker: everything that reads or writes a database of the group.
#include <algorithm>
#include <cerrno>

#include "replicator/group/mounts.h"
#include "replicator/group/unpacker/unpacker.h"
#include "replicator/os/clock.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kAfterNoRoomLongest = 30s;
constexpr uint32_t kCompareStepBytes = 1u << 20;
constexpr Nanos kPauseForLateFile = 2ms;  // for each one
constexpr Nanos kCloseAfter = 2s;
// A connection costs as much as several writes without one. It pays only if commits come often.
constexpr Nanos kBusyWithin = 1s;
constexpr Nanos kTaskPatience = 20ms;
constexpr Nanos kSlowCallsLongest = 6s;     // all together, in a promotion
constexpr Nanos kWorkIsStalledAfter = 20s;  // as for a single database
constexpr size_t kLongUpdatesMax = 2;       // so that one huge file holds up no other large change
// If a whole disk hangs, each of its files would keep a thread. Other disks get the rest.
// On the pack's disk, each directory has this limit.
constexpr size_t kOverdueOnDiskMax = 4;
constexpr size_t kOverdueMax = 8;
constexpr size_t kDeletionsAtOnce = 32;
constexpr size_t kDeletionsSearched = 128;

// A view is refused while a reader is in the middle of its open.
bool proves_nothing(const Error& error) {
    return error.code == Errc::busy || error.code == Errc::refused ||
           error.code == Errc::not_found || error.os_code == EACCES ||
           (may_be_transient(error) && error.os_code != EIO);
}

bool is_slow_to_close(const FileCopy& copy) {
    return copy.wal_backlog_bytes() > limits::kLargeFileBytes;
}

// FileCopy::update(), whose errors get a remedy. `closes`: too many files are open.
Result<bool> update_copy(FileCopy& copy, Pack& pack, uint64_t bytes_max, bool closes) {
    const Result<bool> done = copy.update(pack, bytes_max);
    if (done) {
        if (*done && closes && !is_slow_to_close(copy)) copy.close();
        return done;
    }
    Error failure = done.error();
    if (pack.failed()) {
        if (is_damage(failure)) failure.message += "; run tanist resync on the primary";
    } else if (failure.is_bad_read) {
        failure.message += "; if that lasts, move the file away: it comes back from the pack";
    }
    return failure;
}

// Returns what is known of the file under its new name. Nothing: it was not renamed. A reader's
// WAL would stay under the old name, and SQLite would play back a journal of the new name. An idle
// connection would join the file to the next WAL of the old name.
std::optional<KnownFile> rename_at_rest(const Layout& layout, const Pack::Change& change,
                                        KnownFile known) {
    const std::string from = layout.path_of(change.old_name);
    const std::string to = layout.path_of(change.name);
    if (!is_at_rest(from, known.place) || is_open_by_program(from) ||
        !check_mounts(layout, directory_part(change.name)) ||
        !make_parents(layout.root(), change.name) || path_exists(to + "-wal") ||
        path_exists(to + "-journal") || !rename_to_new(from, to))
        return std::nullopt;
    if (const Result<FileStamp> stamp = stamp_of(to)) known.place.stamp = *stamp;
    note(NoteLevel::info, "database renamed", {{"name", change.name}, {"from", change.old_name}});
    return known;
}

}  // namespace

// -- threads

bool Unpacker::may_begin(const std::string& name) const {
    const auto behind = long_work_.empty() ? behind_.end() : behind_.find(name);
    return behind == behind_.end() ? has_room_for_overdue(name) : may_begin(name, behind->second);
}

bool Unpacker::may_begin(const std::string& name, const Behind& behind) const {
    return !behind.has_thread && has_room_for_overdue(name);
}

// Any task may become overdue, and then keeps a thread.
bool Unpacker::has_room_for_overdue(const std::string& name) const {
    if (long_work_.size() < kOverdueOnDiskMax) return true;
    size_t overdue = 0;
    size_t on_disk = 0;
    const Lookups::Disk disk = lookups_.disk_of(name);
    for (const LongWork& work : long_work_) {
        if (!work.is_overdue) continue;
        ++overdue;
        on_disk += disk == Lookups::kDiskOfPack
                       ? directory_part(work.names[0]) == directory_part(name)
                       : lookups_.disk_of(work.names[0]) == disk;
    }
    return overdue < kOverdueMax && on_disk < kOverdueOnDiskMax;
}

size_t Unpacker::free_threads() const {
    const size_t used =
        std::ranges::count_if(long_work_, [](const LongWork& one) { return !one.is_overdue; });
    return kLongUpdatesMax - std::min(used, kLongUpdatesMax);
}

Nanos Unpacker::task_patience() const { return does_all() ? kHangPatience : kTaskPatience; }

// The tasks that have not begun by `until` are dropped.
bool Unpacker::run(std::vector<Task> tasks, Instant until, Nanos patience) {
    std::vector<Worker::Call> calls;
    for (Task& task : tasks) calls.push_back(std::move(task.call));
    Worker::Outcome outcome = worker_.run(std::move(calls), until, patience);
    for (const Worker::Then& then : outcome.ended) then();
    if (!outcome.overdue.valid()) return true;
    add_long_work(std::move(tasks[outcome.ended.size()].names), std::move(outcome.overdue), true);
    await_room();
    return false;
}

void Unpacker::add_long_work(std::vector<std::string> names, std::future<Worker::Then> then,
                             bool is_overdue) {
    for (const std::string& name : names) {
        take_from_backlog(name);
        Behind& behind = touch(name);
        behind.has_thread = true;
        behind.is_touched = false;
    }
    long_work_.push_back({seen_, boot_now(), is_overdue, std::move(names), std::move(then)});
}

// An overdue task has had some of that patience. The status must name a file for which a stop
// waits.
void Unpacker::await_long_work(Nanos patience) {
    const Instant began = boot_now();
    for (const LongWork& work : long_work_) {
        const auto left = [&] {
            return patience - (boot_now() - (work.is_overdue ? work.since : began));
        };
        while (left() > 0ns &&
               work.then.wait_for(std::min<Nanos>(left(), 1s)) == std::future_status::timeout) {
            report_long_work();
            ledger_.publish(control_->group);
        }
    }
    end_long_work();
}

// A file that gets no turn in such a round stays behind, or in doubt. Calls that are merely slow
// must not cause that. But all databases wait for a promotion, so that has a limit.
void Unpacker::await_room() {
    const auto may_make_room = [this](const LongWork& work) {
        return work.is_overdue && boot_now() - work.since < kHangIsProblemAfter &&
               !has_room_for_overdue(work.names[0]);
    };
    if (!does_all() || long_work_.empty()) return;
    if (context_->interrupted.load() && !makes_room_until_)
        makes_room_until_ = boot_now() + kSlowCallsLongest;
    for (; boot_now() < makes_room_until_.value_or(Instant{INT64_MAX}); pause_for(kLongWorkPoll)) {
        end_long_work();
        if (std::ranges::none_of(long_work_, may_make_room)) return;
    }
}

void Unpacker::end_long_work() {
    long_work_.remove_if([&](LongWork& work) {
        if (is_running(work.then)) return false;
        const Worker::Then then = work.then.get();
        if (work.is_named) ledger_.set_problem(work.names[0], ok_status());
        std::vector<std::string> touched;
        for (const std::string& name : work.names) {
            take_from_backlog(name);
            Behind& behind = behind_.at(name);
            behind.has_thread = false;
            if (behind.is_touched) touched.push_back(name);
        }
        then();
        for (const std::string& name : touched) {
            if (behind_.contains(name)) continue;
            Behind& again = touch(name);
            again.shown = work.began;
            again.has_commits = true;
            if (name == work.names[0]) again.old_changes = std::move(work.old_changes);
        }
        return true;
    });
    report_long_work();
}

void Unpacker::take_hanging_tasks() {
    for (HangingTask& task : std::exchange(hanging_, {})) {
        if (!is_running(task.end)) continue;
        add_long_work(std::move(task.names), std::move(task.end), true);
        long_work_.back().since = task.since;
        long_work_.back().is_taken_over = true;
    }
    await_room();
}

// The result of a task would use this unpacker, so it is dropped. That closes the task's files,
// which may hang, too. If the system gives no thread for that, this call waits.
void Unpacker::leave_hanging_tasks() {
    struct Remains {
        std::shared_ptr<Context> context;  // is destroyed last
        std::vector<std::shared_ptr<const FileCopy>> copies{};
        std::future<Worker::Then> then{};
    };
    const auto leave = [this](std::vector<std::string> names, Instant since, Remains remains) {
        for (const std::string& name : names) {
            touch(name);
            if (auto open = open_.extract(name))
                remains.copies.push_back(std::move(open.mapped().copy));
        }
        auto end = run_in_background(
            [all = std::make_unique<Remains>(std::move(remains))]() mutable -> Worker::Then {
                if (all->then.valid()) all->then.wait();
                all.reset();
                return [] {};
            });
        if (end.valid()) hanging_.push_back({std::move(names), since, std::move(end)});
    };
    for (LongWork& work : std::exchange(long_work_, {})) {
        if (work.is_taken_over)
            hanging_.push_back({std::move(work.names), work.since, std::move(work.then)});
        else
            leave(work.names, work.is_overdue ? work.since : boot_now(),
                  {context_, {std::move(work.copy)}, std::move(work.then)});
    }
    std::vector<std::string> unclosed;  // their disks have too many overdue tasks
    for (const auto& [name, open] : open_) unclosed.push_back(name);
    if (!unclosed.empty()) leave(unclosed, boot_now(), {context_});
}

// Nothing tells a large update from one that hangs. So only an overdue task is a problem of the
// whole node, which cannot stop until that task ends.
void Unpacker::report_long_work() {
    Status of_node = lookups_.check(kWorkIsStalledAfter);
    for (LongWork& work : long_work_) {
        if (!is_running(work.then)) continue;
        const Nanos age = boot_now() - work.since;
        work.is_named = age >= (work.is_overdue ? kHangIsProblemAfter : kWorkIsStalledAfter);
        if (!work.is_named) continue;
        const std::string path = layout_.path_of(work.names[0]);
        const Error is_long{
            Errc::busy,
            "one update of " + path + " takes long; unless it is very large, look at its disk"};
        ledger_.set_problem(work.names[0], work.is_overdue ? hangs(path) : is_long);
        if (of_node && work.is_overdue && age >= kWorkIsStalledAfter) of_node = hangs(path);
    }
    ledger_.set_problem(".hangs", of_node);
    control_->group.long_work_since_ns.store(long_work_.empty() ? 0 : long_work_.front().since.ns);
}

// -- updating

// A new copy joins `open_` only after its task, which may never begin.
std::shared_ptr<FileCopy> Unpacker::copy_of(const std::string& name) {
    const auto open = open_.find(name);
    auto copy = open != open_.end() ? open->second.copy
                                    : std::make_shared<FileCopy>(
                                          api_, layout_, name, ledger_.get(name), is_doubted(name));
    copy->interrupt_at(context_->interrupted);
    if (const auto behind = behind_.find(name); behind != behind_.end())
        copy->recall(behind->second.old_changes);
    return copy;
}

Status Unpacker::update(const std::vector<std::string>& names, Queue queue, Instant until) {
    std::vector<Task> tasks;
    size_t open_at_most = open_.size();
    for (const std::string& name : names)
        tasks.push_back(
            update_task(name, queue, open_.contains(name) ? open_.size() : ++open_at_most));
    return renew_pack(!run(std::move(tasks), until, task_patience()));
}

// `open_files` includes this one.
Unpacker::Task Unpacker::update_task(const std::string& name, Queue queue, size_t open_files) {
    std::shared_ptr<FileCopy> copy = copy_of(name);
    const Nanos unchanged_for(file_clock_ns() - copy->known().place.stamp.changed_ns);
    if (open_files > open_most_ || unchanged_for > kBusyWithin) copy->avoid_connection();
    return {{name},
            [this, name, queue, copy, pack = pack_, bytes_max = bytes_max_,
             for_readers = for_readers_, closes = open_files > open_max_]() -> Worker::Then {
                if (pack->failed()) return [] {};
                if (queue == Queue::commits && copy->needs_comparison())
                    return [this, name] { touch(name).is_costly = true; };
                if (bytes_max != UINT64_MAX && copy->waits_for_readers(for_readers, bytes_max)) {
                    return [this, name] {
                        take_from_backlog(name);
                        Behind& behind = touch(name);
                        behind.waits_for_readers = true;
                        behind.due = boot_now() + RestartWait::kPollEvery;
                    };
                }
                return [this, name, copy, done = update_copy(*copy, *pack, bytes_max, closes)] {
                    updated(name, copy, done);
                };
            }};
}

void Unpacker::updated(const std::string& name, std::shared_ptr<FileCopy> copy,
                       const Result<bool>& outcome) {
    take_from_backlog(name);
    Behind& behind = touch(name);
    behind.waits_for_readers = false;
    ledger_.set(name, copy->known());
    if (copy->known().has_other_writer && control_.notice(Topic::other_writer).empty()) {
        control_.set_notice(
            Topic::other_writer,
            "another program has checkpointed or written " + name +
                ", so its commits apply more slowly; stop that, and restart this daemon");
    }
    if (!copy->is_doubted()) doubted_.erase(name);
    const Instant now = boot_now();
    if (!outcome) {
        if (behind.failing_since.ns == 0) behind.failing_since = now;
        Nanos pause = std::clamp<Nanos>((now - behind.failing_since) / 8, 1ms, 1s);
        // A directory that comes back has its files checked at once.
        if (!does_all() && ledger_.problems().contains(name) &&
            ledger_.problems().contains("./" + directory_part(name)))
            pause = std::max<Nanos>(pause, kPauseForLateFile * std::ssize(behind_));
        // Such a try may have read the whole file.
        if (outcome.error().code == Errc::no_space && behind.is_long && !does_all())
            pause = std::clamp<Nanos>(4 * (now - behind.due), pause, kAfterNoRoomLongest);
        behind.due = now + pause;
        failure_ = outcome.error();
        if (now - behind.failing_since >= kLockedFilePatience) ledger_.set_problem(name, failure_);
    } else if (!*outcome) {
        behind.is_long = true;
        behind.due = now;  // files that have waited longer get a thread first
    } else {
        erase_behind(name);
        ledger_.set_problem(name, ok_status());
    }
    if (outcome && *outcome && !copy->is_open())
        open_.erase(name);
    else
        open_[name] = {std::move(copy), now};
}

// A deletion only waits for one sync, and each round looks at all files that are behind. So the
// deletions on one disk share a thread. The search wraps around, because they come in any order.
std::vector<std::string> Unpacker::batch_from(const std::string& name) {
    std::vector<std::string> names;
    auto next = behind_.find(name);
    for (size_t left = std::min(behind_.size(), kDeletionsSearched); left > 0; --left) {
        const auto& [other, behind] = *next;
        if (++next == behind_.end()) next = behind_.begin();
        const bool may_join = behind.is_long && behind.failing_since.ns == 0 &&
                              may_begin(other, behind) &&
                              lookups_.disk_of(other) == lookups_.disk_of(name);
        if (may_join) {
            const auto packed = pack_->find(other);
            if (!packed) failure_ = packed.error();  // for renew_pack()
            if (!packed) break;
            if (!*packed) names.push_back(other);
        }
        if (names.empty() || names.size() == kDeletionsAtOnce) break;
    }
    return names.empty() ? std::vector{name} : names;
}

// Runs beside the rounds, so it needs its own connection to the pack. Without a `snapshot`, the
// files of one task share `newest`. A connection that has failed may have lost its transaction.
Result<bool> Unpacker::update_at_length(const Context& context, FileCopy& copy,
                                        const std::shared_ptr<Pack>& snapshot,
                                        std::shared_ptr<Pack>& newest, Nanos for_readers,
                                        bool closes) {
    if (newest) newest->release_file();
    copy.write_back(UINT64_MAX);
    if (context.interrupted.load() || copy.waits_for_readers(for_readers, UINT64_MAX)) return false;
    Pack* pack = snapshot.get();
    if (pack == nullptr || pack->failed()) {
        if (!newest || newest->failed())
            newest = TANIST_TRY(Pack::open(context.api, context.layout.db));
        pack = newest.get();
        TANIST_TRY(pack->begin_read());
        pack->keep_file(copy.name());
    }
    pack->interrupt_at(context.interrupted);
    return update_copy(copy, *pack, UINT64_MAX, closes);
}

void Unpacker::begin_long_update(std::vector<std::string> names, std::shared_ptr<Pack> snapshot) {
    std::vector<std::shared_ptr<FileCopy>> copies;
    for (const std::string& name : names) copies.push_back(copy_of(name));
    auto then = run_in_background([this, &context = *context_, names, copies,
                                   snapshot = std::move(snapshot), for_readers = for_readers_,
                                   closes = open_.size() > open_max_]() -> Worker::Then {
        std::vector<Result<bool>> done;
        std::shared_ptr<Pack> newest;
        const Instant end = boot_now() + kUnpackLongest;
        for (const auto& copy : copies) {
            done.push_back(update_at_length(context, *copy, snapshot, newest, for_readers, closes));
            // A new database may need one of these names.
            if (!snapshot && boot_now() >= end) break;
        }
        return [this, names, copies, done] {
            for (size_t i = 0; i < done.size(); ++i) updated(names[i], copies[i], done[i]);
        };
    });
    if (!then.valid()) return updated(names[0], copies[0], needs_thread(names[0]));
    add_long_work(std::move(names), std::move(then), false);
    long_work_.back().copy = copies[0];
}

// -- comparing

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
    if (packed->tag != ledger_.get(name).tag || behind_.contains(name) || !may_begin(name)) {
        comparison_.postpone({Errc::busy, name + " is not up to date"});
        return ok_status();
    }
    PageList pages;
    add_range(pages, done, std::min(done + kCompareStepBytes / packed->page_bytes, packed->pages));
    const auto compare = [this, name, copy = copy_of(name), pack = pack_, file = *packed,
                          pages]() -> Worker::Then {
        const Result<bool> is_equal = copy->has_pages(*pack, file, pages);
        return [this, name, last = pages.back(), is_equal, failed = pack->failed()] {
            compared(name, last, is_equal, failed);
        };
    };
    compares_ = true;
    return renew_pack(!run({{{name}, compare}}, {}, task_patience()));
}

void Unpacker::compared(const std::string& name, uint32_t pages, const Result<bool>& is_equal,
                        bool pack_failed) {
    compares_ = false;
    if (comparison_.turn().name != name) return;  // compare_all() has changed the order meanwhile
    if (is_equal && *is_equal) {
        comparison_.advance(pages);
    } else if (!is_equal && (pack_failed || proves_nothing(is_equal.error()))) {
        comparison_.postpone(is_equal.error());  // the primary compares the pack itself
        if (pack_failed) failure_ = is_equal.error();
        // A read-only reader that closes last leaves a WAL, which only an update recovers.
        if (!pack_failed && !open_.contains(name)) next_backlog_.insert(name);
    } else {
        if (differing_.insert(name).second)
            note(NoteLevel::error, "a database differs from the pack", {{"name", name}});
        comparison_.finish();
    }
}

// -- renaming and closing

// This only spares a copy: an update makes both names equal to the pack in any case. In the pack,
// the renamed file has `last_name` by now.
Status Unpacker::rename(const Pack::Change& change, const std::string& last_name) {
    const Behind& old = touch(change.old_name);
    // Either side may be damaged, so the difference goes to the new name until both are compared.
    if (differing_.contains(change.old_name)) {
        differing_.insert(change.name);
        comparison_.add({change.old_name, change.name});
    }
    if (old.is_long || doubted_.contains(change.old_name) || old.failing_since.ns != 0 ||
        open_.contains(change.name) || !may_begin(change.old_name) || !may_begin(change.name))
        return ok_status();
    const std::shared_ptr<FileCopy> copy = copy_of(change.old_name);
    const std::optional<PackedFile> packed = TANIST_TRY(pack_->find(last_name));
    if (!packed || is_slow_to_close(*copy)) return ok_status();
    // The local file may be an earlier database of the old name.
    if (packed->life != copy->known().life &&
        !TANIST_TRY(pack_->changed_since(*packed, copy->known().tag)))
        return ok_status();
    const auto move = [this, &layout = layout_, change, copy]() -> Worker::Then {
        copy->close();
        return [this, change, copy, moved = rename_at_rest(layout, change, copy->known())] {
            forget(change.old_name, *copy);
            if (!moved) return;
            ledger_.set(change.name, *moved);
            ledger_.set(change.old_name, {});
        };
    };
    run({{{change.old_name, change.name}, move}}, {}, task_patience());
    return ok_status();
}

void Unpacker::forget(const std::string& name, const FileCopy& closed) {
    ledger_.set(name, closed.known());
    open_.erase(name);
}

// Afterwards this unpacker has no task and no open file.
void Unpacker::close_all() {
    const bool may_leave = context_->interrupted.load();
    const Nanos patience = may_leave ? kHangPatience : Nanos::max();
    await_long_work(patience);
    for (bool is_done = false; !is_done;) {
        std::vector<Task> tasks;
        for (const auto& [name, open] : open_) {
            if (!may_begin(name)) continue;
            tasks.push_back({{name}, [this, name = name, copy = open.copy]() -> Worker::Then {
                                 copy->close();
                                 return [this, name, copy] { forget(name, *copy); };
                             }});
        }
        is_done = run(std::move(tasks), {INT64_MAX}, patience);
    }
    if (may_leave) leave_hanging_tasks();
}

void Unpacker::close_idle() {
    const Instant now = boot_now();
    std::vector<Task> tasks;
    for (const auto& [name, open] : open_) {
        if (now - open.used < kCloseAfter || behind_.contains(name) || !may_begin(name)) continue;
        tasks.push_back({{name}, [this, name = name, copy = open.copy]() -> Worker::Then {
                             if (copy->write_back(limits::kLargeFileBytes)) {
                                 copy->close();
                                 return [this, name, copy] { forget(name, *copy); };
                             }
                             return [this, name, copy] {
                                 open_.at(name).used = boot_now();
                                 if (copy->has_long_write_back(limits::kLargeFileBytes))
                                     touch(name);
                             };
                         }});
        if (tasks.size() == kTasksAtOnce) break;
    }
    const bool has_more = !tasks.empty();
    run(std::move(tasks), now + kChoreLongest, task_patience());
    close_due_ = boot_now() + (has_more ? kChoreLongest : 1s);
}

}  // namespace tanist
