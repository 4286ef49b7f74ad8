// This folder has the memory that application and engine share. It may use base and os.
//
// The control block: a small mmap'ed file (<db>-tanist/control) that the engine and the extension's
// VFS in the application's processes share. There is one per database. A commit on the hot path
// only reads this memory to learn whether it may go on. The block never holds the only copy of
// anything. A process that finds it missing, of another version or of another boot creates it
// again.
#pragma once

#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "replicator/base/late_files.h"
#include "replicator/os/file.h"
#include "replicator/shm/control_layout.h"

namespace tanist {

// The counts are those since the daemon took its role.
struct ArchiveReport {
    Lsn through;  // the last archived record
    Lsn base;     // of the base from which the archive leads to `through`; zero: none
    uint64_t files = 0;
    uint64_t failures = 0;
    uint64_t lost = 0;      // records that left the log before they were archived
    std::string failing;    // why archiving fails now; "": it does not
    Instant due = {};       // when the archive became overdue; zero: it is not
    uint64_t settings = 0;  // archive_settings_hash() of the settings in force
};

// What a comparison of the replicas' databases has found.
struct ComparisonResult {
    struct Replica {
        std::string endpoint;
        uint64_t differing_pages = 0;
        bool compared = false;
        bool untold = false;  // it differs, and may not know that
    };
    int64_t unix_ns = 0;
    int64_t file_ns = 0;  // when Layout::verified() got the result before this one; 0: it has none
    Position at;
    std::vector<Replica> replicas;
};

// A consistent copy of the capture group.
struct CapturedPoint {
    uint32_t salt1 = 0;
    uint32_t salt2 = 0;
    uint32_t frame = 0;
    uint32_t change = 0;
    Position position;
};

// A place in the WAL's history. A committer identifies its own commit by it.
struct WalMoment {
    uint32_t change = 0;
    uint32_t salt1 = 0;
    uint32_t salt2 = 0;
    uint32_t frame = 0;
    bool operator==(const WalMoment&) const = default;
};

// The WAL with these salts began directly after the place `after`.
struct WalBegun {
    uint32_t salt1 = 0;
    uint32_t salt2 = 0;
    WalMoment after;
    bool operator==(const WalBegun&) const = default;
};

// The end of one database's WAL, as a connection to it sees it in the wal-index.
struct VisibleWal {
    WalMoment end;
    uint32_t page_bytes = 0;
    bool in_group = false;
    bool engine_answers = false;
};

// A copy of all replicas' acknowledgements.
struct AckPoints {
    std::array<AckPoint, limits::kMembersMax> point;
    uint32_t count = 0;
    std::span<const AckPoint> all() const { return {point.data(), count}; }
    Lsn durable_somewhere() const;  // at least one replica has everything up to here durably
};

// A copy of one peer's entry.
struct PeerReport {
    PeerState state = PeerState::none;
    Lsn received;
    Lsn durable;
    Lsn applied;
    uint64_t lag_bytes = 0;
    uint64_t lag_ns = 0;
    int64_t heard_ns = 0;
    uint64_t sync_done_bytes = 0;
    uint64_t sync_total_bytes = 0;
    std::string endpoint;
    std::string reason;
    bool held = false;  // by an operator
};

struct ProgramSync {
    uint32_t process = 0;  // as the program itself sees it
    Nanos age{0};
};

// The mapping of a control block. Every connection and every engine has its own. Connections
// share nothing through globals, so a fork or a crash leaves nothing locked. The file descriptor
// stays open. It holds the client's presence: a shared flock that tells the engine that the
// database is in use.
class Control {
  public:
    // How long the reader of a report waits for a writer that has lost its processor.
    static constexpr Nanos kWriterRunsWithin = std::chrono::milliseconds(200);

    // `make`: create the block if it is absent or of another boot or version (mode 0600, or as the
    // database's mode allows its group). `presence`: hold the shared flock. Errors: not_found (only
    // without `make`), version (programs of another version use the block), busy, io.
    static Result<Control> open(const std::string& path, bool make, bool presence);
    Control() = default;
    Control(Control&& other) noexcept;
    Control& operator=(Control&& other) noexcept;
    ~Control();

    ControlBlock* operator->() const { return block_; }
    ControlBlock& operator*() const { return *block_; }
    explicit operator bool() const { return block_ != nullptr; }

    // Zeros if an engine died while writing it and no other engine has started since.
    CapturedPoint captured() const;
    void set_captured(const CapturedPoint& point);  // engine
    // Requires: SQLite's WRITE lock.
    void set_begun(const WalBegun& begun) const;
    // Zeros if there is none, or if its writer died while writing it.
    WalBegun begun() const;
    // Waits until captured().position may have changed, or the timeout.
    void wait_captured(uint32_t seen_tick, Nanos timeout) const;
    // Wakes the engine if `urgent`, or if the engine sleeps. False: no thread was waiting, so the
    // engine is working right now, or dead.
    bool wake_engine(bool urgent) const;
    // Counts a visible commit that waits for replicas. True: the caller must wake the engine.
    // False: another commit wakes the engine for this one too, or the engine wakes by itself.
    bool count_waiting() const;
    // Engine. From now on the commit that reaches the count `complete_at` wakes the engine. Commits
    // counted before this call do not: check batch_is_complete() afterwards.
    void set_gather(uint32_t complete_at) const;
    // True if enough commits wait to complete a batch.
    bool batch_is_complete() const;
    // Engine. Connections follow these settings from their next transaction on.
    void set_commit_rule(const CommitPolicy& policy, const LagBound& max_lag) const;
    // The present sentences of all topics, as far as they fit into the block. "": none.
    std::string problem() const;
    std::string notice() const;
    // The next six are for any thread of the holder of ship.lock.
    // "" withdraws the topic's sentence. If no topic has one, that takes no lock.
    void set_problem(Topic topic, const std::string& sentence);
    void set_notice(Topic topic, const std::string& sentence);
    // The same, and withdraws all other topics. Only the start of a role or daemon does that.
    void reset_problems(Topic topic = Topic::other, const std::string& sentence = "");
    void reset_notices(Topic topic = Topic::other, const std::string& sentence = "");
    std::string problem(Topic topic) const;
    std::string notice(Topic topic) const;
    // Engine. Wakes committers that wait for a confirmation. `durable`: something became durable.
    // Otherwise only those waiters matter that wait for more than durability.
    void bump_acks(bool durable) const;
    void bump_local_sync() const;  // the same, after durable_lsn has grown
    // Asks the engine to sync its log. False: `lsn` is not durable after `patience`. The end of a
    // sync may wake no waiter, so this function also polls.
    bool await_local_sync(Lsn lsn, Nanos patience, Nanos poll_every) const;
    // Waits until something that confirms a commit may have changed, or until the timeout.
    // `bits`: kAckBit, and kLocalSyncBit if this node's log matters. 0: every event ends the wait.
    void wait_acks(uint32_t seen_tick, Nanos timeout, bool for_durable, uint32_t bits = 0) const;
    // Requires: index < limits::kMembersMax. Does not bump.
    void set_ack(size_t index, const AckPoint& point, const LateFiles& late = {});  // engine
    // With the name of a group's database, `applied` is that of this database.
    AckPoints acks(std::string_view name = {}) const;
    // A group's replica: the LSN that all databases show, and that the database `name` shows.
    void set_shown(Lsn all, const LateFiles& late = {});
    Lsn shown_by(std::string_view name) const;
    // The commits that would be lost with this node now: those that no replica has durably. With
    // `wal`, the commits of that database count even if nothing captures them. Without it, only a
    // working engine knows of such commits.
    AtRisk at_risk(const std::optional<VisibleWal>& wal, Instant now) const;
    // How long the ship thread has done nothing; zero while it works, or if there is none.
    Nanos ship_stall(Instant now) const;
    // False: the log has the commits of ControlUncaptured as records, or a replica has their GAP.
    bool counts_uncaptured() const;
    bool has_working_packer(Instant now) const;
    bool has_running_engine() const;  // it may be stopped or hang
    // For a log whose records the earlier engines' counts do not describe.
    void forget_risk();
    void set_commit_lsn(const WalMoment& moment, Lsn lsn);  // engine
    // Nothing: the commit is not captured yet, or its entry was overwritten.
    std::optional<Lsn> find_commit_lsn(const WalMoment& moment) const;
    void set_failover(const std::string& json);  // the failover host
    std::string failover() const;
    // Nothing: this kind of archive is not in use. One thread at a time sets each kind.
    void set_archive(ArchiveKind kind, const std::optional<ArchiveReport>& report);
    std::optional<ArchiveReport> archive(ArchiveKind kind) const;
    // A result that Layout::verified() lacks; see status/differences.h. It outlasts the engine, but
    // no boot. The reader gets only the replicas that are among the peers.
    void set_unkept_result(const ComparisonResult& result);  // without replicas: there is none
    std::optional<ComparisonResult> unkept_result() const;
    // Requires: index < limits::kMembersMax. Does not change `peers`.
    void set_peer(size_t index, const PeerReport& report);  // engine
    // Empty if the engine does not finish writing the report within `patience`.
    PeerReport peer(size_t index, Nanos patience = kWriterRunsWithin) const;
    // The engine's last report on this endpoint; nothing if there is none.
    std::optional<PeerReport> peer_at(const std::string& endpoint,
                                      Nanos patience = kWriterRunsWithin) const;
    // Engine: true when no client holds its presence flock.
    bool nobody_present();
    // While this object lives, open() refuses a process that sees another boot id.
    void show_use();
    // Client: true if no other client was present at open().
    bool came_first() const { return came_first_; }
    // True if the file was deleted or replaced. Other processes may then have mapped another block.
    bool was_removed() const { return !file_.is_in_place(); }

    // The entries that have left `failed_wals` (failed_wal_sync.h), as a Bloom filter in the file.
    // With 10,000 of them, about two other WALs in a million pass for one. An unreadable filter
    // has every WAL.
    Status keep_displaced_wal(uint64_t generation) const;
    bool may_be_displaced_wal(uint64_t generation) const;

    // A single primary's sample of its file (primary/capture/capture_sample.cc), in the file.
    using FileSampleBytes = std::array<uint8_t, 512>;
    Status keep_file_sample(const FileSampleBytes& bytes) const;
    Result<FileSampleBytes> kept_file_sample() const;  // zeros if none was kept

    // Copies of the packer's answers (pack_request.h), in the file. An answer stays for the next
    // 16,383 tickets. It counts only if it was given in this boot, and after `asked`.
    Status keep_answer(uint32_t ticket, Lsn lsn) const;
    std::optional<Lsn> kept_answer(uint32_t ticket, Instant asked) const;

    // VFS: shows that a sync begins. The caller stores 0 in the entry when it has ended. Null: no
    // entry is free, so this sync is not watched. Only the first call makes system calls.
    std::atomic<uint64_t>* begin_program_sync();
    // Engine. Zeros: there is none. Also frees the entries of killed programs.
    ProgramSync oldest_program_sync();

  private:
    void unmap();
    Status check_size_limit(uint64_t bytes) const;
    ControlBlock* block_ = nullptr;
    mutable File file_;  // shared, like the block
    bool came_first_ = false;
    uint64_t sync_owner_ = 0;  // not 0: `file_` has locked this byte
};

// The rights of a primary's writers under its lease.
enum class LeaseGate { open, wait, closed };
// A writer without a lease gets SQLITE_BUSY for this long, and SQLITE_READONLY afterwards.
constexpr Nanos kWithoutLeaseBusy = std::chrono::seconds(1);
LeaseGate lease_gate(const ControlBlock& block, Instant now);
// For a node without voters. It may have had some earlier in this boot.
void forget_lease(const Control& control);

// Whether commits can rely on the engine, judged by the control block. If a commit is visible
// before the call and the answer is `at_work`, the engine captures the commit, unless a process is
// killed or stopped afterwards. `unknown`: the engine or the kernel has no death notice.
enum class EngineSign { at_work, gone, unknown };
EngineSign engine_sign(const ControlBlock& block);

// True while a process holds the flock of ship.lock. Opens and closes its own descriptor. The check
// takes a shared flock for an instant. A process that wants the exclusive flock must therefore
// retry for a moment before it concludes that another engine has it.
Result<bool> is_ship_lock_held(const std::string& ship_lock_path);
// The same, and false after an error. A step that would harm a living engine must not rely on it.
bool engine_lives(const std::string& ship_lock_path);
// If no process holds that flock, sets `engine_state` to none and ends the lease. A copied block
// says that an engine runs, and no death notice ever corrects it.
void forget_absent_engine(ControlBlock& block, const std::string& ship_lock_path);
// True while a process waits in line for that flock (peer/local/ship_lock.h).
bool engine_is_in_line(const std::string& ship_lock_path);

}  // namespace tanist
