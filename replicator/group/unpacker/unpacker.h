// This folder has the unpacker, which runs on a group's replica.
//
// On a group's replica the pack is the truth, and the unpacker makes the files equal to it. The
// apply thread calls it after each commit to the pack. A file stays open only while it changes.
//
// No file may delay another one. So the apply thread only decides, and tasks on other threads read
// and write the files. It waits for a short task, unless that task becomes overdue. A task that is
// known to be long gets one of two further threads.
#pragma once

#include <future>
#include <list>

#include "replicator/base/rate_limit.h"
#include "replicator/group/comparison/comparison_queue.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/lookups.h"
#include "replicator/group/threads/hanging_task.h"
#include "replicator/shm/control_block.h"

namespace tanist {

class Unpacker {
  public:
    // `control` and `hanging` must outlive this object. It takes over the tasks in `hanging`.
    Unpacker(const SqliteApi& api, const Layout& layout, Control& control, HangingTasks& hanging);
    // Waits for all tasks, and closes all files. See interrupt().
    ~Unpacker();

    // The pack is at `applied`. Returns the LSN that all files have reached, and fills `late`. On a
    // former primary the first call compares its files, so make it before the pack changes.
    // A file with a long WAL may wait `for_readers` (apply/restart_wait.h).
    // If `records_wait` in the log, this call spends little time on files without commits.
    Lsn catch_up(Lsn applied, LateFiles& late, Nanos for_readers, bool records_wait);
    Nanos until_due() const;  // then call catch_up() again
    bool has_long_work() const { return !long_work_.empty(); }
    // Call this before a commit that may lead the pack into another history. No file then counts as
    // showing any LSN until it is checked again. Long work goes on.
    // Requires: no other file replaces the pack.
    void forget_history();
    // Compares every page of every file with the pack, in short steps between commits.
    // Layout::differing() names each file that differs, until a later comparison finds it equal.
    void compare_all();
    // Ends long work early, so that the destructor waits for no huge file. The destructor then puts
    // each task that takes longer than kHangPatience into `hanging`.
    void interrupt() { context_->interrupted.store(true); }
    // Makes the files the truth: finishes, closes and syncs them, then removes Layout::follows().
    // A file that needs more than limits::kHugeWorkBytes of work is left to the packer.
    // So is a file whose task goes to `hanging`.
    // Layout::behind() names the files that are not equal to the pack, or may not stay so.
    Status hand_over();

  private:
    // Each queue has its own time in a round, so thousands of files in one hold up no other.
    enum class Queue { commits, costly, rest };

    struct Behind {
        Queue queue() const {
            if (is_long || !has_commits) return Queue::rest;
            return is_costly ? Queue::costly : Queue::commits;
        }
        LateFiles::Hash hash;  // of its name
        Lsn shown;
        Instant due;
        Instant failing_since{};  // zero: it has not failed
        bool is_long = false;
        bool waits_for_readers = false;
        bool has_thread = false;   // the file and its FileCopy belong to a LongWork
        bool is_touched = false;   // since that work began
        bool has_commits = false;  // false: the file is only new, renamed, deleted or suspected
        bool is_costly = false;    // a commit has many pages, or the file must be compared first
        OldChanges old_changes{};  // of a large file
    };
    using BehindEntry = std::pair<const std::string, Behind>;
    struct Open {
        std::shared_ptr<FileCopy> copy;
        Instant used;
    };

    // What the tasks use. It outlasts the unpacker if a task hangs.
    struct Context {
        const SqliteApi& api;
        const Layout layout;
        std::atomic<bool> interrupted{false};
    };
    // `call` may use only what it has captured, the Context, and the files of `names`.
    struct Task {
        std::vector<std::string> names;
        Worker::Call call;
    };
    // A task that runs beside the rounds.
    struct LongWork {
        Lsn began;
        Instant since;
        bool is_overdue = false;  // false: it was known to be long
        std::vector<std::string> names;
        std::future<Worker::Then> then;
        bool is_taken_over = false;              // it was a HangingTask
        bool is_named = false;                   // its first file has a problem
        std::shared_ptr<const FileCopy> copy{};  // of the first file, in a long update
        OldChanges old_changes{};                // since its target()
    };

    static constexpr Nanos kChoreLongest = 5ms;
    static constexpr Nanos kUnpackLongest = 20ms;
    static constexpr Nanos kLongWorkPoll = 5ms;
    static constexpr Nanos kLockedFilePatience = 1s;
    static constexpr Nanos kHangPatience = 1s;  // if the caller needs the state of every file
    static constexpr size_t kTasksAtOnce = 32;  // share one wake-up of the worker

    bool does_all() const { return bytes_max_ > limits::kLargeFileBytes; }
    void round(Lsn applied, uint64_t bytes_max);
    Status finish();  // an error names a file that fails
    NameSet sync_directories(bool singly);
    Status unpack(Lsn applied);
    Status begin_to_follow();
    Status restore_own_files() const;
    Status save_doubts();
    Status update_files();
    std::vector<std::string> find_due(Queue queue) const;
    Status update_queue(Queue queue);
    Status check_backlog();
    Status compare_pages();
    void save_differing();
    Status open_pack();
    Status renew_pack(bool is_lent);
    Status find_changes();
    Status keep_old_changes();
    Status scan(bool is_routine);
    Status continue_scan(Instant until);
    Status list_directories(Instant until, std::vector<std::string>& names);
    bool is_doubted(const std::string& name) const;
    Behind& touch(const std::string& name);
    void erase_behind(const std::string& name);
    void take_from_backlog(const std::string& name);

    // unpacker_tasks.cc
    bool may_begin(const std::string& name) const;
    bool may_begin(const std::string& name, const Behind& behind) const;  // spares the search
    bool has_room_for_overdue(const std::string& name) const;
    size_t free_threads() const;
    Nanos task_patience() const;
    bool run(std::vector<Task> tasks, Instant until, Nanos patience);  // false: one is overdue
    void add_long_work(std::vector<std::string> names, std::future<Worker::Then> then,
                       bool is_overdue);
    void report_long_work();
    void await_long_work(Nanos patience);
    void await_room();
    void end_long_work();
    void take_hanging_tasks();
    void leave_hanging_tasks();
    std::shared_ptr<FileCopy> copy_of(const std::string& name);
    Status update(const std::vector<std::string>& names, Queue queue, Instant until);
    Task update_task(const std::string& name, Queue queue, size_t open_files);
    void updated(const std::string& name, std::shared_ptr<FileCopy> copy,
                 const Result<bool>& outcome);
    std::vector<std::string> batch_from(const std::string& name);
    // With `snapshot`, all the files get that state of the pack. Otherwise they get the newest one.
    void begin_long_update(std::vector<std::string> names,
                           std::shared_ptr<Pack> snapshot = nullptr);
    static Result<bool> update_at_length(const Context& context, FileCopy& copy,
                                         const std::shared_ptr<Pack>& snapshot,
                                         std::shared_ptr<Pack>& newest, Nanos for_readers,
                                         bool closes);
    Status compare_step();
    void compared(const std::string& name, uint32_t pages, const Result<bool>& is_equal,
                  bool pack_failed);
    Status rename(const Pack::Change& change, const std::string& last_name);
    void forget(const std::string& name, const FileCopy& closed);
    void close_all();
    void close_idle();

    const std::shared_ptr<Context> context_;
    const SqliteApi& api_ = context_->api;
    const Layout& layout_ = context_->layout;
    Control& control_;
    HangingTasks& hanging_;
    const size_t open_max_;
    Ledger ledger_;
    std::shared_ptr<Pack> pack_;  // null after an error
    std::optional<DirectoryWatch> watch_;
    std::string pattern_lines_;  // of `watch_`; thousands of them would be slow to parse each round
    std::map<std::string, Behind> behind_;
    // The entries of `behind_`, in its order. Each round walks them five times. In the tree, each
    // step would wait for the cache miss of the step before.
    std::vector<const BehindEntry*> behind_list_;
    std::unordered_map<std::string, Open> open_;
    std::set<std::string> backlog_;     // to check when there is time
    std::optional<Lsn> backlog_shows_;  // nothing: they are believed to be up to date
    std::set<std::string> next_backlog_;
    bool has_checked_all_ = false;  // since the start, or since forget_history()
    ComparisonQueue comparison_{layout_, control_};
    Instant comparison_due_;
    bool compares_ = false;  // a step of the comparison is running
    NameSet differing_;
    NameSet differing_saved_;
    Error failure_;  // the last one
    bool follows_;   // Layout::follows() exists
    // See FileCopy. A former primary doubts all files but `trusted_`, until `follows_` is true.
    NameSet doubted_;
    NameSet doubts_saved_;
    NameSet trusted_;
    int64_t last_change_ = 0;
    int64_t changes_kept_at_ = 0;  // see keep_old_changes()
    Lsn seen_;                     // `behind_` has every file that changed up to here
    uint64_t bytes_max_ = 0;       // of a short task in this round
    size_t open_most_ = 0;         // files after this round
    Nanos for_readers_{0};
    bool records_wait_ = false;
    Instant scan_due_;
    Instant relisting_due_{INT64_MAX};  // of the directories in trouble, or postponed
    NameSet unlisted_;                  // the directories that are due
    RateLimit place_checks_{1s};
    Instant close_due_;
    std::optional<Instant> makes_room_until_;  // see await_room()
    Worker worker_;
    Lookups lookups_{layout_, worker_};
    std::list<LongWork> long_work_;
};

}  // namespace tanist
