// This folder has the packer, which runs on a group's primary.
//
// There the files are the truth, and the packer makes the pack equal to them. It works in rounds. A
// round takes one step for each file that has changed, in one transaction of the pack. A file that
// does not change costs an entry in the ledger and nothing else.
//
// The packer has one thread, and a Worker for comparisons, lookups and pages that are not cached.
// Each overdue read or lookup keeps a thread. Two more for each disk serve checkpoints, closes,
// recoveries and saves, and two serve catch-ups. A short-lived thread frees each large WAL that was
// deleted, or closes a large file that was renamed. Any other thread may call the public functions.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <set>
#include <thread>

#include "replicator/group/comparison/comparison_queue.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/lookups.h"
#include "replicator/group/pack_job.h"
#include "replicator/group/packer/step_window.h"
#include "replicator/group/threads/hanging_task.h"
#include "replicator/shm/pack_request.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {

class Packer {
  public:
    // Called after each round. Returns the LSN that covers the pack's commits so far. Nothing: the
    // log does not have all.
    using Capture = std::function<std::optional<Lsn>(bool is_awaited)>;

    // `control` and `hanging` must outlive this object. If one of the `configured` patterns is not
    // among `patterns`, the status shows a problem. If `patterns` has more, the status shows a
    // notice.
    Packer(const SqliteApi& api, const Layout& layout, Patterns patterns,
           const Patterns& configured, Control& control, Capture capture, HangingTasks& hanging);
    ~Packer();

    // A fence takes three steps, so that the commits from before it reach the replicas.
    enum class Gate {
        open,
        marking,  // some file may lack the mark
        packing,  // the pack may lack commits
        closed,   // nothing is packed, so the pack can have the mark, too
    };

    // After a promotion, writers wait until the files are equal to the pack and durable. That work
    // may outlast this call, because an election cannot wait. If one file cannot be made equal,
    // only its writers go on waiting.
    Status start(Gate gate);
    // Packs all commits from before this call, and stops no writer. An error: some file cannot be
    // read, or took too long.
    Status flush(Nanos patience);
    // True: the thread is late, so the files may have commits that `pending` does not count.
    bool is_overdue() const;
    // Begins to compare every page of every file with the pack. It takes a tenth of the packer's
    // time. Each file that differs is added to Layout::differing(). The next daemon continues.
    void compare_all();
    // refused: a database may have commits that the packer cannot take, or the open files need too
    // many descriptors.
    Status may_drain();
    // Makes writers wait until resume(), and packs what they have committed. busy: some file took
    // too long. A file that is no database does not count. refused: as may_drain().
    Status drain(Nanos patience);
    void resume();
    // Marks all files read-only for SQLite, or takes the marks off. Returns the last failure. If
    // there are many files, their marks go afterwards.
    Status set_writable(bool writable);
    // Packs the commits of the marked files, and closes the gate. Errors: busy, and refused as in
    // may_drain(); the packer then goes on. Requires: set_writable(false) has succeeded.
    Status close_gate(Nanos patience);

  private:
    static constexpr Nanos kReportAfter = 1s;  // a failure that lasts is a problem
    static constexpr Nanos kAfterPackFailure = 200ms;

    // Each queue has its own time in a round, so thousands of files in one hold up no other.
    enum class Queue {
        awaited,   // a process has asked for the file
        commits,   // SQLite has written a known file
        long_job,  // takes several steps
        bulk,      // the file is new, replaced, renamed, deleted, or only suspected
        costly,    // a commit of many pages, or the recovery of what a killed program left
    };

    // Such a queue gets little time while a program waits, and goes at the pace of the link.
    static bool gives_way(Queue queue) { return queue == Queue::costly || queue == Queue::bulk; }

    // Files by an instant. The names are keys of `work_`.
    using Schedule = std::set<std::pair<Instant, const std::string*>>;

    // A file that has changed, or to which the packer has a connection.
    struct Work {
        Work(const SqliteApi& api, std::string path) : view(api, std::move(path)) {}
        bool is_awaited() const { return !covered.empty() || !asked.empty(); }
        bool fails_with_changes() const { return pending_since.ns != 0 && failing_since.ns != 0; }
        Queue queue() const {
            if (job) return Queue::long_job;
            if (is_awaited()) return Queue::awaited;
            if (view.is_left_over() && changed_at <= view.place().seen) return Queue::costly;
            if (has_given_way && failing_since.ns == 0) return Queue::costly;
            return has_commits ? Queue::commits : Queue::bulk;
        }
        // True: the file has changed, and holds nothing that a round must look after.
        bool needs_only_a_step() const {
            const bool waits = waits_for_disk || is_put_off || waits_since.ns != 0;
            const bool has_thread = saving.valid() || view.reader().is_reading();
            return changed && !job && unfinished.id == 0 && !is_awaited() && !waits &&
                   !has_thread && !view.is_kept() && failing_since.ns == 0 && !is_second_name;
        }
        FileView view;
        Schedule* waits_in = nullptr;  // null: it is active
        std::optional<PackJob> job;
        Suspects suspects;      // of the last large change, until a job has ended
        PackedFile unfinished;  // between two jobs, for PackJob::reuse(); id 0: none
        Instant due;
        Lookups::Disk disk = Lookups::kDiskOfPack;  // at the last step
        bool changed = false;                       // since the last look
        bool has_commits = false;     // only chooses the queue, the pace and the limit of jobs
        bool has_given_way = false;   // since the last finished job; see should_give_way()
        bool waits_for_disk = false;  // since the last step
        bool is_put_off = false;      // the last step found a change, and its job must wait
        bool is_second_name = false;  // at the last look; the deletion of the first one mends it
        bool has_left = false;        // since the last finished job; see awaits_events()
        bool overwritten = false;     // not by SQLite, since the last job
        bool is_only_locked = false;  // the last try has failed, but has found no change
        bool has_former_wal = false;  // that was reported, since the last job
        File former_wal_lock;         // see refuse_former_wal()
        Instant touched_at;
        Instant changed_at;      // the same, but a repeated request is no change
        Instant bypassed_at;     // the last write past SQLite
        Instant absent_since;    // a program may go on writing the WAL of a deleted file
        Instant pending_since;   // zero: the pack has every change that was reported
        Instant reported_since;  // as pending_since, but only events of inotify count
        int64_t saved_tag = 0;   // see save_lost()
        std::future<Result<int64_t>> saving;
        RoomRefusal refusal;
        EarlierTries tries;  // of a file that is behind
        Instant stepped_at;
        Instant committed_at;
        Instant waits_since;    // for a write-back, or for a thread to close the file
        Instant failing_since;  // zero: the last try succeeded
        Instant damaged_until;  // `failure` is believed until then
        Error failure;
        int broken_reads = 0;                  // jobs that were dropped since
        int damaged_tries = 0;                 // that met damage in the pack since
        int writing_updates = 0;               // of a file that is behind
        bool releases = false;                 // see PackRequest
        bool began_write_back = false;         // since the last commit
        bool is_written_back = false;          // that had ended before the last look
        std::map<uint32_t, uint64_t> asked;    // ticket and inode, since the last look
        std::map<uint32_t, uint64_t> covered;  // before it
    };

    // The files that are due, by Work::due. The names are keys of `work_`.
    using DueFiles = std::vector<std::pair<Instant, const std::string*>>;

    static Instant next_poll(Instant since);
    bool is_writable() const { return gate_ == Gate::open; }
    void run();
    Status take_files_over();
    Status restore_own_files();
    Status mark_all();
    std::unique_lock<std::mutex> enter();
    void start_over(const std::string& name);
    bool listen();
    void take_changes();
    void record_bypass(const DirectoryWatch::Change& change, Work& work,
                       const std::set<int64_t>& own_writes);
    void round();
    Status open_pack();
    Status check_place() const;
    Status pack_what_is_due();
    Status take_short_steps(Queue queue, const DueFiles& files, Nanos overhead);
    bool is_asked() const;  // a program waits for this round or the next
    bool may_extend_round() const;
    Status take_long_step(const DueFiles& files);
    std::set<int64_t> files_with_job() const;
    bool may_tidy();
    Status tidy();
    void answer();
    void show();
    // packer_queues.cc
    Work& touch(const std::string& name, bool is_request = false);
    Work& activate(const std::string& name);  // requires a Work
    void activate(const std::string& key, Work& work);
    void deactivate(const std::string& key, Work& work, Schedule& schedule);
    void rest(const std::string& name);
    void end_rest(const std::string& name);  // if it rests
    void erase_work(const std::string& name);
    void clear_work();
    Nanos until_due() const;
    void survey_active();
    std::map<Queue, DueFiles> find_due();
    size_t count_due(Queue queue, size_t most) const;
    // packer_pace.cc
    bool commits_wait() const;
    bool has_recent_commits() const;
    bool has_lag_bound() const;
    bool commits_need_link() const {
        return commits_wait() || has_lag_bound() || has_recent_commits();
    }
    void pace_long_steps();
    bool has_streaming_replica() const;
    // packer_scan.cc
    Status scan();
    Status continue_scan();
    Status list_directories(Instant until, std::vector<std::string>& names);
    void check_file_system(const std::string& directory);
    void compare_directories();
    Status accept_directory(const std::string& directory);
    Status check_directory(const std::string& directory) const;
    Status check_directory(const std::string& directory, const Result<DirectoryId>& found) const;
    Status refuse_unpacked_commits();
    // packer_names.cc
    Status take_backlog();
    void prefetch_backlog();
    void compare_stamps();
    Status recall_differing();
    void keep_doubts(const std::map<std::string, std::string>& new_names);
    void keep_comparison();
    Nanos compare_pages();  // returns the time until its next step
    void close_compared_views();
    void compare_step(const std::shared_ptr<Pack>& pack);
    void compared(const ComparisonQueue::Turn& turn, uint32_t pages, const Result<bool>& is_equal,
                  bool pack_failed);
    std::map<std::string, PackedFile> find_removed_wals() const;
    void spare_removed_wals(std::vector<std::string>& to_mark);
    Status complete_behind();
    Status leave_behind(const std::map<std::string, PackedFile>& files);
    Status keep_behind(const std::string& from, const std::string& to);
    void give_up_name(const std::string& name);
    bool still_closes(const std::string& name, int64_t identity) const;
    bool continue_closing(const std::string& name, int64_t identity);
    bool close_former_names(const std::string& name);
    void close_renamed_connections(const std::map<std::string, FileStamp>& strangers);
    Result<std::map<int64_t, std::string>> find_former_names(const std::set<int64_t>& identities);
    Status find_renames();
    // packer_unpacked.cc
    void show_unpacked();
    Status record_unpacked();
    // packer_catch_up.cc
    Result<bool> check_readers(const std::string& name);
    bool has_settled(const std::string& name, bool is_unwritten);
    Result<bool> prepare_catch_up(const std::string& name, bool doubted);
    Result<bool> catch_up(const std::string& name);
    // packer_file.cc
    void remember_loss(const Work& work, const PackJob& job);
    void drop_former_losses(const std::vector<std::string>& packed_names);
    void record_losses();
    Result<bool> save_lost(const std::string& name, Work& work);
    Status advance_or_retry(std::string name);  // a copy, because the step may erase the key
    Instant end_of_copy(const std::string& name, const Work& work) const;
    bool awaits_events(const std::string& name, Work& work, const Status& viewed) const;
    Status advance(const std::string& name, Work& work);
    Status refresh(const std::string& name, Work& work);
    Status begin_job(const std::string& name, Work& work);
    Status finish_job(const std::string& name, Work& work);
    void report_job(const std::string& name, const PackJob& job, const FileView& view,
                    Instant seen);
    bool should_give_way(const std::string& name, const Work& work, const PackJob& job) const;
    void record_for_pacing(const PackJob& job, const Work& work);
    void drop_job(Work& work);
    bool is_unfinished_copy(const std::string& name, const Work& work) const;
    const std::string* find_unfinished_copy(const Work& deleted) const;
    Status forget(const std::string& name, Work& work);
    bool try_close(Work& work);
    Status wait_for_write_back(const std::string& name, Work& work);
    void retry(const std::string& name, Work& work, const Error& error);
    // packer_disks.cc
    bool begin_step(const std::string& name, Work& work);
    bool has_had_task(const std::string& name) const;
    void drop_ended_tasks();
    std::optional<Instant> hangs_since(const std::string& name) const;
    std::optional<Instant> probe(const std::string& name, const Work& work);
    std::optional<Instant> prefetch(const std::string& name, const Work& work);
    std::optional<Instant> is_full_since(Lookups::Disk disk) const;
    bool take_thread(const Work& work);
    bool puts_recovery_off(Work& work);
    bool may_be_copy(const std::string& name, const Work& work) const;
    void wait_for_disk(const std::string& name, Work& work, Instant since);
    Status check_reads(Nanos longest) const;
    // packer_gate.cc
    bool is_excused(const std::string& name, const Work& work) const;
    bool is_fenced_by_operator() const;
    void record_behind_fence(const DirectoryWatch::Change& change);
    Result<std::vector<std::string>> list_open_files();
    void mark_held_files();
    void remember_lost_wal(const std::string& name, const FileView& view, Pack& pack);
    static Status look_for_drain(Work& work);
    static Result<bool> has_foreign_mark(FileView& view, const KnownFile& known);
    void report_unmarked(Error why);
    void report_kept_mark(const std::string& name);
    Status set_mark(const std::string& name, FileView& view, bool marked, Pack* pack = nullptr);

    const SqliteApi& api_;
    const Layout layout_;
    Control& control_;
    const Capture capture_;
    const Status has_configured_patterns_;
    const Instant started_ = boot_now();
    Event wake_;
    std::atomic<bool> stopping_{false};
    std::atomic<bool> leads_{false};             // the files are the truth
    std::atomic<Instant> awake_from_{started_};  // the end of the thread's present or last wait
    std::atomic<int> callers_{0};                // they wait for the mutex

    std::mutex mutex_;          // guards the rest
    std::vector<File> places_;  // see check_place()
    HangingTasks& hanging_;     // their files are in `behind_`
    DirectoryWatch watch_;
    WakePipe requests_;
    Ledger ledger_;
    std::unique_ptr<Pack> pack_;          // null after an error
    std::list<FileView> compared_views_;  // closed after the connections of `work_`
    std::map<std::string, Work> work_;
    // Each Work is active, queued or resting: see packer_queues.cc. The names are keys of `work_`.
    std::map<const std::string*, Work*> active_;
    std::map<Queue, Schedule> queued_;  // by Work::due
    Schedule resting_;                  // by Work::due
    Schedule inactive_changes_;         // the queued and resting ones, by Work::pending_since
    NameSet behind_fence_;              // see record_behind_fence()
    NameSet overwritten_;               // Work::overwritten of the files without a Work
    std::deque<std::string> backlog_;   // files that may have changed unseen
    Instant backlog_since_;             // its files count as due since then
    NameSet arrivals_;                  // they may be known under another name
    NameSet behind_;                    // as in Layout::behind()
    NameSet directories_;               // as in Layout::directories(): name, birth, volume
    NameSet unsaved_tags_;              // packed states that their files have lost
    NameSet recorded_tags_;             // as in Layout::unsaved()
    // The renamed files that a view may still have: that view's name, and the file's identity.
    std::map<std::string, int64_t> closing_;
    // The rest of this pass of compare_stamps(). The copied stamps spare searches in the ledger.
    std::vector<std::pair<std::string, FileStamp>> uncompared_;
    std::set<int64_t> untidy_;
    Instant tidy_due_;               // room was short
    std::optional<int64_t> folded_;  // see Pack::fold(); each routine scan begins a pass
    Instant round_at_;
    Nanos show_took_{0};                      // in the last round
    std::optional<Instant> small_commit_at_;  // the last one that was packed
    size_t round_files_ = 0;
    Instant examined_until_;  // each change from before then has had a step, or its file has a job
    NameSet unfinished_;      // see is_unfinished_copy(); as they were when this round began
    std::vector<uint32_t> tickets_;     // to answer after this round
    Instant scan_due_;                  // zero: changes may have been missed
    Instant relisting_due_{INT64_MAX};  // of the directories in trouble, or postponed
    std::string unsafe_directory_;      // see check_file_system(); "": none
    NameSet unlisted_;                  // the directories that are due
    Instant listing_since_;             // of the last pass through `unlisted_`
    Instant listed_until_;  // each file that had arrived by then is known; a watch may be missing
    Instant stamps_due_;
    Instant unpacked_shown_at_;
    UnpackedChanges unpacked_;               // as it was last written to the pack
    Instant not_before_;                     // the pack has failed
    std::optional<Instant> unmarked_since_;  // each round behind the closed gate has failed
    StepWindow long_steps_;
    std::array<Queue, 4> queue_order_{Queue::awaited, Queue::commits, Queue::costly, Queue::bulk};
    bool awaited_goes_first_ = true;  // alternates with each long step
    size_t jobs_ = 0;
    size_t kept_ = 0;  // connections to files that no program uses; each costs six descriptors
    const size_t kept_max_ = allow_many_descriptors() / 16;
    std::multiset<Lookups::Disk> in_background_;  // one for each thread; see take_thread()
    std::vector<std::pair<Lookups::Disk, Instant>> overdue_reads_;  // when each began
    Gate gate_ = Gate::closed;
    bool draining_ = false;
    struct {
        std::string name;
        int64_t tag = 0;  // of its packed state
        KnownFile known;  // these two belong to the thread of `outcome`
        EarlierTries tries;
        std::future<Result<bool>> outcome;
    } long_catch_up_;
    struct {
        std::future<UsersOfRemovedWals> outcome;
        UsersOfRemovedWals found;
        Instant expires;
    } reader_search_;
    ComparisonQueue comparison_{layout_, control_};
    Instant comparison_began_;
    Instant comparison_due_;
    Worker worker_;
    Lookups lookups_{layout_, worker_};
    std::future<Worker::Then> overdue_comparison_;  // has the last of `compared_views_`
    NameSet unrecorded_;                 // they differ, and Layout::differing() lacks them
    std::set<int64_t> differing_lives_;  // of the files that differ; see recall_differing()
    std::thread thread_;
};

}  // namespace tanist
