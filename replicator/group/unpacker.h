// On a group's replica the pack is the truth, and the unpacker makes the files equal to it. The
// apply thread calls it after each commit to the pack. Long work on a file goes to one of two
// other threads, so that it delays no other file. A file stays open only while it changes.
#pragma once

#include <future>
#include <list>

#include "replicator/group/comparison/comparison_queue.h"
#include "replicator/group/file_copy.h"
#include "replicator/shm/control_block.h"

namespace tanist {

class Unpacker {
  public:
    // `control` must outlive this object.
    Unpacker(const SqliteApi& api, const Layout& layout, Control& control);
    ~Unpacker();

    // The pack is at `applied`. Returns the LSN that all files have reached, and fills `late`. On a
    // former primary the first call compares every file, so make it before the pack changes.
    // A file with a long WAL may wait `for_readers` (apply/restart_wait.h).
    // If `records_wait` in the log, this call spends little time on files without commits.
    Lsn catch_up(Lsn applied, LateFiles& late, Nanos for_readers, bool records_wait);
    Nanos until_due() const;  // then call catch_up() again
    bool has_long_work() const { return !long_work_.empty(); }
    // The same, but does long work at once. An error names a file that is not equal to the pack.
    Status finish(Lsn applied);
    // Compares every page of every file with the pack, in short steps between commits.
    // Layout::differing() names each file that differs, until a later comparison finds it equal.
    void compare_all();
    // Makes the files the truth: finishes, closes and syncs them, then removes Layout::follows().
    // Layout::behind() names the files that are not equal to the pack, or may not stay so.
    Status hand_over();

  private:
    struct Behind {
        // Such files have their own time in a round, so thousands of them hold up no commit.
        bool gives_way() const { return is_long || !has_commits; }
        Lsn shown;
        Instant due;
        Instant failing_since;  // zero: it has not failed
        bool is_long = false;
        bool waits_for_readers = false;
        bool has_thread = false;   // its FileCopy belongs to a LongWork
        bool has_commits = false;  // false: the file is only new, renamed, deleted or suspected
    };
    struct Open {
        std::unique_ptr<FileCopy> copy;
        Instant used;
    };

    struct LongWork {
        Lsn began;
        std::vector<std::string> names;
        std::future<std::vector<Result<bool>>> outcomes;  // of the first names
    };
    enum class Wait { no, yes };

    void round(Lsn applied, uint64_t bytes_max);
    Status unpack(Lsn applied, uint64_t bytes_max);
    Status update_files(uint64_t bytes_max);
    std::vector<std::string> find_due(bool gives_way, bool does_all) const;
    Status update_queue(bool gives_way, uint64_t bytes_max, size_t open_most);
    Status check_backlog(uint64_t bytes_max);
    Status compare_pages();
    Status compare_step();
    void save_differing();
    Status open_pack();
    Status reopen_failed_pack();
    Status find_changes();
    Status scan(bool is_routine);

    Behind& touch(const std::string& name);
    void rename(const Pack::Change& change);
    FileCopy& copy_of(const std::string& name);
    void updated(const std::string& name, const Result<bool>& outcome);
    std::vector<std::string> batch_from(const std::string& name);
    void begin_long_work(std::vector<std::string> names);
    void end_long_work(Wait wait);
    bool is_slow_to_close(const std::string& name) const;
    void close(const std::string& name);
    void close_idle();

    const SqliteApi& api_;
    const Layout layout_;
    Control& control_;
    const size_t open_max_;
    Ledger ledger_;
    std::unique_ptr<Pack> pack_;  // null after an error
    std::optional<DirectoryWatch> watch_;
    std::map<std::string, Behind> behind_;
    std::unordered_map<std::string, Open> open_;
    std::set<std::string> backlog_;     // to check when there is time
    std::optional<Lsn> backlog_shows_;  // nothing: they are believed to be up to date
    std::set<std::string> next_backlog_;
    ComparisonQueue comparison_{control_};
    Instant comparison_due_;
    NameSet differing_;
    NameSet differing_saved_;
    Error failure_;  // the last one
    bool follows_;   // Layout::follows() exists
    // See FileCopy. A former primary doubts all files but `trusted_`, until `follows_` is true.
    NameSet doubted_;
    NameSet doubts_saved_;
    NameSet trusted_;
    int64_t last_change_ = 0;
    Lsn seen_;  // `behind_` has every file that changed up to here
    Nanos for_readers_{0};
    bool records_wait_ = false;
    Instant scan_due_;
    Instant close_due_;
    std::list<LongWork> long_work_;
};

}  // namespace tanist
