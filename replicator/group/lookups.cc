#include "replicator/group/lookups.h"

#include <algorithm>

#include "replicator/group/ledger.h"
#include "replicator/group/mounts.h"
#include "replicator/group/threads/background.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/event.h"

namespace tanist {
namespace {

constexpr Nanos kLookupPatience = 10ms;
constexpr Nanos kProbeCountsFor = 2s;  // longer than the pause of a file that waits
constexpr Nanos kDiskPatience = 1s;
constexpr uint64_t kMarkBytesMax = 1u << 20;

// Both functions only fill the cache. The caller repeats their calls, and meets the errors then.
// No database is opened here: its close would drop the locks of this process.
void look_up_file(const Layout& layout, const std::string& name) {
    const std::string path = layout.path_of(name);
    for (const char* suffix : {"", "-wal", "-shm", "-journal"})
        static_cast<void>(stamp_of(path + suffix));
    static_cast<void>(refuse_own_node(path));
    static_cast<void>(refuse_inner_group(layout.root(), name));
}

void look_up_directory(const Layout& layout, const std::string& directory) {
    const std::string path = layout.path_of(directory);
    if (!check_group_directory(path.substr(0, path.size() - 1))) return;
    static_cast<void>(read_file(Patterns::path_of_mark(layout, directory), kMarkBytesMax));
    static_cast<void>(stat_path(path + kAcceptFile));
    static_cast<void>(refuse_inner_group(layout.root(), directory));
    static_cast<void>(list_directory(path));
}

// Waits if the file system is frozen, or if its disk answers no read.
void probe(const std::string& path) {
    await_thaw(path);
    const Result<File> file = File::open(path, File::Mode::read);
    if (!file) return;
    drop_from_cache(file->fd(), 0, 0);
    static_cast<void>(read_all(*file, kMarkBytesMax));
}

}  // namespace

void Lookups::record_disk(const std::string& directory) {
    if (directory.empty()) return;
    Result<FileStat> found = stat_path(layout_.path_of(directory));
    for (std::string above = directory; !found && !above.empty();) {
        above = directory_part(above.substr(0, above.size() - 1));
        found = stat_path(layout_.path_of(above));
    }
    const Result<FileStat> root = stat_path(layout_.root());
    if (found && root && found->device != root->device)
        other_disks_[directory] = found->device;
    else
        other_disks_.erase(directory);
}

Lookups::Disk Lookups::disk_of(const std::string& name) const {
    if (other_disks_.empty()) return kDiskOfPack;
    const auto found = other_disks_.find(directory_part(name));
    return found == other_disks_.end() ? kDiskOfPack : found->second;
}

// An idle primary runs up to 1,000 lookups a second, so their calls are not copied.
void Lookups::run(std::vector<Lookup> lookups) {
    const auto all = std::make_shared<const std::vector<Lookup>>(std::move(lookups));
    for (const Lookup *next = all->data(), *end = next + all->size(); next != end;) {
        std::vector<const Lookup*> chosen;
        std::vector<Worker::Call> calls;
        for (; next != end; ++next) {
            if (waits_since(next->name)) continue;
            chosen.push_back(next);
            calls.emplace_back([next] { return next->call(); });
        }
        Worker::Outcome outcome = worker_.run(std::move(calls), {INT64_MAX}, kLookupPatience);
        for (const Worker::Then& then : outcome.ended) {
            if (then) then();
        }
        if (!outcome.overdue.valid()) return;
        const Lookup& late = *chosen[outcome.ended.size()];
        overdue_.push_back(
            {late.name, disk_of(late.name), boot_now(), all, std::move(outcome.overdue)});
        next = &late + 1;
    }
}

void Lookups::collect() {
    overdue_.remove_if([](Overdue& one) {
        if (is_running(one.then)) return false;
        if (const Worker::Then then = one.then.get()) then();
        return true;
    });
    std::erase_if(prefetched_,
                  [](const auto& one) { return boot_now() - one.second > kNameStaysCached; });
}

bool Lookups::prefetch(const std::string& name, std::function<void()> look_up) {
    if (prefetched_.erase(name) != 0) return true;
    run({{name, [this, name, look_up = std::move(look_up)]() -> Worker::Then {
              look_up();
              return [this, name] { prefetched_[name] = boot_now(); };
          }}});
    return prefetched_.erase(name) != 0;
}

bool Lookups::prefetch_file(const std::string& name) {
    return prefetch(name, [&layout = layout_, name] { look_up_file(layout, name); });
}

bool Lookups::prefetch_directory(const std::string& directory) {
    if (disk_of(directory) == kDiskOfPack) return true;
    const bool is_cached = prefetch(
        directory, [&layout = layout_, directory] { look_up_directory(layout, directory); });
    if (!is_cached) postponed_.insert(directory);
    return is_cached;
}

bool Lookups::probe_disk(const std::string& name) {
    const Disk disk = disk_of(name);
    const auto has_answered = [&] {
        return answered_.contains(disk) && boot_now() - answered_[disk] < kProbeCountsFor;
    };
    if (disk == kDiskOfPack || has_answered()) return true;
    const std::string directory = directory_part(name);
    run({{directory, [this, disk, path = Patterns::path_of_mark(layout_, directory)] {
              probe(path);
              return [this, disk] { answered_[disk] = boot_now(); };
          }}});
    return has_answered();
}

bool Lookups::await_disk(const std::string& name) {
    for (; !probe_disk(name); pause_for(1ms), collect()) {
        const auto oldest = std::ranges::find(overdue_, disk_of(name), &Overdue::disk);
        if (oldest == overdue_.end() || boot_now() - oldest->since >= kDiskPatience) return false;
    }
    return true;
}

std::optional<Instant> Lookups::overdue_since(const std::string& name) const {
    const auto found = std::ranges::find(overdue_, name, &Overdue::name);
    return found == overdue_.end() ? std::nullopt : std::optional(found->since);
}

std::optional<Instant> Lookups::waits_since(const std::string& name) const {
    if (overdue_.empty()) return {};
    if (const std::optional<Instant> since = overdue_since(name)) return since;
    const Disk disk = disk_of(name);
    if (disk != kDiskOfPack && overdue_.size() >= kOverdueMax) return overdue_.back().since;
    size_t count = 0;
    for (const Overdue& one : overdue_) {
        if (one.disk == disk && ++count == kOverdueOnDiskMax) return one.since;
    }
    return {};
}

Status Lookups::check(Nanos longest) const {
    for (const Overdue& one : overdue_) {
        if (boot_now() - one.since >= longest && is_running(one.then))
            return hangs(layout_.path_of(one.name));
    }
    return ok_status();
}

}  // namespace tanist
