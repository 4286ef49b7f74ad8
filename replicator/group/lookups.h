// Looks up a group's names for a thread that serves all its databases. A `stat`, an `open` or a
// listing waits for the disk if the kernel's cache lacks the name. So a Worker looks it up first.
//
// A lookup that takes too long becomes overdue, and keeps its thread. Its name then gets no other
// lookup. If a disk has too many overdue lookups, none of its names gets one.
//
// A name is that of a database, or one of Patterns::directories(). One calling thread at a time.
#pragma once

#include <list>
#include <optional>
#include <unordered_map>

#include "replicator/config/patterns.h"
#include "replicator/group/threads/worker.h"

namespace tanist {

class Lookups {
  public:
    // `call` may outlast run(), so it owns all that it uses.
    struct Lookup {
        std::string name;
        Worker::Call call;
    };
    using Disk = uint64_t;  // the number of a device
    static constexpr Disk kDiskOfPack = 0;
    static constexpr size_t kOverdueOnDiskMax = 8;
    // Each subvolume of btrfs has a device number, so one disk may count as thousands.
    static constexpr size_t kOverdueMax = 32;  // then only the pack's disk gets more

    // Both must outlive this object. Its destructor waits for the overdue lookups.
    Lookups(const Layout& layout, Worker& worker) : layout_(layout), worker_(worker) {}

    // Call this after each listing. Until then, the directory counts as on the disk of the pack.
    void record_disk(const std::string& directory);
    Disk disk_of(const std::string& name) const;

    // Runs the lookups and their results. Passes over the names that wait.
    void run(std::vector<Lookup> lookups);
    // Runs the results of the overdue lookups that have ended.
    void collect();

    // True: the kernel has just cached the names that a look at this database needs.
    // False: the name waits; ask again.
    bool prefetch_file(const std::string& name);
    // The same for a listing. A directory on the pack's disk gets true without a lookup.
    // take_postponed() returns the directories that got false.
    bool prefetch_directory(const std::string& directory);
    bool has_postponed() const { return !postponed_.empty(); }
    NameSet take_postponed() { return std::exchange(postponed_, {}); }
    // Call this before a write. False: the name is on another disk than the pack's, which may hang
    // or be frozen; ask again.
    bool probe_disk(const std::string& name);
    // The same for a caller that cannot ask again. It waits until a lookup there has hung for 1 s.
    bool await_disk(const std::string& name);

    // When the overdue lookup of this name began.
    std::optional<Instant> overdue_since(const std::string& name) const;
    // The same, or when the lookups of its disk began to be overdue. Nothing: it does not wait.
    std::optional<Instant> waits_since(const std::string& name) const;
    Status check(Nanos longest) const;  // busy: a lookup has been running for `longest`

  private:
    struct Overdue {
        std::string name;
        Disk disk = kDiskOfPack;
        Instant since;
        std::shared_ptr<const std::vector<Lookup>> batch;  // owns the call; outlasts `then`
        std::future<Worker::Then> then;
    };
    bool prefetch(const std::string& name, std::function<void()> look_up);

    const Layout& layout_;
    Worker& worker_;
    std::unordered_map<std::string, Disk> other_disks_;  // by directory
    std::list<Overdue> overdue_;                         // the oldest is the first
    // The prefetches that have ended, and that no caller has used. Without this record, a lookup
    // that always takes too long would be repeated without end.
    std::map<std::string, Instant> prefetched_;
    std::map<Disk, Instant> answered_;  // the last probe
    NameSet postponed_;
};

// The packer assumes that the kernel caches a used name for this long.
inline constexpr Nanos kNameStaysCached = std::chrono::seconds(5);

}  // namespace tanist
