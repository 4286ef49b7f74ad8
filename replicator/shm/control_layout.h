// The fields of the control block. control_block.h maps it, and reads and writes groups of fields.
//
// Every field is a lock-free atomic at a fixed offset. Processes of different builds may share the
// file, so the layout is versioned and fields are never reordered. A sequence word guards each
// group of fields that belong together: it is odd while a writer changes them.
//
// The VFS writes `wake_word`, `local_sync_asked`, `ack_waiters`, `eager_waiters`,
// `captured_waiters`, `held_up_commits`, `degradations`, `degraded_commits`, `receipt_wanted_ns`,
// `applied_wanted_ns`, `last_closes`, `turn` and `group_turns`. Both sides write `wake_mode`,
// `begun_…`, `prepare`, `degraded`, `gather`, `bypass` and `program_syncs`. The engine writes
// everything else.
#pragma once

#include <atomic>
#include <cstdint>

#include "replicator/base/ack_rule.h"
#include "replicator/base/ids.h"
#include "replicator/base/limits.h"
#include "replicator/base/peer_state.h"
#include "replicator/base/role.h"
#include "replicator/os/clock.h"

namespace tanist {

constexpr uint32_t kControlMagic = 0x434E'5431;  // "1TNC"
constexpr uint32_t kControlVersion = 3;
constexpr size_t kControlBytes = 65536;
constexpr size_t kFailoverTextBytes = 12288;
constexpr size_t kArchiveTextBytes = 1024;

enum class EngineState : uint32_t { none = 0, starting = 1, running = 2, draining = 3 };

// awake: no wake-up needed. asleep: every commit wakes the engine. polling: the engine looks again
// within 1 ms; only urgent commits wake it. Commits that wait for replicas use the wake pipe
// instead (hears_wake_pipe, gather).
enum class WakeMode : uint32_t { awake = 0, asleep = 1, polling = 2 };

struct ControlPeer {
    std::atomic<uint32_t> sequence;  // guards this entry
    std::atomic<uint32_t> state;     // PeerState
    std::atomic<uint64_t> received_lsn;
    std::atomic<uint64_t> durable_lsn;
    std::atomic<uint64_t> applied_lsn;
    std::atomic<uint64_t> lag_bytes;
    std::atomic<uint64_t> lag_ns;
    std::atomic<int64_t> heard_ns;  // boot clock; last answer
    std::atomic<uint64_t> sync_done_bytes;
    std::atomic<uint64_t> sync_total_bytes;
    std::atomic<uint8_t> endpoint[limits::kMemberEndpointBytesMax + 1];  // text, zero-terminated
    std::atomic<uint8_t> reason[160];  // why the peer is refused or syncing
};

// How far one replica has the log, if its history is known to match this node's. The values only
// grow until the slot is reset to zeros. Zeros: no replica, or nothing is known of it.
struct ControlAck {
    std::atomic<uint64_t> received_lsn;
    std::atomic<uint64_t> durable_lsn;
    std::atomic<uint64_t> applied_lsn;
    std::atomic<uint64_t> compared;  // belongs to ControlUnkeptResult, not to this slot's replica
};

// The LSN of one commit. `change` is iChange after that commit.
struct ControlCommitLsn {
    std::atomic<uint32_t> sequence;  // guards this entry
    std::atomic<uint32_t> change;
    std::atomic<uint32_t> salt1;
    std::atomic<uint32_t> salt2;
    std::atomic<uint32_t> frame;
    std::atomic<uint32_t> reserved;
    std::atomic<uint64_t> lsn;
};
// The table outlasts the commits that become visible while one committer wakes up. If an entry is
// overwritten, its committer only waits longer.
constexpr size_t kCommitLsns = 512;

// State of a commit that its writer holds back until replicas have it. Only the holder of SQLite's
// WRITE lock posts a commit, and only if may_post() of prepare_slot.h says so. The low bits of the
// word are the phase. The other bits number the attempt, so a decision only affects the attempt
// that it was made for. Exactly one compare-and-swap leads away from `posted`, and its caller has
// decided.
//
//   settled --writer--> posted --writer--> granted --writer--> published
//                          \--writer, or the next holder of WRITE if the writer is gone,
//                             or the engine at a gap--> refused
//   granted --the same three, if the commit did not become visible--> refused
//   granted, published, refused --engine, when the log says how the commit ended--> settled
//   published --the next writer, if the engine expects it--> posted, of the next attempt
enum class PreparePhase : uint32_t {
    settled = 0,
    posted = 1,
    granted = 2,    // confirmed: the writer makes it visible
    published = 3,  // the writer, still under WRITE, says that it is visible
    refused = 4,    // will never be visible
};
constexpr uint32_t kPrepareAttempt = 8;  // one more attempt
constexpr PreparePhase phase_of(uint32_t word) {
    return static_cast<PreparePhase>(word & (kPrepareAttempt - 1));
}
constexpr uint32_t with_phase(uint32_t word, PreparePhase phase) {
    return (word & ~(kPrepareAttempt - 1)) | static_cast<uint32_t>(phase);
}
constexpr bool is_same_attempt(uint32_t one, uint32_t other) {
    return one / kPrepareAttempt == other / kPrepareAttempt;
}

struct ControlPrepare {
    std::atomic<uint32_t> word;  // futex word; see PreparePhase
    // Engine: the word of the attempt to which `lsn` belongs.
    std::atomic<uint32_t> logged_word;
    std::atomic<uint64_t> lsn;
    // The writer sets these fields before `word` says posted, and never afterwards. They describe
    // frames first_frame..last_frame of the WAL. The last frame has no header yet. That header will
    // name page `pgno` and the database size `db_pages`.
    std::atomic<uint32_t> salt1;
    std::atomic<uint32_t> salt2;
    std::atomic<uint32_t> first_frame;
    std::atomic<uint32_t> last_frame;
    std::atomic<uint32_t> pgno;
    std::atomic<uint32_t> db_pages;
    std::atomic<uint32_t> page_bytes;
    std::atomic<uint32_t> change;      // iChange once the commit is visible
    std::atomic<uint32_t> checksum_a;  // of the missing header; zeros if SQLite computes it later
    std::atomic<uint32_t> checksum_b;
};

// See writer_turn.h. Written by the VFS.
struct ControlTurn {
    std::atomic<uint32_t> holder;   // futex word; 0: free
    std::atomic<uint32_t> waiters;  // too high if waiters were killed
    std::atomic<int64_t> since_ns;  // boot clock; when the holder took the turn
};

// Commits that are visible and wait for replicas, and when they wake the ship thread
// (primary/ship/gathering.h).
struct ControlGather {
    std::atomic<uint32_t> commits;      // VFS: how many commits have ever waited
    std::atomic<uint32_t> complete_at;  // engine: the commit that reaches this count wakes it
    std::atomic<int64_t> shipped_ns;    // engine, boot clock: its last shipment or wait for all
};
// If the last shipment is longer ago than this, every commit wakes the engine. So no commit waits
// for the confirmations of a replica that is far away or gone. Commits still travel in batches,
// because each shipment starts the interval anew.
constexpr Nanos kGatherLongest = std::chrono::milliseconds(2);

// Extension: the commits under max_lag that nothing has captured. The WAL cannot tell, because a
// last close removes it. They count while Control::counts_uncaptured(), unless a packer works.
struct ControlUncaptured {
    std::atomic<int64_t> since_ns;  // boot clock; of the first one
    std::atomic<uint64_t> commits;
    std::atomic<uint64_t> bytes;
};

// Acknowledgements wake ack_tick with this futex bit. The packer's answers use the others.
constexpr uint32_t kAckBit = 1u << 31;
// A sync of this node's log wakes with this one. An answer that shares it costs a needless wake-up.
constexpr uint32_t kLocalSyncBit = 1;

constexpr uint64_t kNoDatabase = ~uint64_t{0};

// A lease deadline that has passed. 0 would mean that leases are off.
constexpr int64_t kLeaseOver = 1;

// The settings `archive` and `archive_command`.
enum class ArchiveKind { store, command };

// An ArchiveReport, under a sequence word.
struct ControlArchive {
    std::atomic<uint32_t> sequence;
    std::atomic<uint32_t> active;
    std::atomic<uint64_t> through, base, files, failures, lost, settings;
    std::atomic<int64_t> due_ns;
    std::atomic<uint8_t> failing[kArchiveTextBytes];
};

// A ComparisonResult, under a sequence word. The block has no room for a table of its replicas, so
// each of those takes one ControlAck::compared.
struct ControlUnkeptResult {
    std::atomic<uint32_t> sequence;
    std::atomic<uint32_t> replicas;  // 0: there is no such result
    std::atomic<int64_t> unix_ns, file_ns;
    std::atomic<uint64_t> epoch, lsn;
};

// A replica's database file as its daemon has left it. See replica/outside_writes.h.
struct ControlReplicaFile {
    std::atomic<int64_t> modified_ns;  // 0: unknown; set last
    std::atomic<uint64_t> salts;       // of the WAL; 0: it is empty
    std::atomic<uint64_t> lsn;
    std::atomic<uint64_t> backfilled;
};

// A primary's database file as an engine has last seen it. See primary/capture/capture_file.cc.
struct ControlPrimaryFile {
    std::atomic<uint64_t> inode;       // 0: no engine has seen it
    std::atomic<int64_t> modified_ns;  // since the checkpoint below; 0: unknown; set last
    std::atomic<uint64_t> counters;    // a hash of those in its header
    std::atomic<uint64_t> wal_birth;   // a hash of birth_of() its -wal
    std::atomic<uint32_t> salt1, salt2, backfilled;
};

// A LateFiles, under a sequence word. Each entry has a range of the file after kControlBytes for
// its names. That range is not mapped, and takes disk space only once it is used.
struct ControlLateFiles {
    std::atomic<uint32_t> sequence;
    std::atomic<uint32_t> count;
    std::atomic<uint64_t> others;
    std::atomic<uint64_t> names_hash;  // the names count only if they have it
};

// Only for a group. See pack_request.h and group/packer/.
struct ControlGroup {
    static constexpr uint32_t kAnswers = 256;
    alignas(64) std::atomic<uint32_t> writers_wait;  // 1 while the engine drains the databases
    std::atomic<uint32_t> files_lead;                // 1: Layout::follows() and behind() are absent
    std::atomic<uint32_t> name_changes;        // the packer adds 1 if a name may mean another file
    std::atomic<int64_t> long_work_since_ns;   // replica: of its oldest long task; 0: none
    alignas(64) std::atomic<int64_t> beat_ns;  // boot clock; the packer sets it each second
    std::atomic<int64_t> pending_since_ns;     // of the oldest change that the pack lacks; 0: none
    std::atomic<uint64_t> shown_lsn;           // replica: the files' LSN; applied_lsn is the pack's
    std::atomic<uint32_t> tickets;             // VFS: of the next request
    std::atomic<uint32_t> problems_unsaved;    // 1: Layout::problems() cannot be written
    std::atomic<uint64_t> answers[kAnswers];   // the rest of the ticket, and the LSN
    std::atomic<uint64_t> databases, pending, problems, found, renamed, removed;  // for status
    std::atomic<uint64_t> archive_wanted_lsn;  // a move waits for it; the archiver sets it to 0
    std::atomic<int64_t> round_trip_ns;        // the shortest to a streaming replica; 0: unknown
};

// See bypass.h. All times are of the boot clock.
struct ControlBypass {
    std::atomic<int64_t> written_ns[293];  // VFS: when a write has ended; files share an entry
    std::atomic<int64_t> found_ns;         // 0: never
    uint8_t reserved[8];                   // an earlier version writes it
};

// The subject of a problem or notice. Each topic has one sentence, and each comment says what ends
// it. The start of a role ends all of them; if a cause outlasts a role, its owner sets it again.
// Earlier versions know the numbers up to 7. Lower numbers are shown first (control_topics.cc).
enum class Topic : uint32_t {
    // Problems.
    other = 0,        // the daemon has failed to start: only the next start
    member_list = 1,  // the list is written
    capture = 3,      // a capture works
    start = 5,        // a service holds ship.lock, and waits until it can start: that start
    vote = 7,         // the ballot is usable, or a host starts
    fence = 8,        // a fence or its end is written
    opening = 9,      // the gate opens, or need not open any more
    demotion = 10,    // this node is elected again
    node_file = 11,   // the replica writes that file
    key = 12,         // the new key is in use
    log = 13,         // the replica stores a record, begins its log, or keeps that of a sync
    database = 14,    // a sync is installed
    sync = 15,        // a sync is installed, or a record comes without one; the release of a hold
    apply = 16,       // all due records are applied, or a sync is installed
    checkpoint = 17,  // a checkpoint works, or a sync is installed
    retention = 18,   // the replica drops a later segment, or keeps the log of a sync
    election = 19,    // this node leads, or hears a primary
    disk = 30,        // no sync has been under way for long
    comparison = 33,  // Layout::verified() is written, or a later result has no difference
    path = 35,        // the service's path leads to this database again
    damage = 37,      // as `other`, because files are damaged or have lost commits
    // Notices.
    restore = 2,          // the former WAL is gone
    rule = 4,             // the settings are stored
    loss = 6,             // a database of a group has lost commits: a role that no election starts
    former_readers = 20,  // they have closed the former file
    voters = 21,          // the next change of voters works, or none is due
    refusal = 22,         // the replica has refused no primary for a while, or nobody this primary
    event = 23,           // the next event
    lag = 24,             // a hold stops the sync that would end the lag
    stop = 25,            // the next daemon
    archive_disk = 26,    // the archive's disk is recorded
    deletion = 27,        // all expired copies are deleted
    checksums = 28,       // only the next role
    commands = 29,        // the admin socket is open
    other_writer = 31,    // only the next role
    read_only = 32,       // the named processes have closed their databases
    uncompared = 34,      // the comparison of the named files goes on, or the daemon gives it up
    hook = 36,            // a later hook succeeds
    service = 38,         // Layout::service() is written
    no_voters = 39,       // the voters are founded, or the role changes
    patterns = 40,        // the group has each pattern of this replica
    expiry = 41,          // a retention can read the files that it must keep
    hold = 42,            // Layout::hold() is written, or the hold is released
    config = 43,          // the file of --config has the settings of the start again
    alarm = 44,           // Layout::alarm() is written
    keep = 45,            // the archive has the longer `keep`
};

// How new records are stored. key_is_gone: sealed with a key that its file no longer has.
enum class LogSeal : uint32_t { unknown = 0, plain = 1, sealed = 2, key_is_gone = 3 };

struct ControlOutdated {  // see outdated_schemas.h
    static constexpr uint64_t kSeveral = UINT64_MAX;
    std::atomic<uint64_t> inode;
    std::atomic<int64_t> at_ns;  // boot clock; stored last
};

// See rules_in_force.h.
struct alignas(4) DegradeOrder {
    ReplicaCounts counts;
    uint16_t given = 0;
};

struct ControlBlock {
    std::atomic<uint32_t> magic;
    std::atomic<uint32_t> version;
    std::atomic<uint8_t> boot[16];  // boot_id of the boot that created the block
    std::atomic<uint32_t> role;     // Role
    // Only with leases: 1 while writers must wait for a moment (SQLITE_BUSY).
    std::atomic<uint32_t> writers_wait;
    std::atomic<uint64_t> epoch;
    // Boot clock: a primary accepts writes only before this time. 0: leases are off.
    std::atomic<int64_t> lease_deadline_ns;

    // Engine.
    alignas(64) std::atomic<uint32_t> engine_state;  // EngineState
    std::atomic<uint32_t> engine_pid;
    std::atomic<int64_t> engine_beat_ns;  // boot clock; set at least once a second

    // A commit that finds wake_mode asleep sets it to awake, adds 1 to wake_word and wakes the
    // engine.
    alignas(64) std::atomic<uint32_t> wake_mode;  // WakeMode
    alignas(64) std::atomic<uint32_t> wake_word;  // futex word

    // Capture's progress: the log has every commit up to this point of the WAL. Guarded by
    // captured_sequence. captured_tick is a futex word, incremented after each change.
    alignas(64) std::atomic<uint32_t> captured_sequence;
    std::atomic<uint32_t> captured_salt1;
    std::atomic<uint32_t> captured_salt2;
    std::atomic<uint32_t> captured_frame;
    std::atomic<uint32_t> captured_change;
    std::atomic<uint32_t> reserved1;
    std::atomic<uint64_t> captured_epoch;
    std::atomic<uint64_t> captured_lsn;
    std::atomic<uint32_t> captured_tick;
    std::atomic<uint32_t> captured_waiters;

    // How many commits through the extension waited because the WAL exceeded its bound.
    alignas(64) std::atomic<uint32_t> held_up_commits;
    // 1: an engine has found commits that the database lacks, and has not replayed them yet. Until
    // `role` is known, even asynchronous writers wait: their commit would prevent that replay.
    std::atomic<uint32_t> owes_replay;
    // 1 while the engine holds SQLite's WRITE lock for a moment, or is about to take it (to restart
    // the WAL, to mark iChange). A lone application that meets the lock waits briefly: without
    // Tanist it would never get SQLITE_BUSY. Futex word.
    std::atomic<uint32_t> engine_writes;
    // The newest WAL that the engine or a transaction through the extension began, and where the
    // WAL before it ended. Guarded by begun_sequence. Written under SQLite's WRITE lock, before the
    // first frame of the new WAL.
    std::atomic<uint32_t> begun_sequence;
    std::atomic<uint32_t> begun_salt1;
    std::atomic<uint32_t> begun_salt2;
    std::atomic<uint32_t> begun_after_salt1;
    std::atomic<uint32_t> begun_after_salt2;
    std::atomic<uint32_t> begun_after_frame;
    std::atomic<uint32_t> begun_after_change;

    // Totals for status.
    alignas(64) std::atomic<uint64_t> commits_captured;
    std::atomic<uint64_t> bytes_captured;
    std::atomic<uint64_t> gaps;  // gaps found and repaired by delta sync
    std::atomic<uint64_t> log_bytes;
    std::atomic<uint64_t> log_first_lsn;
    std::atomic<uint64_t> durable_lsn;      // of this node's own log
    std::atomic<uint64_t> applied_lsn;      // replica: readable here
    std::atomic<uint64_t> primary_lsn;      // replica: end of the primary's log, as last heard
    std::atomic<int64_t> primary_heard_ns;  // replica: boot clock; 0: not since its start
    std::atomic<uint64_t> lag_ns;           // replica
    std::atomic<uint64_t> lag_bytes;        // replica
    std::atomic<uint64_t> sync_done_bytes;  // replica: delta sync under way; total 0: none
    std::atomic<uint64_t> sync_total_bytes;
    std::atomic<int64_t> told_lag_ns;  // replica: Heartbeat::lag_ms
    // A thread may hang in a system call while the one that sets engine_beat_ns goes on.
    std::atomic<int64_t> ship_beat_ns;    // primary: boot clock; 0: no ship thread runs
    std::atomic<int64_t> store_stall_ns;  // replica: how long its log has taken no waiting record
    std::atomic<int64_t> apply_stall_ns;  // replica: the same for its database
    std::atomic<uint32_t> ship_pid;       // ship_beat_ns counts only if this is engine_pid
    ControlUnkeptResult unkept_result;
    uint8_t reserved4[14];
    std::atomic<ReplicaCondition> replica_condition;
    std::atomic<uint32_t> peers;  // entries of peer[] in use
    std::atomic<uint32_t> problem_sequence;
    std::atomic<uint8_t> problem[256];  // the present problems (see Topic); "": none

    // Synchronous commits. ack_tick is a futex word. The engine increments it after changes of
    // `ack`, durable_lsn, commit_lsn and prepare.lsn.
    alignas(64) std::atomic<uint32_t> ack_tick;
    std::atomic<uint32_t> ack_waiters;
    // A committer adds 1 after its commit can be captured and before it wakes the engine. This asks
    // for a sync of this node's own log: after a power cut nothing else here has the commit.
    std::atomic<uint32_t> local_sync_asked;
    std::atomic<uint32_t> acks;  // entries of ack[] in use
    // Every record up to here is visible on the primary, or taken back by an ABORT up to here.
    std::atomic<uint64_t> committed_lsn;
    // Not zero: the AckRule (packed) for which commits no longer wait. A committer sets it if its
    // rule is not met and its policy is to degrade.
    // The engine clears it when enough replicas have caught up.
    std::atomic<uint32_t> degraded;
    std::atomic<uint32_t> degradations;      // how often `degraded` was set
    std::atomic<uint64_t> degraded_commits;  // total of commits that returned unconfirmed
    std::atomic<uint64_t> unsafe_bytes;      // records that no replica has durably
    std::atomic<int64_t> unsafe_since_ns;    // boot clock, time of the oldest of them; 0: none
    alignas(64) ControlPrepare prepare;
    alignas(64) ControlAck ack[limits::kMembersMax];
    alignas(64) ControlCommitLsn commit_lsn[kCommitLsns];

    alignas(64) ControlPeer peer[limits::kMembersMax];

    // Something that the engine did or refused and that the operator may not expect (see Topic);
    // "" none. Unlike a problem, a notice stops nothing.
    alignas(64) std::atomic<uint32_t> notice_sequence;
    std::atomic<uint8_t> notice[256];

    // 1 while the engine listens to the wake pipe (Layout::wake_pipe). Commits that wait for
    // replicas then wake it through the pipe.
    std::atomic<uint32_t> hears_wake_pipe;
    // How many of the ack_waiters wait for more than durability.
    std::atomic<uint32_t> eager_waiters;
    // If voters decide how many confirmations a commit needs (election/failover_host.h): that
    // number plus one. 0: voters do not decide it.
    std::atomic<uint32_t> confirmations;
    // State of the elections, for status. JSON; "" without elections.
    std::atomic<uint32_t> failover_sequence;
    std::atomic<uint8_t> failover[kFailoverTextBytes];

    // The engine's notice of its death (os/death_notice.h).
    std::atomic<uint32_t> engine_life;

    // The value of `confirmations` before any degrade. 0: the daemon is an older one.
    std::atomic<uint32_t> founded_confirmations;
    std::atomic<uint32_t> never_degrades;      // 1: the voters were founded without `degrade`
    std::atomic<uint32_t> fence_is_unwritten;  // 1: the node file lacks an operator's fence
    ControlOutdated outdated[63];
    // Replica: the epoch of the record at applied_lsn; stored after that. 0: an older daemon.
    std::atomic<uint64_t> applied_epoch;

    // Boot clock: when a committer last began to wait for `received` acknowledgements. Set before
    // the committer wakes the engine, so that the ship thread asks for receipts at once.
    std::atomic<int64_t> receipt_wanted_ns;
    // The same for `applied` acknowledgements.
    std::atomic<int64_t> applied_wanted_ns;
    ControlTurn turn;
    ControlGather gather;
    // 1 from a clean close until the engine has seen the next program. That program waits for 0.
    // Meanwhile the engine opens the database only for its own readers. Futex word.
    std::atomic<uint32_t> at_rest;
    // The VFS adds 1 to last_closes after its last connection has closed, and before its first one
    // reads. The engine copies that number to last_closes_done, a futex word, once the database is
    // at rest or in use.
    std::atomic<uint32_t> last_closes;
    std::atomic<uint32_t> last_closes_done;
    std::atomic<Topic> problem_topic;
    // Inode of the file that the engine finds at the database's path. kNoDatabase: no file is
    // there. 0: no engine has looked. A connection to another inode has a replaced file open.
    std::atomic<uint64_t> database_inode;

    // Engine: the commit settings in force, encoded by pack(). Every connection follows them from
    // its next transaction on, except for settings that it chose itself. 0: none yet.
    std::atomic<uint64_t> commit_policy;
    std::atomic<uint64_t> max_lag;

    // Replica: the apply_delay in force, and 1 while an operator holds the replica.
    std::atomic<uint64_t> apply_delay_ns;
    std::atomic<uint32_t> held;
    std::atomic<Topic> notice_topic;
    // Primary: bit i is set if the replica in peer[i] applies late on purpose.
    std::atomic<uint64_t> late_peers;
    static_assert(limits::kMembersMax <= 64);

    ControlArchive archive[2];  // by ArchiveKind
    ControlGroup group;
    ControlBypass bypass;
    std::atomic<uint64_t> program_syncs[9];  // 0: free; see posix_program_syncs.cc
    ControlReplicaFile replica_file;
    // Engine: above 0 while it writes the WAL back. A last close then waits for the disk.
    std::atomic<uint32_t> writes_back;
    std::atomic<uint8_t> peer_is_held[limits::kMembersMax];  // guarded like the entries of `peer`
    // A replica had everything up to here durably. It stands in for the acknowledgements until a
    // new engine has one. It outlasts a reboot, as unsafe_bytes does. 0: unknown.
    std::atomic<uint64_t> safe_lsn;
    // 1: an application has started the engine, so commit_policy and max_lag follow the settings
    // files. Stored before them.
    std::atomic<uint32_t> rule_follows_files;
    // commit_settings_hash() of tanist.toml, as a service has read it. 0: an older service.
    std::atomic<uint64_t> rule_of_file;
    std::atomic<uint32_t> rules_published;  // a count; incremented after both are stored
    // Of a group. Primary: beside the entries of `ack`. Replica: the last one, beside shown_lsn.
    ControlLateFiles late[limits::kMembersMax + 1];
    // Primary; see rules_in_force.h.
    struct Reported {
        std::atomic<uint64_t> policy;  // packed
        std::atomic<int64_t> second;   // of the boot clock; 0: none
    } connection_rules[8];
    std::atomic<DegradeOrder> order;
    std::atomic<ReplicaCounts> following;     // engine: those that confirm in time
    std::atomic<uint32_t> ack_as_primary;     // the packed AckRule at which commits would fail here
    std::atomic<uint32_t> needed_at_primary;  // replica: needed_by_connections(), as last heard
    std::atomic<int64_t> expects_until_ns;    // engine, boot clock; see prepare_slot.h
    std::atomic<uint32_t> file_changes;  // a replica adds 1 if its database may be another file
    std::atomic<uint32_t> installs;      // grows before a sync or the pack may take commits back
    std::atomic<LogSeal> log_seal;
    struct alignas(8) SettingsRead {
        uint32_t pid;        // of the daemon; an older one writes nothing here
        uint32_t file_hash;  // see Settings
    };
    std::atomic<SettingsRead> settings_read;
    std::atomic<int64_t> reserved7;  // an earlier version writes it
    // Primary, boot clock: the captured point includes every commit that was visible then.
    std::atomic<int64_t> caught_up_ns;
    // Of the -shm and -wal that the engine reads; stored before that time. No WAL is open: 0.
    std::atomic<uint64_t> index_inode;
    std::atomic<uint64_t> wal_inode;
    ControlPrimaryFile primary_file;
    // Manual failover. Not 0: a pause, which lasts until the daemon ends or follows.
    std::atomic<uint64_t> is_paused;
    // Replica, boot clock: its last message, if the heartbeats say that the primary is open. Or 0.
    std::atomic<int64_t> heard_open_ns;
    ControlUncaptured uncaptured;
    std::atomic<uint64_t> failed_wals[32];  // their salts; see failed_wal_sync.h
    // Of a group. 1: a promotion that has not ended may have lost any write, so no file is trusted.
    std::atomic<uint32_t> file_system_failed;
    // Of a fenced node whose daemon runs. 1: programs without the extension can still write.
    std::atomic<uint32_t> fence_lacks_mark;
    std::atomic<int64_t> polls_paid_ns;  // VFS, boot clock; see poll_budget.h
    // The running daemon must follow this epoch. The node file lacks it if its write has failed.
    std::atomic<uint64_t> superseded_by;
    // Primary: bit i is set if the replica in peer[i] takes too long to install its sync.
    std::atomic<uint64_t> overdue_installs;
    // Primary: the GAP that stands for the `uncaptured` commits. They count until a replica has it.
    std::atomic<uint64_t> uncaptured_gap_lsn;
    ControlTurn group_turns[5];             // in the place of `turn`; the files share them
    std::atomic<uint64_t> unpacked_hash;    // see group/unpacked_files.h; 0: no list
    std::atomic<uint64_t> wal_bytes_max;    // of the last service; 0: as in tanist.toml
    std::atomic<uint64_t> unpacked_bytes;   // at least, of all files in the list of `unpacked_hash`
    std::atomic<uint64_t> archive_keep_ms;  // in force, which may be inherited; 0: not known
    // Hooks that wait or run. It outlasts a kill, and unlike a file it needs no working disk.
    std::atomic<uint32_t> unfinished_hooks;
};
static_assert(sizeof(ControlBlock) <= kControlBytes);
static_assert(std::atomic<uint64_t>::is_always_lock_free);
static_assert(std::atomic<DegradeOrder>::is_always_lock_free);
static_assert(std::atomic<ReplicaCondition>::is_always_lock_free);

}  // namespace tanist
