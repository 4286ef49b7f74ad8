// The internals of Capturer. capturer.cc starts, stops and looks at the wal-index.
// capture_append.cc turns frames into records. capture_prepare.cc logs held-back commits and how
// they ended. capture_maintain.cc holds the pin and marks iChange. capture_restart.cc restarts the
// WAL. capture_file.cc and capture_sample.cc detect overwrites. capture_foreign.cc finds commits
// that the wal-index does not know.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "replicator/base/rate_limit.h"
#include "replicator/log/clean_stop.h"
#include "replicator/os/full_disk_pause.h"
#include "replicator/primary/capture/capture_rule.h"
#include "replicator/primary/capture/capturer.h"
#include "replicator/primary/capture/frame_reader.h"
#include "replicator/primary/capture/slot_lock.h"
#include "replicator/primary/capture/wal_pin.h"
#include "replicator/sqlite/lock_holder.h"

namespace tanist {

// A writer updates the two copies of the wal-index header within nanoseconds. If they differ for
// this many looks in a row, the writer died in between, and SQLite must recover the WAL.
constexpr int kUnsettledPollsMax = 1000;
// From this length on a restart of the WAL is considered. SQLite's own limit is 1000 frames. The
// difference is more than a fast writer adds between two looks.
constexpr uint32_t kHoldFrames = 400;
constexpr const char* kWrittenUnseen =
    "the database file was written or replaced while nothing captured it";

using RawHeader = std::array<uint64_t, 6>;

// Every commit and every checkpoint changes this.
struct WalExtent {
    WalSalt salt;
    uint32_t frames = 0;
    uint32_t backfilled = 0;
    bool operator==(const WalExtent&) const = default;
    bool same_checkpoint(const WalExtent& other) const {
        return salt == other.salt && backfilled == other.backfilled;
    }
};

// The database file between two checkpoints.
struct SeenFile {
    WalExtent wal;
    FileStat stat;
    FileSample sample;
};

// The database file at some moment of a WAL, even in the middle of a checkpoint.
struct SampledFile {
    WalExtent wal;
    FileSample sample;
    std::optional<int64_t> settled_ns{};  // the file's time of change, unless that was recent
};

struct Capturer::State {
    State(SqliteHandle& the_handle, SqliteHandle& the_checkpoints, Log& the_log,
          Control& the_control, CaptureOptions the_options)
        : handle(the_handle),
          checkpoints(the_checkpoints),
          log(the_log),
          control(the_control),
          options(std::move(the_options)),
          pin(the_handle),
          locks(the_handle.path()),
          checkpoint_lock(the_handle),
          frames(the_handle) {
        checkpoints.share_exclusive_locks_of(handle);
    }

    // -- capturer.cc
    Status resume();
    Status resume_from_records(const WalIndexHeader& now);
    Status resume_from_control(LogReader& reader, Lsn known_lsn, const WalIndexHeader& now);
    ControlNotes read_begun() const;
    Result<std::optional<RecordHeader>> visible_record(LogReader& reader, RecordHeader record,
                                                       Lsn not_visible);
    Status resume_from_clean_stop(const WalIndexHeader& now);
    Status append_epoch_if_newer();
    Status append_epoch();
    Result<CaptureProgress> poll();
    Status capture_once();             // captures and publishes, adding to `unreported`
    Status capture_until_caught_up();  // captures all that was visible at the call
    Status announce();
    void publish_caught_up(Instant look_began);
    bool nothing_new() const;
    RawHeader raw_header() const;
    Result<CleanStop> describe_stop(const WalPoint& wal);
    bool is_file_unchanged();
    bool wal_is_first();  // never restarted since its file was created

    // -- capture_file.cc
    std::optional<WalExtent> wal_extent() const;
    bool file_is_as_of(const WalExtent& wal) const;
    FileChange compare_file();
    void rule_out_checkpoint(const CleanStop& stop);
    void recall_written_pages(LogReader& reader, Lsn last);
    void follow_first_commit(const WalSalt& salt, uint32_t frame_count);
    void see_file();
    void publish_file() const;
    Result<bool> may_be_checkpointed(const WalExtent& since);
    Result<bool> lacks_written_back(const WalExtent& wal);
    Result<FileChange> compare_with_published(const WalExtent& wal);
    Result<FileChange> compare_with_retries(WalExtent& wal);
    void record_change(FileChange change, const WalExtent& at);
    void store_change();
    Status resume_from_change();
    void forget_change();
    FileChange check_file(bool in_use);

    // -- capture_sample.cc
    Result<bool> is_overwritten_since(const SampledFile& then);
    Result<bool> is_overwritten_since_published(const WalExtent& wal);
    void renew_sample(const WalExtent& now);
    void publish_sample() const;

    // -- capture_append.cc
    Result<bool> capture_up_to(const WalIndexHeader& now);  // false: the WAL changed; look again
    Result<CaptureDecision> decide(const WalIndexHeader& now);
    Result<bool> take_range(const WalIndexHeader& now, const CaptureDecision& decision);
    Status scan(uint32_t first, const WalIndexHeader& now);
    Status merge_padding(uint32_t page_bytes);
    Result<bool> append_commit(uint32_t first, const CommitMark& mark, uint32_t change,
                               const WalIndexHeader& now);
    Status load_ahead(uint32_t first, uint32_t last, uint32_t page_bytes);
    // Appends a record with the frames that `pages` selects. False: `still_valid` said that they
    // changed meanwhile, and nothing was appended.
    Result<bool> append_pages(RecordHeader record,
                              const std::function<Result<bool>()>& still_valid);
    void captured_commit(const WalPoint& wal, Lsn lsn);
    Status write_pages(uint32_t page_bytes, const std::function<Status(ByteView)>& sink);
    Status append_gap(const WalIndexHeader& now, const std::string& reason);
    std::string describe_places(const WalIndexHeader& now) const;
    Result<RecordHeader> describe_database(const WalIndexHeader& now);
    Result<bool> still_there(const WalIndexHeader& taken);
    RecordHeader blank_record(RecordKind kind) const;
    void forget_clean_stop();

    // -- capture_prepare.cc
    Status maintain_prepare();
    Status append_prepared(uint32_t word);
    // Whether the commit that became visible in frames first..mark is the held-back one. If so, it
    // needs no new record. Otherwise the held-back one is taken back.
    Result<bool> adopt_prepared(uint32_t first, const CommitMark& mark, uint32_t change,
                                const WalIndexHeader& now);
    // Whether the held-back commit is known to be visible in exactly these frames.
    bool is_published(uint32_t first, uint32_t last) const;
    // As take_range(). Requires: that commit is the only new one.
    Result<bool> take_published(const WalIndexHeader& now);
    void record_visible(const CommitMark& mark, uint32_t change, const WalIndexHeader& now);
    Result<bool> is_prepared(uint32_t first, const CommitMark& mark, const WalIndexHeader& now);
    // Whether the commit in frames first..last of the WAL has the record's content.
    Result<bool> has_content(const RecordHeader& record, uint32_t first, uint32_t last);
    Status sum_up_known(const WalIndexHeader& now, const WalChecksum& found);
    // Call before appending anything else. False: not now, the writer may still show the commit.
    Result<bool> end_prepared();
    Result<bool> refuse_granted();
    Status take_header_back(const WalIndexHeader& visible);
    // Requires: the held-back commit was never visible and never will be.
    Status abort_prepared();
    Status settle_refused(uint32_t word);
    void settle_slot();
    Status resolve_abandoned(Instant now);
    Status resolve_under_write_lock();
    void resume_prepared(const RecordHeader& last);
    PreparePhase prepared_phase() const;

    // -- capture_maintain.cc
    Status maintain_wal();
    Status take_pin_again();
    Status mark_change_when_quiet(Instant now);
    Status mark_now(WalIndexHeader header);
    void release_wal_when_log_is_full();
    uint64_t wal_bytes() const;
    bool has_lost_write();
    Status try_write_back();
    bool has_later_wal(uint32_t frame_count);
    void report_lost_frames(const std::optional<WalExtent>& wal);
    void report_failed_write_back(Error error);
    void review_failed_write_back();
    void record_file_left();
    bool awaits_quiet_file() const;
    bool differs_from_file_left(const FileStat& now);
    void record_empty_wal();
    Result<CleanStop> record_stop(Result<CleanStop> stop);  // of describe_stop()
    Result<std::optional<CleanStop>> close_cleanly(bool program_closes);

    // -- capture_foreign.cc
    Status poll_foreign_commits(Instant now);
    Status judge_wal();
    Status say_foreign() const;
    Result<bool> wal_file_is_known();
    Result<bool> wal_ends_here(const WalIndexHeader& now);
    Status refuse_unknown_frames();
    Status refuse_cut_beside_others();

    // -- capture_restart.cc
    Status restart_when_due(Instant now);
    Result<bool> restart_is_due(Instant now);
    bool writer_writes_back(Instant now);
    void record_pace(Instant now);
    bool wal_keeps_growing() const;
    bool leaves_backlog_to_packer() const;
    bool writer_is_fast(Instant now) const;
    Result<bool> hold_checkpoint(Instant now, const WalCheckpointInfo& info);
    Result<bool> restart(Nanos patience);
    Result<bool> write_back_all();
    Result<bool> write_back(uint32_t target);
    Result<bool> restart_under_write_lock(bool cut, Nanos patience);
    Result<bool> restart_between_transactions(bool cut, Nanos patience);
    Result<bool> begin_wal(bool cut);
    Result<bool> may_cut();
    bool log_is_durable();
    void record_wal_file(Instant now);
    bool poll_blocking_checkpoint();
    Status make_way_for_checkpoint(Instant now);
    bool guard_wal();
    bool makes_way(Instant now);

    SqliteHandle& handle;
    SqliteHandle& checkpoints;
    Log& log;
    Control& control;
    CaptureOptions options;
    WalPin pin;
    LockHolder locks;          // held by other processes
    SlotLock checkpoint_lock;  // CHECKPOINT, kept from others while a restart is prepared
    FrameReader frames;
    volatile void* index = nullptr;  // region 0 of the wal-index
    uint64_t index_inode = 0;
    uint64_t wal_inode = 0;
    uint64_t wal_birth = 0;  // see ControlPrimaryFile
    uint64_t db_inode = 0;
    bool saw_later_wal = false;  // the name of -wal or -shm meant another file at the last poll

    CapturePoint known;
    CapturedPoint announced;
    CaptureProgress unreported;     // captured, and not yet returned by poll()
    std::string gap_due;            // reason of a gap that is not logged yet; "": none
    RawHeader seen{};               // the wal-index header after which nothing was left to do
    bool caught_up = false;         // `seen` is valid
    bool unpublished = false;       // records are finished and not yet visible to readers
    bool log_is_full = false;       // the last append found no space
    bool clean_stop_exists = true;  // assumed until removed
    Lsn clean_stop_at = log.end().position.lsn;  // the note names no later record
    std::optional<SeenFile> file_seen;
    // The file after the last try to write a removed WAL back. No program has that WAL any more.
    std::optional<SeenFile> file_left;
    std::optional<SampledFile> file_sampled;
    bool sample_needs_gap = false;  // until the next check_file(), which may prove a restore
    std::optional<WalExtent> file_checked_at;  // by the last check_file()
    int64_t file_checked_ns = 0;               // the same, by the file system's clock
    FileChange file_change = FileChange::none;
    bool pages_have_mark = false;  // of the last write_pages(): page 1 is marked read-only
    enum class ChangeNote { unwritten, written, synced } change_note = ChangeNote::synced;
    RateLimit change_reports{60s};
    WalExtent restored_at;
    std::optional<WalSalt> gap_after_wal;  // `file_change` needs another gap when this WAL ends
    // The note of the clean stop, as long as nothing was written since.
    std::optional<CleanStop> unchanged_stop;
    LogPoint empty_wal_tried_at;          // see record_empty_wal()
    std::optional<CleanStop> found_stop;  // the note at the start, until it is written again
    int unsettled_polls = 0;

    // The log's last record, if it is a held-back commit whose end is not logged yet. Invariant:
    // only its ABORT may follow it in the log, or a record that proves that the commit is visible.
    std::optional<RecordHeader> prepared;
    // The slot's word and first frame for `prepared`. The slot itself may describe the next commit.
    uint32_t prepared_word = 0;
    uint32_t prepared_first = 0;
    uint32_t prepare_seen = 0;           // the slot's word at the last look
    std::optional<uint32_t> settle_due;  // the word of an attempt to settle after the next publish
    // The record at `known` and its first frame in the WAL, as long as its checksum is unknown.
    std::optional<RecordHeader> unsummed;
    uint32_t unsummed_first = 0;
    Position settled;  // the last settled record; the log's end unless `prepared`
    Instant resolve_not_before;

    // The range being captured: page number of each frame from scan_first on, and where commits
    // end.
    uint32_t scan_first = 0;
    std::vector<uint32_t> pgnos;
    std::vector<CommitMark> commits;
    std::vector<FrameOfPage> pages;
    Bytes numbers;

    // Not empty: a program that does not share the wal-index writes the WAL; this sentence says so.
    // Meanwhile the engine writes nothing back and restarts no WAL.
    std::string foreign;
    int64_t wal_judged_ns = 0;  // the WAL file's modification time when it was last examined
    RawHeader foreign_polled_at{};
    Instant foreign_poll_not_before;

    // Restarts.
    bool wal_is_released = false;  // the log was full for too long
    Instant extension_restarted_at;
    Instant presence_polled_at;
    bool extension_is_present = false;
    bool others_write_back = false;  // another program was seen writing back
    uint32_t paced_salt2 = 0;        // salt of the WAL to which the next two belong
    Instant wal_began_at;
    Instant wal_was_long_at;
    uint32_t waited_commits = control->gather.commits.load();  // as last seen
    Instant waiters_seen_at;  // when a commit last waited for a confirmation
    Instant checkpoint_held_since;
    bool must_restart = false;             // a sync or a write-back of this WAL has failed
    std::optional<WalSalt> unwritten_wal;  // its write-back has failed, and the status says so
    bool wal_file_is_too_long = false;
    bool writer_is_idle = false;  // no commit between the last two polls of the file
    uint32_t change_at_file_poll = 0;
    Instant file_poll_not_before;
    Instant others_polled_at;
    bool others_checkpoint = false;  // another process holds CHECKPOINT now
    Instant made_way_until;          // until then the pin may stay released
    uint32_t gave_up_at_frame = 0;
    uint64_t first_beyond_bytes = 0;  // the first length of this WAL that was seen beyond its bound
    Instant restartable_since;
    Instant wal_was_kept_at = boot_now();  // by a reader, or by the replica before a promotion
    // Duration of the last write-back. The initial value counts as neither quick nor slow.
    Nanos write_back_took = std::chrono::milliseconds(50);
    Instant restart_not_before;
    Nanos restart_backoff{0};
    FullDiskPause write_back_pause;
    Instant mark_not_before;
};

}  // namespace tanist
